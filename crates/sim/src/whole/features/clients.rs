//! Application clients. They use HTTP and Redis on the same keys, retry, change regions, and record what they see.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use atoll_api::http::header;
use atoll_core::VersionVector;
use atoll_core::token::{self, TokenKind};
use tokio::task::JoinSet;

use super::collection::{Change, Collection, Kind, Placement};
use super::coverage::Feature;
use super::defects::Defect;
use super::faults::Fault;
use super::http::{Request, Response};
use super::model::{Action, Completion, Items, Operation};
use super::plan::{AP, EU, KEYS, REGIONS, US};
use super::redis::{Connection, Reply};
use super::requests::{self, COUNTER_BITS};
use super::runtime::{now_ms, sleep_ms};
use super::store::STORE_ID;
use super::world::{Checked, World, ensure};

const ATTEMPTS: usize = 3;
const TIMEOUT_MS: u64 = 1000;

/// Two clients in each region.
#[derive(Default)]
pub(super) struct Workload {
    shared: Rc<Shared>,
    tasks: JoinSet<()>,
}

#[derive(Default)]
struct Shared {
    is_running: Cell<bool>,
    /// By collection and key.
    items_used: RefCell<BTreeMap<(usize, usize), u64>>,
}

impl Workload {
    pub(super) fn start(&mut self, world: &Rc<World>) {
        self.shared.is_running.set(true);
        for region in [EU, US, AP].repeat(2) {
            let (world, shared) = (Rc::clone(world), Rc::clone(&self.shared));
            self.tasks.spawn_local(async move {
                let mut client = Client {
                    world: &world,
                    session: VersionVector::new(),
                };
                while shared.is_running.get() {
                    client.step(&shared, region).await;
                    sleep_ms(world.between(10, 400)).await;
                }
            });
        }
    }

    pub(super) async fn stop(&mut self) {
        self.shared.is_running.set(false);
        while self.tasks.join_next().await.is_some() {}
    }
}

/// Reads a key in a healthy region, and records the result.
pub(super) async fn read_key(
    world: &World,
    collection: &Collection,
    key: usize,
    region: usize,
) -> Checked<Action> {
    let mut client = Client {
        world,
        session: VersionVector::new(),
    };
    let operation = begin(
        world,
        collection,
        Some(key),
        Action::Read(Items::new()),
        region,
    );
    let request = requests::http_read(world, collection, key);
    let response = request.retry(world, region).await;
    let read = client.finish_read(collection, key, operation, &response);
    read.ok_or_else(|| {
        crate::Violation::new("request-succeeds", format!("{request} -> {response}"))
    })
}

/// An operation that the leader of `region` is about to serve.
pub(super) fn begin(
    world: &World,
    collection: &Collection,
    key: Option<usize>,
    action: Action,
    region: usize,
) -> Operation {
    Operation {
        collection: collection.number,
        key,
        action,
        began_ms: now_ms(),
        seen: world.store.applied_in(region),
        is_ordered: false,
        may_have_copies: false,
        completion: None,
    }
}

pub(super) fn completion(world: &World, response: &Response) -> Completion {
    Completion {
        at_ms: now_ms(),
        vector: response
            .session()
            .unwrap_or_else(|| world.store.ever_applied()),
        // Vectors do not cover the recovered writes of an evicted region.
        dot: response
            .header(header::DOT)
            .and_then(|dot| dot.parse().ok())
            .filter(|_| !world.plan.fault.evicts()),
    }
}

struct Client<'a> {
    world: &'a World,
    session: VersionVector,
}

