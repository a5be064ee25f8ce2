//! The keys of a collection of type Revisions. No document's id begins with `_chunk/`, and no database's name with `~`.

use twox_hash::XxHash3_128;

use super::body::Upload;
use crate::ids::Key;

/// Of a database's name, as in CouchDB.
const NAME_BYTES_MAX: usize = 238;
/// Of a longer id, the key has so many bytes and a hash.
pub const SHORT_ID_BYTES: usize = 750;
/// What the ids of documents begin with that CouchDB's replication leaves out.
pub const LOCAL: &str = "_local/";
/// And of those that hold functions.
pub const DESIGN: &str = "_design/";
const CHUNK: &str = "_chunk/";

/// The name of a database.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(Key);

/// What a key stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `database:`
    Database,
    /// `database:id`
    Document,
    /// `database:_local/id`
    Local,
    /// `database:_chunk/upload/number`: the key of the document that a chunk is for. The chunk has the same key behind a `~`,
    /// where no scan of a database meets it.
    Owner,
}

impl Name {
    /// `None` unless CouchDB allows it.
    #[must_use]
    pub fn new(name: &str) -> Option<Name> {
        is_name(name).then(|| Name(key(format!("{name}:"))))
    }

    /// As clients write it.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_str().trim_end_matches(':')
    }

    /// Its own key, with which all its keys begin.
    #[must_use]
    pub fn key(&self) -> &Key {
        &self.0
    }

    /// The key of a document.
    #[must_use]
    pub fn document(&self, id: &str) -> Key {
        key(if id.len() <= SHORT_ID_BYTES {
            [self.0.as_str(), id].concat()
        } else {
            format!(
                "{}{}{:032x}",
                self.0.as_str(),
                &id[..id.floor_char_boundary(SHORT_ID_BYTES)],
                XxHash3_128::oneshot(id.as_bytes())
            )
        })
    }

    /// See [`Kind::Owner`].
    #[must_use]
    pub fn owner(&self, upload: &Upload, number: u64) -> Key {
        self.document(&format!("{}{number}", chunks_of(upload)))
    }

    /// Those of all chunks of an upload.
    pub fn owners(&self, upload: &Upload) -> impl Iterator<Item = Key> {
        (0..upload.chunks()).map(|number| self.owner(upload, number))
    }
}

/// The key of a chunk, from that of its owner's record.
#[must_use]
pub fn chunk(owner: &Key) -> Key {
    key(format!("~{}", owner.as_str()))
}

/// Whether a key is that of a chunk.
#[must_use]
pub fn is_chunk(key: &Key) -> bool {
    key.as_bytes().starts_with(b"~") && short_id(key).starts_with(CHUNK)
}

/// Whether the record of an owner is about a chunk of this upload.
#[must_use]
pub fn is_chunk_of(owner: &Key, upload: &Upload) -> bool {
    short_id(owner).starts_with(&chunks_of(upload))
}

fn chunks_of(upload: &Upload) -> String {
    format!("{CHUNK}{:016x}{:016x}/", upload.high, upload.low)
}

/// The database of a key, and what it is there; `None` for a chunk.
#[must_use]
pub fn parse(key: &Key) -> Option<(Name, Kind)> {
    let (name, id) = key
        .as_str()
        .split_once(':')
        .filter(|(name, _)| is_name(name))?;
    let kind = match id {
        "" => Kind::Database,
        _ if id.starts_with(LOCAL) => Kind::Local,
        _ if id.starts_with(CHUNK) && id.len() <= SHORT_ID_BYTES => Kind::Owner,
        _ => Kind::Document,
    };
    Some((Name(Key::new(key.bytes().slice(..=name.len())).ok()?), kind))
}

/// Whether HTTP v1 shows a key.
#[must_use]
pub fn is_document(key: &Key) -> bool {
    matches!(parse(key), Some((_, Kind::Document)))
}

/// A document's id, unless that is long.
#[must_use]
pub fn short_id(key: &Key) -> &str {
    key.as_str().split_once(':').unwrap_or_default().1
}

fn is_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.bytes().all(|byte| {
            byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"_$()+-/".contains(&byte)
        })
}

fn key(text: String) -> Key {
    Key::new(text.into()).expect("a name and a shortened id fit into a key")
}
