//! `unique` and `references`: when they are broken. That is a function of the state, so all regions list the same rows.

use crate::content::Content;
use crate::hlc::Timestamp;
use crate::ids::CollectionName;
use crate::path::{Path, write_segment};
use crate::rejection::{Refusal, Rejection};
use crate::scalar::Scalar;
use crate::slot::Slot;
use crate::state::ConflictId;
use crate::view::{self, Lens};

/// A kind of constraint. Null breaks neither.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Constraint {
    /// No two keys hold one value.
    Unique,
    /// The value is the key of a Document.
    Reference,
}

impl Constraint {
    /// The kind of its ledger rows.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Constraint::Unique => "unique",
            Constraint::Reference => "reference",
        }
    }

    /// The id of the row for one value.
    #[must_use]
    pub fn row_id(self, collection: &CollectionName, path: &Path, value: &Scalar) -> ConflictId {
        let mut bytes = Vec::with_capacity(128);
        for part in [
            self.name().as_bytes(),
            collection.as_str().as_bytes(),
            path.as_bytes(),
            value.as_bytes(),
        ] {
            write_segment(&mut bytes, part);
        }
        ConflictId(twox_hash::XxHash3_128::oneshot(&bytes))
    }
}

/// The field whose `unique` constraint rejects a write. Nodes send it to each other.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct UniqueField {
    /// The collection's name.
    #[prost(string, tag = "1")]
    pub collection: String,
    /// The field, as a JSON Pointer.
    #[prost(string, tag = "2")]
    pub pointer: String,
}

impl UniqueField {
    /// Rejects an operation because the key `holder` has the value. `advice` ends the message.
    #[must_use]
    pub fn rejection(self, operation: usize, holder: &str, advice: &str) -> Rejection {
        let rule = self.rule();
        Rejection::Rule {
            refusal: Refusal::NotUnique,
            detail: format!("{rule}, and key {holder:?} has this value{advice}"),
            operation: Some(operation),
            unique_field: Some(Box::new(self)),
        }
    }

    /// The message for a caller who may not read the other key.
    ///
    /// A 0.3.0 leader sends no `field`, so the rule is then taken from its message, `detail`.
    #[must_use]
    pub fn redacted(field: Option<&UniqueField>, detail: &str) -> String {
        let rule = match (field, detail.split_once(", and key ")) {
            (Some(field), _) => field.rule(),
            (None, Some((rule, _))) => rule.to_owned(),
            (None, None) => "a field is unique".to_owned(),
        };
        format!("{rule}, and another key has this value")
    }

    fn rule(&self) -> String {
        format!("{} is unique in {}", self.pointer, self.collection)
    }
}

/// Whether a Document with this root can be referred to.
#[must_use]
pub fn is_target(lens: &Lens<'_>, root: &Slot) -> bool {
    root.is_soft_deleted() || view::shows_object(lens, root)
}

/// Since when it is no target by some policy: the time of its delete, or 0 if there is no trace of it.
#[must_use]
pub fn missing_since(root: &Slot) -> Option<Timestamp> {
    if root.visible().next().is_none() {
        return Some(Timestamp::default());
    }
    let deletes = root.current().filter(|v| v.content == Content::Tombstone);
    deletes
        .map(|v| v.time)
        .min()
        .filter(|_| !root.is_soft_deleted())
}

#[cfg(test)]
mod tests {
    use super::UniqueField;

    #[test]
    fn a_redacted_message_names_the_field_but_not_the_key() {
        let field = UniqueField {
            collection: "users".into(),
            pointer: "/email".into(),
        };
        assert_eq!(
            UniqueField::redacted(Some(&field), ""),
            "/email is unique in users, and another key has this value"
        );
        assert_eq!(
            field.rejection(0, "ann", "").to_string(),
            r#"/email is unique in users, and key "ann" has this value"#
        );
    }

    #[test]
    fn a_message_from_an_older_leader_is_redacted_too() {
        let detail = r#"/email is unique in users, and key "ann" has this value"#;
        assert_eq!(
            UniqueField::redacted(None, detail),
            "/email is unique in users, and another key has this value"
        );
        assert_eq!(
            UniqueField::redacted(None, "ann has this value"),
            "a field is unique, and another key has this value"
        );
    }
}
