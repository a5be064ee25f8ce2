//! How a key of type Text is asked for, and the list of its versions.

use serde::{Deserialize, Serialize};

use super::media_type;

/// Query parameters of `GET …/keys/{key}` for a Text. Without any, the answer is the update of Yjs itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TextQuery {
    /// The `Y.Text` of this name.
    pub text: Option<String>,
    /// The `Y.Map` of this name.
    pub map: Option<String>,
    /// The `Y.Array` of this name.
    pub array: Option<String>,
    /// The `Y.XmlFragment` of this name.
    pub xml: Option<String>,
    /// As it was at this time.
    pub at: Option<String>,
    /// [`TextVersions`] in place of its content.
    pub versions: bool,
}

/// What a root of a text is taken for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RootKind {
    /// Plain text, without formats and embedded objects.
    Text,
    /// A JSON object.
    Map,
    /// A JSON array.
    Array,
    /// XML, with any number of elements at the top.
    Xml,
}

/// How a text is stored, and how far back it can be read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextVersions {
    /// Without its history.
    pub bytes: u64,
    /// Updates that are merged to read it.
    pub pieces: u64,
    /// Newest first.
    pub versions: Vec<TextVersion>,
}

/// A text as it was.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextVersion {
    /// Of its last change, for `at`.
    pub time: String,
    /// Of its update.
    pub bytes: u64,
}

impl TextQuery {
    /// The roots that it names; more than one is refused.
    pub fn roots(&self) -> impl Iterator<Item = (RootKind, &str)> {
        let named = [
            (RootKind::Text, &self.text),
            (RootKind::Map, &self.map),
            (RootKind::Array, &self.array),
            (RootKind::Xml, &self.xml),
        ];
        named
            .into_iter()
            .filter_map(|(kind, name)| Some((kind, name.as_deref()?)))
    }
}

impl RootKind {
    /// Of an answer.
    #[must_use]
    pub const fn media_type(self) -> &'static str {
        match self {
            RootKind::Text => "text/plain; charset=utf-8",
            RootKind::Map | RootKind::Array => media_type::JSON,
            RootKind::Xml => "application/xml; charset=utf-8",
        }
    }
}
