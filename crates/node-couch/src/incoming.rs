//! A document as a client sends it, checked as far as that needs no state.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use md5::{Digest as _, Md5};
use serde::Deserialize;
use serde_json::value::RawValue;

use atoll_core::revisions::{Attachment, Edit, Rev, Upload, keys};

use super::error::Error;
use super::{Result, json, out};
use atoll_node_http::depth;

pub(super) const DOCUMENT_BYTES_MAX: usize = 8_000_000;
const ID_BYTES_MAX: usize = 7168;
pub(super) const ATTACHMENTS_MAX: usize = 1000;
/// Of an attachment's name, and of its media type.
const NAME_BYTES_MAX: usize = 1024;

pub(super) struct Incoming {
    pub(super) id: String,
    pub(super) edit: Edit,
    /// One for each attachment.
    pub(super) sources: Vec<Source>,
}

/// Where an attachment's bytes are.
#[derive(Clone, PartialEq)]
pub(super) enum Source {
    /// In an earlier revision.
    Stub,
    Inline(Bytes),
    /// In a later part of the request.
    Follows {
        length: u64,
        is_gzip: bool,
    },
    /// Where its `upload` says.
    Stored,
}

#[derive(Deserialize)]
struct History<'a> {
    start: u64,
    #[serde(borrow)]
    ids: &'a RawValue,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Given<'a> {
    content_type: Option<String>,
    digest: Option<String>,
    revpos: Option<u64>,
    length: Option<u64>,
    encoding: Option<String>,
    encoded_length: Option<u64>,
    stub: bool,
    follows: bool,
    #[serde(borrow)]
    data: Option<Cow<'a, str>>,
}

impl Incoming {
    /// `id` and `named` come from the address, and go before the body.
    pub(super) fn parse(
        text: &str,
        mut id: Option<String>,
        mut named: Option<Rev>,
        is_replicated: bool,
    ) -> Result<Incoming> {
        if depth::is_deeper_than(json::DEPTH_MAX, text.as_bytes()) {
            return Err(Error::bad_request(format!(
                "the JSON is nested deeper than {} levels",
                json::DEPTH_MAX
            )));
        }
        let (mut edit, mut members, mut revisions, mut attachments) = (
            Edit {
                is_replicated,
                ..Edit::default()
            },
            vec![b'{'],
            None,
            None,
        );
        json::members(text, "Document", |name, value| {
            match name {
                "_id" if id.is_none() => {
                    id = Some(
                        serde_json::from_str(value)
                            .map_err(|_| illegal_id("Document id must be a string"))?,
                    );
                }
                "_rev" if named.is_none() => {
                    named = Some(rev(
                        &serde_json::from_str::<String>(value).unwrap_or_default()
                    )?);
                }
                "_rev"
                    if serde_json::from_str::<String>(value)
                        .ok()
                        .and_then(|own| Rev::parse(&own))
                        != named
                        && !is_replicated =>
                {
                    return Err(Error::bad_request(
                        "Document rev from request body and query string have different values",
                    ));
                }
                "_deleted" if matches!(value, "true" | "false" | "null") => {
                    edit.is_deleted = value == "true";
                }
                "_revisions" => revisions = is_replicated.then_some(value),
                "_attachments" => attachments = Some(value),
                "_id" | "_rev" | "_revs_info" | "_conflicts" | "_deleted_conflicts"
                | "_local_seq" => {}
                _ => add_member(&mut members, name, value)?,
            }
            Ok(())
        })?;
        members.push(b'}');
        edit.body.json = members.into();
        edit.history = match revisions {
            Some(text) => history(text)?,
            None => Vec::from_iter(named),
        };
        let mut document = Incoming {
            id: id.unwrap_or_else(new_id),
            edit,
            sources: Vec::new(),
        };
        check_id(&document.id)?;
        // CouchDB, too, keeps no attachments of local documents.
        if document.id.starts_with(keys::LOCAL) {
            return Ok(document);
        }
        if is_replicated && document.edit.history.is_empty() {
            return Err(Error::bad_request(
                "with `new_edits: false`, a document needs `_rev` or `_revisions`",
            ));
        }
        if let Some(text) = attachments {
            json::members(text, "_attachments", |name, given| {
                document.take_attachment(name, serde_json::from_str(given)?)
            })?;
        }
        Ok(document)
    }

    /// Estimates the memory of its history and its list of attachments, which can be many times that of their JSON.
    pub(super) fn metadata_bytes(&self) -> usize {
        let history = self
            .edit
            .history
            .iter()
            .map(|rev| size_of::<Rev>() + rev.hash.len().next_multiple_of(16));
        let attachments = self.edit.body.attachments.iter().map(|one| {
            size_of::<(Attachment, Source)>()
                + one.name.len()
                + one.content_type.len()
                + one.digest.len()
        });
        history.chain(attachments).sum()
    }

