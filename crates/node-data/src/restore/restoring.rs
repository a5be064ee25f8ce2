//! Writes keys of a moment into the running store, as a client would: each only if it is still as it was read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;

use atoll_api::http::{Job, JobOptions, Reason, RestoreMode, RestoreRequest, Restored};
use atoll_api::manifest::{ArchiveUrl, Moment};
use atoll_archive::{Archive, ArchiveError, KeysWritten, Wanted};
use atoll_core::permission::Verb;
use atoll_core::view::{self, Lens};
use atoll_core::{CollectionName, DataType, Key, VersionVector};
use atoll_store::engine::Read;
use atoll_store::footprint::overhead_bytes;
use atoll_store::query::{self, PageBounds, Slots};
use atoll_store::{Catalog, StoreError, kinds, restore};

use super::large_keys::{self, LOOKS_INCOMPLETE};
use super::leading;
use super::live_state;
use super::recheck::{self, Observed};
use super::retry::Retry;
use super::reverting::{self, Change, Newer, Shown};
use super::scratch::Scratch;
use super::writing_back::{KeyWrite, WritingBack};
use crate::Data;
use crate::metered::{Meter, Metered, Retains};
use atoll_node_host::memory::Pool;
use atoll_node_region::backup::jobs::{Failure, Kind, Progress};

/// Keys of each side that are compared at once. What differs among them is one write.
pub(super) const PAGE_KEYS: usize = 500;
pub(super) const PAGE_BYTES: usize = 1 << 20;

pub(super) struct Restore {
    pub(super) data: Data,
    pub(super) request: RestoreRequest,
    options: JobOptions,
    collections: Vec<CollectionName>,
    pub(super) newer: Newer,
    pub(super) job: Arc<Progress>,
}

/// The moment, and what is known of the time since.
pub(super) struct Past {
    point_in_time: Moment,
    /// The keys that were written after `keepAfter`. Dropped before `scratch`, whose engine it shares.
    pub(super) later: KeysWritten,
    pub(super) scratch: Arc<Scratch>,
    /// The regions of which it may lack writes. A key that it lacks may have been there then.
    lacks: String,
}

#[derive(Default)]
struct Page {
    /// Each key's slots then and now.
    keys: BTreeMap<Key, (Slots, Slots)>,
    /// See [`recheck::hide_expired`].
    need_check: BTreeSet<Key>,
    applied: Arc<VersionVector>,
    /// Where the next page starts.
    next: Option<Key>,
}

/// Refuses what needs no archive to be refused, and begins the job.
pub fn begin(data: &Data, request: RestoreRequest, options: JobOptions) -> Result<Job, Failure> {
    let inner = data.node();
    for (name, verb) in request
        .collections
        .iter()
        .flat_map(|name| [(name, Verb::Read), (name, Verb::Write)])
    {
        data.check_right(
            verb,
            &name.clone().into(),
            request.prefix.as_deref().unwrap_or_default(),
        )?;
    }
    inner.backups().job(
        Kind::Restore,
        request.name.clone(),
        format!("{request:?} {options:?}"),
        |job| {
            if request.at.is_some() == request.backup.is_some() {
                return Err(Failure::new(
                    Reason::InvalidValue,
                    "specify either at or backup",
                ));
            }
            let (url, collections) = (
                inner.backups().archive_url(request.archive.clone())?,
                in_order(&inner.raft().published.catalog(), &request)?,
            );
            if !request.plan {
                inner.admission().may_originate()?;
            }
            let newer = Newer {
                than: (*inner.raft().published.vector()).clone(),
                after_ms: request.keep_after.map_or(u64::MAX, Moment::as_millis),
            };
            let restore = Restore {
                data: data.as_node(),
                request,
                options,
                collections,
                newer,
                job,
            };
            let leadership = inner.raft().group.leadership();
            Ok(leading::run(leadership, restore.run(url).boxed()))
        },
    )
}

/// The collections; those that others refer to come first.
fn in_order(catalog: &Catalog, request: &RestoreRequest) -> Result<Vec<CollectionName>, Failure> {
    let mut left: Vec<CollectionName> = request
        .collections
        .iter()
        .cloned()
        .map(Into::into)
        .collect();
    left.sort_unstable();
    left.dedup();
    let can_be = Vec::from_iter(catalog.collections.keys().map(CollectionName::as_str));
    let can_be = format!("collections that can be restored: {}", can_be.join(", "));
    if let Some(name) = left
        .iter()
        .find(|name| !catalog.collections.contains_key(*name))
    {
        return Err(Failure::new(
            Reason::UnknownCollection,
            format!("collection {name} is not declared; {can_be}"),
        ));
    }
    let mut ordered = Vec::new();
    while !left.is_empty() {
        let targets = |name: &CollectionName| {
            catalog.collections[name]
                .rules
                .fields
                .iter()
                .filter_map(|field| field.references.as_ref())
        };
        let free = left
            .iter()
            .position(|name| targets(name).all(|target| target == name || !left.contains(target)));
        ordered.push(left.remove(free.unwrap_or(0)));
    }
    if ordered.is_empty() {
        return Err(Failure::new(
            Reason::InvalidValue,
            format!("specify a collection; {can_be}"),
        ));
    }
    Ok(ordered)
}

