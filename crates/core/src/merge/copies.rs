//! Makes a merge count a [retried request](crate::retries) once; from level 10 on.
//!
//! Invariant: the value at a point includes the change of one copy of each request, the copy with the smallest dot.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::changes::{Base, Revert};
use crate::content::Value;
use crate::hlc::Timestamp;
use crate::ids::Dot;
use crate::version_vector::VersionVector;

/// The changes of a slot that are copies of retried requests. Sorted by request, and then by dot.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Copies(pub(crate) BTreeSet<CopiedChange>);

/// What one copy did to a JSON value. The first two fields identify the request.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CopiedChange {
    /// A hash of the idempotency key.
    pub(crate) request: u64,
    pub(crate) to: Bytes,
    pub(crate) dot: Dot,
    pub(crate) time: Timestamp,
    /// `None` if the copy created the value, or if the earlier value is unknown.
    pub(crate) from: Option<Bytes>,
}

impl Copies {
    pub(crate) fn merge(&mut self, other: &Copies) {
        self.0.extend(other.0.iter().cloned());
    }

    /// The approximate encoded size.
    pub(crate) fn bytes(&self) -> usize {
        self.0
            .iter()
            .map(|one| 48 + one.to.len() + one.from.as_ref().map_or(0, Bytes::len))
            .sum()
    }

    /// All copies of the requests of which any copy is needed.
    pub(super) fn retained(&self, is_needed: impl Fn(Dot) -> bool) -> Copies {
        let mut requests = self.by_request();
        requests.retain(|copies| copies.iter().any(|one| is_needed(one.dot)));
        Copies(requests.into_iter().flatten().cloned().collect())
    }

    /// Adds to the base of two sides the requests that both include through different copies. `None` if a value is unknown.
    pub(super) fn advance(
        &self,
        mut base: Base,
        is_left: impl Fn(Dot) -> bool,
        is_right: impl Fn(Dot) -> bool,
    ) -> Option<Base> {
        let mut steps = Vec::new();
        for copies in self.by_request() {
            let left = copies.iter().copied().find(|one| is_left(one.dot));
            let right = copies.iter().copied().find(|one| is_right(one.dot));
            let (Some(left), Some(right)) = (left, right) else {
                continue;
            };
            let surplus = left.max(right);
            let in_base = copies
                .iter()
                .copied()
                .find(|one| is_left(one.dot) && is_right(one.dot));
            if in_base.is_none_or(|one| one.from != surplus.from) {
                steps.push((surplus, in_base));
            }
        }
        steps.sort_by_key(|(surplus, _)| (surplus.time, surplus.dot));
        for (surplus, in_base) in steps {
            if let Some(counted) = in_base {
                base.reverts.push(counted.undo()?);
            }
            // For values that were created separately, the request's value is the only common ancestor.
            let is_replaced =
                base.value.is_none() || base.value == surplus.from.clone().map(Value::json);
            if base.reverts.is_empty() && is_replaced {
                base.value = Some(Value::json(surplus.to.clone()));
            } else if base.value.is_some() {
                base.reverts.push(surplus.redo()?);
            }
        }
        Some(base)
    }

    /// Undoing all changes from `start` back to `point` also undoes copies that never counted. These steps make up for that.
    pub(super) fn compensation(
        &self,
        start: &VersionVector,
        point: &VersionVector,
    ) -> Option<Vec<Revert>> {
        let mut steps = Vec::new();
        for copies in self.by_request() {
            let counted = copies
                .iter()
                .map(|one| one.dot)
                .find(|dot| point.covers(*dot));
            for surplus in copies.iter().filter(|one| start.covers(one.dot)).skip(1) {
                if !point.covers(surplus.dot) || counted == Some(surplus.dot) {
                    steps.push(surplus.redo()?);
                }
            }
        }
        Some(steps)
    }

    fn by_request(&self) -> Vec<Vec<&CopiedChange>> {
        let mut all = Vec::from_iter(&self.0);
        // Regions can describe a copy differently once it has left the log.
        all.dedup_by_key(|one| one.dot);
        all.chunk_by(|a, b| a.request == b.request && a.to == b.to)
            .map(Vec::from)
            .collect()
    }
}

impl CopiedChange {
    fn undo(&self) -> Option<Revert> {
        Some(Revert {
            dot: self.dot,
            time: self.time,
            from: Value::json(self.from.clone()?),
            to: Value::json(self.to.clone()),
        })
    }

    fn redo(&self) -> Option<Revert> {
        let mut step = self.undo()?;
        std::mem::swap(&mut step.from, &mut step.to);
        Some(step)
    }
}
