//! Writes keys of a moment into the running store, as a client would: each only if it is still as it was read.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use atoll_api::http::{Job, Reason, RestoreRequest, Restored};
use atoll_api::manifest::{ArchiveUrl, Moment};
use atoll_archive::Wanted;
use atoll_core::intent::{Intent, Rejection};
use atoll_core::view::{self, Lens};
use atoll_core::{CollectionName, DataType, Key, expiry};
use atoll_store::engine::Read;
use atoll_store::query::{self, PageBounds, Slots};
use atoll_store::{Catalog, StoreError, restore};

use super::jobs::{Failure, Kind, Progress};
use super::reverting::{self, Change, Newer, Shown};
use super::scratch::Scratch;
use crate::data::{self, Data, DataError, Write};
use crate::write_error::WriteError;

/// Keys of each side that are compared at once. What differs among them is one write.
const PAGE_KEYS: usize = 500;
const PAGE_BYTES: usize = 1 << 20;
/// Keys that are named for each kind of change.
const EXAMPLES_MAX: u64 = 5;

struct Restore {
    data: Data,
    request: RestoreRequest,
    collections: Vec<CollectionName>,
    newer: Newer,
    job: Arc<Progress>,
}

/// Each key's slots then and now, and where the next page starts.
type Page = (BTreeMap<Key, (Slots, Slots)>, Option<Key>);

/// Refuses what needs no archive to be refused, and begins the job.
pub(crate) fn begin(data: &Data, request: RestoreRequest) -> Result<Job, Failure> {
    let inner = &data.node().0;
    inner.job(
        Kind::Restore,
        request.name.clone(),
        format!("{request:?}"),
        |job| {
            if request.at.is_some() == request.backup.is_some() {
                return Err(Failure::new(
                    Reason::InvalidValue,
                    "give either at or backup",
                ));
            }
            let (url, collections) = (
                inner.archive_url(request.archive.clone())?,
                in_order(&inner.published.catalog(), &request)?,
            );
            if !request.plan {
                inner.may_originate()?;
            }
            let newer = Newer {
                than: (*inner.published.vector()).clone(),
                after_ms: request.keep_after.map_or(u64::MAX, Moment::as_millis),
            };
            Ok(Restore {
                data: data.clone(),
                request,
                collections,
                newer,
                job,
            }
            .run(url))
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
    let can_be: Vec<_> = catalog
        .collections
        .values()
        .filter(|spec| DataType::OF_KEYS.contains(&spec.data_type))
        .map(|spec| spec.name.as_str())
        .collect();
    let can_be = format!("these can be restored: {}", can_be.join(", "));
    for name in &left {
        match catalog.collections.get(name).map(|spec| spec.data_type) {
            None => {
                return Err(Failure::new(
                    Reason::UnknownCollection,
                    format!("collection {name} is not declared; {can_be}"),
                ));
            }
            Some(data_type) if !DataType::OF_KEYS.contains(&data_type) => {
                return Err(Failure::new(
                    Reason::TypeMismatch,
                    format!(
                        "{name} is of type {}, which is restored into a new store only; {can_be}",
                        data_type.name()
                    ),
                ));
            }
            Some(_) => {}
        }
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
            format!("name a collection; {can_be}"),
        ));
    }
    Ok(ordered)
}

impl Restore {
    async fn run(self, url: ArchiveUrl) -> Result<String, Failure> {
        let inner = &self.data.node().0;
        let mut archive = inner.open_archive(&url).await?;
        archive.count_in(Arc::clone(&self.job.traffic));
        let mut replay = archive
            .replay(&Wanted::of(self.request.at, self.request.backup.clone()))
            .await?;
        let scratch =
            Arc::new(Box::pin(Scratch::build(inner, &mut replay, &self.collections)).await?);
        self.check_types(replay.collections())?;
        let mut told = Vec::new();
        for collection in &self.collections {
            let mut restored = Restored {
                collection: collection.to_string(),
                ..Restored::default()
            };
            let mut start = Some(Bytes::new());
            while let Some(from) = start {
                start = Box::pin(self.restore_page(&scratch, collection, from, &mut restored))
                    .await?
                    .map(|next| next.bytes());
                self.job.note(&restored);
            }
            told.push(restored.to_string());
        }
        let _ = inner.surroundings.work.run(move || drop(scratch)).await;
        Ok(format!(
            "{}{}",
            if self.request.plan {
                "nothing was written; the plan is "
            } else {
                ""
            },
            told.join("; ")
        ))
    }

