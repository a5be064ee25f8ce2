//! What a restore does to a collection of type Revisions.
//!
//! A document gets a new revision with its old body, which devices then pull. One that has lost its revisions with its database
//! gets those of the moment again, under their names, so that devices which still have them find no conflict.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;

use atoll_api::http::Reason;
use atoll_core::revisions::keys::{self, Kind, Name};
use atoll_core::revisions::{self, Answer, Body, Edit, Head, Order, Upload};
use atoll_core::{CollectionName, Key, VersionVector};
use atoll_store::engine::Read;
use atoll_store::revisions::{Reader, first_key};
use atoll_store::{StoreError, query};

use super::live_state;
use super::restoring::{PAGE_BYTES, PAGE_KEYS, Past, Restore};
use super::retry::Retry;
use super::reverting::{Change, Newer};
use super::writing_back::WritingBack;
use crate::metered::{Metered, Retains};
use crate::{Batch, Database};
use atoll_node_host::memory::Pool;
use atoll_node_region::backup::jobs::Failure;

/// An edit is held as it was read, and encoded.
const EDIT_COPIES: usize = 2;
/// About the memory of a revision ID, and of the description of an attachment.
const REVISION_BYTES: usize = 64;
const ATTACHMENT_BYTES: usize = 256;

/// Documents of one database that are not as they were.
struct Page {
    name: Name,
    was_created: bool,
    exists: bool,
    /// The entries that deletes of the database have removed. Every delete changes this vector.
    emptied: VersionVector,
    documents: Vec<Differing>,
    /// Whether the database itself was created, deleted or compacted by a write that the restore leaves alone.
    is_newer: bool,
    /// Where the next page starts.
    next: Vec<u8>,
}

struct Differing {
    key: Key,
    id: String,
    /// `None` for one that was deleted then, too: its deletes come back with its database.
    change: Option<Change>,
    edits: Vec<Edit>,
    /// Those that the document still has.
    uploads: Vec<Upload>,
    has_revisions: bool,
    is_newer: bool,
}

impl Restore {
    pub(super) async fn restore_databases(
        &self,
        past: &Past,
        collection: &CollectionName,
        writing: &mut WritingBack,
    ) -> Result<(), Failure> {
        let prefix = Bytes::from(self.request.prefix.clone().unwrap_or_default());
        let (mut from, mut current) = (prefix.to_vec(), None::<(Name, VersionVector, bool)>);
        while let Some(page) = self.read_page(past, collection, &prefix, from).await? {
            let bytes: usize = page
                .documents
                .iter()
                .flat_map(|one| &one.edits)
                .map(edit_bytes)
                .sum();
            // Apply can wait for reads, and this memory is held until the page is applied.
            let memory = self.data.memory();
            let _memory = memory.charge(Pool::Requests, EDIT_COPIES * bytes);
            // The restore's own first write makes the database look newer, but only a client deletes it.
            let known = current.take().filter(|(name, ..)| *name == page.name);
            let is_newer = match known {
                Some((_, emptied, is_newer)) => is_newer || emptied != page.emptied,
                None => page.is_newer || past.later.contains(collection, page.name.key())?,
            };
            from = page.next.clone();
            current = Some((page.name.clone(), page.emptied.clone(), is_newer));
            Box::pin(self.write_page(past, collection, Page { is_newer, ..page }, writing)).await?;
            self.job.note(&writing.restored[collection]);
        }
        Ok(())
    }

    async fn read_page(
        &self,
        past: &Past,
        collection: &CollectionName,
        prefix: &Bytes,
        from: Vec<u8>,
    ) -> Result<Option<Page>, Failure> {
        self.check_leads()?;
        let (scratch, newer) = (Arc::clone(&past.scratch), self.newer.clone());
        let (name, prefix) = (collection.clone(), prefix.clone());
        let read = live_state::read(&self.data, Retains::Response, move |live, meter| {
            let (old, live) = (
                Metered(&**scratch.region().engine(), meter),
                Metered(live, meter),
            );
            page([&old, &live], &name, &prefix, from.clone(), &newer)
        });
        read.boxed().await
    }

