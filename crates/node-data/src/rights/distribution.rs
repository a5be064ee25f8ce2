//! Runs the steps that turn the pool into shares ([`PoolStep`]). Runs may overlap, and may stop at any step.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{Mutex, mpsc};
use tokio::time::timeout;

use atoll_core::intent::Intent;
use atoll_core::rights::{PoolStep, Share, Supply};
use atoll_core::state::SlotName;
use atoll_core::{Level, agreement};
use atoll_node_host::chores;

use super::{Escrow, intent};
use crate::{Data, DataError, Write, WriteError};

const QUEUED_MAX: usize = 4096;
const KEYS_PER_RUN: usize = 128;
/// Lets the increments of a busy counter share one run.
const PAUSE: Duration = Duration::from_millis(50);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Job {
    /// Reserve the key's pool for the reachable regions, and settle this region's part.
    Distribute(SlotName),
    /// Only settle. If every region reserved on every occasion, most reservations would collide.
    Settle(SlotName),
}

impl Job {
    fn root(&self) -> &SlotName {
        let (Job::Distribute(root) | Job::Settle(root)) = self;
        root
    }
}

pub(super) struct Queue {
    sender: mpsc::Sender<Job>,
    receiver: Mutex<mpsc::Receiver<Job>>,
}

impl Default for Queue {
    fn default() -> Queue {
        let (sender, receiver) = mpsc::channel(QUEUED_MAX);
        Queue {
            sender,
            receiver: Mutex::new(receiver),
        }
    }
}

impl Queue {
    /// A job that is dropped or fails is repeated by the scan, or by the first sale that needs the stock.
    pub(super) fn push(&self, job: Job) {
        let _ = self.sender.try_send(job);
    }
}

pub(super) async fn run(data: Data) {
    let escrow = Escrow(&data);
    let mut receiver = escrow.state().queue.receiver.lock().await;
    let mut jobs = Vec::new();
    while receiver.recv_many(&mut jobs, QUEUED_MAX).await > 0 {
        jobs.sort_by(|a, b| (a.root(), a).cmp(&(b.root(), b)));
        jobs.dedup_by(|a, b| a.root() == b.root());
        for chunk in jobs.chunks(KEYS_PER_RUN) {
            if let Err(error) = Box::pin(perform(escrow, chunk)).await {
                tracing::debug!(%error, "cannot distribute escrow shares yet");
            }
        }
        jobs.clear();
        chores::rest(PAUSE).await;
    }
}

async fn perform(escrow: Escrow<'_>, jobs: &[Job]) -> Result<(), DataError> {
    escrow.check_history().await?;
    let supply = escrow.supply()?;
    let heir = supply.holders.iter().next();
    let Some(heir) = heir.filter(|_| supply.level < Level::ESCROW_QUORUM) else {
        return by_quorum(escrow, jobs).await;
    };
    let share = Share {
        with: heir.clone(),
        at_least: 0,
    };
    let new = jobs.iter().filter(|job| matches!(job, Job::Distribute(_)));
    let requests = Vec::from_iter(
        new.map(|job| escrow.request_share(heir, job.root(), &share, RESPONSE_TIMEOUT)),
    );
    let _ = timeout(RESPONSE_TIMEOUT, join_all(requests)).await;
    Ok(())
}

/// Does nothing without a quorum. The caller must have verified the region's history.
pub(super) async fn by_quorum(escrow: Escrow<'_>, jobs: &[Job]) -> Result<(), DataError> {
    let (node, supply) = (escrow.0.node(), escrow.supply()?);
    let can_write = matches!(
        node.may_originate(),
        Ok(()) | Err(WriteError::ReadOnly { .. })
    );
    if supply.level < Level::ESCROW_QUORUM || !supply.has_quorum() || !can_write {
        return Ok(());
    }
    let reservations = reservations(escrow, &supply, jobs)?;
    if !reservations.is_empty() {
        escrow.commit(reservations).await?;
    }
    // A drop after this point voids the settlements.
    let context = node.vector();
    let mut due = Vec::new();
    for job in jobs {
        let rights = escrow.rights(job.root())?;
        if rights.can_settle(&supply.me, &supply.holders) {
            due.push((job.root(), rights.ever_reserved(&supply.me)));
        }
    }
    if due.is_empty() {
        return Ok(());
    }
    let sync = Write {
        // From the storage, because the published vector can lag behind the slots that were just read.
        seen: vec![atoll_store::query::applied(&*node.engine)?.vector],
        within: RESPONSE_TIMEOUT,
        ..Write::of(
            due.iter()
                .map(|(root, _)| intent(root, PoolStep::Sync.action()))
                .collect(),
        )
    };
    let mut quorums = [Vec::new(), Vec::new()];
    for quorum in &mut quorums {
        match exchange(escrow, &supply, &sync).await {
            Some(regions) => *quorum = regions,
            None => return Ok(()),
        }
    }
    let settlements = Vec::from_iter(due.into_iter().map(|(root, up_to)| {
        let step = PoolStep::Settle {
            up_to,
            quorums: quorums.clone(),
        };
        Intent {
            context: Some((*context).clone()),
            ..intent(root, step.action())
        }
    }));
    escrow.commit(settlements).await.map(drop)
}

fn reservations(
    escrow: Escrow<'_>,
    supply: &Supply,
    jobs: &[Job],
) -> Result<Vec<Intent>, DataError> {
    let catalog = escrow.0.node().catalog();
    let sellers = agreement::candidates(&catalog.regions, &catalog.claims)
        .filter_map(|replica| catalog.regions.name(replica));
    let mut sellers = Vec::from_iter(sellers.filter(|region| !supply.unreachable.contains(region)));
    sellers.sort_by_key(|region| **region != supply.me);
    let among = sellers.iter().map(ToString::to_string).collect();
    let (action, mut intents) = (PoolStep::Reserve { among }.action(), Vec::new());
    for job in jobs {
        if let Job::Distribute(root) = job
            && escrow.rights(root)?.unreserved(&supply.holders) > 0
        {
            intents.push(intent(root, action.clone()));
        }
    }
    Ok(intents)
}

/// Sends `sync` to all reachable regions, and returns the first quorum that responds.
async fn exchange(escrow: Escrow<'_>, supply: &Supply, sync: &Write) -> Option<Vec<String>> {
    let (sender, mut responses) = mpsc::channel(1);
    for region in supply.reachable().filter(|region| **region != supply.me) {
        let (data, region, sync, sender) = (
            escrow.0.clone(),
            region.clone(),
            sync.clone(),
            sender.clone(),
        );
        // Outlives the quorum, because the request also tells a slower region to settle.
        escrow.0.node().tasks.spawn_until_stopped(async move {
            if let Ok(Some(_)) = timeout(RESPONSE_TIMEOUT, Escrow(&data).send(&region, sync)).await
            {
                let _ = sender.send(region.to_string()).await;
            }
        });
    }
    drop(sender);
    let mut quorum = vec![supply.me.to_string()];
    while !supply.holders.is_quorum(&quorum) {
        quorum.push(responses.recv().await?);
    }
    Some(quorum)
}
