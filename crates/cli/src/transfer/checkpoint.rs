//! How far an import or an export came: a small file beside the one that it is about.

use std::ffi::OsString;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::records::Record;

/// The note beside a file.
#[derive(Debug)]
pub(crate) struct Checkpoint {
    file: PathBuf,
}

/// Of an import: all records up to here are written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reached {
    /// The id of the store that they were written to.
    pub(crate) store: String,
    /// The collection.
    pub(crate) collection: String,
    /// The field that is their key.
    #[serde(default = "key_of_ours", skip_serializing_if = "is_ours")]
    pub(crate) key: String,
    /// How many lines or elements.
    pub(crate) lines: u64,
    /// How many bytes of text they are.
    pub(crate) bytes: u64,
    /// The CRC32C of these bytes.
    pub(crate) checksum: u32,
}

/// What lines of ours call it.
fn key_of_ours() -> String {
    "key".to_owned()
}

fn is_ours(key: &str) -> bool {
    key == "key"
}

/// Of an export: what its file is made of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Exporting {
    /// The store's id.
    pub(crate) store: String,
    /// The collection.
    pub(crate) collection: String,
    /// What the keys begin with.
    pub(crate) prefix: Option<String>,
    /// The first key.
    pub(crate) start: Option<String>,
    /// Whether soft-deleted Documents are included.
    #[serde(default)]
    pub(crate) with_deleted: bool,
    /// The collection's drops when the export started. A later drop invalidates the exported keys.
    #[serde(default)]
    pub(crate) drops: Vec<String>,
}

impl Reached {
    /// Before the first record.
    pub(crate) fn nothing(store: &str, collection: &str) -> Self {
        Reached {
            store: store.to_owned(),
            collection: collection.to_owned(),
            key: key_of_ours(),
            lines: 0,
            bytes: 0,
            checksum: 0,
        }
    }

    /// Takes the next record in.
    pub(crate) fn pass(&mut self, record: &Record) {
        let text = record.text.as_bytes();
        self.lines = record.number;
        self.bytes += text.len() as u64;
        self.checksum = crc32c::crc32c_append(self.checksum, text);
    }
}

impl Checkpoint {
    /// Beside `transferred`.
    pub(crate) fn beside(transferred: &Path) -> Self {
        let mut name = transferred
            .file_name()
            .map_or_else(OsString::new, OsString::from);
        name.push(".atoll-progress");
        Checkpoint {
            file: transferred.with_file_name(name),
        }
    }

    /// What was noted; nothing when it is not understood.
    pub(crate) fn read<T: DeserializeOwned>(&self) -> io::Result<Option<T>> {
        match fs::read(&self.file) {
            Ok(text) => Ok(serde_json::from_slice(&text).ok()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Notes how far it came.
    pub(crate) fn write(&self, reached: &impl Serialize) -> io::Result<()> {
        let aside = self.file.with_extension("atoll-progress-new");
        fs::write(&aside, serde_json::to_vec(reached)?)?;
        fs::rename(&aside, &self.file)
    }

    /// All of it is done.
    pub(crate) fn remove(&self) -> io::Result<()> {
        match fs::remove_file(&self.file) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    #[test]
    fn what_is_noted_is_found_again_until_it_is_removed() {
        let directory = tempfile::tempdir().unwrap();
        let checkpoint = Checkpoint::beside(&directory.path().join("all.ndjson"));
        let reached = Reached::nothing("aa", "pages");
        assert_eq!(checkpoint.read::<Reached>().unwrap(), None);
        checkpoint.write(&reached).unwrap();
        assert_eq!(checkpoint.read().unwrap(), Some(reached));
        checkpoint.remove().unwrap();
        checkpoint.remove().unwrap();
        assert_eq!(checkpoint.read::<Reached>().unwrap(), None);
    }

    /// What an older version noted of an NDJSON file is understood.
    #[test]
    fn a_note_without_a_key_is_of_lines_of_ours() {
        let note = r#"{"store":"aa","collection":"pages","lines":0,"bytes":0,"checksum":0}"#;
        let reached = Reached::nothing("aa", "pages");
        assert_eq!(serde_json::to_string(&reached).unwrap(), note);
        assert_eq!(serde_json::from_str::<Reached>(note).unwrap(), reached);
    }
}
