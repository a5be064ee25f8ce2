//! What the Redis listener needs to put back the elements of undelivered pops. See docs/develop/messages.md.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::RwLockWriteGuard;

use atoll_api::http::Reason;
use atoll_core::agreement::Term;
use atoll_core::home::HomeBy;
use atoll_core::idempotency::Derived;
use atoll_core::intent::{Action, Intent};
use atoll_core::{CollectionName, DataType, Key, Level, ReplicaId};
pub use atoll_node_raft::observer::{AppliedGroup, ApplyObserver};
use atoll_store::Catalog;
pub use atoll_store::Request;

use super::{Data, DataError, Write};

/// The request hash of a requeue, which cancels no other pop.
pub const REQUEST_HASH: u128 = u128::from_be_bytes(*b"redis-pop-or-put");
const CANCELLATION_HASH: u128 = u128::from_be_bytes(*b"redis-pop-cancel");
const PUBLISHED_TIMEOUT: Duration = Duration::from_secs(5);

/// Gives a request the [`REQUEST_HASH`]. One request is applied for each id.
pub(crate) fn identify(request: &mut Request, id: u64) {
    request.idempotency = format!("redis-pop-{id:x}").parse().ok();
    request.derived = Some(Box::new(Derived {
        request: REQUEST_HASH,
        ..Derived::default()
    }));
}

/// A request that writes nothing, and cancels the pops below a prefix in the region that decides `key`.
pub fn cancellation(name: &CollectionName, key: Key, prefix: &str) -> Request {
    let mut request = Request::new(vec![Intent::new(name.clone(), key, Action::Check)]);
    request.derived = Some(Box::new(Derived {
        request: CANCELLATION_HASH,
        count: None,
        next: prefix.parse().ok(),
    }));
    request
}

/// The collection and prefix of a [`cancellation`].
pub fn cancelled_prefix(request: &Request) -> Option<(&CollectionName, &str)> {
    let (derived, intent) = (request.derived.as_deref()?, request.intents.first()?);
    let prefix = derived.next.as_ref().map_or("", Key::as_str);
    (derived.request == CANCELLATION_HASH).then_some((&intent.collection, prefix))
}

/// While this is unchanged, one region executes all writes to a key. Only that region sees a removal that finds nothing.
#[derive(PartialEq)]
enum Decider {
    Consensus(Term),
    OnlyRegion,
    /// The sequence of the declaration with this region's claims.
    Home(u64),
}

impl Decider {
    fn of(catalog: &Catalog, me: ReplicaId, name: &CollectionName) -> Option<Decider> {
        let (spec, regions) = (catalog.collections.get(name)?, &catalog.regions);
        if catalog.agreement.holds(name) {
            return catalog.agreement.term().map(Decider::Consensus);
        }
        if regions.present().chain(regions.removed_for_now()).count() <= 1 {
            return Some(Decider::OnlyRegion);
        }
        let (sequence, declaration) = catalog.claims.latest(me)?;
        (declaration.homes.contains_key(name) && !spec.rules.writes_when_away)
            .then_some(Decider::Home(*sequence))
    }
}

/// The collections whose keys may have another deciding region after a group.
pub fn moved_collections(group: &AppliedGroup<'_>) -> Vec<CollectionName> {
    let ((before, after), (me, _)) = (group.catalogs(), group.epoch());
    if Arc::ptr_eq(&before, after) {
        return Vec::new();
    }
    before
        .collections
        .keys()
        .filter(|name| Decider::of(&before, me, name) != Decider::of(after, me, name))
        .cloned()
        .collect()
}

impl Data {
    /// Whether a collection's pops can be undone. That also needs an idempotency key with a derived request hash.
    pub fn can_requeue(&self, name: &CollectionName) -> bool {
        let catalog = self.catalog();
        catalog.level >= Level::RETRIES && Decider::of(&catalog, self.replica(), name).is_some()
    }

