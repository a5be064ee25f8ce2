//! A revision as a client gets it.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value as Json, json};

use atoll_core::revisions::{Ancestry, Attachment, Body, Edit, Head, Rev, Stored, keys};
use atoll_store::StoreError;
use atoll_store::revisions::{Document, Reader};

use super::out::Out;
use super::params::Params;
use super::{Result, incoming};
use atoll_node_data::Database;

/// Documents are read in pages of so many, or of about so many bytes.
pub(super) const PAGE: usize = 100;
pub(super) const PAGE_BYTES: usize = 512 << 10;

/// What a client wants beside the members.
#[derive(Clone, Default, PartialEq)]
#[allow(
    clippy::struct_excessive_bools,
    reason = "they are CouchDB's parameters, and independent"
)]
pub(super) struct Extras {
    revs: bool,
    revs_info: bool,
    pub(super) conflicts: bool,
    deleted_conflicts: bool,
    local_seq: bool,
    pub(super) attachments: bool,
    /// Revisions whose attachments the client has.
    atts_since: Arc<BTreeSet<Rev>>,
}

pub(super) struct Shown {
    pub(super) rev: Rev,
    /// Without attachments and the closing brace.
    pub(super) json: Vec<u8>,
    pub(super) attachments: Vec<Attachment>,
    /// Those that have changed after this generation come with their data.
    data_after: Option<u64>,
}

/// A document whose tree is read when it is first needed.
pub(super) struct Opened<'a> {
    reader: &'a Reader<'a>,
    pub(super) document: Document,
    tree: OnceCell<(Head, Ancestry)>,
}

impl Extras {
    pub(super) fn of(params: &Params) -> Result<Extras> {
        let (meta, since) = (
            params.flag("meta", false)?,
            params.json::<Vec<String>>("atts_since")?,
        );
        Ok(Extras {
            revs: params.flag("revs", false)?,
            revs_info: params.flag("revs_info", meta)?,
            conflicts: params.flag("conflicts", meta)?,
            deleted_conflicts: params.flag("deleted_conflicts", meta)?,
            local_seq: params.flag("local_seq", false)?,
            attachments: params.flag("attachments", since.is_some())?,
            atts_since: since
                .iter()
                .flatten()
                .map(|text| incoming::rev(text))
                .collect::<Result<BTreeSet<_>>>()
                .map(Arc::new)?,
        })
    }

    /// Of a list, if that includes documents.
    pub(super) fn if_included(params: &Params) -> Result<Option<Extras>> {
        params
            .flag("include_docs", false)?
            .then(|| Extras::of(params))
            .transpose()
    }

    /// What a map or filter sees.
    pub(super) fn for_functions(local_seq: bool) -> Extras {
        Extras {
            conflicts: true,
            local_seq,
            ..Extras::default()
        }
    }

    pub(super) fn with_history() -> Extras {
        Extras {
            revs: true,
            ..Extras::default()
        }
    }

    /// For a client that has the attachments of these revisions.
    pub(super) fn since(&self, revs: &[String]) -> Extras {
        let atts_since = Arc::new(revs.iter().filter_map(|rev| Rev::parse(rev)).collect());
        Extras {
            attachments: true,
            atts_since,
            ..self.clone()
        }
    }
}

impl<'a> Opened<'a> {
    pub(super) fn new(reader: &'a Reader<'a>, document: Document) -> Self {
        Opened {
            reader,
            document,
            tree: OnceCell::new(),
        }
    }

    pub(super) fn by_id(reader: &'a Reader<'a>, id: &str) -> Result<Option<Self>, StoreError> {
        Ok(reader
            .document(reader.name.document(id))?
            .map(|document| Opened::new(reader, document)))
    }

    pub(super) fn tree(&self) -> Result<&(Head, Ancestry), StoreError> {
        if let Some(tree) = self.tree.get() {
            return Ok(tree);
        }
        let head = self.reader.tree(&self.document.key)?;
        let ancestry = head.ancestry();
        Ok(self.tree.get_or_init(|| (head, ancestry)))
    }

