//! Finds Redis lists from which several regions pop. Duplicate pops leave no ledger row, so the evidence is in the log.

use std::collections::BTreeMap;

use atoll_core::permission::Verb;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::Kind;
use atoll_core::{DataType, Operation, RegionName, SlotWrite, wire};
use atoll_store::Arrival;
use atoll_store::detach::Detach as _;

use super::{Data, DataError};

/// How much of the end of the log is examined.
const ENTRIES_MAX: u64 = 100_000;
const LOG_BYTES_MAX: usize = 256 << 20;
/// A larger entry is skipped, which bounds the memory for decoding.
const ENTRY_BYTES_MAX: usize = 256 << 10;
const LISTS_MAX: usize = 4096;

/// For each list, the number of elements that each region has removed.
type Removals = BTreeMap<SlotName, BTreeMap<RegionName, u64>>;

impl Data {
    /// The readable lists without a home or consensus from which several regions have recently removed elements.
    pub async fn shared_queues(&self) -> Result<Removals, DataError> {
        let catalog = self.catalog();
        if !catalog
            .collections
            .values()
            .any(|spec| spec.data_type == DataType::Mixed)
        {
            return Ok(Removals::new());
        }
        let from = self
            .node()
            .raft()
            .published
            .arrival()
            .saturating_sub(ENTRIES_MAX);
        let turn = self.node().raft().reading_turn(from).await;
        self.run(move |data| {
            let _turn = turn;
            let (mut lists, mut bytes) = (Removals::new(), 0);
            let mut visit = |arrival: Arrival| {
                if arrival.frame.len() <= ENTRY_BYTES_MAX
                    && let Some(region) = catalog.regions.name(arrival.dot.replica)
                    && let Ok(entry) = wire::decode_entry(&arrival.frame)
                {
                    for operation in &entry.operations {
                        data.count_pops(operation, region, &mut lists);
                    }
                }
                bytes += arrival.frame.len();
                bytes < LOG_BYTES_MAX
            };
            data.snapshot(|read| data.0.log_gates.scan(read, from, &mut visit))?;
            lists.retain(|root, regions| {
                regions.len() > 1
                    && data
                        .check_right(Verb::Read, &root.collection, root.key.as_str())
                        .is_ok()
            });
            Ok(lists)
        })
        .await
    }

    fn count_pops(&self, operation: &Operation, region: &RegionName, lists: &mut Removals) {
        let (mut removed, mut is_emptied) = (0_u64, false);
        for write in operation.writes.stream() {
            let write = &*write;
            if let SlotWrite::Drop { path } = write {
                removed += u64::from(Kind::of(path) == Some(Kind::List));
                is_emptied |= path.is_root();
            } else if matches!(write, SlotWrite::Assign { path, .. } if !path.is_root()) {
                // A push with a trim is a capped list, and no queue.
                return;
            }
        }
        let is_delete = is_emptied && removed > 1;
        if removed == 0 || is_delete || self.is_decided(&operation.collection) {
            return;
        }
        let root = SlotName::root(&operation.collection, &operation.key.detached());
        if lists.len() < LISTS_MAX || lists.contains_key(&root) {
            *lists
                .entry(root)
                .or_default()
                .entry(region.clone())
                .or_default() += removed;
        }
    }
}
