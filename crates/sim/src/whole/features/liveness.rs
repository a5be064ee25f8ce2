//! Healthy regions that suffice for a request complete the request within a bound, during the fault.
//!
//! Probes have their own collections, so every schedule probes every kind of coordination.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use atoll_api::http::header;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::defects::Defect;
use super::faults::Fault;
use super::http::{Request, key_path};
use super::plan::{AP, EU, FAILOVER_AFTER_MS, REGIONS, US};
use super::runtime::{now_ms, sleep_ms};
use super::world::{Checked, RECOVERY_MS, World, ensure};

pub(super) const BOUND_MS: u64 = 3 * FAILOVER_AFTER_MS;
/// How long probes keep running while `doctor` waits for an unreachable region.
const DOCTOR_MS: u64 = 1500;
const DEFAULT_TIMEOUT_MS: u64 = 5000;
/// Each region's escrow share of the probed stock.
const SHARE: usize = 10;

pub(super) fn collections() -> [Value; 4] {
    [
        json!({"name": "local", "type": "Register"}),
        json!({"name": "majority", "type": "Document", "writes": {"at": "Majority"}, "fields": [{"path": "/seat", "unique": true}],
            "ids": {"type": "Range", "ranges": [{"region": "us", "from": 1, "to": 1000}]}}),
        json!({"name": "home", "type": "Register", "writes": {"at": "Home", "home": {"by": "Prefix"}}}),
        json!({"name": "stock", "type": "Counter", "min": 0}),
    ]
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Probe {
    Local,
    Majority,
    Home(usize),
    /// Sells the shares of all healthy regions, once.
    Escrow,
}

impl Probe {
    fn request(self, world: &World, region: usize) -> Request {
        let (name, value) = (REGIONS[region], json!({"probe": world.unique_id()}));
        let request = match self {
            Probe::Local => Request::put(&key_path("local", name), &value),
            Probe::Majority => Request::put(&key_path("majority", name), &value),
            Probe::Home(home) => Request::put(
                &key_path("home", &format!("{}-{name}", REGIONS[home])),
                &value,
            ),
            Probe::Escrow => adjust(
                "probe",
                &json!({"decrement": SHARE * world.plan.fault.healthy_regions().len()}),
            ),
        };
        request.idempotent(world)
    }

    fn invariant(self) -> &'static str {
        match self {
            Probe::Local => "local-liveness",
            Probe::Majority => "majority-liveness",
            Probe::Home(_) => "home-liveness",
            Probe::Escrow => "escrow-liveness",
        }
    }
}

/// Requests that repeat for as long as they fail, or have the time to miss their bound.
#[derive(Default)]
pub(super) struct Probes {
    tasks: JoinSet<()>,
    /// Probes whose latest request missed the bound, whether or not their region is healthy.
    failing: Rc<RefCell<BTreeMap<(usize, Probe), String>>>,
    /// When the observation ends, once that is known.
    end_ms: Rc<Cell<Option<u64>>>,
}

