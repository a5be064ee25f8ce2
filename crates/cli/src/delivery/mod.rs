//! `atoll changes --to`: delivers a collection's snapshot and changes to a webhook.
//!
//! One batch is in flight at a time. It is stored in the checkpoint before it is sent, so a restart repeats exactly the same events.
//! Reading them from the feed again would not do: another region may never send the snapshot that follows a delivered `reset`.

mod checkpoint;
mod event;
mod metrics;
mod regions;
mod webhook;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::{FeedEvent, FeedLine, FeedQuery, Reason};
use atoll_client::{Client, ClientError, Subscription};
use clap::Args;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use self::checkpoint::{Checkpoint, State};
use self::metrics::Metrics;
use self::regions::RegionHealth;
use self::webhook::Webhook;
use crate::dev::signals;
use crate::failure::Failure;
use crate::output;
use crate::target::TargetArguments;

const BATCH_EVENTS: usize = 1000;
/// The last event of a batch may exceed this.
const BATCH_BYTES: usize = 1 << 20;
/// How long a batch waits for more events.
const LINGER: Duration = Duration::from_millis(20);
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// A region with a healthy status can still fail to serve the feed.
const MOVE_INTERVAL_MIN: Duration = Duration::from_secs(60);
/// Applies without `--follow`.
const ATTEMPTS_MAX: u32 = 8;

#[derive(Args, Debug)]
pub(crate) struct DeliveryArguments {
    /// POST a snapshot and then the changes to this URL, as batches of CloudEvents
    #[arg(
        long,
        value_name = "URL",
        requires = "collection",
        conflicts_with = "limit"
    )]
    pub(crate) to: Option<String>,
    /// File that records the progress of --to, and overrides --since. Default: COLLECTION.atoll-checkpoint
    #[arg(long, value_name = "FILE", requires = "to")]
    checkpoint: Option<PathBuf>,
    /// Value of the Authorization header for --to
    #[arg(
        long,
        value_name = "VALUE",
        env = "ATOLL_TO_AUTHORIZATION",
        hide_env_values = true
    )]
    to_authorization: Option<String>,
    /// Additional CA bundle for verifying the certificate of --to
    #[arg(long, value_name = "FILE", requires = "to")]
    to_ca: Option<PathBuf>,
    /// Serve the Prometheus metrics of --to at this address, such as 0.0.0.0:9464
    #[arg(long, value_name = "ADDRESS", requires = "to")]
    metrics_listen: Option<SocketAddr>,
}

struct Sender {
    subscription: Subscription,
    regions: watch::Receiver<Vec<RegionHealth>>,
    may_move_at: Instant,
    webhook: Webhook,
    checkpoint: Checkpoint,
    state: State,
    metrics: Arc<Metrics>,
    follows: bool,
}

pub(crate) async fn run(
    url: &str,
    arguments: &DeliveryArguments,
    mut query: FeedQuery,
    target: &TargetArguments,
) -> Result<(), Failure> {
    let webhook = Webhook::new(
        url,
        arguments.to_authorization.as_deref(),
        arguments.to_ca.as_deref(),
    )?;
    let initial = State::new(&query);
    let path = arguments
        .checkpoint
        .clone()
        .unwrap_or_else(|| format!("{}.atoll-checkpoint", initial.collection).into());
    let (checkpoint, state) = Checkpoint::open(&path, initial)?;
    query.since.clone_from(&state.cursor);
    let metrics = Arc::new(Metrics::default());
    metrics.set_progress(&state);
    let listener = arguments
        .metrics_listen
        .map(atoll_client::listen)
        .transpose();
    let listener = listener
        .map_err(|error| Failure::usage(format!("cannot listen at --metrics-listen: {error}")))?;
    let follows = query.follow;
    let clients = Box::pin(sources(target)).await?;
    let subscription = clients[1..]
        .iter()
        .cloned()
        .fold(clients[0].subscribe(query), Subscription::with_fallback);
    let health = watch::Sender::new(Vec::new());
    let sender = Sender {
        subscription,
        regions: health.subscribe(),
        may_move_at: Instant::now(),
        webhook,
        checkpoint,
        state,
        metrics: Arc::clone(&metrics),
        follows,
    };
    tokio::select! {
        sent = Box::pin(sender.run()) => sent,
        never = Box::pin(regions::monitor(&clients, &health)) => match never {},
        served = metrics.serve(listener) => served,
        ended = signals::wait_for_end() => if follows { ended } else { Err(Failure::new("interrupted by a signal")) },
    }
}

/// The selected region, and then every other configured server.
async fn sources(target: &TargetArguments) -> Result<Vec<Client>, Failure> {
    let mut clients = vec![target.client().await?.without_waiting()];
    for place in target.places()? {
        if place.client.server() != clients[0].server() {
            clients.push(place.client.without_waiting());
        }
    }
    Ok(clients)
}

