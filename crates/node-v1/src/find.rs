//! `GET …/keys?field=`: keys in order of a declared field.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::Uri;

use atoll_api::http::FindQuery;
use atoll_core::Key;
use atoll_core::field::{Field, FieldType};
use atoll_core::scalar::Scalar;
use atoll_core::selector::{IndexRanges, Projection};
use atoll_core::view::Lens;
use atoll_core::{CollectionSpec, Path};
use atoll_store::lookup::Lookup;
use atoll_store::query::Slots;

use super::head::Head;
use super::query::{self, invalid};
use super::selection::{Selection, respond};
use super::{Answer, V1, reply, session};
use atoll_node_data::Source;
use atoll_node_http::bounds::ANSWER_BYTES_MAX;
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

/// Keys that one request counts.
pub(super) const COUNTED_MAX: usize = 100_000;

pub(super) fn is_asked_for(uri: &Uri) -> bool {
    uri.query()
        .is_some_and(|query| query.split('&').any(|pair| pair.starts_with("field=")))
}

pub(super) async fn find_keys(http: &V1, head: &Head, uri: &Uri) -> Answer {
    let query: FindQuery = query::read(uri)?;
    let collection = path::collection(uri.path())?;
    session::reach(http, head).await?;
    session::reach_homes(http, head, || vec![(collection.clone(), None)]).await?;
    let selection = Selection {
        values: query.values,
        etags: query.etags,
        count: query.count,
        deleted: false,
        fields: query.fields.as_deref().map(Projection::parse).transpose()?,
    };
    selection.check(http, &collection)?;
    let mut lookup = lookup(&query, http.node().catalog().collections.get(&collection))?;
    lookup.bytes_max = selection.needs_slots().then_some(ANSWER_BYTES_MAX / 2);
    lookup.repeats = selection.repeats();
    let (answer, vector) = if let Some(filter) = &query.filter {
        let source = Source::Lookup(query.field.clone(), lookup);
        Box::pin(selection.filtered_page(http, collection, source, filter)).await?
    } else {
        let show = move |lens: &Lens<'_>, keys: Vec<(Key, Slots)>, next: Option<Vec<u8>>| {
            let next: Option<String> = next.map(|next| URL_SAFE_NO_PAD.encode(next));
            respond(selection.page(lens, keys, next), true)
        };
        http.data()
            .find(collection, &query.field, lookup, show)
            .await?
    };
    let mut response = answer?;
    reply::saw(http, &mut response, &vector);
    Ok(response)
}

/// Text that is no JSON is a string. So is all but null where the field holds strings.
fn value(text: &str, field: Option<&Field>) -> Result<Option<Scalar>, Refused> {
    let is_reference = field.is_some_and(|field| field.references.is_some());
    let kind = field.and_then(|field| field.kind);
    let kind = kind.or(is_reference.then_some(FieldType::String));
    let parsed = Scalar::parse(text.as_bytes());
    let kind = kind.map(|kind| match kind {
        FieldType::Integer => FieldType::Number,
        kind => kind,
    });
    match (
        parsed.filter(|value| kind.is_none_or(|kind| kind.takes(value.json()))),
        kind,
    ) {
        (Some(value), _) => Ok(Some(value)),
        (None, None | Some(FieldType::String)) => Ok(Scalar::new(text.into())),
        (None, Some(kind)) => Err(invalid(format!(
            "the field's value must be {}, but the query has {text:.100?}",
            kind.in_words()
        ))),
    }
}

fn lookup(query: &FindQuery, spec: Option<&CollectionSpec>) -> Result<Lookup, Refused> {
    let declared = |path: Option<&Path>| spec?.field(path?);
    let field = declared(Path::from_pointer(&query.field).as_ref());
    let then = field.and_then(|field| field.then.as_ref());
    if query.equals.is_some() && (query.from.is_some() || query.to.is_some()) && then.is_none() {
        return Err(invalid(
            "specify equals, or from and to, not both; combining them requires a compound index (a field with `then`)",
        ));
    }
    let parse = |text: &Option<String>, field: Option<&Field>| {
        text.as_deref().map_or(Ok(None), |text| value(text, field))
    };
    let equals = parse(&query.equals, field)?;
    let bounded = if equals.is_some() {
        declared(then)
    } else {
        field
    };
    let (from, to) = (parse(&query.from, bounded)?, parse(&query.to, bounded)?);
    let ranges = match (
        equals.as_ref().map(IndexRanges::equal),
        range(from.as_ref(), to.as_ref()),
    ) {
        (Some(first), Some(second)) => first.followed_by(&second),
        (first, second) => first.or(second).unwrap_or_default(),
    };
    let start = query
        .start
        .as_ref()
        .map(|start| URL_SAFE_NO_PAD.decode(start))
        .transpose();
    Ok(Lookup {
        ranges,
        reverse: query.reverse,
        start: start.map_err(|_| {
            invalid("with field, start must be the `next` value of a previous page")
        })?,
        limit: if query.count && query.limit.is_none() {
            COUNTED_MAX
        } else {
            query::limit(query.limit)?
        },
        ..Lookup::default()
    })
}

/// A range stays within the type of its bounds, unless they have two types. `from=null` is the start of the index.
fn range(from: Option<&Scalar>, to: Option<&Scalar>) -> Option<IndexRanges> {
    let Some(from) = from else {
        return to.map(IndexRanges::at_most);
    };
    match to {
        // In `from=2026&to=2026-06`, the number also bounds the strings.
        Some(to) if from.json().is_number() && to.json().is_string() => {
            let strings = Scalar::new(from.to_string().into())
                .map(|text| IndexRanges::spanning(&text, Some(to)));
            IndexRanges::union([Some(IndexRanges::at_least(from)), strings].into_iter())
        }
        None if !from.json().is_null() => Some(IndexRanges::at_least(from)),
        _ => Some(IndexRanges::spanning(from, to)),
    }
}