impl Probes {
    pub(super) fn start(world: &Rc<World>) -> Probes {
        let (mut probes, healthy) = (Probes::default(), world.plan.fault.healthy_regions());
        if healthy.is_empty() {
            return probes;
        }
        let everywhere =
            [EU, US, AP].map(|region| [(region, Probe::Local), (region, Probe::Majority)]);
        let homes =
            [(US, EU), (EU, US), (AP, US)].map(|(region, home)| (region, Probe::Home(home)));
        for (region, probe) in everywhere
            .into_iter()
            .flatten()
            .chain(homes)
            .chain([(US, Probe::Escrow)])
        {
            let is_required =
                healthy.contains(&region) && (probe != Probe::Home(EU) || healthy.contains(&EU));
            let timeout_ms = match probe {
                // With the default timeout, a request that is merely slow does not count as failing.
                _ if !is_required => DEFAULT_TIMEOUT_MS,
                // A sale asks the other regions one after the other.
                Probe::Escrow => 3000,
                Probe::Local | Probe::Majority | Probe::Home(_) => 1000,
            };
            let (world, failing) = (Rc::clone(world), Rc::clone(&probes.failing));
            let end_ms = Rc::clone(&probes.end_ms);
            probes.tasks.spawn_local(async move {
                loop {
                    let request = probe.request(&world, region).timeout_ms(timeout_ms);
                    let checked = complete(&world, region, request, probe.invariant()).await;
                    match &checked {
                        Ok(()) => failing.borrow_mut().remove(&(region, probe)),
                        Err(violation) => failing
                            .borrow_mut()
                            .insert((region, probe), violation.what.clone()),
                    };
                    let has_succeeded = checked.is_ok();
                    if is_required {
                        world.record(checked);
                    }
                    if probe == Probe::Escrow {
                        return;
                    }
                    sleep_ms(world.between(500, 1500)).await;
                    let is_too_late = |end_ms: u64| now_ms() + BOUND_MS > end_ms + DOCTOR_MS;
                    if has_succeeded && end_ms.get().is_some_and(is_too_late) {
                        return;
                    }
                }
            });
        }
        probes
    }

    /// Waits until the last request of every probe has succeeded, but not beyond `end_ms`.
    pub(super) async fn finish_by(&mut self, end_ms: u64) {
        self.end_ms.set(Some(end_ms));
        let left = Duration::from_millis(end_ms.saturating_sub(now_ms()));
        let all = async { while self.tasks.join_next().await.is_some() {} };
        let _ = tokio::time::timeout(left, all).await;
    }

    /// The requests that keep failing, as of now.
    pub(super) fn failing(&self) -> Failing {
        Failing(self.failing.borrow().clone())
    }

    pub(super) fn stop(mut self) {
        self.tasks.abort_all();
    }
}

/// Probes whose latest request missed the bound.
pub(super) struct Failing(BTreeMap<(usize, Probe), String>);

impl Failing {
    pub(super) fn describe(&self) -> Option<String> {
        self.0.values().next().cloned()
    }

    /// Whether every probe now succeeds at the first attempt.
    pub(super) async fn has_recovered(&self, world: &World) -> bool {
        for &(region, probe) in self.0.keys() {
            let request = probe.request(world, region).timeout_ms(DEFAULT_TIMEOUT_MS);
            if !request.send(world, region).await.is_success() {
                return false;
            }
        }
        true
    }
}

/// Retries after any error, until the bound or the removal of the region. Attempts go to the region's nodes in turn.
pub(super) async fn complete(
    world: &World,
    region: usize,
    request: Request,
    invariant: &'static str,
) -> Checked {
    let (deadline_ms, hosts) = (
        now_ms() + BOUND_MS,
        Vec::from_iter(world.store.hosts_in(region)),
    );
    for host in hosts.iter().cycle().skip(world.pick(0..hosts.len())) {
        let response = request.send_to(world, host).await;
        if !world.store.regions().contains(&region) {
            break;
        }
        ensure(now_ms() <= deadline_ms, invariant, || {
            format!(
                "{}: {request} did not complete within {BOUND_MS} ms: {response}",
                REGIONS[region]
            )
        })?;
        if response.is_success() {
            break;
        }
        sleep_ms(250).await;
    }
    Ok(())
}

pub(super) fn adjust(key: &str, operation: &Value) -> Request {
    Request::post(&(key_path("stock", key) + "/ops"), operation)
}

pub(super) async fn prepare(world: &World) -> Checked {
    for probe in [Probe::Majority, Probe::Home(EU)] {
        probe.request(world, US).require(world, US).await?;
    }
    adjust("probe", &json!({"increment": 3 * SHARE}))
        .require(world, US)
        .await?;
    world.settle().await?;
    let status = Request::get("/v1/status").require(world, US).await?.json();
    let (leader, planned) = (
        &status["majority"]["leader"],
        REGIONS[world.plan.first_region],
    );
    ensure(leader == planned, "setup", || {
        format!("{leader} leads consensus instead of {planned}")
    })
}