    fn take_attachment(&mut self, name: &str, given: Given<'_>) -> Result<()> {
        let invalid =
            |why: &str| Error::bad_request(format!("Invalid attachment data for {name}: {why}"));
        let mut attachment = attachment(name, given.content_type.as_deref())?;
        attachment.revpos = given
            .revpos
            .filter(|_| self.edit.is_replicated)
            .unwrap_or(0);
        attachment.digest = given.digest.unwrap_or_default();
        let source = if given.stub {
            Source::Stub
        } else if given.follows {
            let length = given
                .encoded_length
                .or(given.length)
                .ok_or_else(|| invalid("an attachment with `follows` requires `length`"))?;
            Source::Follows {
                length,
                is_gzip: given.encoding.as_deref() == Some("gzip"),
            }
        } else {
            let data = given
                .data
                .and_then(|data| STANDARD.decode(&*data).ok())
                .ok_or_else(|| invalid("`data` must be base64"))?;
            (attachment.upload.length, attachment.digest) =
                (data.len() as u64, digest(Md5::new_with_prefix(&data)));
            Source::Inline(data.into())
        };
        self.attach(attachment, source)
    }

    pub(super) fn attach(&mut self, attachment: Attachment, source: Source) -> Result<()> {
        let all = &mut self.edit.body.attachments;
        if all.len() >= ATTACHMENTS_MAX {
            return Err(Error::too_large(format!(
                "the document exceeds the limit of {ATTACHMENTS_MAX} attachments; split it"
            )));
        }
        if all.iter().any(|other| other.name == attachment.name) {
            return Err(Error::bad_request(format!(
                "two attachments are named {}; rename one",
                attachment.name
            )));
        }
        all.push(attachment);
        self.sources.push(source);
        Ok(())
    }
}

fn add_member(members: &mut Vec<u8>, name: &str, value: &str) -> Result<()> {
    if name.starts_with('_') && name != "_access" && !name.starts_with("_replication_") {
        return Err(Error::new(
            400,
            "doc_validation",
            format!("Bad special document member: {name:.100}"),
        ));
    }
    members.extend((members.len() > 1).then_some(b','));
    serde_json::to_writer(&mut *members, name)?;
    members.push(b':');
    json::compact(members, value);
    if members.len() > DOCUMENT_BYTES_MAX {
        return Err(Error::new(
            413,
            "document_too_large",
            format!(
                "the document exceeds the limit of {DOCUMENT_BYTES_MAX} bytes; move data into attachments"
            ),
        ));
    }
    Ok(())
}

/// As in CouchDB, it goes before `_rev`.
fn history(text: &str) -> Result<Vec<Rev>> {
    let invalid = || {
        Error::new(
            400,
            "doc_validation",
            "`_revisions` must have a numeric `start` and an array of strings `ids`",
        )
    };
    let History { start, ids } = serde_json::from_str(text).map_err(|_| invalid())?;
    let revs = (0..=start)
        .rev()
        .zip(json::elements(ids.get(), "`_revisions.ids`")?);
    let history: Option<Vec<_>> = revs
        .map(|(generation, hash)| Rev::new(generation, &serde_json::from_str::<String>(hash).ok()?))
        .collect();
    history.ok_or_else(invalid)
}

/// One without bytes yet.
pub(super) fn attachment(name: &str, content_type: Option<&str>) -> Result<Attachment> {
    let content_type = content_type.unwrap_or(out::BYTES);
    if name.is_empty() || name.len().max(content_type.len()) > NAME_BYTES_MAX {
        return Err(Error::bad_request(format!(
            "an attachment's name and content type must each be 1 to {NAME_BYTES_MAX} bytes long"
        )));
    }
    if name.starts_with('_') {
        return Err(Error::bad_request(format!(
            "Attachment name '{name}' starts with prohibited character '_'"
        )));
    }
    Ok(Attachment {
        name: name.into(),
        content_type: content_type.into(),
        upload: Upload {
            high: rand::random(),
            low: rand::random(),
            length: 0,
        },
        ..Attachment::default()
    })
}

pub(super) fn digest(md5: Md5) -> String {
    format!("md5-{}", STANDARD.encode(md5.finalize()))
}

pub(super) fn rev(text: &str) -> Result<Rev> {
    Rev::parse(text).ok_or_else(|| Error::bad_request("Invalid rev format"))
}

pub(super) fn new_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

pub(super) fn check_id(id: &str) -> Result<()> {
    match id
        .strip_prefix(keys::DESIGN)
        .or(id.strip_prefix(keys::LOCAL))
    {
        _ if id.len() > ID_BYTES_MAX => Err(illegal_id(&format!(
            "Document id is longer than {ID_BYTES_MAX} bytes"
        ))),
        name if name.unwrap_or(id).is_empty() => Err(illegal_id("Document id must not be empty")),
        None if id.starts_with('_') => Err(illegal_id(
            "Only reserved document ids may start with underscore.",
        )),
        _ => Ok(()),
    }
}

fn illegal_id(reason: &str) -> Error {
    Error::new(400, "illegal_docid", reason)
}
