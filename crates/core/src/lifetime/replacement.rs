//! Late updates of a replaced Document expire with its replacement.
//!
//! The replacement has cleared the earlier fields. An update that outlasted it would therefore show either the replacement's expired
//! fields, or a partial Document.
//!
//! Invariant: removing the replacement's root version does not end this rule. Its fields stay stored, so the lineage keeps a summary
//! of that version until a write clears or adopts them.

use std::cmp::Reverse;

use crate::expiry::Expires;
use crate::provenance::{Births, Creation, Lineage};
use crate::retries::Retracted;
use crate::{Content, Level, Slot, Version, VersionVector};

/// A lineage keeps the summaries with the latest expiry times, and merges all others into one more.
const EXPIRED_MAX: usize = 8;

/// A summary of a Document's root version that has an expiry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiringRoot {
    /// Empty in the merged summary of several objects, which hides an update in case of doubt.
    pub(crate) births: Births,
    pub(crate) known: VersionVector,
    pub(crate) creation: Option<Creation>,
    pub(crate) written_ms: u64,
    pub(crate) expires: Expires,
}

impl Slot {
    /// False if no version of this root has or can inherit an expiry.
    pub(crate) fn may_expire(&self) -> bool {
        self.siblings
            .iter()
            .any(|v| v.provenance.expires.is_some() || !summaries(v).is_empty())
    }

    /// When one version of this root expires.
    pub(crate) fn expiry_of(&self, version: &Version) -> Option<Expires> {
        self.inherited_expiry(version).or_else(|| version.expires())
    }

    /// The expiry of a concurrent replacement that had already expired when `update` was written.
    pub(super) fn inherited_expiry(&self, update: &Version) -> Option<Expires> {
        if self.siblings.len() < 2
            || update.content != Content::Object
            || update.provenance.level < Level::LIFETIMES
        {
            return None;
        }
        let written_ms = update.written().millis();
        let removed = self.removed_roots();
        let is_renewed = |root: &ExpiringRoot| {
            self.visible().any(|other| {
                other.content.is_live()
                    && !other.expires_by(Some(written_ms))
                    && root.is_renewed_by(other.written().millis(), &other.provenance.births)
            }) || removed.iter().any(|other| {
                written_ms < other.expires.at && root.is_renewed_by(other.written_ms, &other.births)
            })
        };
        self.visible()
            .filter_map(ExpiringRoot::of)
            .chain(removed.iter().cloned())
            .filter(|root| {
                root.expires.at <= written_ms && root.replaces(update) && !is_renewed(root)
            })
            .map(|root| root.expires)
            .max()
    }

    /// The expired root versions that were removed without their fields.
    pub(crate) fn removed_roots(&self) -> Vec<ExpiringRoot> {
        let mut roots = Vec::new();
        for version in &self.siblings {
            roots.extend_from_slice(summaries(version));
            if version.provenance.retracted == Some(Retracted::Removed) {
                roots.extend(ExpiringRoot::of(version));
            }
        }
        roots
    }
}

impl Lineage {
    /// Adds summaries, and keeps the latest one for each object.
    pub(crate) fn add_expired(&mut self, mut roots: Vec<ExpiringRoot>) {
        roots.append(&mut self.expired);
        roots.sort_by_key(|root| Reverse(root.expires));
        let mut overflow = Vec::new();
        for root in roots {
            if let Some(kept) = self
                .expired
                .iter_mut()
                .find(|kept| kept.births == root.births)
            {
                kept.known.merge(&root.known);
            } else if root.births.is_empty() || self.expired.len() == EXPIRED_MAX {
                overflow.push(ExpiringRoot {
                    births: Births::default(),
                    creation: None,
                    ..root
                });
            } else {
                self.expired.push(root);
            }
        }
        self.expired
            .extend(overflow.into_iter().reduce(|mut all, root| {
                all.known.merge(&root.known);
                all.written_ms = all.written_ms.max(root.written_ms);
                all.expires = all.expires.min(root.expires);
                all
            }));
    }
}

impl ExpiringRoot {
    pub(crate) fn of(version: &Version) -> Option<ExpiringRoot> {
        let (expires, provenance) = (version.expires()?, &version.provenance);
        let lineage = provenance.lineage.as_ref()?;
        (!provenance.births.is_empty()).then(|| ExpiringRoot {
            births: provenance.births.clone(),
            known: lineage.known.clone(),
            creation: lineage.creation,
            written_ms: version.written().millis(),
            expires,
        })
    }

    /// Whether an object of these births shows all its fields.
    pub(crate) fn is_adopted_by(&self, births: &Births) -> bool {
        !self.births.is_empty() && self.belongs_to(births)
    }

    /// Whether any of its fields can show in an object of these births.
    fn belongs_to(&self, births: &Births) -> bool {
        births.iter().any(|birth| self.known.covers(birth))
    }

    /// Different exclusive creations never show each other's fields.
    fn replaces(&self, old: &Version) -> bool {
        let old = &old.provenance;
        let is_unknown = if self.births.is_empty() {
            old.lineage
                .as_ref()
                .is_none_or(|lineage| !lineage.known.covers_all(&self.known))
        } else {
            self.creation == old.creation() && !old.belongs_to(&self.births)
        };
        is_unknown && self.belongs_to(&old.births)
    }

    fn is_renewed_by(&self, written_ms: u64, births: &Births) -> bool {
        written_ms < self.expires.at || super::shares_birth(births, &self.births)
    }
}

fn summaries(version: &Version) -> &[ExpiringRoot] {
    match &version.provenance.lineage {
        Some(lineage) => &lineage.expired,
        None => &[],
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::provenance::Provenance;
    use crate::slot::ConflictMark;
    use crate::{Dot, ReplicaId, Timestamp};

    /// A root version of the object that `origin` has created.
    fn object(origin: u64, written_ms: u64, mut lineage: Lineage) -> Version {
        let dot = Dot::new(ReplicaId(origin), 1);
        lineage.known.raise(dot);
        Version {
            dot,
            time: Timestamp::from_millis(written_ms),
            content: Content::Object,
            creates: false,
            provenance: Provenance {
                level: Level::LIFETIMES,
                lineage: Some(Arc::new(lineage)),
                births: Births::from_iter([dot]),
                ..Provenance::default()
            },
            conflict: ConflictMark::default(),
        }
    }

    #[test]
    fn a_late_update_inherits_an_expiry_from_any_number_of_replacements() {
        let mut lineage = Lineage::default();
        for origin in 1..=20_u64 {
            let mut original = Lineage::default();
            original.known.raise(Dot::new(ReplicaId(origin), 1));
            let mut replacement = object(100 + origin, 0, original);
            replacement.provenance.expires = Some(origin);
            lineage.add_expired(vec![ExpiringRoot::of(&replacement).unwrap()]);
        }
        assert_eq!(lineage.expired.len(), EXPIRED_MAX + 1);
        for origin in 1..=20_u64 {
            let root = Slot {
                siblings: vec![
                    object(origin, 50, Lineage::default()),
                    object(99, 50, lineage.clone()),
                ],
                ..Slot::default()
            };
            assert!(root.inherited_expiry(&root.siblings[0]).is_some());
            assert_eq!(root.inherited_expiry(&root.siblings[1]), None);
        }
    }
}
