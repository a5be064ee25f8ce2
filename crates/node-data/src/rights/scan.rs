//! Walks the escrow counters on the Raft leader, one page per collection at a time.
//!
//! The scan counts negative and stranded stock, resumes interrupted distributions, and removes expiry times from before `min`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::Instant;

use atoll_api::http::StockStatus;
use atoll_core::expiry::{self, Expiry};
use atoll_core::intent::{Action, Intent};
use atoll_core::rights::{Rights, Supply};
use atoll_core::state::SlotName;
use atoll_core::{CollectionName, Level, VersionVector};
use atoll_node_host::chores;
use atoll_store::query::{Page, PageBounds};
use atoll_store::{Catalog, kinds};

use super::{Escrow, Job};
use crate::{Data, DataError, Write, lens};

const PAGE_KEYS: usize = 256;
const PAGE_BYTES: usize = 256 << 10;
const PAGE_PAUSE: Duration = Duration::from_millis(500);
const PASS_PAUSE: Duration = Duration::from_secs(5);

pub(super) async fn run(data: Data) {
    let (node, mut scans) = (data.node(), BTreeMap::<CollectionName, Scan>::new());
    loop {
        chores::rest(PAGE_PAUSE).await;
        let catalog = node.catalog();
        let is_on_duty = node.raft().group.has_taken_over() && data.check_whole().is_ok();
        scans.retain(|name, _| is_on_duty && enforces_minimum(&catalog, name));
        for name in catalog.collections.keys() {
            if is_on_duty && enforces_minimum(&catalog, name) {
                let scan = scans.entry(name.clone()).or_default();
                if let Err(error) = Box::pin(scan.advance(Escrow(&data), name)).await {
                    chores::failed(error);
                }
            }
        }
        node.escrow().publish(
            scans
                .iter()
                .filter_map(|(name, scan)| scan.status(name))
                .collect(),
        );
    }
}

/// Under consensus, the agreed rules override this region's definition.
fn enforces_minimum(catalog: &Catalog, name: &CollectionName) -> bool {
    if catalog.level >= Level::AGREED_RULES && catalog.is_meant_for_majority(name) {
        return catalog
            .agreed_spec(name)
            .is_some_and(|spec| spec.rules.has_minimum);
    }
    catalog.has_minimum(name)
}

/// The scan of one collection.
#[derive(Default)]
struct Scan {
    /// The view for which stranded stock is counted.
    supply: Option<Supply>,
    /// Where the current pass continues. `None` between passes.
    cursor: Option<Bytes>,
    current: Counts,
    /// The result of the last complete pass.
    previous: Option<Counts>,
    /// The state at the start of the last pass, unless that pass left work. An idle store is not scanned again.
    scanned: Option<Arc<VersionVector>>,
    next_pass: Option<Instant>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Counts {
    negative: u64,
    stranded: u64,
}

impl Scan {
    async fn advance(
        &mut self,
        escrow: Escrow<'_>,
        collection: &CollectionName,
    ) -> Result<(), DataError> {
        let (node, supply) = (escrow.0.node(), escrow.supply()?);
        let Some(start) = self.next_page(&supply, node.vector()) else {
            return Ok(());
        };
        let (keys, next) = read_page(escrow.0, collection.clone(), start).await?;
        let (catalog, mut renewals) = (node.catalog(), Vec::new());
        let uses_shares = !catalog.is_meant_for_majority(collection);
        for (key, slots) in keys {
            let (root, rights) = (
                SlotName::root(collection, &key),
                Rights::of(&slots, &catalog.regions),
            );
            self.current.negative += u64::from(rights.value() < 0);
            self.current.stranded += u64::from(uses_shares && supply.stranded(&rights) > 0);
            if supply.level >= Level::ESCROW_EXPIRY && expiry::of_key(&slots).is_some() {
                renewals.push(remove_expiry(escrow.0.as_node(), root.clone()));
                self.scanned = None;
            }
            if uses_shares
                && (rights.unreserved(&supply.holders) > 0
                    || rights.can_settle(&supply.me, &supply.holders))
            {
                escrow.state().queue.push(Job::Distribute(root));
                self.scanned = None;
            }
        }
        self.cursor = next.map(|key| Bytes::copy_from_slice(key.as_bytes()));
        if self.cursor.is_none() {
            self.previous = Some(std::mem::take(&mut self.current));
            self.next_pass = Some(Instant::now() + PASS_PAUSE);
        }
        if !renewals.is_empty() && escrow.check_history().await.is_ok() {
            join_all(renewals).await;
        }
        Ok(())
    }

    /// The first key of the page to read now, if any.
    fn next_page(&mut self, supply: &Supply, vector: Arc<VersionVector>) -> Option<Bytes> {
        if self.supply.as_ref() != Some(supply) {
            for counts in self.previous.iter_mut().chain([&mut self.current]) {
                counts.stranded = 0;
            }
            (self.supply, self.scanned, self.next_pass) = (Some(supply.clone()), None, None);
        }
        let is_due = self.next_pass.is_none_or(|at| at <= Instant::now());
        if self.cursor.is_none() && is_due && self.scanned.as_ref() != Some(&vector) {
            (self.cursor, self.scanned) = (Some(Bytes::new()), Some(vector));
        }
        self.cursor.clone()
    }

    /// `None` until the first pass has ended or has found something.
    fn status(&self, collection: &CollectionName) -> Option<StockStatus> {
        let has_found = self.current != Counts::default();
        let previous = self.previous.or(has_found.then_some(self.current))?;
        let mut status = StockStatus::default();
        status.collection = collection.to_string();
        status.negative = previous.negative.max(self.current.negative);
        status.stranded = previous.stranded.max(self.current.stranded);
        status.unreachable = self
            .supply
            .as_ref()?
            .unreachable
            .iter()
            .map(ToString::to_string)
            .collect();
        Some(status)
    }
}

async fn read_page(
    data: &Data,
    collection: CollectionName,
    start: Bytes,
) -> Result<Page, DataError> {
    let bounds = PageBounds {
        start,
        limit: PAGE_KEYS,
        bytes_max: PAGE_BYTES,
        now_ms: data.node().time().expiry_time(),
        ..PageBounds::default()
    };
    data.run(move |data| {
        let catalog = data.node().catalog();
        let lens = lens(&catalog, &collection)?;
        Ok(data.snapshot(|read| kinds::page(read, &lens, &bounds))?.0)
    })
    .await
}

/// A touch never revives a key that has expired in the meantime.
async fn remove_expiry(data: Data, root: SlotName) {
    let touch = Intent {
        expiry: Some(Expiry::Never),
        ..Intent::for_key(&root, Action::Touch)
    };
    if let Err(error) = Box::pin(data.write(Write::of(vec![touch]))).await.result {
        tracing::debug!(%error, "cannot remove the expiry of an escrow counter yet");
    }
}
