//! Chooses between an index and a key scan for a filtered listing.
//!
//! A page token names its index. A query therefore keeps its order when indexes change, or when it continues in another region.

use std::cmp::Reverse;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use atoll_core::field::Field;
use atoll_core::intent::Rejection;
use atoll_core::path::{read_segment, write_segment};
use atoll_core::selector::{Filter, IndexRanges};
use atoll_core::{CollectionName, Key};
use atoll_store::Catalog;
use atoll_store::lookup::{Lookup, Repeats};
use atoll_store::query::PageBounds;
use atoll_store::records::index::Index;

/// Distinguishes a page token from a key.
const TOKEN_PREFIX: &str = "~page.";

/// How to read one page.
pub(crate) enum Plan {
    Keys(PageBounds),
    Index(Box<Index>, Lookup),
}

impl Plan {
    pub(crate) fn choose(
        catalog: &Catalog,
        collection: &CollectionName,
        filter: &Filter,
        mut bounds: PageBounds,
    ) -> Result<Plan, Rejection> {
        let indexes = catalog
            .indexes
            .iter()
            .filter(|index| index.collection == *collection);
        let mut fitting = Vec::from_iter(
            indexes.filter_map(|index| Some((index, ranges(filter, &index.field, &bounds)?))),
        );
        let mut start = None;
        if let Some(token) = bounds.start.strip_prefix(TOKEN_PREFIX.as_bytes()) {
            let token = URL_SAFE_NO_PAD.decode(token).map_err(|_| invalid_token())?;
            let (name, position) = read_segment(&token).ok_or_else(invalid_token)?;
            if name.is_empty() {
                bounds.start = position.to_vec().into();
                return Ok(Plan::Keys(bounds));
            }
            fitting.retain(|(index, _)| index_name(&index.field) == name);
            start = Some(position.to_vec());
        } else {
            fitting.retain(|(index, _)| index.building.is_none() && bounds.start.is_empty());
        }
        let best = fitting.into_iter().min_by_key(|(index, ranges)| {
            let is_unique = index.field.is_unique && ranges.equalities > 0;
            (
                Reverse((is_unique, ranges.equalities, ranges.is_bounded)),
                ranges.as_slice().len(),
            )
        });
        match best {
            Some((index, ranges)) => Ok(Plan::Index(
                Box::new(index.clone()),
                Lookup {
                    ranges,
                    reverse: bounds.reverse,
                    start,
                    limit: bounds.limit,
                    bytes_max: Some(bounds.bytes_max),
                    repeats: Repeats::Whole,
                    now_ms: bounds.now_ms,
                    under: None,
                },
            )),
            None if start.is_some() => Err(invalid_token()),
            None => Ok(Plan::Keys(bounds)),
        }
    }
}

/// The ranges never leave the listing's prefix, which is all that the caller is known to have permission for.
fn ranges(filter: &Filter, field: &Field, bounds: &PageBounds) -> Option<IndexRanges> {
    if bounds.with_soft_deleted || !bounds.end.is_empty() {
        return None;
    }
    let ranges = filter.ranges(field)?;
    if bounds.prefix.is_empty() {
        return Some(ranges);
    }
    let is_in_key_order = ranges.equalities == 1 + usize::from(field.then.is_some());
    is_in_key_order.then(|| ranges.followed_by(&IndexRanges::with_prefix(&bounds.prefix)))
}

/// The key itself, unless it looks like a token.
pub(crate) fn key_token(key: &Key) -> String {
    if key.as_str().starts_with(TOKEN_PREFIX) {
        token(b"", key.as_bytes())
    } else {
        key.as_str().to_owned()
    }
}

pub(crate) fn row_token(field: &Field, row: &[u8]) -> String {
    token(&index_name(field), row)
}

fn token(index_name: &[u8], position: &[u8]) -> String {
    let mut bytes = Vec::new();
    write_segment(&mut bytes, index_name);
    bytes.extend_from_slice(position);
    format!("{TOKEN_PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
}

fn index_name(field: &Field) -> Vec<u8> {
    let mut name = Vec::new();
    for path in std::iter::once(&field.path).chain(&field.then) {
        write_segment(&mut name, path.pointer().as_bytes());
    }
    name
}

fn invalid_token() -> Rejection {
    Rejection::InvalidValue("start is not a page token of this query, or its index has changed; repeat the query without start".into())
}
