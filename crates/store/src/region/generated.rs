//! Gives out numbered keys, and keeps count of those of all regions.

use atoll_core::expand::Failure;
use atoll_core::generated::{Generated, Ids};
use atoll_core::intent::{Intent, Precondition, Refusal};
use atoll_core::state::{ReadState, SlotName};
use atoll_core::{Entry, Level, Path};

use super::Work;
use crate::error::StoreError;
use crate::records::numbers;

impl Work<'_> {
    /// Puts the next number in place of the UUID that the intent came with, where its collection gives out numbers.
    pub(super) fn generate(&self, intent: &mut Intent) -> Result<Generated, Failure<StoreError>> {
        let (collection, region) = (&intent.collection, &self.identity.region);
        let Some(spec) = self
            .catalog
            .collections
            .get(collection)
            .filter(|spec| spec.rules.ids != Ids::Uuid)
        else {
            return Ok(Generated::default());
        };
        let is_taken = |key| {
            Ok(!self
                .tx
                .slot(&SlotName {
                    collection: collection.clone(),
                    key,
                    path: Path::root(),
                })?
                .is_empty())
        };
        let is_shared =
            self.catalog.level >= Level::AGREED_RULES && self.catalog.agreement.holds(collection);
        let sequences = match is_shared {
            true => spec.rules.ids.shared_sequences(region),
            false => spec.rules.ids.sequences(region),
        };
        for sequence in sequences {
            let name = sequence.name().as_str().to_owned();
            let next = self
                .last_number(&numbers::key(collection, &name))
                .and_then(|last| sequence.next(last, is_taken));
            if let Some(number) = next.map_err(Failure::State)? {
                intent.key = sequence.key(number);
                // A region that has lost its disk may have given the same number. The two Documents must not be mixed.
                if self.catalog.level >= Level::EIGHTH {
                    intent.precondition.get_or_insert(Precondition::Absent);
                }
                return Ok(Generated {
                    number: Some((name, number)),
                });
            }
        }
        Err(Refusal::RangeUsedUp
            .because(format!(
                "region {region} has used up its id ranges for {collection}; add a range to ids.ranges"
            ))
            .into())
    }

    pub(super) fn note_number(&mut self, entry: &Entry) -> Result<(), StoreError> {
        let number = entry
            .generated
            .as_ref()
            .and_then(|generated| generated.number.as_ref());
        if let Some(((sequence, number), operation)) = number.zip(entry.operations.first())
            && !self.tx.is_void(entry, operation)
        {
            let key = numbers::key(&operation.collection, sequence);
            let last = self.last_number(&key)?.max(*number);
            self.tx.set_record(key, Some(last.to_be_bytes().to_vec()));
        }
        Ok(())
    }

    fn last_number(&self, key: &[u8]) -> Result<u64, StoreError> {
        Ok(numbers::decode(self.tx.record(key)?.as_deref())?)
    }
}
