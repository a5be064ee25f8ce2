//! What a revision says: its members, and its attachments.

use bytes::Bytes;
use prost::Message;
use serde_json::Value as Json;
use twox_hash::XxHash3_128;

use super::indexed;
use super::rev::Rev;
use crate::field::Field;
use crate::lenient;
use crate::level::Level;
use crate::scalar::Scalar;

/// Of each chunk of an attachment but the last. A multiple of three, so that chunks are turned into base64 one by one.
pub const CHUNK_BYTES: usize = 384 << 10;

/// The content of a revision.
#[derive(Clone, PartialEq, Message)]
pub struct Body {
    /// An object without white space, and without `_id`, `_rev` and their like.
    #[prost(bytes = "bytes", tag = "1")]
    pub json: Bytes,
    /// In the order of their writer.
    #[prost(message, repeated, tag = "2")]
    pub attachments: Vec<Attachment>,
}

/// A file of a revision.
#[derive(Clone, PartialEq, Message)]
pub struct Attachment {
    /// Unique in its revision.
    #[prost(string, tag = "1")]
    pub name: String,
    /// As its writer has named it.
    #[prost(string, tag = "2")]
    pub content_type: String,
    /// `md5-` and base64.
    #[prost(string, tag = "3")]
    pub digest: String,
    /// The generation that changed it last. In an edit, 0 means that edit's.
    #[prost(uint64, tag = "4")]
    pub revpos: u64,
    /// Where its bytes are.
    #[prost(message, required, tag = "5")]
    pub upload: Upload,
}

/// Bytes that lie in chunks. The revisions of one document share them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Upload {
    /// Half of a random id.
    #[prost(fixed64, tag = "1")]
    pub high: u64,
    /// The other half.
    #[prost(fixed64, tag = "2")]
    pub low: u64,
    /// In bytes.
    #[prost(uint64, tag = "3")]
    pub length: u64,
}

impl Upload {
    /// How many chunks it has.
    #[must_use]
    pub fn chunks(&self) -> u64 {
        self.length.div_ceil(CHUNK_BYTES as u64)
    }
}

impl Body {
    /// The document as JSON without its closing brace, so that more members can follow.
    #[must_use]
    pub fn open_json(&self, id: &str, rev: &Rev) -> Vec<u8> {
        let mut out = format!(
            r#"{{"_id":{},"_rev":{}"#,
            Json::from(id),
            Json::from(rev.to_string())
        )
        .into_bytes();
        if let [b'{', members @ .., b'}'] = &self.json[..]
            && !members.is_empty()
        {
            out.reserve(members.len() + 64);
            out.push(b',');
            out.extend_from_slice(members);
        }
        out
    }

    /// Its rows in an index: the number of each field that it has, and the value. Arrays and objects sort last, unordered.
    #[must_use]
    pub fn field_rows(&self, fields: &[Field], level: Level) -> Vec<Bytes> {
        let read = |text: &[u8]| indexed::values(text, fields.iter().map(|field| &field.path));
        let mut values = read(&self.json);
        if values.is_none() && level >= Level::EXACT_REVISIONS {
            values = read(&lenient::repaired(&self.json));
        }
        // An invalid document is indexed as null.
        let values = values.or_else(|| read(b"null")).unwrap_or_default();
        let row = |(number, value): (u8, Option<Json>)| {
            let value = Scalar::new(value?);
            Some(
                [
                    &[number][..],
                    value.as_ref().map_or(&[0xFE][..], Scalar::as_bytes),
                ]
                .concat()
                .into(),
            )
        };
        (0..).zip(values).filter_map(row).collect()
    }

    /// The same edit gets the same name in every region.
    pub(super) fn rev(&self, parent: Option<&Rev>, is_deleted: bool) -> Rev {
        let mut said = XxHash3_128::oneshot(&self.json).to_be_bytes().to_vec();
        said.push(is_deleted.into());
        said.extend(
            parent
                .cloned()
                .unwrap_or_default()
                .encode_length_delimited_to_vec(),
        );
        for attachment in &self.attachments {
            said.extend(
                Attachment {
                    revpos: 0,
                    upload: Upload::default(),
                    ..attachment.clone()
                }
                .encode_length_delimited_to_vec(),
            );
        }
        Rev {
            generation: parent.map_or(1, |parent| parent.generation + 1),
            hash: format!("{:032x}", XxHash3_128::oneshot(&said)),
        }
    }
}
