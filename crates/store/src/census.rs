//! Counts the keys and bytes of a collection in bounded steps.
//!
//! Each step may see another snapshot, so the result is exact only for a collection that does not change meanwhile.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use atoll_core::view::Lens;
use atoll_core::{DataType, expiry, types};

use crate::engine::{Family, Read, flow};
use crate::records::index::end_of;
use crate::records::{slot, slot_key};
use crate::revisions::{self, Span};
use crate::visible::Visible;
use crate::{StoreError, kinds};

const STEP_BYTES: usize = 2 << 20;
const DATABASES_A_SCAN: usize = 1024;

/// A count in progress.
#[derive(Debug, Clone, Default)]
pub struct Census {
    /// Keys that readers see.
    pub keys: u64,
    /// Uncompressed bytes of the stored slots, including tombstones. Excludes indexes, history and the log.
    pub bytes: u64,
    /// The record at which the next step starts.
    next: Option<Vec<u8>>,
    /// The prefix of the last key whose remaining slots need no decoding.
    decided: Vec<u8>,
}

impl Census {
    /// Counts some more, and returns whether the count is complete.
    ///
    /// # Errors
    /// When the state cannot be read. The count is invalid then.
    pub fn step(
        &mut self,
        read: &dyn Read,
        lens: &Lens<'_>,
        now_ms: u64,
    ) -> Result<bool, StoreError> {
        let (name, data_type) = (&lens.spec.name, lens.spec.data_type);
        let prefix = slot_key::collection_prefix(name);
        let (to, from) = (end_of(&prefix), self.next.take().unwrap_or(prefix));
        let (mut bytes, mut composite, mut outcome) = (0, Vec::new(), Ok(()));
        Visible::of_type(read, data_type)?.scan_uncached(
            Family::State,
            Bound::Included(&from),
            Bound::Excluded(&to),
            &mut |place, value| {
                if bytes > STEP_BYTES {
                    self.next = Some(place.to_vec());
                    return ControlFlow::Break(());
                }
                bytes += place.len() + value.len();
                if self.decided.is_empty() || !place.starts_with(&self.decided) {
                    if data_type.has_plain_keys() {
                        outcome = self.count_slot(lens, place, value, now_ms);
                    } else if data_type != DataType::Revisions {
                        slot_key::key_part(place).clone_into(&mut self.decided);
                        composite.push(place.to_vec());
                    }
                }
                flow(outcome.is_ok())
            },
        )?;
        outcome?;
        self.bytes += bytes as u64;
        for place in composite {
            let (kind, key) = (kinds::of(data_type), slot_key::decode(&place)?.key);
            let stored = kind
                .slots(read, lens, &key, usize::MAX)?
                .unwrap_or_default();
            let shown = kind.shown(read, name, &key, stored)?;
            self.keys += u64::from(shown.is_some_and(|slots| types::is_present(lens, &slots)));
        }
        if data_type == DataType::Revisions && self.next.is_none() {
            self.keys = documents(read, lens)?;
        }
        Ok(self.next.is_none())
    }

    /// A plain key is present if one of its slots alone makes it so. The root, which has the expiry, comes first.
    fn count_slot(
        &mut self,
        lens: &Lens<'_>,
        place: &[u8],
        value: &[u8],
        now_ms: u64,
    ) -> Result<(), StoreError> {
        let key = slot_key::key_part(place);
        let slots = [(
            slot_key::decode_path(&place[key.len()..])?,
            slot::decode(Bytes::copy_from_slice(value))?,
        )];
        let has_expired = expiry::of_key(&slots).is_some_and(|at| at <= now_ms);
        if has_expired || types::is_present(lens, &slots) {
            self.keys += u64::from(!has_expired);
            key.clone_into(&mut self.decided);
        }
        Ok(())
    }
}

fn documents(read: &dyn Read, lens: &Lens<'_>) -> Result<u64, StoreError> {
    let (mut span, mut count) = (Span::default(), 0);
    loop {
        let page = revisions::databases(read, &lens.spec.name, &span, DATABASES_A_SCAN)?;
        let Some((last, _)) = page.last() else {
            return Ok(count);
        };
        span.pass(last.key().as_bytes());
        count += page
            .iter()
            .map(|(_, totals)| totals.counts.documents)
            .sum::<u64>();
    }
}
