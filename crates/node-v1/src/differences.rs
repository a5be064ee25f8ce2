//! `GET /v1/admin/differences` and `POST /v1/admin/comparisons`.

use std::time::Duration;

use axum::extract::Request;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::StatusCode;

use atoll_api::http::{
    Comparison, ComparisonRequest, Difference, DifferenceList, DifferingCopy, Reason,
};
use atoll_api::manifest::Moment;
use atoll_core::permission::Verb;
use atoll_core::{Level, view};
use atoll_node_region::state_rpc::comparing::Range;
use atoll_store::Catalog;
use atoll_store::records::difference::{self, KEPT_MAX, SlotCopy};
use atoll_store::records::{slot, slot_key};

use super::query::invalid;
use super::{Answer, V1, admin, query, reply, shown};
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

/// One request compares for about so long.
const COMPARED_FOR: Duration = Duration::from_secs(2);
/// A request ends once the records of its differences are larger.
const RECORD_BYTES_MAX: usize = 4 << 20;

pub(super) async fn list(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let _turn = http.0.comparing.acquire().await;
    let (repaired, open) = http
        .node()
        .comparing()
        .differences()
        .await
        .map_err(|why| Refused::new(Reason::StorageFailed, why))?;
    let catalog = http.node().catalog();
    let differences = repaired
        .iter()
        .map(|one| show(&catalog, one, true))
        .chain(open.iter().map(|one| show(&catalog, one, false)));
    reply::json(
        StatusCode::OK,
        &DifferenceList {
            differences: narrowed(&http, differences.collect())?,
        },
    )
}

pub(super) async fn compare(http: V1, request: Request) -> Answer {
    let ComparisonRequest { collection, start } = admin::body_of(&http, request).await?;
    let (node, catalog) = (http.node(), http.node().catalog());
    // Where a page ends is a key.
    let collections = catalog
        .collections
        .keys()
        .filter(|name| collection.as_ref().is_none_or(|one| one == name.as_str()));
    for name in collections {
        http.data().check_right(Verb::Read, name, "")?;
    }
    node.check_level(Level::COMPARING, "comparisons")?;
    let collection = collection
        .map(|name| path::collection_name(&name))
        .transpose()?;
    collection
        .iter()
        .try_for_each(|name| http.data().check_collection(name))?;
    let mut range = Range::below(
        collection
            .as_ref()
            .map(slot_key::collection_prefix)
            .unwrap_or_default(),
    );
    if let Some(start) = start {
        range.from = range.from.max(
            URL_SAFE_NO_PAD
                .decode(start)
                .map_err(|_| invalid("start must be the `next` value of a previous response"))?
                .into(),
        );
    }
    let mut all = Comparison {
        nodes: Vec::new(),
        silent: Vec::new(),
        slots: 0,
        differences: Vec::new(),
        next: None,
    };
    let until = node.host().clock.elapsed() + COMPARED_FOR;
    let (mut record_bytes, mut turn) = (0_usize, None);
    while range.from < range.to
        && record_bytes <= RECORD_BYTES_MAX
        && all.differences.len() < KEPT_MAX
        && node.host().clock.elapsed() < until
    {
        // The last turn also covers the response.
        drop(turn.take());
        turn = Some(http.0.comparing.acquire().await);
        let mut judged = Box::pin(node.comparing().judge(range.clone()))
            .await
            .map_err(|why| Refused::new(Reason::WrongState, why))?;
        judged
            .nodes
            .retain(|node| all.nodes.is_empty() || all.nodes.contains(node));
        all.nodes = judged.nodes;
        all.silent.extend(
            judged
                .silent
                .iter()
                .map(|region| catalog.regions.shown(*region)),
        );
        all.slots += judged.slots;
        let copies = judged.differences.iter().flat_map(|(one, _)| &one.copies);
        record_bytes += copies.map(|copy| copy.record.len()).sum::<usize>();
        all.differences.extend(
            judged
                .differences
                .iter()
                .map(|(one, _)| show(&catalog, one, !judged.unrepaired.contains(&one.slot))),
        );
        range.from = judged.to;
    }
    all.differences = narrowed(&http, all.differences)?;
    all.silent.sort_unstable();
    all.silent.dedup();
    all.next = (range.from < range.to).then(|| URL_SAFE_NO_PAD.encode(range.from));
    reply::json(StatusCode::OK, &all)
}

/// Without the keys and values that the caller may not read. Nobody reads those of the users.
fn narrowed(http: &V1, mut differences: Vec<Difference>) -> Result<Vec<Difference>, Refused> {
    let (bounds, of_users) = (
        http.data().bounds()?,
        atoll_core::permission::COLLECTION.name.as_str(),
    );
    let is_hidden = |one: &&mut Difference| {
        one.collection == of_users
            || bounds
                .as_ref()
                .is_some_and(|it| !it.rights.allows(Verb::Read, &one.collection, &one.key))
    };
    for one in differences.iter_mut().filter(is_hidden) {
        (one.key, one.field) = (String::new(), None);
        for copy in &mut one.copies {
            (copy.versions, copy.sum) = (Vec::new(), None);
        }
    }
    Ok(differences)
}

fn show(catalog: &Catalog, difference: &difference::Difference, repaired: bool) -> Difference {
    let at = slot_key::decode(&difference.slot).ok();
    Difference {
        collection: at
            .as_ref()
            .map(|at| at.collection.to_string())
            .unwrap_or_default(),
        key: at.as_ref().map_or_else(
            || difference.slot.escape_ascii().to_string(),
            |at| at.key.as_str().to_owned(),
        ),
        field: at
            .filter(|at| !at.path.is_root())
            .map(|at| at.path.pointer()),
        found: Moment::from_millis(difference.found_ms),
        repaired,
        copies: difference
            .copies
            .iter()
            .map(|copy| show_copy(catalog, copy))
            .collect(),
    }
}

fn show_copy(
    catalog: &Catalog,
    SlotCopy {
        nodes,
        record,
        is_right,
    }: &SlotCopy,
) -> DifferingCopy {
    let slot = slot::decode_or_mark(record.clone()).unwrap_or_default();
    DifferingCopy {
        nodes: nodes.clone(),
        right: *is_right,
        damaged: slot.is_damaged,
        versions: slot
            .siblings
            .iter()
            .map(|version| shown::sibling_of(&catalog.regions, &view::sibling(version), None))
            .collect(),
        sum: (!slot.counter.is_empty()).then(|| slot.counter.value().to_string()),
    }
}