impl Sender {
    async fn run(mut self) -> Result<(), Failure> {
        self.deliver().await?;
        while let Some(first) = self.next_line().await? {
            let caught_up_ms = self.collect(first).await?;
            self.checkpoint.save(&self.state)?;
            self.deliver().await?;
            self.state.caught_up_ms = caught_up_ms.unwrap_or(self.state.caught_up_ms);
            self.check_region();
            self.metrics.set_progress(&self.state);
        }
        self.checkpoint.save(&self.state)
    }

    /// Accounts for the replication lag of the source region, and leaves the region if another has more of the changes.
    fn check_region(&mut self) {
        let regions = self.regions.borrow();
        let Some(source) = regions
            .iter()
            .find(|one| one.server == self.subscription.server())
        else {
            return;
        };
        if let Some(ms) = source.replicated_ms() {
            self.state.complete_ms = ms.min(self.state.caught_up_ms);
        }
        if Instant::now() >= self.may_move_at
            && let Some(better) = source.better(&regions)
        {
            output::note(&format!(
                "Moving to {}: {} is partitioned or behind.",
                better.server, source.server
            ));
            self.subscription.move_to(&better.server);
            self.may_move_at = Instant::now() + MOVE_INTERVAL_MIN;
        }
    }

    async fn next_line(&mut self) -> Result<Option<FeedLine>, Failure> {
        let mut attempts = 0;
        loop {
            match self.subscription.next().await.transpose() {
                Ok(line) => return Ok(line),
                Err(error) if needs_new_configuration(&error) => return Err(error.into()),
                Err(error) => {
                    self.metrics.source_failed();
                    back_off(
                        &mut attempts,
                        self.follows,
                        format!("cannot read the change feed: {error}"),
                        Duration::ZERO,
                    )
                    .await?;
                }
            }
        }
    }

    /// Fills a batch. Returns the time up to which the receiver will then have the region's changes, if that is known.
    async fn collect(&mut self, first: FeedLine) -> Result<Option<i64>, Failure> {
        let (deadline, mut bytes) = (Instant::now() + LINGER, 0);
        let (mut next, mut caught_up_ms) = (Some(first), None);
        while let Some(line) = next.take() {
            if line.event == Some(FeedEvent::CaughtUp) {
                let time = line.time.parse::<jiff::Timestamp>().ok();
                caught_up_ms = time.map(|time| time.as_millisecond().min(metrics::now_ms()));
            }
            if let Some(event) = event::encode(&line, &self.state.stream, self.state.sequence + 1)?
            {
                bytes += event.get().len();
                self.state.sequence += 1;
                self.state.pending.push(event);
            }
            self.state.cursor = Some(line.cursor);
            if self.state.pending.len() < BATCH_EVENTS && bytes < BATCH_BYTES {
                // A lasting error recurs in `next_line`.
                next = timeout_at(deadline, self.subscription.next())
                    .await
                    .ok()
                    .flatten()
                    .and_then(Result::ok);
            }
        }
        Ok(caught_up_ms)
    }

    /// Sends the pending events. No response makes it skip one.
    async fn deliver(&mut self) -> Result<(), Failure> {
        let (mut attempts, mut count) = (0, BATCH_EVENTS);
        while !self.state.pending.is_empty() {
            count = count.min(self.state.pending.len());
            let posted = self.webhook.post(&self.state.pending[..count]).await;
            match posted {
                Ok(()) => {
                    self.state.pending.drain(..count);
                    self.metrics.delivered(count);
                    attempts = 0;
                }
                Err(rejection) if rejection.is_too_large && count > 1 => count /= 2,
                Err(rejection) => {
                    self.metrics.receiver_failed();
                    back_off(
                        &mut attempts,
                        self.follows,
                        format!("cannot deliver events: {}", rejection.cause),
                        rejection.retry_after,
                    )
                    .await?;
                }
            }
        }
        Ok(())
    }
}

fn needs_new_configuration(error: &ClientError) -> bool {
    matches!(
        error.reason(),
        Some(
            Reason::InvalidKey
                | Reason::InvalidValue
                | Reason::InvalidToken
                | Reason::UnknownCollection
                | Reason::Unauthorized
                | Reason::Forbidden
        )
    )
}

async fn back_off(
    attempts: &mut u32,
    follows: bool,
    problem: String,
    at_least: Duration,
) -> Result<(), Failure> {
    let pause = FIRST_PAUSE
        .saturating_mul(2_u32.saturating_pow(*attempts))
        .min(PAUSE_MAX);
    let pause = pause.mul_f64(rand::random_range(0.5..=1.0)).max(at_least);
    *attempts += 1;
    if !follows && *attempts >= ATTEMPTS_MAX {
        return Err(
            Failure::new(problem).help("run the command again to resume from the checkpoint")
        );
    }
    output::note(&format!(
        "Retrying in {:.1} s: {problem}",
        pause.as_secs_f64()
    ));
    tokio::time::sleep(pause).await;
    Ok(())
}