    async fn write_page(
        &self,
        past: &Past,
        collection: &CollectionName,
        page: Page,
        writing: &mut WritingBack,
    ) -> Result<(), Failure> {
        let mut due = Vec::new();
        for mut one in page.documents {
            let is_newer = one.is_newer
                || past.later.contains(collection, &one.key)?
                || (page.is_newer && !one.has_revisions);
            one.change = (one.change).map(|change| self.allowed(past, change, is_newer));
            match one.change {
                Some(change) if change == Change::Keep || self.request.plan => {
                    writing.count(collection, &one.key, Ok(change));
                }
                None if is_newer || self.request.plan => {}
                Some(_) | None => due.push(one),
            }
        }
        let database = Database {
            data: self.data.clone(),
            collection: collection.clone(),
            name: page.name.clone(),
        };
        let is_due: bool =
            !due.is_empty() || (page.was_created && !page.is_newer && !self.request.plan);
        // A database that a client has deleted since the page was read must stay deleted.
        if is_due && !page.exists {
            let create = revisions::Change::Order(Order::Create.into());
            let changes = vec![(page.name.key().clone(), create)];
            Retry::step(|| database.write(changes.clone()).boxed()).await?;
        }
        let mut batch = Batch::for_restore(&database);
        for (number, one) in due.iter_mut().enumerate() {
            for mut edit in std::mem::take(&mut one.edits) {
                for attachment in &mut edit.body.attachments {
                    if !one.uploads.contains(&attachment.upload) {
                        let old = attachment.upload;
                        attachment.upload =
                            self.copy(past, &database, &mut batch, &one.id, old).await?;
                    }
                }
                batch.edit(number, one.id.clone(), edit).await?;
            }
        }
        let mut outcomes = Vec::from_iter(due.iter().map(|one| one.change.map(Ok)));
        for (number, answer) in batch.finish().await? {
            match answer {
                Answer::Done(_) => {}
                Answer::Conflict => outcomes[number] = Some(Ok(Change::Keep)),
                Answer::Missing | Answer::NoDatabase | Answer::MissingStub => {
                    outcomes[number] = Some(Err(
                        "the document's attachments or database were deleted during the restore"
                            .into(),
                    ));
                }
            }
        }
        for (one, outcome) in due.iter().zip(outcomes) {
            outcome
                .into_iter()
                .for_each(|outcome| writing.count(collection, &one.key, outcome));
        }
        Ok(())
    }

    /// Uploads an attachment of the moment again. A region may only name chunks that it has written, or that a revision names.
    async fn copy(
        &self,
        past: &Past,
        database: &Database,
        batch: &mut Batch<'_>,
        id: &str,
        old: Upload,
    ) -> Result<Upload, Failure> {
        let new = Upload {
            high: rand::random(),
            low: rand::random(),
            ..old
        };
        for number in 0..old.chunks() {
            let (scratch, database) = (Arc::clone(&past.scratch), database.clone());
            let read = self.data.node().raft().read_aside(move |_| {
                let (read, name) = (&**scratch.region().engine(), &database.name);
                Reader::without_index(read, &database.collection, name.clone())?
                    .chunk(&name.owner(&old, number))
            });
            let chunk = (read.await).map_err(|why| Failure::new(Reason::StorageFailed, why))?;
            let lacks = || {
                format!("part of an attachment of {id:?} is missing at the requested point in time")
            };
            let chunk = chunk.ok_or_else(|| Failure::new(Reason::BackupUnusable, lacks()))?;
            batch.chunk(id, &new, number, chunk).await?;
        }
        Ok(new)
    }
}