    /// Cancels the pending pops below a prefix, because a bulk delete does not find the keys that they have emptied.
    /// The caller checks the permission. An unreachable home region is an error, but does not affect the others.
    pub async fn cancel_pops(
        &self,
        name: &CollectionName,
        prefix: &str,
        within: Option<Duration>,
    ) -> Result<(), DataError> {
        let data_type = self.catalog().collections.get(name).map(|it| it.data_type);
        if !matches!(data_type, Some(DataType::Mixed | DataType::Set))
            || !self.can_requeue(name)
            || (!prefix.is_empty() && prefix.parse::<Key>().is_err())
        {
            return Ok(());
        }
        let (data, mut writes) = (self.as_node(), Vec::new());
        for key in self.key_per_decider(name, prefix) {
            let mut write = Write::of(Vec::new());
            write.request = cancellation(name, key, prefix);
            write.within = within.unwrap_or(write.within);
            // A region that cannot delete must not cancel.
            if self.node().admission().may_write(&write.request).is_ok() {
                writes.push(Box::pin(data.write(write)));
            }
        }
        let outcomes = join_all(writes).await;
        if outcomes.iter().any(|outcome| outcome.result.is_ok()) {
            // A follower's listing must include the elements that have returned by now.
            Box::pin(self.catch_up()).await?;
        }
        outcomes
            .into_iter()
            .filter_map(|outcome| outcome.result.err())
            // A change of the deciding region cancels the pops too.
            .filter(|error| error.reason() != Reason::NotInForce)
            // A caller that skips unreachable regions must still see the errors of the others.
            .min_by_key(is_unreachable)
            .map_or(Ok(()), Err)
    }

    /// Like [`Data::cancel_pops`], but skips unreachable home regions. A requeue there is a concurrent push.
    pub(crate) async fn cancel_reachable_pops(
        &self,
        name: &CollectionName,
        prefix: &str,
        within: Option<Duration>,
    ) -> Result<(), DataError> {
        let has_homes = self.catalog().claims.homes(self.replica(), name).is_some();
        match Box::pin(self.cancel_pops(name, prefix, within)).await {
            Err(error) if has_homes && is_unreachable(&error) => Ok(()),
            result => result,
        }
    }

    /// Delays cancellations on this leader, so that none commits between a requeue's last check and its write.
    pub async fn delay_cancellations(&self) -> RwLockWriteGuard<'_, ()> {
        self.0.scripts.requeuing.write().await
    }

    /// A key for each region that decides keys with this prefix.
    fn key_per_decider(&self, name: &CollectionName, prefix: &str) -> Vec<Key> {
        let catalog = self.catalog();
        let Some(homes) = catalog.claims.homes(self.replica(), name) else {
            return vec![Intent::for_collection(name.clone(), Action::Check).key];
        };
        let separator = match &homes.by {
            HomeBy::Prefix(separator) => separator.as_str(),
            HomeBy::Key | HomeBy::Field(_) => "",
        };
        let regions = homes.regions.iter();
        let mut keys: Vec<String> = regions.map(|home| format!("{home}{separator}")).collect();
        if !separator.is_empty() && prefix.contains(separator) {
            // A region's name can contain the separator.
            keys.retain(|key| key.starts_with(prefix) && key.len() > prefix.len());
            keys.push(prefix.to_owned());
        }
        keys.iter().filter_map(|key| key.parse().ok()).collect()
    }

    pub fn set_apply_observer(&self, observer: Weak<dyn ApplyObserver>) {
        self.node()
            .raft()
            .published
            .observer
            .get_or_init(|| observer);
    }

    /// On the leader, a handle with the node's permissions. The log does not name the user whose authorized pop is undone.
    pub fn for_requeue(&self) -> Option<Data> {
        self.node()
            .raft()
            .group
            .has_taken_over()
            .then(|| self.as_node())
    }

    /// Waits until the observer has seen every entry that a read may have seen.
    pub async fn wait_for_observer(&self) -> Result<(), DataError> {
        let ((), vector) = self.snapshot(|_| Ok(()))?;
        self.reach(&vector, PUBLISHED_TIMEOUT).await
    }
}

fn is_unreachable(error: &DataError) -> bool {
    matches!(error.reason(), Reason::HomeAway | Reason::OutcomeUnknown)
}