/// While links are still down, every region writes locally, and the `connected` regions coordinate.
pub(super) async fn check_after_crashes(world: &Rc<World>, connected: &BTreeSet<usize>) {
    let mut probes = Vec::from([EU, US, AP].map(|region| (region, Probe::Local)));
    for (&region, &home) in connected.iter().zip(connected.iter().cycle().skip(1)) {
        probes.extend([(region, Probe::Majority), (region, Probe::Home(home))]);
    }
    let mut tasks = JoinSet::new();
    for (region, probe) in probes {
        let world = Rc::clone(world);
        tasks.spawn_local(async move {
            let request = probe.request(&world, region).timeout_ms(1000);
            world.record(complete(&world, region, request, probe.invariant()).await);
        });
    }
    while tasks.join_next().await.is_some() {}
}

/// A joining region returns only temporary errors, until it accepts writes.
pub(super) async fn check_joining(world: &World, region: usize) -> Checked {
    let deadline_ms = now_ms() + RECOVERY_MS;
    let request = adjust("joined", &json!({"increment": 1})).timeout_ms(500);
    loop {
        let response = request.send(world, region).await;
        if response.is_success() {
            return Ok(());
        }
        ensure(
            response.is_temporary() && now_ms() < deadline_ms,
            "joining-is-temporary",
            || format!("{} is joining: {request} -> {response}", REGIONS[region]),
        )?;
        sleep_ms(30).await;
    }
}

/// New stock and expired reservations become available without the partitioned region.
pub(super) async fn check_orders_during_fault(world: &World) -> Checked {
    let applies = |defect| world.plan.fault == Fault::Partition && world.plan.allows(defect);
    if applies(Defect::RestockWithoutFirstRegion) {
        let restock = adjust("new", &json!({"increment": 9})).idempotent(world);
        for region in [EU, US] {
            restock.require(world, region).await?;
        }
        let sale = adjust("new", &json!({"decrement": 1})).timeout_ms(500);
        ensure(
            !sale.send(world, EU).await.is_success(),
            "never-below-zero",
            || "eu has sold new stock without a quorum".into(),
        )?;
        complete(
            world,
            US,
            adjust("new", &json!({"decrement": 9})).idempotent(world),
            "escrow-liveness",
        )
        .await?;
    }
    if applies(Defect::ExpiredUniqueValue) {
        let reserve = |key| Request::put(&key_path("majority", key), &json!({"seat": 1}));
        reserve("first")
            .header(header::EXPIRES_AFTER, "1s")
            .require(world, US)
            .await?;
        sleep_ms(1000).await;
        complete(world, US, reserve("second"), "majority-liveness").await?;
    }
    if applies(Defect::RetriedStockReset) {
        // The two sides see different values, because of the probe's sale.
        let reset =
            adjust("probe", &json!({"reset": true, "increment": 3 * SHARE + 1})).idempotent(world);
        for region in [EU, US] {
            reset.send(world, region).await;
            sleep_ms(1000).await;
            adjust("probe", &json!({"decrement": SHARE}))
                .send(world, region)
                .await;
        }
    }
    Ok(())
}

/// Every region serves every kind of request again.
pub(super) async fn check_recovered(world: &World) -> Checked {
    let regions = world.store.regions();
    for &region in &regions {
        for probe in [Probe::Local, Probe::Majority, Probe::Home(regions[0])] {
            probe.request(world, region).require(world, region).await?;
        }
    }
    if world.plan.allows(Defect::LeaderWithoutRange) {
        // Only us has a range, and any region may lead by now.
        Request::post("/v1/collections/majority/keys", &json!({}))
            .require(world, US)
            .await?;
    }
    let stock = Request::get(&key_path("stock", "probe"))
        .require(world, US)
        .await?
        .json();
    ensure(stock.is_u64(), "never-below-zero", || {
        format!("the probed stock is {stock}")
    })?;
    Ok(())
}
