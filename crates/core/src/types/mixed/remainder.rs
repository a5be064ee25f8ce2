//! A Mixed key without its [outlived](crate::lifetime) part.
//!
//! The stored index includes that part until a write or garbage collection removes it. Meanwhile, readers index the key in memory.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::index::{Indexed, Part, Summary};
use super::{Keyspace, Kind, Outcome, Span};
use crate::lifetime::Outlived;
use crate::state::SlotName;

pub(super) struct Remainder {
    pub(super) outlived: Outlived,
    rows: BTreeMap<Kind, BTreeSet<Bytes>>,
    digest: u64,
}

impl Remainder {
    pub(super) fn read(
        space: &dyn Keyspace,
        root: &SlotName,
        outlived: Outlived,
    ) -> Outcome<Remainder> {
        let (mut rows, mut digest) = (BTreeMap::<Kind, BTreeSet<Bytes>>::new(), 0_u64);
        space.each_below(root, &mut |path, mut slot| {
            outlived.hide(&path, &mut slot);
            if let Some((kind, indexed)) = Kind::of(&path).zip(Indexed::of(&path, &slot)) {
                digest ^= indexed.digest;
                rows.entry(kind).or_default().insert(indexed.row);
            }
        })?;
        Ok(Remainder {
            outlived,
            rows,
            digest,
        })
    }

    pub(super) fn summary(&self) -> Summary {
        let mut parts = Vec::new();
        for (kind, rows) in &self.rows {
            parts.resize(*kind as usize, Part::default());
            parts.push(Part {
                length: rows.len() as u64,
                first: rows.first().cloned().unwrap_or_default(),
                last: rows.last().cloned().unwrap_or_default(),
            });
        }
        Summary {
            parts,
            digest: self.digest,
        }
    }

    pub(super) fn rows(&self, kind: Kind, span: &Span) -> Vec<Bytes> {
        self.rows
            .get(&kind)
            .map(|rows| span.among(rows))
            .unwrap_or_default()
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.rows
            .values()
            .flatten()
            .map(|row| size_of::<Bytes>() + row.len())
            .sum()
    }
}
