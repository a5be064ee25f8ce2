//! What a version holds: a value, the mark of an object node, or a tombstone.

use std::sync::Arc;

use bytes::Bytes;
use twox_hash::XxHash3_128;

/// A value as the client sent it: JSON, or bytes with a media type.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Value {
    /// `None` for JSON (`application/json`), otherwise the media type.
    pub media: Option<Arc<str>>,
    /// The bytes, unchanged.
    pub data: Bytes,
}

impl Value {
    /// A JSON value from its text.
    #[must_use]
    pub fn json(data: impl Into<Bytes>) -> Self {
        Value {
            media: None,
            data: data.into(),
        }
    }

    /// Stands for the value when it has been replaced: XXH3-128 of its bytes, mixed with that of its media type.
    #[must_use]
    pub fn digest(&self) -> u128 {
        let media = self
            .media
            .as_ref()
            .map_or(0, |media| XxHash3_128::oneshot(media.as_bytes()));
        XxHash3_128::oneshot(&self.data) ^ media.rotate_left(1)
    }

    /// The media type to answer with.
    #[must_use]
    pub fn media_type(&self) -> &str {
        self.media.as_deref().unwrap_or("application/json")
    }
}

/// What one version of a slot says.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Content {
    /// The slot holds this value.
    Value(Value),
    /// The slot is an object whose fields lie below it.
    Object,
    /// The slot was deleted. A delete is a version like any other.
    Tombstone,
}

/// The kind of a [`Content`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// A value.
    Value,
    /// An object mark.
    Object,
    /// A tombstone.
    Tombstone,
    /// The trace of a sweep. It is only ever in history, and agrees with everything.
    Swept,
}

impl Class {
    /// All classes, in their stored order.
    pub const ALL: [Class; 4] = [Class::Value, Class::Object, Class::Tombstone, Class::Swept];

    /// The stored form: 1 value, 2 object, 3 tombstone, 4 swept.
    #[must_use]
    pub fn ordinal(self) -> u8 {
        match self {
            Class::Value => 1,
            Class::Object => 2,
            Class::Tombstone => 3,
            Class::Swept => 4,
        }
    }

    /// From the stored form.
    #[must_use]
    pub fn from_ordinal(ordinal: u8) -> Option<Class> {
        Class::ALL
            .into_iter()
            .find(|class| class.ordinal() == ordinal)
    }

    /// Whether two concurrent versions of these classes disagree at level 1. Two tombstones agree, and so do two
    /// object marks: their fields disagree, or nothing does.
    #[must_use]
    pub fn disagrees_with(self, other: Class) -> bool {
        self == Class::Value || self != other
    }
}

impl Content {
    /// Its class.
    #[must_use]
    pub fn class(&self) -> Class {
        match self {
            Content::Value(_) => Class::Value,
            Content::Object => Class::Object,
            Content::Tombstone => Class::Tombstone,
        }
    }

    /// Bytes of the value; marks have none.
    #[must_use]
    pub fn value_bytes(&self) -> usize {
        match self {
            Content::Value(value) => value.data.len(),
            Content::Object | Content::Tombstone => 0,
        }
    }

    /// Whether it is anything but a tombstone.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.class() != Class::Tombstone
    }
}
