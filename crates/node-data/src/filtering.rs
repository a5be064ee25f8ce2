//! Pages of the Documents that match a filter. Each page comes from one snapshot, and examines a bounded amount.
//!
//! The scan cannot wait for a merge function or for memory. It keeps the Documents that need either, and a second pass decides them.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use atoll_core::intent::Refusal;
use atoll_core::permission::Verb;
use atoll_core::selector::Filter;
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, VersionVector, merge, types};
use atoll_node_host::memory::Pool;
use atoll_store::engine::Read;
use atoll_store::footprint;
use atoll_store::lookup::{self, Lookup};
use atoll_store::query::{PageBounds, Slots};
use atoll_store::scan::Scan;

use super::list::{bounds_up_to, lookup_up_to};
use super::query_plan::{self, Plan};
use super::{Data, DataError, lens};

const SCANNED_KEYS_MAX: usize = 10_000;
const SCANNED_BYTES_MAX: usize = 8 << 20;
/// A selector with more conditions scans proportionally fewer bytes.
const CONDITIONS_PER_SCAN: usize = 16;
/// Less memory than this is not reserved.
const UNCOUNTED_BYTES: usize = 256 << 10;

/// The candidates for a filter.
pub enum Source {
    /// A listing, which may use any index.
    Listing(PageBounds),
    /// A lookup in the index of this field.
    Lookup(String, Lookup),
}

/// What a filtered page reports beside its keys.
pub struct Filtered {
    /// The number of keys that were examined.
    pub scanned: usize,
    /// The indexed field that was used, as a JSON Pointer.
    pub index: Option<String>,
    pub next: Option<String>,
}

impl Data {
    /// Reads one page. `show` makes the response.
    pub async fn filter<T: Send + 'static>(
        &self,
        collection: CollectionName,
        source: Source,
        filter: Filter,
        show: impl FnOnce(&Lens<'_>, Vec<(Key, Slots)>, Filtered) -> T + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        let is_lookup = matches!(source, Source::Lookup(..));
        let plan = self.plan_filter(&collection, source, &filter)?;
        let (catalog, filter) = (self.node().catalog(), Arc::new(filter));
        let (scanning, measuring) = (Arc::clone(&filter), Arc::clone(&filter));
        let read = move |read: &dyn Read, lens: &Lens<'_>, keys_max: usize| {
            let predicate = |slots: &Slots| may_match(&scanning, lens, slots);
            let scan = Scan::new(&predicate, SCANNED_KEYS_MAX);
            let (keys, next, index) = match &plan {
                Plan::Keys(bounds) => {
                    let (keys, next) = scan.page(read, lens, &bounds_up_to(bounds, keys_max))?;
                    (keys, next.as_ref().map(query_plan::key_token), None)
                }
                Plan::Index(index, lookup) => {
                    if !lookup::is_whole(read, index)? {
                        return Ok(Err(Refusal::IndexBuilding.because(index.progress()).into()));
                    }
                    let found = lookup_up_to(lookup, keys_max).scan(read, lens, index, &scan)?;
                    let next = found.next.map(|row| {
                        if is_lookup {
                            URL_SAFE_NO_PAD.encode(row)
                        } else {
                            query_plan::row_token(&index.field, &row)
                        }
                    });
                    (found.keys, next, Some(index.field.path.pointer()))
                }
            };
            Ok(Ok((
                keys,
                Filtered {
                    scanned: scan.examined(),
                    index,
                    next,
                },
            )))
        };
        let measure = move |lens: &Lens<'_>, keys: Vec<(Key, Slots)>, filtered: Filtered| {
            let loaded = keys.iter().map(|(_, slots)| (lens.spec.data_type, slots));
            let held: usize = footprint::response_bytes(loaded);
            let parsed = keys
                .iter()
                .map(|(_, slots)| measuring.memory_bytes(slots))
                .max();
            (keys, filtered, [held, parsed.unwrap_or(0)])
        };
        let page = self.page(collection.clone(), SCANNED_KEYS_MAX, true, read, measure);
        let ((mut keys, filtered, bytes), vector) = Box::pin(page).await?;
        let [held, parsed] = bytes.map(|bytes: usize| bytes.saturating_sub(UNCOUNTED_BYTES));
        let held = self.memory().admit_now(Pool::Clients, held)?;
        let parsed = self.memory().admit(Pool::Reads, parsed).await?;
        let shown = self.run(move |_| {
            let _memory = (held, parsed);
            let lens = lens(&catalog, &collection)?;
            // A lookup can repeat a key, and only its first item is certain to have all slots.
            let mut verdicts = BTreeMap::<Key, bool>::new();
            keys.retain(|(key, slots)| {
                let verdict = verdicts.entry(key.clone());
                *verdict.or_insert_with(|| is_match(&filter, &lens, slots))
            });
            Ok(show(&lens, keys, filtered))
        });
        Ok((shown.await?, vector))
    }

    fn plan_filter(
        &self,
        collection: &CollectionName,
        source: Source,
        filter: &Filter,
    ) -> Result<Plan, DataError> {
        let bytes_max = SCANNED_BYTES_MAX / filter.conditions.div_ceil(CONDITIONS_PER_SCAN);
        match source {
            Source::Listing(mut bounds) => {
                self.check_right(
                    Verb::Read,
                    collection,
                    &String::from_utf8_lossy(&bounds.prefix),
                )?;
                bounds.now_ms = self.node().time().expiry_time();
                bounds.bytes_max = bytes_max;
                Ok(Plan::choose(
                    &self.node().catalog(),
                    collection,
                    filter,
                    bounds,
                )?)
            }
            Source::Lookup(field, mut lookup) => {
                let index = self.prepare_lookup(collection, &field, &mut lookup)?;
                lookup.ranges = filter.narrow(lookup.ranges, &index.field);
                lookup.bytes_max = Some(bytes_max);
                Ok(Plan::Index(Box::new(index), lookup))
            }
        }
    }
}

fn may_match(filter: &Filter, lens: &Lens<'_>, slots: &Slots) -> bool {
    let needs_merge = lens.spec.rules.merge.is_some()
        && merge::contests(lens, slots)
            .iter()
            .any(|contest| filter.needs(&slots[contest.slot].0));
    needs_merge || filter.memory_bytes(slots) > UNCOUNTED_BYTES || is_match(filter, lens, slots)
}

fn is_match(filter: &Filter, lens: &Lens<'_>, slots: &Slots) -> bool {
    if types::is_present(lens, slots) {
        return filter.matches(lens, slots);
    }
    // The listing includes soft-deleted Documents.
    let mut revealed = slots.clone();
    if let Some((_, root)) = revealed.first_mut() {
        root.reveal();
    }
    filter.matches(lens, &revealed)
}