/// `states` are the moment and the present. `None` at the end.
fn page(
    states: [&dyn Read; 2],
    collection: &CollectionName,
    prefix: &[u8],
    mut from: Vec<u8>,
    newer: &Newer,
) -> Result<Option<Page>, StoreError> {
    let next_key = |from: &[u8]| {
        let [then, now] = states.map(|read| first_key(read, collection, from));
        let key = then?.into_iter().chain(now?).min();
        let key = key.filter(|key| key.as_bytes().starts_with(prefix));
        Ok::<_, StoreError>(key.map(|key| (keys::parse(&key), key)))
    };
    let after = |key: &Key| [key.as_bytes(), &[0]].concat();
    let name = loop {
        match next_key(&from)? {
            None => return Ok(None),
            Some((Some((name, _)), _)) => break name,
            Some((None, key)) => from = after(&key),
        }
    };
    let [then, now] = states.map(|read| Reader::without_index(read, collection, name.clone()));
    let (then, now, mut documents, mut bytes) = (then?, now?, Vec::new(), 0);
    for _ in 0..PAGE_KEYS {
        let Some((Some((of, kind)), key)) = next_key(&from)? else {
            break;
        };
        if of != name || bytes >= PAGE_BYTES {
            break;
        }
        from = after(&key);
        if kind == Kind::Document
            && let Some(one) = differing(&then, &now, key, newer, states[0])?
        {
            bytes += one.edits.iter().map(edit_bytes).sum::<usize>();
            documents.push(one);
        }
    }
    // A database also exists if documents have survived a concurrent delete, which only the index shows.
    let exists: bool = match Reader::open(states[1], collection, name.clone()) {
        Err(StoreError::Indexing) => now.totals.database.is_created,
        reader => reader?.is_some(),
    };
    Ok(Some(Page {
        was_created: then.totals.database.is_created && !now.totals.database.is_created,
        exists,
        emptied: now.totals.database.emptied.clone(),
        documents,
        is_newer: newer.is_in(&query::slots(states[1], collection, name.key())?),
        name,
        next: from,
    }))
}

fn differing(
    then: &Reader<'_>,
    now: &Reader<'_>,
    key: Key,
    newer: &Newer,
    metered: &dyn Read,
) -> Result<Option<Differing>, StoreError> {
    let (old, live) = (then.tree(&key)?, now.tree(&key)?);
    let body = |reader: &Reader<'_>, tree: &Head| {
        let winner = tree.live().next();
        winner.map_or(Ok(None), |winner| reader.body(&key, winner))
    };
    let (was, is) = (body(then, &old)?, body(now, &live)?);
    let change = match (&was, &is) {
        (None, None) => None,
        (Some(was), Some(is)) if says_the_same(was, is) => return Ok(None),
        (Some(_), Some(_)) => Some(Change::Revert),
        (Some(_), None) => Some(Change::BringBack),
        (None, Some(_)) => Some(Change::Delete),
    };
    let mut edits = Vec::new();
    if live.stored.is_empty() {
        let (ancestry, mut bytes) = (old.ancestry(), 0_usize);
        for leaf in old.leaves() {
            edits.push(Edit {
                is_replicated: true,
                history: ancestry.history(&leaf.rev).collect(),
                is_deleted: leaf.is_deleted,
                body: then.body(&key, leaf)?.unwrap_or_else(nothing),
            });
            bytes += edits.last().map_or(0, edit_bytes);
            metered.reserve_memory(EDIT_COPIES * bytes)?;
        }
    } else if let Some(mut body) = was {
        body.attachments.iter_mut().for_each(|one| one.revpos = 0);
        edits.push(Edit {
            history: live.live().take(1).map(|leaf| leaf.rev.clone()).collect(),
            body,
            ..Edit::default()
        });
    } else {
        edits.extend(live.live().map(|leaf| Edit {
            history: vec![leaf.rev.clone()],
            is_deleted: true,
            body: nothing(),
            ..Edit::default()
        }));
    }
    let long_id = old.long_id.clone().or_else(|| live.long_id.clone());
    let uploads = live.leaves().flat_map(|leaf| leaf.uploads.clone());
    Ok((!edits.is_empty()).then(|| Differing {
        id: long_id.unwrap_or_else(|| keys::short_id(&key).to_owned()),
        change,
        edits,
        uploads: uploads.collect(),
        has_revisions: !live.stored.is_empty(),
        is_newer: (live.stored.iter()).any(|one| newer.has(one.written.dot(), one.time)),
        key,
    }))
}

fn edit_bytes(edit: &Edit) -> usize {
    edit.body.json.len()
        + REVISION_BYTES * edit.history.len()
        + ATTACHMENT_BYTES * edit.body.attachments.len()
}

fn says_the_same(a: &Body, b: &Body) -> bool {
    let files = |body: &Body| {
        let files = body.attachments.iter().cloned();
        Vec::from_iter(files.map(|file| [file.name, file.content_type, file.digest]))
    };
    a.json == b.json && files(a) == files(b)
}

fn nothing() -> Body {
    Body {
        json: "{}".into(),
        attachments: Vec::new(),
    }
}
