//! Runs the steps that turn the pool into shares ([`PoolStep`]). Runs may overlap, and may stop at any step.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, timeout_at};

use atoll_client::progress::timeout;
use atoll_core::intent::Intent;
use atoll_core::rights::{PoolStep, Share, Supply};
use atoll_core::state::SlotName;
use atoll_core::{Level, agreement};
use atoll_node_host::chores;

use super::{CAN_WRITE, Escrow};
use crate::{Data, DataError, Write};

const QUEUED_MAX: usize = 4096;
const KEYS_PER_RUN: usize = 128;
/// Lets the increments of a busy counter share one run.
const PAUSE: Duration = Duration::from_millis(50);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// A region that responds this much later than a quorum gets no part of the new stock.
const GRACE: Duration = Duration::from_secs(1);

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
        // Only a waiting sale justifies an entry from a region with a wrong clock or a full disk.
        return if escrow.can_write() {
            by_quorum(escrow, jobs).await
        } else {
            Ok(())
        };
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
    if supply.level < Level::ESCROW_QUORUM || !supply.has_quorum() {
        return Ok(());
    }
    reserve(escrow, &supply, jobs).await?;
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
    let sync = sync_request(escrow, due.iter().map(|(root, _)| *root))?;
    let mut quorums = [Vec::new(), Vec::new()];
    for quorum in &mut quorums {
        match exchange(escrow, &supply, &sync, Duration::ZERO).await {
            Some(responders) => *quorum = responders.all,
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
            ..Intent::for_key(root, step.action())
        }
    }));
    escrow.commit(settlements).await.map(drop)
}

/// Reserves only for regions that respond now, because nobody else can release a region's reservation.
async fn reserve(escrow: Escrow<'_>, supply: &Supply, jobs: &[Job]) -> Result<(), DataError> {
    let mut roots = Vec::new();
    for job in jobs {
        if let Job::Distribute(root) = job
            && escrow.rights(root)?.unreserved(&supply.holders) > 0
        {
            roots.push(root);
        }
    }
    if roots.is_empty() {
        return Ok(());
    }
    let probe = sync_request(escrow, roots.iter().copied().take(1))?;
    let Some(Responders {
        writable: mut among,
        ..
    }) = exchange(escrow, supply, &probe, GRACE).await
    else {
        return Ok(());
    };
    let catalog = escrow.0.node().catalog();
    among.retain(|region| {
        let mut sellers = agreement::candidates(&catalog.regions, &catalog.claims);
        sellers.any(|seller| {
            catalog
                .regions
                .name(seller)
                .is_some_and(|name| name.as_str() == region)
        })
    });
    let action = PoolStep::Reserve { among }.action();
    let intents = Vec::from_iter(
        roots
            .into_iter()
            .map(|root| Intent::for_key(root, action.clone())),
    );
    escrow.commit(intents).await.map(drop)
}

fn sync_request<'a>(
    escrow: Escrow<'_>,
    roots: impl Iterator<Item = &'a SlotName>,
) -> Result<Write, DataError> {
    Ok(Write {
        // From the storage, because the published vector can lag behind the slots that were just read.
        seen: vec![atoll_store::query::applied(&*escrow.0.node().raft().engine)?.vector],
        within: RESPONSE_TIMEOUT,
        ..Write::of(
            roots
                .map(|root| Intent::for_key(root, PoolStep::Sync.action()))
                .collect(),
        )
    })
}

/// Regions in the order of their responses, starting with this region.
#[derive(Default)]
struct Responders {
    all: Vec<String>,
    writable: Vec<String>,
}

impl Responders {
    fn add(&mut self, (region, can_write): (String, bool)) {
        self.writable.extend(can_write.then(|| region.clone()));
        self.all.push(region);
    }
}

/// Sends `sync` to all reachable regions. Waits for a quorum, and then at most `grace` for the others.
async fn exchange(
    escrow: Escrow<'_>,
    supply: &Supply,
    sync: &Write,
    grace: Duration,
) -> Option<Responders> {
    let (sender, mut responses) = mpsc::channel(1);
    for region in supply.reachable().filter(|region| **region != supply.me) {
        let (data, region, sync, sender) = (
            escrow.0.clone(),
            region.clone(),
            sync.clone(),
            sender.clone(),
        );
        // Outlives the quorum, because the request also tells a slower region to settle.
        escrow.0.spawn(async move {
            if let Ok(Some(written)) =
                timeout(RESPONSE_TIMEOUT, Escrow(&data).send(&region, sync)).await
            {
                let _ = sender
                    .send((region.to_string(), written.count == Some(CAN_WRITE)))
                    .await;
            }
        });
    }
    drop(sender);
    let mut responders = Responders::default();
    responders.add((supply.me.to_string(), escrow.can_write()));
    while !supply.holders.is_quorum(&responders.all) {
        responders.add(responses.recv().await?);
    }
    let until = Instant::now() + grace;
    while let Ok(Some(response)) = timeout_at(until, responses.recv()).await {
        responders.add(response);
    }
    Some(responders)
}