    /// That revision, or with `latest` the leaves that descend from it.
    pub(super) fn find(&self, rev: &Rev, latest: bool) -> Result<Vec<&Stored>, StoreError> {
        if *rev == self.document.winner.rev {
            return Ok(vec![&self.document.winner]);
        }
        let (head, ancestry) = self.tree()?;
        let stored = head
            .readable(&self.reader.totals.database)
            .find(|stored| stored.rev == *rev);
        Ok(match stored {
            Some(leaf) if leaf.replaced.is_none() => vec![leaf],
            _ if latest => head
                .leaves()
                .filter(|leaf| ancestry.history(&leaf.rev).any(|ancestor| ancestor == *rev))
                .collect(),
            _ => Vec::from_iter(stored),
        })
    }

    pub(super) fn winner(&self, extras: &Extras) -> Result<Option<Shown>, StoreError> {
        self.show(&self.document.winner, extras)
    }

    /// `None` if its body is gone.
    pub(super) fn show(
        &self,
        stored: &Stored,
        extras: &Extras,
    ) -> Result<Option<Shown>, StoreError> {
        let Some(body) = self.reader.body(&self.document.key, stored)? else {
            return Ok(None);
        };
        let mut shown = Shown::new(
            self.document.id(),
            stored.rev.clone(),
            stored.is_deleted,
            body,
        );
        let needs_history = extras.revs || extras.revs_info || !extras.atts_since.is_empty();
        let history = if needs_history && stored.rev.generation > 1 {
            self.tree()?.1.history(&stored.rev).collect()
        } else {
            Vec::from_iter(needs_history.then(|| stored.rev.clone()))
        };
        shown.data_after = extras.attachments.then(|| {
            history
                .iter()
                .find(|rev| extras.atts_since.contains(*rev))
                .map_or(0, |rev| rev.generation)
        });
        if extras.revs {
            shown.add_history(&history);
        }
        if extras.local_seq {
            shown.add("_local_seq", &self.reader.number_of(&self.document)?.into());
        }
        if extras.revs_info {
            let info = |rev: &Rev| {
                let status = self.find(rev, false)?.first().map_or("missing", |stored| {
                    if stored.is_deleted {
                        "deleted"
                    } else {
                        "available"
                    }
                });
                Ok::<_, StoreError>(json!({"rev": rev.to_string(), "status": status}))
            };
            shown.add(
                "_revs_info",
                &history.iter().map(info).collect::<Result<_, _>>()?,
            );
        }
        for (name, is_wanted, is_deleted) in [
            ("_conflicts", extras.conflicts, false),
            ("_deleted_conflicts", extras.deleted_conflicts, true),
        ] {
            if is_wanted && self.document.summary.has_branches {
                let others = Vec::from_iter(
                    self.tree()?
                        .0
                        .leaves()
                        .filter(|leaf| leaf.is_deleted == is_deleted && leaf.rev != stored.rev)
                        .map(|leaf| leaf.rev.to_string()),
                );
                if !others.is_empty() {
                    shown.add(name, &others.into());
                }
            }
        }
        Ok(Some(shown))
    }
}

impl Shown {
    pub(super) fn new(id: &str, rev: Rev, is_deleted: bool, body: Body) -> Shown {
        let mut shown = Shown {
            json: body.open_json(id, &rev),
            rev,
            attachments: body.attachments,
            data_after: None,
        };
        if is_deleted {
            shown.add("_deleted", &true.into());
        }
        shown
    }

    pub(super) fn local(reader: &Reader<'_>, id: &str) -> Result<Option<Shown>, StoreError> {
        if !id.starts_with(keys::LOCAL) {
            return Ok(None);
        }
        let local = reader.local(&reader.name.document(id))?;
        Ok(local.map(|local| Shown::new(id, local.rev(), false, local.body)))
    }

