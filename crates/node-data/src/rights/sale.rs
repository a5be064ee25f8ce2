//! Collects the shares that a decrement lacks.
//!
//! `BoundReached` is final for clients, so it is returned only if the reachable regions have too little. A timeout is retryable.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{join, try_join_all};
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use atoll_client::progress;
use atoll_core::intent::{Action, Refusal, Rejection};
use atoll_core::rights::Share;
use atoll_core::state::SlotName;
use atoll_core::{RegionName, types};
use atoll_store::{Request, Written};

use super::{Escrow, root_of};
use crate::{DataError, WriteError};

const KEYS_AT_ONCE: usize = 32;
/// Without a response for this long, further regions are asked too.
const HEDGE_AFTER: Duration = Duration::from_millis(500);
/// Abandoning a request makes the next one search for another route. Both times double with each attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(25);
const DOUBLINGS_MAX: u32 = 4;

/// Why collecting has ended without the shares for a sale.
enum Shortfall {
    /// No transfer can help.
    SoldOut,
    Failed(DataError),
}

impl From<DataError> for Shortfall {
    fn from(error: DataError) -> Shortfall {
        Shortfall::Failed(error)
    }
}

pub(super) fn lacks_share(written: &Result<Written, WriteError>) -> bool {
    matches!(
        written,
        Err(WriteError::Rejected(Rejection::Rule {
            refusal: Refusal::BoundReached,
            ..
        }))
    )
}

/// Collects shares and repeats the request, until the result is final or the deadline passes.
pub(super) async fn complete(
    escrow: Escrow<'_>,
    request: &Request,
    until: Instant,
) -> Result<Written, DataError> {
    let mut by_key = BTreeMap::<SlotName, Vec<Action>>::new();
    for intent in escrow.counters(request) {
        by_key
            .entry(root_of(intent))
            .or_default()
            .push(intent.action.clone());
    }
    let items = Vec::from_iter(
        by_key
            .into_iter()
            .map(|(root, actions)| Item { root, actions }),
    );
    while Instant::now() < until {
        let halfway = until - until.saturating_duration_since(Instant::now()) / 2;
        // In key order, so that batches do not wait for each other in a cycle.
        let mut turns = Vec::new();
        for item in &items {
            turns.push(escrow.state().turns.take(&item.root, halfway).await);
        }
        let is_final = match timeout_at(until, collect_all(escrow, &items, until)).await {
            Ok(Ok(is_covered)) => !is_covered,
            Ok(Err(Shortfall::SoldOut)) => true,
            Ok(Err(Shortfall::Failed(error))) => return Err(error),
            Err(_) => break,
        };
        // Apply has the last word, because a copy of this request may have bought the stock. The turns end once the proposal is
        // queued, so that waiting sales commit as a group.
        let (written, ()) = join(escrow.0.node().write(request.clone()), async {
            drop(turns);
        })
        .await;
        if is_final || !lacks_share(&written) {
            return Ok(written?);
        }
    }
    if is_sold_out(escrow, &items)? {
        return Ok(escrow.0.node().write(request.clone()).await?);
    }
    let detail = "stock may remain, but this region did not obtain the escrow shares in time; nothing was written, so try again";
    Err(Refusal::NotInForce.because(detail.into()).into())
}

fn is_sold_out(escrow: Escrow<'_>, items: &[Item]) -> Result<bool, DataError> {
    let supply = escrow.supply()?;
    for item in items {
        let rights = escrow.rights(&item.root)?;
        if demand(&item.actions, rights.value(), supply.stranded(&rights)).is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether the region's shares cover all decrements. Otherwise, the batch depends on its own increments.
async fn collect_all(
    escrow: Escrow<'_>,
    items: &[Item],
    until: Instant,
) -> Result<bool, Shortfall> {
    let mut is_covered = true;
    for chunk in items.chunks(KEYS_AT_ONCE) {
        let collecting = Vec::from_iter(chunk.iter().map(|item| item.collect(escrow, until)));
        is_covered &= !try_join_all(collecting).await?.contains(&false);
    }
    Ok(is_covered)
}

/// What a request does to one counter.
struct Item {
    root: SlotName,
    actions: Vec<Action>,
}

impl Item {
    /// Runs until the caller's deadline. Every decision uses the current state, so a late transfer still counts.
    async fn collect(&self, escrow: Escrow<'_>, until: Instant) -> Result<bool, Shortfall> {
        let (mut responses, mut asked) = (FuturesUnordered::new(), BTreeSet::new());
        let (mut doubtful, mut attempts) = (BTreeSet::new(), BTreeMap::<RegionName, u32>::new());
        loop {
            let (supply, rights) = (escrow.supply()?, escrow.rights(&self.root)?);
            let stranded = supply.stranded(&rights);
            let demand =
                demand(&self.actions, rights.value(), stranded).ok_or(Shortfall::SoldOut)?;
            let wanted = demand.min(rights.value() - stranded).max(0);
            if rights.spare(&supply.me) >= wanted {
                return Ok(wanted == demand);
            }
            for (region, at_least) in supply.requests(&rights, wanted, &doubtful) {
                if asked.insert(region.clone()) {
                    let attempt = attempts.entry(region.clone()).or_default();
                    responses.push(self.ask(escrow, region, at_least, *attempt, until));
                    *attempt = DOUBLINGS_MAX.min(*attempt + 1);
                }
            }
            match timeout(HEDGE_AFTER, responses.next()).await {
                Ok(Some((region, has_given))) => {
                    asked.remove(&region);
                    doubtful.extend((!has_given).then_some(region));
                }
                Ok(None) => sleep(HEDGE_AFTER).await,
                Err(_) => doubtful.extend(asked.iter().cloned()),
            }
        }
    }

    async fn ask(
        &self,
        escrow: Escrow<'_>,
        region: RegionName,
        at_least: u64,
        attempt: u32,
        until: Instant,
    ) -> (RegionName, bool) {
        if attempt > 0 {
            sleep(RETRY_PAUSE * (1 << attempt)).await;
        }
        let node = escrow.0.node();
        let share = Share {
            with: node.identity().region.clone(),
            at_least,
        };
        let within = until
            .saturating_duration_since(Instant::now())
            .max(ATTEMPT_TIMEOUT);
        let request = Box::pin(escrow.request_share(&region, &self.root, &share, within));
        let response = progress::timeout(ATTEMPT_TIMEOUT * (1 << attempt), request).await;
        let (outcome, has_given) = match response.ok().flatten() {
            Some(written) if written.entry.is_some() => ("given", true),
            Some(_) => ("none", false),
            None => ("away", false),
        };
        if region != share.with {
            node.metrics().rights_asked(region.as_str(), outcome);
        }
        (region, has_given)
    }
}

/// The sum of the decrements, or `None` if one of them would take the value below `floor`.
fn demand(actions: &[Action], mut value: i128, floor: i128) -> Option<i128> {
    let mut demand = 0;
    for action in actions {
        let change = types::counter_change(action, value);
        value += change;
        if change < 0 && value < floor {
            return None;
        }
        demand -= change.min(0);
    }
    Some(demand)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_demands_the_sum_of_its_decrements() {
        let actions = [
            r#"{"decrement":3}"#,
            r#"{"reset":true,"increment":2}"#,
            r#"{"increment":1}"#,
        ]
        .map(|text| Action::Ops(text.into()));
        assert_eq!(demand(&actions, 9, 0), Some(7));
        assert_eq!(demand(&actions, 9, 3), None);
        assert_eq!(demand(&actions, 2, 0), None);
        assert_eq!(demand(&actions[2..], -5, 0), Some(0));
    }
}
