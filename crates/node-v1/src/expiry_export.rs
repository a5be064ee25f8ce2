//! Exports the keys that have a TTL when a single node finds a gap in time, so that `atoll import` can recover them.
//!
//! Such a node cannot tell downtime from a wrong clock, and soon trusts the clock to stay usable. The export reads one snapshot from
//! before that. Exports are bounded in size, number and age. See docs/develop/clocks.md.

use std::collections::btree_map::{BTreeMap, Entry};
use std::error::Error;
use std::fs::{self, DirBuilder, File};
use std::io::{self, BufWriter, Write};
use std::ops::ControlFlow;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use atoll_core::state::SlotName;
use atoll_core::{CollectionName, types};
use atoll_node_host::chores;
use atoll_node_region::node::LocalRegion;
use atoll_store::engine::Read;
use atoll_store::records::expiry;
use atoll_store::{Catalog, query};

/// Below the data directory. Each export is a subdirectory with a sequence number.
const DIRECTORY: &str = "expiring";
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Counted from the start or the last gap, on the monotonic clock.
const KEEP_FOR: Duration = Duration::from_secs(24 * 3600);
const EXPORTS_MAX: usize = 5;
const EXPORT_BYTES_MAX: usize = 32 << 20;
/// A key is loaded into memory as a whole.
const KEY_BYTES_MAX: usize = 4 << 20;

type Failure = Box<dyn Error + Send + Sync>;

/// The background task of a node that has a data directory.
pub async fn run(region: Arc<LocalRegion>) {
    let mut last_gap = None;
    let mut remove_at = KEEP_FOR;
    loop {
        let gap = region.host().clock.with_floor(|floor, now| {
            let floor_ms = floor.floor_ms(now).or(floor.provisional_ms(now));
            floor.gap_found_at().zip(floor_ms)
        });
        let work = region.host().surroundings.work;
        if let Some((found_at, floor_ms)) = gap
            && last_gap != Some(found_at)
        {
            (last_gap, remove_at) = (Some(found_at), found_at + KEEP_FOR);
            let region = Arc::clone(&region);
            if let Ok(Err(error)) = work.run(move || export(&region, floor_ms)).await {
                tracing::error!(%error, "keys with a TTL were not exported; a wrong clock would discard them early");
            }
        } else if region.host().clock.elapsed() >= remove_at {
            remove_at += KEEP_FOR;
            let parent = region.config().data.join(DIRECTORY);
            if let Ok(Err(error)) = work.run(move || keep_newest(&parent, 0)).await {
                chores::failed(error);
            }
        }
        chores::rest(CHECK_EVERY).await;
    }
}

fn export(region: &LocalRegion, floor_ms: u64) -> Result<(), Failure> {
    region.engine().writable()?;
    let (parent, catalog) = (region.config().data.join(DIRECTORY), region.catalog());
    // An earlier export may have failed before it removed the oldest.
    keep_newest(&parent, EXPORTS_MAX)?;
    let number = numbers(&parent)?
        .last()
        .map_or(1, |last| last.saturating_add(1));
    let mut export = Export {
        directory: parent.join(number.to_string()),
        ..Export::default()
    };
    let stopped = region.engine().snapshot(|read| {
        expiry::visit_between(read, floor_ms, u64::MAX, |root| {
            match export.add(read, &catalog, &root) {
                Ok(())
                    if export.bytes < EXPORT_BYTES_MAX && !region.host().closing.is_cancelled() =>
                {
                    ControlFlow::Continue(())
                }
                result => ControlFlow::Break(result),
            }
        })
    })?;
    let is_complete = stopped.transpose()?.is_none() && export.skipped == 0;
    for file in export.files.values_mut() {
        file.flush()?;
        file.get_ref().sync_all()?;
    }
    if export.bytes > 0 || !is_complete {
        tracing::warn!(
            directory = %export.directory.display(),
            is_complete,
            "this node was down, or its clock is ahead; keys with a TTL were exported in case they expire early"
        );
    }
    Ok(keep_newest(&parent, EXPORTS_MAX)?)
}

/// One NDJSON file for each collection.
#[derive(Default)]
struct Export {
    directory: PathBuf,
    files: BTreeMap<CollectionName, BufWriter<File>>,
    bytes: usize,
    /// Keys that are too large or unreadable.
    skipped: usize,
}

impl Export {
    fn add(&mut self, read: &dyn Read, catalog: &Catalog, root: &SlotName) -> Result<(), Failure> {
        let name = &root.collection;
        let Some(lens) = catalog.lens(name) else {
            return Ok(());
        };
        let Ok(Some(slots)) = query::slots_within(read, name, &root.key, KEY_BYTES_MAX) else {
            self.skipped += 1;
            return Ok(());
        };
        if !types::is_present(&lens, &slots) {
            return Ok(());
        }
        let mut line = serde_json::to_vec(&crate::page::item(&lens, &root.key, &slots, true))?;
        // A Register keeps its writer's formatting. Line breaks within strings are escaped.
        line.retain(|byte| !b"\r\n".contains(byte));
        line.push(b'\n');
        let file = match self.files.entry(name.clone()) {
            Entry::Occupied(open) => open.into_mut(),
            Entry::Vacant(new) => {
                // A data directory that the node did not create can be readable by others.
                DirBuilder::new()
                    .recursive(true)
                    .mode(0o700)
                    .create(&self.directory)?;
                let path = self.directory.join(format!("{name}.ndjson"));
                new.insert(BufWriter::new(File::create(path)?))
            }
        };
        self.bytes += line.len();
        Ok(file.write_all(&line)?)
    }
}

fn keep_newest(parent: &Path, count: usize) -> io::Result<()> {
    let mut old = numbers(parent)?.into_iter().rev().skip(count);
    old.try_for_each(|number| fs::remove_dir_all(parent.join(number.to_string())))
}

/// The existing exports, oldest first.
fn numbers(parent: &Path) -> io::Result<Vec<u64>> {
    let mut numbers = Vec::new();
    if parent.try_exists()? {
        for entry in fs::read_dir(parent)? {
            numbers.extend(entry?.file_name().to_string_lossy().parse::<u64>().ok());
        }
    }
    numbers.sort_unstable();
    Ok(numbers)
}