impl Restore {
    /// Writes that consensus acknowledged before the restore began do not count as newer, even if this region lagged.
    async fn catch_up(&mut self) -> Result<(), Failure> {
        for collection in &self.collections {
            self.data.catch_up_with_consensus(collection, None).await?;
        }
        let applied = self.data.node().vector();
        let decided = applied.iter().filter(|(origin, _)| origin.is_majority());
        self.newer.than.merge(&decided.collect());
        Ok(())
    }

    async fn run(mut self, url: ArchiveUrl) -> Result<String, Failure> {
        if !self.request.plan {
            self.catch_up().await?;
        }
        let inner = self.data.node();
        let mut archive = inner.backups().open_archive(&url).await?;
        archive.count_in(Arc::clone(&self.job.traffic));
        let once = self.options.once.as_ref().filter(|_| !self.request.plan);
        if let Some(once) = once
            && let Some(note) = archive.restore_note(once).await?
        {
            let restored: Vec<Restored> = serde_json::from_str(&note).unwrap_or_default();
            let told = self.tell(&restored);
            return Ok(format!(
                "nothing was written, because this restore has already run: {told}"
            ));
        }
        let past = Box::pin(self.read_past(&archive)).await?;
        let (lacks, point_in_time) = (past.lacks.clone(), past.point_in_time);
        let mut writing = WritingBack::new(self.data.clone(), &self.collections);
        for collection in &self.collections {
            if self.data.node().catalog().has_revisions(collection) {
                Box::pin(self.restore_databases(&past, collection, &mut writing)).await?;
                continue;
            }
            if self.request.mode == RestoreMode::AsOf && !self.request.plan {
                let prefix = self.request.prefix.as_deref().unwrap_or_default();
                let cancel = || {
                    self.data
                        .cancel_reachable_pops(collection, prefix, None)
                        .boxed()
                };
                Retry::step(cancel).await?;
            }
            let mut start = Some(Bytes::new());
            while let Some(from) = start {
                let page = self.restore_page(&past, collection, from, &mut writing);
                start = Box::pin(page).await?.map(|next| next.bytes());
                self.job.note(&writing.restored[collection]);
            }
        }
        writing.finish().await?;
        let _ = inner.host().surroundings.work.run(move || drop(past)).await;
        let in_order = self.collections.iter();
        let restored = Vec::from_iter(in_order.filter_map(|name| writing.restored.remove(name)));
        if let Some(once) = once {
            let note = serde_json::json!(restored).to_string();
            archive.note_restore(once, note).await?;
        }
        let mut told = format!("{}; point in time: {point_in_time}", self.tell(&restored));
        if !lacks.is_empty() {
            told = format!(
                "{told}; no key is deleted, because this point in time may be missing writes from {lacks}"
            );
        }
        Ok(match self.request.plan {
            true => format!("nothing was written; the plan is {told}"),
            false => told,
        })
    }

    fn tell(&self, restored: &[Restored]) -> String {
        restored.iter().for_each(|one| self.job.note(one));
        Vec::from_iter(restored.iter().map(ToString::to_string)).join("; ")
    }

    async fn read_past(&self, archive: &Archive) -> Result<Past, Failure> {
        let wanted = Wanted::of(self.request.at, self.request.backup.clone());
        let mut replay = archive.replay(&wanted).await?;
        let lacks = replay.lacks().join(", ");
        if !lacks.is_empty() && self.options.partial != Some(true) {
            let detail = format!(
                "the requested point in time may be missing writes from {lacks} that had not reached the archive. Choose \
                 a time that `atoll backup list` shows as complete, or accept an incomplete restore with --partial"
            );
            return Err(Failure::new(Reason::BackupUnusable, detail));
        }
        let scratch = Scratch::empty(self.data.node()).await?;
        let later = self.written_later(archive, &scratch).await?;
        let scratch = scratch
            .fill(self.data.node(), &mut replay, &self.collections)
            .await?;
        self.check_types(replay.collections())?;
        Ok(Past {
            scratch: Arc::new(scratch),
            point_in_time: replay.point_in_time(),
            lacks,
            later,
        })
    }

