//! Gets a write the [rights] that it lacks: from what nobody holds, or from the regions that have most.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::Mutex;
use tokio::time::Instant;

use atoll_core::intent::{Action, Intent, Parsed, Refusal, Rejection};
use atoll_core::rights::{self, Rights, Share};
use atoll_core::{RegionName, types};
use atoll_store::{Request, Written, query};

use super::{Data, DataError, Write, WriteError};

const TURNS: u8 = 32;
/// After this the next region is asked: one that was cut off a moment ago is not known to be away yet.
const ANSWERS_WITHIN: Duration = Duration::from_secs(2);

/// One write of a key asks at a time. All at once would take all that the others have.
#[derive(Default)]
pub(super) struct Asking([Mutex<()>; TURNS as usize]);

impl Asking {
    fn turn(&self, intent: &Intent) -> &Mutex<()> {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(intent.key.as_bytes());
        &self.0[usize::from(hash.to_le_bytes()[0] % TURNS)]
    }
}

impl Data {
    /// Commits a write of Counters that have a minimum. Every write's future holds this one, and would be too deep a type.
    pub(super) fn write_with_rights(
        &self,
        request: Request,
        within: Duration,
    ) -> BoxFuture<'_, Result<Written, DataError>> {
        Box::pin(self.write_and_ask(request, within))
    }

    async fn write_and_ask(
        &self,
        request: Request,
        within: Duration,
    ) -> Result<Written, DataError> {
        let until = Instant::now() + within;
        self.check_may_sell(&request).await?;
        if request.is_share() {
            return Ok(self.node().share(request).await?);
        }
        let mut written = self.node().write(request.clone()).await;
        let Some(first) = lacking(&request, &written) else {
            if written.is_ok() && request.idempotency.is_some() {
                self.have_dealt_out(request);
            }
            return Ok(written?);
        };
        let turn = self.0.asking.turn(first);
        let _turn = match turn.try_lock() {
            Ok(turn) => turn,
            Err(_) => {
                let Ok(turn) = tokio::time::timeout_at(until, turn.lock()).await else {
                    return Ok(written?);
                };
                // Whoever asked before may have got enough.
                written = self.node().write(request.clone()).await;
                turn
            }
        };
        while let Some(intent) = lacking(&request, &written) {
            let asked = tokio::time::timeout_at(until, self.ask_for_rights(intent, until)).await;
            if !asked.unwrap_or(Ok(false))? {
                break;
            }
            written = self.node().write(request.clone()).await;
        }
        Ok(written?)
    }

    /// Has the heir deal out what a request with an idempotency key has added. If that fails, the first sale asks for it.
    fn have_dealt_out(&self, Request { mut intents, .. }: Request) {
        let catalog = self.node().catalog();
        intents.retain(|intent| {
            (catalog.collections.get(&intent.collection)).is_some_and(|it| it.rules.has_minimum)
                && matches!(intent.action, Action::Ops(_))
                && types::taken(&intent.action, 0).is_none()
        });
        let heir = rights::holders(&catalog.regions, false)
            .first()
            .copied()
            .cloned();
        let Some(heir) = heir.filter(|_| !intents.is_empty()) else {
            return;
        };
        let data = self.clone();
        self.node().tasks.spawn_until_stopped(async move {
            let share = Share {
                with: heir.clone(),
                at_least: 0,
            };
            for intent in &intents {
                let question = data.question(intent, &share, ANSWERS_WITHIN);
                let is_answered = if heir == data.node().identity.region {
                    data.node().knows_its_past().await
                        && data.node().share(question.request).await.is_ok()
                } else {
                    let sent = tokio::time::timeout(
                        ANSWERS_WITHIN,
                        Box::pin(data.send_there(&heir, &question)),
                    );
                    sent.await.is_ok_and(|sent| sent.result.is_ok())
                };
                if !is_answered {
                    return;
                }
            }
        });
    }

    fn question(&self, about: &Intent, share: &Share, within: Duration) -> Write {
        let mut question = Write::of(vec![Intent {
            collection: about.collection.clone(),
            key: about.key.clone(),
            action: share.action(),
            precondition: None,
            context: None,
            expiry: None,
            parsed: Parsed::default(),
        }]);
        (question.within, question.by.proof) = (within, self.access().node.carried());
        question
    }

    async fn check_may_sell(&self, request: &Request) -> Result<(), DataError> {
        let catalog = self.node().catalog();
        let parts_with_rights = |intent: &Intent| {
            (catalog.collections.get(&intent.collection)).is_some_and(|it| it.rules.has_minimum)
                && (types::taken(&intent.action, i128::from(i64::MAX)).is_some()
                    || Share::of(&intent.action).is_some())
        };
        if self.node().knows_its_past().await || !request.intents.iter().any(parts_with_rights) {
            return Ok(());
        }
        let detail = "this region cannot verify its escrow share, because it has not reached the other regions since it started; try \
         again later, or use another region";
        Err(Refusal::NotInForce.because(detail.into()).into())
    }

    /// Answers whether any rights have moved.
    async fn ask_for_rights(&self, intent: &Intent, until: Instant) -> Result<bool, DataError> {
        let (node, catalog) = (self.node(), self.node().catalog());
        let (slots, _) =
            self.short_read(|read| query::slots(read, &intent.collection, &intent.key))?;
        let (rights, me) = (Rights::of(&slots, &catalog.regions), &node.identity.region);
        let taken = types::taken(&intent.action, rights.value());
        let Some(taken) = taken.filter(|taken| i128::from(*taken) <= rights.value()) else {
            return Ok(false);
        };
        let share = Share {
            with: me.clone(),
            at_least: (i128::from(taken) - rights.spare(me))
                .try_into()
                .unwrap_or(0),
        };
        let left = until.saturating_duration_since(Instant::now());
        let question = self.question(intent, &share, left);
        if node.share(question.request.clone()).await?.entry.is_some() {
            return Ok(true);
        }
        // One that seems to have nothing may be the heir, or have been given some.
        let mut others = rights::holders(&catalog.regions, false);
        others.retain(|region| *region != me && !node.is_away(region));
        others.sort_by_key(|region| std::cmp::Reverse(rights.own(region)));
        for region in others {
            if self.ask_region(region, &question).await {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn ask_region(&self, region: &RegionName, question: &Write) -> bool {
        let sent = async {
            let first = Box::pin(self.send_there(region, question)).await;
            let refusal = first.result.as_ref().err().and_then(DataError::refusal);
            if refusal != Some(Refusal::HomeAway) {
                return first;
            }
            // The request had no effect, and the next attempt searches for another route.
            Box::pin(self.send_there(region, question)).await
        };
        let answer = tokio::time::timeout(ANSWERS_WITHIN, sent).await;
        let (outcome, is_given) = match answer.map(|sent| sent.result) {
            Ok(Ok(receipt)) if receipt.written.entry.is_some() => ("given", true),
            Ok(Ok(_)) => ("none", false),
            Ok(Err(_)) | Err(_) => ("away", false),
        };
        self.node().metrics.rights_asked(region.as_str(), outcome);
        is_given
    }
}

/// The intent that has reached a bound.
fn lacking<'a>(request: &'a Request, written: &Result<Written, WriteError>) -> Option<&'a Intent> {
    match written {
        Err(WriteError::Rejected(Rejection::Rule {
            refusal: Refusal::BoundReached,
            operation,
            ..
        })) => request.intents.get((*operation)?),
        _ => None,
    }
}