impl Client<'_> {
    async fn step(&mut self, shared: &Shared, usual_region: usize) {
        let world = self.world;
        let regions = world.store.regions();
        let region = match world.one_in(6) || !regions.contains(&usual_region) {
            true => world.pick(regions),
            false => usual_region,
        };
        let (collection, key) = (world.pick(&world.plan.collections), world.pick(0..KEYS));
        let action = self.choose(
            collection,
            shared
                .items_used
                .borrow_mut()
                .entry((collection.number, key))
                .or_default(),
        );
        let is_read = matches!(action, Action::Read(_));
        // Until other clocks correct it, a wrong clock hides live keys from reads.
        if is_read
            && collection.ttl_ms.is_some()
            && world.plan.fault == Fault::WrongClock
            && !world
                .store
                .hosts_in(region)
                .all(super::host::Host::has_confirmed_clock)
        {
            return;
        }
        let request = requests::http_write(world, collection, key, &action);
        let command = requests::redis_command(world, collection, key, &action);
        let mut operation = begin(world, collection, Some(key), action, region);
        if !is_read && collection.fixed_placement() != Some(Placement::Anywhere) {
            operation.seen = world.store.applied_everywhere();
            operation.is_ordered = world.plan.is_ordered(collection);
        }
        match (command, request) {
            (Some(command), request) if world.one_in(3) || !is_read && request.is_none() => {
                self.use_redis(collection, key, operation, &command, region)
                    .await;
            }
            (_, Some(request)) => self.write(collection, operation, request, region).await,
            (_, None) => self.read(collection, key, operation, region).await,
        }
    }

    fn choose(&self, collection: &Collection, items_used: &mut u64) -> Action {
        let (world, kind) = (self.world, collection.kind);
        let has_elements = matches!(kind, Kind::Set | Kind::Map | Kind::RedisSet);
        match world.between(0, 19) {
            0..8 => Action::Read(Items::new()),
            _ if kind == Kind::Stock => Action::AdjustStock(world.pick([9, 6, -1, -2, -4, -7])),
            8..10 if collection.has_deletes => Action::Delete,
            10..12 if collection.has_deletes && has_elements => {
                Action::Remove(items_used.saturating_sub(world.between(0, 3)))
            }
            10..12 if kind == Kind::Document => Action::Touch,
            _ if kind.is_counter() && *items_used == COUNTER_BITS => Action::Read(Items::new()),
            choice => {
                *items_used += 1;
                match choice >= 18 && kind.is_single_valued() {
                    true => Action::Create(*items_used),
                    false => Action::Write(*items_used),
                }
            }
        }
    }

    async fn read(
        &mut self,
        collection: &Collection,
        key: usize,
        mut operation: Operation,
        region: usize,
    ) {
        let world = self.world;
        let mut request = requests::http_read(world, collection, key).timeout_ms(TIMEOUT_MS);
        if collection.placement != Placement::Anywhere && world.one_in(2) {
            request = request.header(header::CONSISTENCY, "home");
            operation.is_ordered = world.plan.is_ordered(collection);
        } else if collection.kind != Kind::Revisions && world.one_in(3) {
            request = request.header(
                header::SESSION,
                &token::write(TokenKind::Session, STORE_ID, &self.session),
            );
            // A session does not wait for the writes of a removed region.
            operation.seen = match world.plan.fault.removes_region() {
                true => self.session.meet(&operation.seen),
                false => self.session.clone(),
            };
        }
        let response = request.send(world, region).await;
        self.check_error(collection, &operation, region, &response);
        self.finish_read(collection, key, operation, &response);
    }

    fn finish_read(
        &mut self,
        collection: &Collection,
        key: usize,
        mut operation: Operation,
        response: &Response,
    ) -> Option<Action> {
        let body = match response.is_success() {
            true => &response.body,
            false if response.reason() == "NotFound" => "",
            false => return None,
        };
        let action = requests::parse_read(collection.kind, key, body);
        operation.action = action.clone();
        operation.completion = Some(completion(self.world, response));
        self.session.merge(&response.session().unwrap_or_default());
        self.record(collection, operation);
        Some(action)
    }

    async fn write(
        &mut self,
        collection: &Collection,
        mut operation: Operation,
        request: Request,
        mut region: usize,
    ) {
        let world = self.world;
        let mut request = request.timeout_ms(TIMEOUT_MS);
        let retries_elsewhere = world.plan.retries_elsewhere(collection);
        // If the home region can change, even a retry in the same region can create a second copy.
        let retries = collection.kind.supports_rules()
            && !world.one_in(5)
            && (retries_elsewhere || collection.fixed_placement() == Some(Placement::Anywhere));
        if retries {
            request = request.idempotent(world);
        }
        if world.one_in(8) {
            request = request.header(header::WRITE_CONCERN, world.pick(["majority", "all"]));
        }
        let (mut may_be_applied, mut is_repeated, mut has_moved) = (false, false, false);
        for _ in 0..if retries { ATTEMPTS } else { 1 } {
            let response = request.send(world, region).await;
            self.check_error(collection, &operation, region, &response);
            let loses_response = retries && !may_be_applied && world.one_in(6);
            if response.is_success() && !loses_response {
                // A retry that changed nothing is not remembered, so the first attempt can still take effect.
                if !may_be_applied || response.header(header::DOT).is_some() {
                    operation.completion = Some(completion(world, &response));
                }
                self.session.merge(&response.session().unwrap_or_default());
                may_be_applied = true;
                break;
            }
            // CouchDB errors do not distinguish a rejection from an unknown outcome.
            may_be_applied |= response.is_success()
                || response.is_ambiguous()
                || collection.kind == Kind::Revisions;
            if !response.is_temporary() && !response.is_success() {
                break;
            }
            world.report.borrow_mut().retries += 1;
            is_repeated = may_be_applied;
            sleep_ms(world.between(10, 200)).await;
            if retries_elsewhere || !may_be_applied {
                let next = world.pick(world.store.regions());
                has_moved |= may_be_applied && next != region;
                region = next;
                // A drop voids a request only if it voids every copy.
                operation.seen = match world.plan.allows(Defect::RetryAcrossDrop)
                    && !collection.has_deletes
                    && collection.kind.is_counter()
                    && collection.fixed_placement() == Some(Placement::Anywhere)
                {
                    true => world.store.applied_in(region),
                    false => operation.seen.meet(&world.store.applied_in(region)),
                };
            }
        }
        let has_one_copy = operation.is_ordered
            || !retries
            || !has_moved && collection.fixed_placement() == Some(Placement::Anywhere);
        operation.may_have_copies = !has_one_copy || is_repeated;
        if let Some(end) = &mut operation.completion {
            if !has_one_copy {
                end.dot = None;
                if is_repeated {
                    // Another copy may have seen more than the one that was acknowledged.
                    end.vector.merge(&world.store.ever_applied());
                }
            }
            if has_moved {
                world.cover(Feature::RetryInAnotherRegion);
            }
        }
        if may_be_applied {
            self.record(collection, operation);
        }
    }

    async fn use_redis(
        &self,
        collection: &Collection,
        key: usize,
        mut operation: Operation,
        command: &str,
        region: usize,
    ) {
        let world = self.world;
        let Some(mut connection) = Connection::open(world, region).await else {
            return;
        };
        let is_read = matches!(operation.action, Action::Read(_));
        match connection.call(command).await {
            Reply::Value(nil) if nil.is_empty() && !is_read => return,
            Reply::Value(value) => {
                if is_read {
                    operation.action = requests::parse_read(collection.kind, key, &value);
                }
                // Redis has no session token.
                let is_local = is_read || collection.fixed_placement() == Some(Placement::Anywhere);
                let vector = match is_local {
                    true => world.store.ever_applied_in(region),
                    false => world.store.ever_applied(),
                };
                operation.completion = Some(Completion {
                    at_ms: now_ms(),
                    vector,
                    dot: None,
                });
                world.cover(Feature::Redis);
            }
            Reply::Lost if is_read => return,
            Reply::Lost => {}
            Reply::Error(error) => {
                let is_documented = ["LOADING", "TRYAGAIN", "READONLY"]
                    .iter()
                    .any(|code| error.contains(code))
                    || error.contains("MISCONF") && self.may_see_clock_skew()
                    || collection.ttl_ms.is_some() && error.contains("not confirmed")
                    || self.may_be_undeclared(collection, region);
                return world.record(ensure(is_documented, "documented-errors", || {
                    format!("{}: {command} -> {error}", REGIONS[region])
                }));
            }
        }
        self.record(collection, operation);
    }

    fn may_see_clock_skew(&self) -> bool {
        self.world.plan.fault == Fault::WrongClock
    }

    fn may_be_undeclared(&self, collection: &Collection, region: usize) -> bool {
        collection.change == Some(Change::DropAndDeclare)
            || self.world.plan.fault == Fault::OldConfiguration && region == EU
    }

    /// An error that tells the client not to retry needs a cause.
    fn check_error(
        &self,
        collection: &Collection,
        operation: &Operation,
        region: usize,
        response: &Response,
    ) {
        let (fault, action) = (self.world.plan.fault, &operation.action);
        let has_cause = match response.reason().as_str() {
            "ClockSkew" => {
                self.may_see_clock_skew()
                    || collection.ttl_ms.is_some() && response.to_string().contains("not confirmed")
            }
            "NotFound" => matches!(action, Action::Read(_) | Action::Delete),
            "PreconditionFailed" => matches!(action, Action::Create(_) | Action::Touch),
            "NotUnique" => collection.is_unique,
            "SeveralHomes" => collection.placement == Placement::HomeByField,
            "BoundReached" => matches!(action, Action::AdjustStock(..0)),
            "UnknownCollection" => self.may_be_undeclared(collection, region),
            _ => {
                response.is_success()
                    || response.is_temporary()
                    || matches!(response.status, 403 | 409)
                        && fault == Fault::JoinAndDrain
                        && region == EU
            }
        };
        self.world
            .record(ensure(has_cause, "documented-errors", || {
                format!(
                    "{}: {action:?} in {} -> {response}",
                    REGIONS[region],
                    collection.name()
                )
            }));
    }

    fn record(&self, collection: &Collection, operation: Operation) {
        let world = self.world;
        if operation.completion.is_none() {
            world.report.borrow_mut().unknown += 1;
        } else if !matches!(operation.action, Action::Read(_) | Action::ReadStock(_)) {
            world.report.borrow_mut().acknowledged += 1;
            let delete = (operation.action == Action::Delete).then_some(Feature::Delete);
            collection
                .features()
                .chain(delete)
                .for_each(|feature| world.cover(feature));
        }
        world.history.borrow_mut().operations.push(operation);
    }
}