    /// The store knows of deletes for `retention.changes`. Its archive has to know of those before.
    async fn written_later(
        &self,
        source: &Archive,
        scratch: &Scratch,
    ) -> Result<KeysWritten, Failure> {
        let (inner, Some(after)) = (self.data.node(), self.request.keep_after) else {
            return Ok(KeysWritten::default());
        };
        let changes_ms = inner.raft().retention().changes.as_millis();
        let known_from = Moment::from_millis(inner.time().expiry_time().saturating_sub(changes_ms));
        let is_known = after >= known_from;
        let engine = scratch.region().engine();
        let later = match (&self.request.archive, inner.backups().backup_settings()) {
            (None, _) => match source.written_after(after, &self.collections, engine).await {
                // A damaged end must not keep an older moment from being restored.
                Err(ArchiveError::Object { .. }) if is_known => KeysWritten::default(),
                later => later?,
            },
            (Some(_), Some(own)) if !is_known => {
                let own = inner.backups().open_archive(&own.to).await?;
                own.written_after(after, &self.collections, engine).await?
            }
            (Some(_), _) => KeysWritten::default(),
        };
        if is_known || later.until.is_some_and(|until| until >= known_from) {
            return Ok(later);
        }
        let detail = format!(
            "the store's archive is missing some writes made after {after}, so keys deleted since then would reappear. \
             Run `atoll backup create`, or set keepAfter to {known_from} or later"
        );
        Err(Failure::new(Reason::BackupUnusable, detail))
    }

    fn check_types(&self, declared: Bytes) -> Result<(), Failure> {
        let (then, catalog) = (restore::collections(declared)?, self.data.node().catalog());
        for name in &self.collections {
            let now = crate::lens(&catalog, name)?.spec.data_type;
            if then
                .iter()
                .all(|spec| spec.name != *name || spec.data_type != now)
            {
                let had: Vec<_> = then
                    .iter()
                    .map(|spec| format!("{} ({})", spec.name, spec.data_type.name()))
                    .collect();
                return Err(Failure::new(
                    Reason::TypeMismatch,
                    format!(
                        "the archive has no {} named {name} at the requested point in time; its collections are {}",
                        now.name(),
                        had.join(", ")
                    ),
                ));
            }
        }
        Ok(())
    }

    /// What becomes of a key that is not as it was.
    pub(super) fn allowed(&self, past: &Past, change: Change, is_newer: bool) -> Change {
        let is_meant = self.request.mode == RestoreMode::AsOf || change == Change::BringBack;
        let may_have_been_there = change == Change::Delete && !past.lacks.is_empty();
        match is_meant && !is_newer && !may_have_been_there {
            true => change,
            false => Change::Keep,
        }
    }

    pub(super) fn check_leads(&self) -> Result<(), Failure> {
        let inner = self.data.node();
        if !inner.raft().group.leads() || inner.raft().published.is_recovering() {
            return Err(leading::not_leader());
        }
        Ok(())
    }

    /// Applies the collection's merge function.
    async fn merged(&self, lens: &Lens<'_>, key: &Key, slots: Slots) -> Result<Slots, Failure> {
        if lens.spec.rules.merge.is_none() {
            return Ok(slots);
        }
        let attempt = || {
            let mut copy = slots.clone();
            async move {
                let mut memory = self.data.hold_loaded(0)?;
                let result = self.data.merge(lens, key, &mut copy, &mut memory).await;
                result.map(|_| copy)
            }
            .boxed()
        };
        Ok(Retry::step(attempt).await?)
    }