    fn check_types(&self, declared: Bytes) -> Result<(), Failure> {
        let (then, catalog) = (restore::collections(declared)?, self.data.node().catalog());
        for name in &self.collections {
            let now = data::lens(&catalog, name)?.spec.data_type;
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
                        "the archive has no {} named {name} at that moment; it has {}",
                        now.name(),
                        had.join(", ")
                    ),
                ));
            }
        }
        Ok(())
    }

    async fn restore_page(
        &self,
        scratch: &Arc<Scratch>,
        collection: &CollectionName,
        start: Bytes,
        restored: &mut Restored,
    ) -> Result<Option<Key>, Failure> {
        let (inner, catalog) = (&self.data.node().0, self.data.node().catalog());
        if !inner.group.leads() || inner.published.is_recovering() {
            return Err(Failure::new(
                Reason::NoLeader,
                "this node no longer leads its region; ask again, and the new leader goes on",
            ));
        }
        let now = data::lens(&catalog, collection)?;
        let then = Lens {
            regions: &scratch.region().catalog().regions,
            ..now
        };
        let prefix = self.request.prefix.clone().unwrap_or_default().into();
        let bounds = PageBounds {
            prefix,
            start,
            limit: PAGE_KEYS,
            bytes_max: PAGE_BYTES,
            now_ms: inner.expiry_time(),
            ..PageBounds::default()
        };
        let (old, declared, name) = (
            Arc::clone(scratch),
            Arc::clone(&catalog),
            collection.clone(),
        );
        let read = inner.read_aside(move |engine| {
            declared.lens(&name).map_or(Ok(Page::default()), |lens| {
                engine.snapshot(|live| page(&old, live, &lens, &bounds))
            })
        });
        let (keys, next) = read
            .await
            .map_err(|why| Failure::new(Reason::StorageFailed, why))?;
        let mut writes = Vec::new();
        for (key, (mut old, mut live)) in keys {
            let (seen, is_newer) = (view::fingerprint(&live), self.newer.is_in(&live));
            self.data.merge(&then, &mut old).await?;
            self.data.merge(&now, &mut live).await?;
            let old = Shown::of(&then, &old);
            match reverting::decide(
                self.request.mode,
                old.as_ref(),
                Shown::of(&now, &live).as_ref(),
                is_newer,
            ) {
                None => {}
                Some(change) if change == Change::Keep || self.request.plan => {
                    count(restored, Ok(change), &key);
                }
                Some(change) => match reverting::intents(&now, &key, old.as_ref(), seen) {
                    Ok(intents) => writes.push((key, change, intents)),
                    Err(error) => count(restored, Err(error.to_string()), &key),
                },
            }
        }
        self.write_all(writes, restored).await?;
        Ok(next)
    }

    /// At once, or else one by one.
    async fn write_all(
        &self,
        writes: Vec<(Key, Change, Vec<Intent>)>,
        restored: &mut Restored,
    ) -> Result<(), Failure> {
        let is_written = writes.is_empty()
            || self
                .write(
                    writes
                        .iter()
                        .flat_map(|(.., intents)| intents)
                        .cloned()
                        .collect(),
                )
                .await?
                .is_none();
        for (key, change, intents) in writes {
            let outcome = match if is_written {
                None
            } else {
                self.write(intents).await?
            } {
                None => Ok(change),
                Some(Rejection::PreconditionFailed(_)) => Ok(Change::Keep),
                Some(rejection) => Err(rejection.to_string()),
            };
            count(restored, outcome, &key);
        }
        Ok(())
    }

    /// Answers with why these keys are refused, if they are.
    async fn write(&self, intents: Vec<Intent>) -> Result<Option<Rejection>, Failure> {
        match Box::pin(self.data.write(Write::of(intents))).await.result {
            Ok(_) => Ok(None),
            Err(DataError::Write(WriteError::Rejected(rejection)))
                if self.data.node().0.may_originate().is_ok() =>
            {
                Ok(Some(rejection))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// The keys that are present on either side, as far as both pages go.
fn page(
    scratch: &Scratch,
    live: &dyn Read,
    lens: &Lens<'_>,
    bounds: &PageBounds,
) -> Result<Page, StoreError> {
    let region = scratch.region();
    let then = Lens {
        regions: &region.catalog().regions,
        ..*lens
    };
    let ((old, old_next), (new, new_next)) = (
        query::page(&**region.engine(), &then, bounds)?,
        query::page(live, lens, bounds)?,
    );
    let next = old_next.into_iter().chain(new_next).min();
    let mut keys: BTreeMap<Key, (Slots, Slots)> = old
        .into_iter()
        .map(|(key, slots)| (key, (slots, Vec::new())))
        .collect();
    for (key, slots) in new {
        keys.entry(key).or_default().1 = slots;
    }
    keys.retain(|key, _| next.as_ref().is_none_or(|next| key < next));
    // A key that is absent has its tombstones.
    for (key, (_, now)) in keys.iter_mut().filter(|(_, (_, now))| now.is_empty()) {
        *now = query::slots(live, &lens.spec.name, key)?;
        expiry::hide(now, || bounds.now_ms);
    }
    Ok((keys, next))
}

fn count(restored: &mut Restored, outcome: Result<Change, String>, key: &Key) {
    let (number, what) = match outcome {
        Ok(Change::BringBack) => (&mut restored.brought_back, "brought back".to_owned()),
        Ok(Change::Revert) => (&mut restored.reverted, "reverted".to_owned()),
        Ok(Change::Delete) => (&mut restored.deleted, "deleted".to_owned()),
        Ok(Change::Keep) => (&mut restored.kept, "kept".to_owned()),
        Err(why) => (&mut restored.refused, format!("refused: {why}")),
    };
    *number += 1;
    if *number <= EXAMPLES_MAX {
        restored.examples.push(format!("{:?} {what}", key.as_str()));
    }
}
