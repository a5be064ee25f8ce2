//! `GET /v1/advice`: counted from the ledger and the log each time; nothing is stored.

use std::collections::BTreeMap;

use axum::extract::Request;
use http::StatusCode;
use serde::Deserialize;

use atoll_api::advice::{Advice, Tally};
use atoll_api::http::Conflict;

use super::conflicts::{self, ConflictQuery};
use super::head::Head;
use super::{Answer, V1, ledger_row, query, reply, session};

const PAGE: usize = 1000;
const PAGES_MAX: usize = 100;
/// The tallies are outside the memory budget, so a report takes no further page beyond this.
const NAME_BYTES_MAX: usize = 8 << 20;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct AdviceQuery {
    collection: Option<String>,
    since: Option<String>,
}

pub(super) async fn get(http: V1, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    let AdviceQuery { collection, since } = query::read(&parts.uri)?;
    let mut asked = ConflictQuery {
        collection,
        since,
        limit: Some(PAGE),
        ..ConflictQuery::default()
    };
    session::reach(
        &http,
        &Head::read(http.node().identity().store, &parts.headers)?,
    )
    .await?;
    let _turn = http.0.advising.acquire().await;
    let declared = http.node().catalog();
    let mut tallies = BTreeMap::from_iter(
        declared
            .collections
            .iter()
            .map(|(name, spec)| (name.to_string(), Tally::new(spec.clone()))),
    );
    if asked.since.is_none() {
        for (root, regions) in http.data().shared_queues().await? {
            let name = root.collection.as_str();
            if asked.collection.as_deref().is_none_or(|only| only == name)
                && let Some(tally) = tallies.get_mut(name)
            {
                tally.add_queue(root.key.as_str(), regions.values().sum());
            }
        }
    }
    for _ in 0..PAGES_MAX {
        let (page, _) = http
            .data()
            .conflicts(conflicts::wanted(&asked)?, ledger_row::shown)
            .await?;
        asked.since = page
            .next
            .map(|(detected, id)| conflicts::cursor(detected, id));
        let counting = http
            .node()
            .host()
            .surroundings
            .work
            .run(move || count(tallies, &page.rows));
        tallies = counting
            .await
            .map_err(|_| atoll_node_data::DataError::EndedEarly)?;
        let name_bytes: usize = tallies.values().map(Tally::name_bytes).sum();
        if asked.since.is_none() || name_bytes > NAME_BYTES_MAX {
            break;
        }
    }
    let (mut advice, store) = (Advice::default(), http.node().config().store.name.clone());
    advice.collections.extend(
        tallies
            .into_values()
            .map(|tally| tally.advice(&store))
            .filter(|one| one.conflicts > 0 || !one.remedies.is_empty()),
    );
    advice
        .collections
        .sort_by_key(|one| std::cmp::Reverse(one.conflicts));
    advice.next = asked.since;
    reply::json(StatusCode::OK, &advice)
}

fn count(mut tallies: BTreeMap<String, Tally>, rows: &[Conflict]) -> BTreeMap<String, Tally> {
    for row in rows.iter().filter(|row| row.kind != atoll_node_data::DROP) {
        if let Some(tally) = tallies.get_mut(&row.collection) {
            tally.add(row);
        }
    }
    tallies
}