    async fn restore_page(
        &self,
        past: &Past,
        collection: &CollectionName,
        start: Bytes,
        writing: &mut WritingBack,
    ) -> Result<Option<Key>, Failure> {
        let (inner, catalog) = (self.data.node(), self.data.node().catalog());
        self.check_leads()?;
        let (scratch, now) = (&past.scratch, crate::lens(&catalog, collection)?);
        let then = Lens {
            regions: &scratch.region().catalog().regions,
            ..now
        };
        let prefix = self.request.prefix.clone().unwrap_or_default().into();
        let first = String::from_utf8_lossy(&start).into_owned();
        let bounds = PageBounds {
            prefix,
            start,
            limit: PAGE_KEYS,
            bytes_max: PAGE_BYTES,
            now_ms: inner.host().clock.estimate().discardable_ms(),
            with_soft_deleted: now.spec.rules.has_soft_deletes,
            ..PageBounds::default()
        };
        let (old, declared, name) = (
            Arc::clone(scratch),
            Arc::clone(&catalog),
            collection.clone(),
        );
        // A text is read again, under its own reservation.
        let is_text = now.spec.data_type == DataType::Text;
        let retains = if is_text {
            Retains::Response
        } else {
            Retains::UpTo(usize::MAX)
        };
        let read = live_state::read(&self.data, retains, move |live, meter| {
            declared.lens(&name).map_or(Ok(Page::default()), |lens| {
                page(&old, live, meter, &lens, &bounds)
            })
        });
        let Page {
            keys,
            need_check,
            applied,
            next,
        } = read.boxed().await.map_err(|mut failure: Failure| {
            failure.detail = format!(
                "cannot load the keys of {collection} from {first:?} on: {}",
                failure.detail
            );
            failure
        })?;
        let bytes = if is_text { 0 } else { held_bytes(&keys) };
        // Apply can wait for reads, and this memory is held until the page is applied.
        let _memory = self.data.memory().charge(Pool::Requests, bytes);
        let mut writes = Vec::new();
        for (key, (old, live)) in keys {
            let observed = Observed {
                fingerprint: view::fingerprint(&live),
                applied: Arc::clone(&applied),
                needs_check: need_check.contains(&key),
            };
            let is_newer = (self.newer.is_in(&live) || past.later.contains(collection, &key)?)
                && !self.newer.is_unedited_text(now.spec.data_type, &live);
            if is_text {
                drop((old, live));
                Box::pin(self.restore_text(past, collection, key, is_newer, writing)).await?;
                continue;
            }
            let is_large = large_keys::is_large(&key, &old);
            let is_rewritten =
                is_large && large_keys::is_rewritten(now.spec.data_type, &old, &live);
            let old = self.merged(&then, &key, old).await?;
            let live = self.merged(&now, &key, live).await?;
            let (old, live) = (Shown::of(&then, old), Shown::of(&now, live));
            let Some(change) = reverting::decide(old.as_ref(), live.as_ref()) else {
                continue;
            };
            let change = self.allowed(past, change, is_newer);
            if change == Change::Keep
                && is_rewritten
                && let (Some(part), Some(whole)) = (&live, &old)
                && part.may_be_part_of(whole)
            {
                writing.count(collection, &key, Err(LOOKS_INCOMPLETE.to_owned()));
                continue;
            }
            if change == Change::Keep || self.request.plan {
                writing.count(collection, &key, Ok(change));
                continue;
            }
            match reverting::intents(&now, &key, old.as_ref()) {
                Ok(mut intents) => {
                    observed.guard(&mut intents);
                    writes.push(KeyWrite {
                        collection: collection.clone(),
                        key,
                        change,
                        intents,
                        is_large,
                        observed,
                    });
                }
                Err(error) => writing.count(collection, &key, Err(error.to_string())),
            }
        }
        let has_sums = now.spec.data_type.has_sums();
        writing.write(writes, has_sums).boxed().await?;
        Ok(next)
    }
}

/// Until a page is written, its values are held as stored or rendered, and as intents.
fn held_bytes(keys: &BTreeMap<Key, (Slots, Slots)>) -> usize {
    keys.values()
        .map(|(old, live)| {
            2 * query::size_of(old)
                + query::size_of(live)
                + overhead_bytes(old)
                + overhead_bytes(live)
        })
        .sum()
}

/// The keys that are present on either side, as far as both pages go.
fn page(
    scratch: &Scratch,
    live: &dyn Read,
    meter: &Meter,
    lens: &Lens<'_>,
    bounds: &PageBounds,
) -> Result<Page, StoreError> {
    let region = scratch.region();
    let then = Lens {
        regions: &region.catalog().regions,
        ..*lens
    };
    let (old, old_next) = kinds::page(&Metered(&**region.engine(), meter), &then, bounds)?;
    let metered = Metered(live, meter);
    // A large key is read again after it has been written.
    metered.keep_memory(
        old.iter()
            .map(|(_, slots)| 2 * overhead_bytes(slots) + query::size_of(slots))
            .sum(),
    )?;
    let (new, new_next) = kinds::page(&metered, lens, bounds)?;
    let next = old_next.into_iter().chain(new_next).min();
    let mut keys: BTreeMap<Key, (Slots, Slots)> = old
        .into_iter()
        .map(|(key, slots)| (key, (slots, Vec::new())))
        .collect();
    for (key, slots) in new {
        keys.entry(key).or_default().1 = slots;
    }
    keys.retain(|key, _| next.as_ref().is_none_or(|next| key < next));
    let mut need_check = BTreeSet::new();
    // A key that is absent has its tombstones, which the scan has already metered.
    for (key, (_, now)) in keys.iter_mut().filter(|(_, (_, now))| now.is_empty()) {
        *now = query::slots(live, &lens.spec.name, key)?;
        if recheck::hide_expired(lens, now, bounds.now_ms) {
            need_check.insert(key.clone());
        }
    }
    Ok(Page {
        keys,
        need_check,
        applied: Arc::new(query::applied(live)?.vector),
        next,
    })
}
