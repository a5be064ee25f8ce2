//! Makes conditions hold where a field chooses the home, so that any home could write a key.
//!
//! A home that creates a key notes that, asks every other home, and writes when it has all that they have. Of two that do so
//! at once, at least one finds the other's note or its key.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use atoll_core::home::{HomeBy, Homes, Subject};
use atoll_core::intent::{Action, Intent, Precondition, Refusal};
use atoll_core::state::SlotName;
use atoll_core::{Level, RegionName};
use atoll_store::Catalog;
use atoll_store::command::Request;
use atoll_store::placement::home_by;
use futures_util::future::try_join_all;
use tokio::time::Instant;

use super::{Data, DataError, Receipt, Write};

/// The keys that this leader is about to create.
#[derive(Default)]
pub(super) struct Creating(Mutex<Vec<SlotName>>);

struct Noted<'a> {
    creating: &'a Creating,
    keys: Vec<SlotName>,
}

impl Creating {
    fn keys(&self) -> MutexGuard<'_, Vec<SlotName>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has another home that asks about such a key try again.
    pub(super) fn check(&self, request: &Request) -> Result<(), DataError> {
        let is_noted = |intent: &&Intent| self.keys().contains(&root(intent));
        let Some(intent) = request.intents.iter().find(is_noted) else {
            return Ok(());
        };
        let key = intent.key.as_str();
        let detail = format!("another home region is currently creating key {key:?}; try again");
        Err(Refusal::NotInForce.because(detail).into())
    }
}

impl Drop for Noted<'_> {
    fn drop(&mut self) {
        let mut all = self.creating.keys();
        for key in &self.keys {
            if let Some(place) = all.iter().position(|one| one == key) {
                all.swap_remove(place);
            }
        }
    }
}

impl Data {
    /// Commits a write in this region, which is its home.
    pub(super) async fn commit_as_home(&self, mut write: Write) -> Result<Receipt, DataError> {
        let catalog = self.node().catalog();
        let (mut asked, mut others) = (Vec::new(), BTreeSet::<RegionName>::new());
        for intent in &write.request.intents {
            if intent.precondition == Some(Precondition::Absent)
                && let Some(homes) = self.homes_by_field(&catalog, &write.request, intent)
            {
                others.extend(homes.regions.iter().cloned());
                asked.push(Intent {
                    action: Action::Check,
                    precondition: None,
                    condition: None,
                    context: None,
                    expiry: None,
                    ..intent.clone()
                });
            }
        }
        if asked.is_empty() {
            return self.commit_here(&write).await;
        }
        let noted = Noted {
            creating: &self.0.creating,
            keys: asked.iter().map(root).collect(),
        };
        noted.creating.keys().extend_from_slice(&noted.keys);
        others.remove(&self.node().identity().region);
        let mut question = Write {
            within: write.within,
            extends_on_progress: write.extends_on_progress,
            ..Write::of(asked)
        };
        question.by.proof = self.access().node.carried();
        let answers = others.iter().map(|home| self.commit_there(home, &question));
        let began = Instant::now();
        let answers = match try_join_all(answers).await {
            Ok(answers) => answers,
            Err(error) if error.refusal() == Some(Refusal::NotInForce) => {
                // Two that have met must not come back together.
                drop(noted);
                let pause = began.elapsed().mul_f64(4.0 * rand::random::<f64>());
                tokio::time::sleep(pause.min(write.within)).await;
                return Err(error);
            }
            Err(error) => return Err(explained(error)),
        };
        (write.seen).extend(answers.into_iter().map(|answer| answer.written.session));
        self.commit_here(&write).await
    }

    fn homes_by_field<'a>(
        &self,
        catalog: &'a Catalog,
        request: &Request,
        intent: &Intent,
    ) -> Option<&'a Homes> {
        let rules = &catalog.collections.get(&intent.collection)?.rules;
        let homes = (catalog.claims).homes(self.node().replica(), &intent.collection)?;
        let holds = catalog.level >= Level::CHECKS && !(request.is_away && rules.writes_when_away);
        (holds && matches!(homes.by, HomeBy::Field(_)) && homes.regions.len() > 1).then_some(homes)
    }

    /// Refuses a client's write that moves a key on the condition of an `ETag`: the home that it leaves would go on taking that.
    pub async fn check_moves(&self, write: &Write) -> Result<(), DataError> {
        self.check_write(&write.request)?;
        let catalog = self.node().catalog();
        for (place, intent) in write.request.intents.iter().enumerate() {
            let homes = self.homes_by_field(&catalog, &write.request, intent);
            let Some(homes) = homes.filter(|_| intent.compares_value()) else {
                continue;
            };
            for seen in &write.seen {
                self.reach(seen, write.within).await?;
            }
            let lens = super::lens(&catalog, &intent.collection)?;
            let subjects = || [Subject::Key(&intent.key), Subject::Write(intent)];
            let look_up = || {
                self.look_up_keys(std::slice::from_ref(intent), |read| {
                    subjects().map(|subject| home_by(read, &lens, homes, subject))
                })
            };
            let [stored, written] = Box::pin(self.0.record_loads.run_when_free(look_up)).await??;
            if let Some((from, to)) = stored?.zip(written?).filter(|(from, to)| from != to) {
                let detail = format!(
                    "the write would move key {:?} from home region {from} to {to}, and a selector or If-Match cannot be checked in \
                     two home regions; change the field that selects the home region in a write without a condition",
                    intent.key.as_str()
                );
                return Err(Refusal::SeveralHomes.of(Some(place), detail).into());
            }
        }
        Ok(())
    }
}

/// Nothing was written, whatever became of the question.
fn explained(error: DataError) -> DataError {
    let cause = match error {
        DataError::Unanswered => "a home region did not respond".to_owned(),
        error => error.to_string(),
    };
    let detail = format!(
        "cannot check If-None-Match without all home regions, because any of them could have the key: {cause}"
    );
    Refusal::HomeAway.because(detail).into()
}

fn root(intent: &Intent) -> SlotName {
    SlotName::root(&intent.collection, &intent.key)
}
