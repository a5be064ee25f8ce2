//! Keeps Counters at zero or above ([`atoll_core::rights`]).

use atoll_core::expand::Failure;
use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent, Refusal, Rejection};
use atoll_core::member::Member;
use atoll_core::rights::{self, Holders, PoolStep, Rights, Share};
use atoll_core::state::{ReadState, SlotName};
use atoll_core::types::counter_terms;
use atoll_core::{
    Entry, Level, MemberState, Operation, Path, RegionName, SlotWrite, Timestamp, agreement,
};

use super::Work;
use crate::command::Request;
use crate::error::StoreError;

impl Work<'_> {
    pub(super) fn share(&self, intent: &Intent, share: &Share) -> Result<Operation, StoreError> {
        let root = SlotName::root(&intent.collection, &intent.key);
        let holders = rights::holders(&self.catalog.regions, self.awaits_anybody());
        let rights = self.rights(&root)?;
        Ok(root.operation(rights.gifts(
            &self.identity.region,
            &holders,
            &self.sellers(),
            share,
            self.catalog.level,
        )))
    }

    pub(super) fn distribute(
        &self,
        entry: &Entry,
        intent: &Intent,
        step: &PoolStep,
    ) -> Result<Operation, StoreError> {
        let root = SlotName::root(&intent.collection, &intent.key);
        // A drop restarts the totals, so a quorum from before the drop says nothing about them.
        let as_prepared = Operation {
            context: intent.context.clone(),
            ..root.operation(Vec::new())
        };
        if self.tx.is_void(entry, &as_prepared) {
            return Ok(root.operation(Vec::new()));
        }
        let holders = Holders::new(&self.awaited(), &self.next.stable);
        Ok(root.operation(step.writes(&self.rights(&root)?, &self.identity.region, &holders)))
    }

    /// A key can have an expiry from before its minimum. Sweeping the key for a write would cancel the stock, but not the sales that
    /// are still in flight. Garbage collection waits for those sales.
    pub(super) fn check_stock_has_not_expired(
        &mut self,
        now: Timestamp,
        intents: &[Intent],
    ) -> Result<(), Failure<StoreError>> {
        if self.catalog.level < Level::ESCROW_EXPIRY {
            return Ok(());
        }
        for (place, intent) in intents.iter().enumerate() {
            if intent.action.logged_ops().is_none() || !self.catalog.has_minimum(&intent.collection)
            {
                continue;
            }
            let root = SlotName::root(&intent.collection, &intent.key);
            let expires = self.tx.expires(&root).map_err(Failure::State)?;
            if expires.is_some_and(|it| it.at <= now.millis()) && self.may_sell_elsewhere(intent) {
                let detail = format!(
                    "{:?} has expired, and can be written again once all regions have confirmed the expiry; try again later",
                    intent.key.as_str()
                );
                return Err(Refusal::NotInForce.of(Some(place), detail).into());
            }
        }
        Ok(())
    }

    pub(super) fn may_sell_elsewhere(&self, intent: &Intent) -> bool {
        match self.drafts_as {
            Some(_) => self.admitted_while_another_sells(intent).is_some(),
            None => rights::holders(&self.catalog.regions, self.awaits_anybody()).len() > 1,
        }
    }

    /// Refuses an operation that takes too much. Rights stand on the sums, so a reset becomes a difference.
    pub(super) fn keep_minimum(
        &self,
        intent: &Intent,
        place: usize,
        request: &Request,
        operation: &mut Operation,
    ) -> Result<(), Failure<StoreError>> {
        let key = intent.key.as_str();
        let expires = intent.expiry.is_some_and(|it| it != Expiry::Never);
        if expires || (intent.action == Action::Delete && !operation.writes.is_empty()) {
            return Err(Rejection::TypeMismatch(format!(
                "{key:?} has a minimum, so it can neither be deleted nor expire; set it to 0 with {{\"reset\": true}}"
            ))
            .into());
        }
        let root = operation.slot(&Path::root());
        let writes = &mut operation.writes;
        let is_reset = |write: &mut SlotWrite| matches!(write, SlotWrite::Reset { .. });
        let forgotten = match writes.extract_if(.., is_reset).count() {
            0 => 0,
            _ => self.tx.slot(&root).map_err(Failure::State)?.counter.value(),
        };
        let Some(delta) = writes.iter_mut().find_map(|write| match write {
            SlotWrite::Add { delta, .. } => Some(delta),
            _ => None,
        }) else {
            return Ok(());
        };
        let change = i128::from(*delta) - forgotten;
        let terms = counter_terms(change)
            .filter(|terms| terms.len() == 1 || self.catalog.level >= Level::OVERSIZED_WRITES)
            .ok_or_else(|| Rejection::InvalidValue("the change does not fit in 64 bits".into()))?;
        *delta = terms[0];
        writes.extend(terms[1..].iter().map(|&delta| SlotWrite::Add {
            path: Path::root(),
            delta,
            fraction: Default::default(),
        }));
        let me = &self.identity.region;
        if change >= 0 {
            writes.extend(terms.iter().flat_map(|&delta| match self.drafts_as {
                Some(_) => Vec::new(),
                None if request.idempotency.is_some() => rights::pooled(me, delta),
                // A part for an unreachable region would be stranded. The other regions can request shares.
                None if request.keeps_stock && self.catalog.level >= Level::ESCROW_QUORUM => {
                    Vec::new()
                }
                None => rights::dealt(me, &self.sellers(), delta),
            }));
            return Ok(());
        }
        let rights = self.rights(&root).map_err(Failure::State)?;
        let spare = match self.drafts_as {
            None => rights.spare(me),
            Some(_) => match self.admitted_while_another_sells(intent) {
                None => rights.value(),
                Some(admitted) => {
                    writes.extend(terms.iter().flat_map(|&delta| rights::charged(me, delta)));
                    rights.within(&admitted, &rights::holders(&self.catalog.regions, true))
                }
            },
        };
        if spare >= -change {
            return Ok(());
        }
        let (here, value) = (spare.max(0), rights.value().max(0));
        let detail = format!(
            "cannot subtract {} from {key:?}: {here} left in this region, and {} in other regions",
            -change,
            (value - here).max(0)
        );
        Err(Refusal::BoundReached.of(Some(place), detail).into())
    }

    /// The admitted regions, if one may be selling that was let go before the majority took over.
    fn admitted_while_another_sells(&self, intent: &Intent) -> Option<Vec<&RegionName>> {
        let (members, claims) = (&self.catalog.regions, &self.catalog.claims);
        let admitted = members
            .present()
            .filter(|one| one.state != MemberState::Joining);
        let admitted = Vec::from_iter(admitted.map(|one| &one.region));
        let may_sell = |one: &Member| {
            one.removed_by.is_some()
                && !admitted.contains(&&one.region)
                && !claims.majority(one.replica).contains(&intent.collection)
        };
        (self.awaits_anybody() && members.members().any(may_sell)).then_some(admitted)
    }

    fn sellers(&self) -> Vec<&RegionName> {
        let members = &self.catalog.regions;
        let writers = agreement::candidates(members, &self.catalog.claims);
        writers
            .filter_map(|replica| members.name(replica))
            .collect()
    }

    fn rights(&self, root: &SlotName) -> Result<Rights, StoreError> {
        let mut slots = self.tx.below(root)?;
        slots.push((Path::root(), self.tx.slot(root)?));
        Ok(Rights::of(&slots, &self.catalog.regions))
    }
}
