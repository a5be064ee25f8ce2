//! A Mixed key without its [outlived](crate::lifetime) part.
//!
//! The stored index includes that part until a write or garbage collection removes it. Meanwhile, readers index the key in memory.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::effort::Effort;
use super::index::{Indexed, Part, Summary};
use super::{Keyspace, Kind, Outcome, Span};
use crate::lifetime::Outlived;
use crate::state::SlotName;

pub(super) struct Remainder {
    pub(super) outlived: Outlived,
    /// Sorted.
    rows: BTreeMap<Kind, Vec<Box<[u8]>>>,
    bytes: usize,
    digest: u64,
}

impl Remainder {
    pub(super) fn read(
        space: &dyn Keyspace,
        root: &SlotName,
        outlived: Outlived,
        effort: &Effort<'_>,
    ) -> Outcome<Remainder> {
        let (mut rows, mut digest) = (BTreeMap::<Kind, Vec<Box<[u8]>>>::new(), 0_u64);
        let mut bytes = 0_usize;
        space.each_below(root, &mut |path, mut slot| {
            outlived.hide(&path, &mut slot);
            if let Some((kind, indexed)) = Kind::of(&path).zip(Indexed::of(&path, &slot)) {
                digest ^= indexed.digest;
                bytes += size_of::<Bytes>() + indexed.row.len();
                if bytes <= Effort::MAX && effort.check_memory(bytes).is_ok() {
                    rows.entry(kind)
                        .or_default()
                        .push(Box::from(&indexed.row[..]));
                }
            }
        })?;
        if bytes > Effort::MAX {
            return Err(Effort::exceeded());
        }
        effort.check_memory(bytes)?;
        for of_kind in rows.values_mut() {
            of_kind.sort_unstable();
            of_kind.dedup();
        }
        Ok(Remainder {
            outlived,
            rows,
            bytes,
            digest,
        })
    }

    pub(super) fn summary(&self) -> Summary {
        let mut parts = Vec::new();
        for (kind, rows) in &self.rows {
            parts.resize(*kind as usize, Part::default());
            parts.push(Part {
                length: rows.len() as u64,
                first: rows
                    .first()
                    .map(|row| Bytes::copy_from_slice(&row[..]))
                    .unwrap_or_default(),
                last: rows
                    .last()
                    .map(|row| Bytes::copy_from_slice(&row[..]))
                    .unwrap_or_default(),
            });
        }
        Summary {
            parts,
            digest: self.digest,
        }
    }

    pub(super) fn rows(&self, kind: Kind, span: &Span) -> Vec<Bytes> {
        let Some(rows) = self.rows.get(&kind) else {
            return Vec::new();
        };
        let rows = &rows[rows.partition_point(|row| row[..] < span.from[..])..];
        let rows = &rows[..rows.partition_point(|row| row[..] < span.to[..])];
        let rows = rows.iter().map(|row| Bytes::copy_from_slice(&row[..]));
        if span.is_backward {
            rows.rev().take(span.count).collect()
        } else {
            rows.take(span.count).collect()
        }
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.bytes
    }
}
