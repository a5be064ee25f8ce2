//! The ledger's rows of broken constraints. They are there for as long as a reader can see what breaks them.

use std::ops::ControlFlow;

use atoll_core::constraint::{self, Constraint};
use atoll_core::provenance::Keeps;
use atoll_core::scalar::Scalar;
use atoll_core::state::ConflictId;
use atoll_core::{CollectionName, Key, Path, Timestamp, Version, field};

use crate::catalog::Catalog;
use crate::detach::Detach as _;
use crate::engine::{Direction, Family, Read};
use crate::error::StoreError;
use crate::records::index::{self, Index};
use crate::revisions::Span;
use crate::transaction::Transaction;

/// Keys that a row names.
const NAMED_MAX: usize = 100;
const ROWS_A_SCAN: usize = 256;

/// A value that breaks a constraint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Its name, the same in every region.
    pub id: ConflictId,
    /// What it breaks.
    pub constraint: Constraint,
    /// The field's collection.
    pub collection: CollectionName,
    /// The field.
    pub path: Path,
    /// The value.
    pub value: Scalar,
    /// Some of the keys that hold it, first writer first.
    pub holders: Vec<(Key, Version)>,
    /// How many there are. Beyond those that are named, some may be hidden by the policy.
    pub count: usize,
    /// The time of the write that broke it.
    pub detected: Timestamp,
}

/// The row of that id.
///
/// # Errors
/// When the state cannot be read.
pub fn get(
    read: &dyn Read,
    catalog: &Catalog,
    id: ConflictId,
) -> Result<Option<Violation>, StoreError> {
    for index in &catalog.indexes {
        if let Some(time) = read.get(Family::Meta, &index.violation_time(id))? {
            let detected = index::decode_time(&time)?;
            let record = read.get(Family::Meta, &index.violation(detected, id))?;
            return seen(read, catalog, index, detected, &record.unwrap_or_default());
        }
    }
    Ok(None)
}

/// Shows the rows of one index within a span of [positions](crate::ledger::position), until `visit` answers `false`.
///
/// # Errors
/// When the state cannot be read.
pub fn of_index(
    read: &dyn Read,
    catalog: &Catalog,
    index: &Index,
    mut span: Span,
    visit: &mut dyn FnMut(Violation) -> bool,
) -> Result<(), StoreError> {
    let (prefix, mut has_more) = (index.violations(), true);
    while has_more {
        let rows = span.read_in(read, Family::Meta, &prefix, ROWS_A_SCAN)?;
        has_more = rows.len() == ROWS_A_SCAN;
        for (position, record) in rows {
            span.pass(&position);
            let detected = index::decode_time(&position)?;
            if seen(read, catalog, index, detected, &record)?
                .is_some_and(|violation| !visit(violation))
            {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// A record is about stored versions. This is what the policies leave of it.
fn seen(
    read: &dyn Read,
    catalog: &Catalog,
    index: &Index,
    detected: Timestamp,
    record: &[u8],
) -> Result<Option<Violation>, StoreError> {
    let (constraint, value) = index::decode_violation(record)?;
    let (state, Some(lens)) = (Transaction::new(read, 0), catalog.lens(&index.collection)) else {
        return Ok(None);
    };
    if constraint == Constraint::Reference
        && let Some(target) = index
            .field
            .references
            .as_ref()
            .and_then(|name| catalog.lens(name))
        && constraint::is_target(&target, &state.target(index, &value)?)
    {
        return Ok(None);
    }
    let named = state.holders(index, &value, NAMED_MAX)?;
    let mut holders: Vec<(Key, Version)> = Vec::new();
    let mut rows = named.len();
    if rows == NAMED_MAX {
        rows = 0;
        read.scan_prefix(
            Family::Meta,
            &index.row(value.as_bytes(), b""),
            Direction::Forward,
            &mut |_, _| {
                rows += 1;
                ControlFlow::Continue(())
            },
        )?;
    }
    let unnamed = rows.saturating_sub(named.len());
    for (_, key) in named {
        let shown =
            field::stored(&state, &lens, &index.slot(&key))?.filter(|(shown, _)| *shown == value);
        if let Some((_, mut version)) = shown {
            // A row neither shows nor counts the ancestors and the losing siblings.
            version.provenance.keeps = Keeps::Nothing;
            let mut version: Version = version.detached();
            // The holders have the same value, so they share one buffer.
            if let Some((_, last)) = holders.last()
                && last.content == version.content
            {
                version.content.clone_from(&last.content);
            }
            holders.push((key, version));
        }
    }
    let count = holders.len() + unnamed;
    Ok(
        (count > usize::from(constraint == Constraint::Unique)).then(|| Violation {
            id: constraint.row_id(&index.collection, &index.field.path, &value),
            constraint,
            collection: index.collection.clone(),
            path: index.field.path.clone(),
            value,
            holders,
            count,
            detected,
        }),
    )
}
