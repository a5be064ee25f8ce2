//! Late updates of a replaced Document expire with its replacement.
//!
//! The replacement has cleared the earlier fields. An update that outlasted it would therefore show either the replacement's expired
//! fields, or a partial Document.

use crate::expiry::Expires;
use crate::{Content, Level, Slot, Version};

impl Slot {
    /// When one version of this root expires.
    pub(crate) fn expiry_of(&self, version: &Version) -> Option<Expires> {
        self.inherited_expiry(version).or_else(|| version.expires())
    }

    /// The expiry of a concurrent replacement that had already expired when `update` was written.
    pub(super) fn inherited_expiry(&self, update: &Version) -> Option<Expires> {
        if update.content != Content::Object || update.provenance.level < Level::LIFETIMES {
            return None;
        }
        let written_ms = Some(update.written().millis());
        self.visible()
            .filter(|one| one.expires_by(written_ms) && replaces(one, update))
            .filter(|replacement| {
                !self
                    .visible()
                    .any(|other| !other.expires_by(written_ms) && renews(other, replacement))
            })
            .filter_map(Version::expires)
            .max()
    }
}

/// Different exclusive creations never show each other's fields.
fn replaces(new: &Version, old: &Version) -> bool {
    let (new, old) = (&new.provenance, &old.provenance);
    new.creation() == old.creation()
        && !new.births.is_empty()
        && new.belongs_to(&old.births)
        && !old.belongs_to(&new.births)
}

fn renews(other: &Version, replacement: &Version) -> bool {
    other.content.is_live()
        && (!replacement.expires_by(Some(other.written().millis()))
            || super::shares_birth(other, replacement))
}