    /// A revision that is not written yet. A new document has no `_rev`.
    pub(super) fn proposed(id: &str, edit: &Edit, history: &[Rev]) -> Shown {
        let rev = history.first().cloned().unwrap_or_default();
        let mut shown = Shown::new(id, rev, edit.is_deleted, edit.body.clone());
        if history.is_empty() {
            let start = r#"{"_id":"#.len() + Json::from(id).to_string().len();
            shown
                .json
                .drain(start..start + format!(r#","_rev":"{}""#, shown.rev).len());
        }
        shown.add_history(history);
        shown
    }

    fn add_history(&mut self, history: &[Rev]) {
        let (start, ids) = (
            history.first().map_or(0, |rev| rev.generation),
            history.iter().map(|rev| &rev.hash),
        );
        self.add(
            "_revisions",
            &json!({"start": start, "ids": Vec::from_iter(ids)}),
        );
    }

    /// With stubs.
    pub(super) fn text(&self) -> String {
        String::from_utf8(self.with_stubs()).unwrap_or_default()
    }

    fn add(&mut self, name: &str, value: &Json) {
        self.json.extend(format!(",\"{name}\":{value}").bytes());
    }

    /// About what it takes in memory.
    pub(super) fn bytes(&self) -> usize {
        self.json.len() + stub_bytes(&self.attachments)
    }

    pub(super) fn has_data(&self, attachment: &Attachment) -> bool {
        self.data_after
            .is_some_and(|after| after == 0 || attachment.revpos > after)
    }

    pub(super) fn has_any_data(&self) -> bool {
        self.attachments
            .iter()
            .any(|attachment| self.has_data(attachment))
    }

    pub(super) fn with_stubs(&self) -> Vec<u8> {
        let mut json = self.json.clone();
        for (n, attachment) in self.attachments.iter().enumerate() {
            json.extend(begin(n, attachment).bytes());
            json.extend(end_without_data(attachment, "stub").bytes());
        }
        json.extend(self.end().bytes());
        json
    }

    fn end(&self) -> &'static str {
        if self.attachments.is_empty() {
            "}"
        } else {
            "}}"
        }
    }
}

/// Estimates the memory of attachments without their data.
pub(super) fn stub_bytes(attachments: &[Attachment]) -> usize {
    attachments
        .iter()
        .map(|one| 128 + one.name.len() + one.content_type.len())
        .sum()
}

fn begin(
    n: usize,
    Attachment {
        name,
        content_type,
        digest,
        revpos,
        ..
    }: &Attachment,
) -> String {
    format!(
        r#"{}{}:{{"content_type":{},"revpos":{revpos},"digest":{},"#,
        if n == 0 { r#","_attachments":{"# } else { "," },
        json!(name),
        json!(content_type),
        json!(digest)
    )
}

fn end_without_data(attachment: &Attachment, mark: &str) -> String {
    format!(r#""length":{},"{mark}":true}}"#, attachment.upload.length)
}

impl Out {
    pub(super) async fn document(&mut self, database: &Database, shown: &Shown) -> Result<()> {
        self.write(&shown.json).await;
        for (n, attachment) in shown.attachments.iter().enumerate() {
            self.flush_if_full().await;
            self.text(begin(n, attachment));
            if shown.has_data(attachment) {
                self.text(r#""data":""#);
                Box::pin(self.attachment(
                    database,
                    attachment.upload,
                    0..attachment.upload.length,
                    true,
                ))
                .await?;
                self.text("\"}");
            } else {
                self.text(end_without_data(attachment, "stub"));
            }
        }
        self.write(shown.end().as_bytes()).await;
        Ok(())
    }

    /// The JSON part of a multipart response. Attachments whose data is wanted are marked `follows`.
    pub(super) async fn without_data(&mut self, shown: &Shown) {
        self.write(&shown.json).await;
        for (n, attachment) in shown.attachments.iter().enumerate() {
            self.flush_if_full().await;
            let follows: bool = shown.has_data(attachment);
            let mark: &str = if follows { "follows" } else { "stub" };
            self.text(begin(n, attachment));
            self.text(end_without_data(attachment, mark));
        }
        self.text(shown.end());
    }

    /// An object, with the document as one more member.
    pub(super) async fn with_document(
        &mut self,
        database: &Database,
        object: &Json,
        shown: Option<&Shown>,
    ) -> Result<()> {
        serde_json::to_writer(&mut self.buffer, object)?;
        if let Some(shown) = shown {
            self.buffer.pop();
            self.text(r#","doc":"#);
            self.document(database, shown).await?;
            self.text('}');
        }
        self.flush_if_full().await;
        Ok(())
    }
}
