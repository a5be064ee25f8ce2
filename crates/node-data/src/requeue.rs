//! What the Redis listener needs to put back the elements of undelivered pops. See docs/develop/messages.md.

use std::sync::{Arc, Weak};
use std::time::Duration;

use atoll_core::agreement::Term;
use atoll_core::home::HomeBy;
use atoll_core::idempotency::Derived;
use atoll_core::{CollectionName, Level, ReplicaId};
pub use atoll_node_raft::observer::{AppliedGroup, ApplyObserver};
use atoll_store::Catalog;
pub use atoll_store::Request;

use super::{Data, DataError};

/// The request hash of a requeue, which cancels no other pop.
pub const REQUEST_HASH: u128 = u128::from_be_bytes(*b"redis-pop-or-put");
const PUBLISHED_TIMEOUT: Duration = Duration::from_secs(5);

/// Gives a request the [`REQUEST_HASH`]. One request is applied for each id.
pub(crate) fn identify(request: &mut Request, id: u64) {
    request.idempotency = format!("redis-pop-{id:x}").parse().ok();
    request.derived = Some(Box::new(Derived {
        request: REQUEST_HASH,
        ..Derived::default()
    }));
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

    /// One key for each home region of a collection, or else the empty key.
    pub fn key_per_decider(&self, name: &CollectionName) -> Vec<String> {
        let catalog = self.catalog();
        let Some(homes) = catalog.claims.homes(self.replica(), name) else {
            return vec![String::new()];
        };
        let separator = match &homes.by {
            HomeBy::Prefix(separator) => separator.as_str(),
            HomeBy::Key | HomeBy::Field(_) => "",
        };
        let regions = homes.regions.iter();
        regions.map(|home| format!("{home}{separator}")).collect()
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
