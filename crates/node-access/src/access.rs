//! One node's [`Book`], and what it remembers of those who ask.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard};

use atoll_api::access::{AccessStatus, Administration, AnonymousUse};
use atoll_core::permission::{Rights, Verb};
use atoll_core::{CollectionName, ReplicaId};
use atoll_node_host::clock::Clock;
use atoll_node_host::surroundings::Work;

use crate::actor::{Actor, Judged, NoAccess, Proof};
use crate::audit::Audit;
use crate::book::Book;
use crate::closed_start::ClosedStart;
use crate::counting::{AnonymousUses, Rates};
use crate::known::Known;
use crate::passwords::Passwords;
use crate::standing::Standing;
use crate::{lock, records};

pub struct Access {
    book: RwLock<Book>,
    revision: AtomicU64,
    is_closed: AtomicBool,
    is_used: AtomicBool,
    /// Set while the configuration requires authentication.
    closed_start: Mutex<Option<ClosedStart>>,
    /// Without certificates, everybody administers an open store.
    has_certificates: bool,
    pub(crate) clock: Clock,
    pub(crate) known: Known,
    pub(crate) passwords: Passwords,
    pub(crate) rates: Mutex<Rates>,
    /// A revision of the book, and its overlaps.
    overlaps: Mutex<(u64, Vec<String>)>,
    /// Held while `overlaps` is computed.
    finding_overlaps: Mutex<()>,
    work: Work,
    anonymous_uses: Mutex<AnonymousUses>,
    pub(crate) sso_permits: tokio::sync::Semaphore,
    pub audit: Audit,
    pub anonymous: Actor,
    /// The store itself.
    pub node: Actor,
}

impl Access {
    pub fn new(node: String, has_certificates: bool, clock: Clock, work: Work) -> Access {
        Access {
            book: RwLock::default(),
            revision: AtomicU64::new(0),
            is_closed: AtomicBool::new(false),
            is_used: AtomicBool::new(false),
            closed_start: Mutex::default(),
            has_certificates,
            known: Known::new(),
            passwords: Passwords::new(work),
            rates: Mutex::default(),
            overlaps: Mutex::default(),
            finding_overlaps: Mutex::default(),
            work,
            anonymous_uses: Mutex::default(),
            sso_permits: crate::sso::permits(),
            audit: Audit::new(node, clock.clone()),
            anonymous: Actor::new(Proof::Anonymous),
            node: Actor::new(Proof::Node),
            clock,
        }
    }

    pub fn book(&self) -> RwLockReadGuard<'_, Book> {
        self.book.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the book. Everybody's standing is worked out anew.
    pub fn revise(&self, change: impl FnOnce(&mut Book)) {
        // Finding overlaps holds the book for long.
        let wait = || self.book.write().unwrap_or_else(PoisonError::into_inner);
        let unlocked = self.book.try_write().ok();
        let mut book = unlocked.unwrap_or_else(|| self.work.run_here(wait));
        change(&mut book);
        book.reconcile_keys();
        self.revision.fetch_add(1, Ordering::AcqRel);
        let is_closed = lock(&self.closed_start)
            .as_mut()
            .is_some_and(|start| !start.observe(&book.opened_after()))
            || book.is_closed();
        self.is_used
            .store(is_closed || !book.is_empty(), Ordering::Release);
        self.is_closed.store(is_closed, Ordering::Release);
    }

    /// Applies the configuration's `access.closed`.
    pub fn configure(&self, closed: bool) {
        *lock(&self.closed_start) = closed.then(ClosedStart::default);
        if closed {
            // The stored settings have not been read yet.
            self.is_used.store(true, Ordering::Release);
            self.is_closed.store(true, Ordering::Release);
        } else {
            self.revise(|_| {});
        }
    }

    pub fn is_configured_closed(&self) -> bool {
        lock(&self.closed_start).is_some()
    }

    /// Whether `access.closed` makes this node ignore every request of this region to disable authentication.
    pub fn lacks_baseline(&self, replica: ReplicaId) -> bool {
        lock(&self.closed_start)
            .as_ref()
            .is_some_and(|start| start.lacks_baseline(replica))
    }

    /// `sequence` must cover all that the region had committed when this node started. Takes effect with the next revision.
    pub fn set_baseline(&self, replica: ReplicaId, sequence: u64) {
        if let Some(start) = lock(&self.closed_start).as_mut() {
            start.set_baseline(replica, sequence);
        }
    }

    /// The state that this node enforces.
    pub fn status(&self) -> AccessStatus {
        let book = self.book();
        let mut status = book.status();
        status.closed = self.is_closed();
        status.closed_by_config = status.closed && !book.is_closed();
        let overlaps = lock(&self.overlaps).1.len();
        status.subject_overlaps = (overlaps > 0).then_some(overlaps);
        status
    }

    /// Describes the per-user keys that sources share, and updates their count in [`Access::status`]. Slow after a change.
    pub fn subject_overlaps(&self) -> Vec<String> {
        let revision = || self.revision.load(Ordering::Acquire);
        let is_outdated = || lock(&self.overlaps).0 != revision();
        if is_outdated() {
            self.work.run_here(|| {
                let (_turn, book) = (lock(&self.finding_overlaps), self.book());
                if is_outdated() {
                    let found: Vec<String> = book.subject_overlaps();
                    *lock(&self.overlaps) = (revision(), found);
                }
            });
        }
        lock(&self.overlaps).1.clone()
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Whether authentication is required, or anybody was ever declared. Until then, nothing that is shown is looked at.
    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Acquire)
    }

    /// What was granted to somebody, whether the store is closed or not.
    pub fn own_standing(&self, actor: &Actor) -> Judged {
        let revision = self.revision.load(Ordering::Acquire);
        let standing = actor.judged(revision, || {
            self.book().standing(actor.proof()).map(Arc::new)
        })?;
        match standing
            .until_ms
            .is_some_and(|until| until <= self.clock.wall_ms())
        {
            true => Err(NoAccess {
                is_expired: true,
                ..NoAccess::unauthorized(format!(
                    "the {} has expired; get a new one",
                    standing.by.replace("jwt", "JWT")
                ))
            }),
            false => Ok(standing),
        }
    }

    /// What somebody may do now. In an open store that is everything with data, and credentials that do not count are none.
    pub fn standing(&self, actor: &Actor) -> Judged {
        if !self.lets_do_all(actor) {
            return self.own_standing(actor);
        }
        let anonymous = |_| {
            Arc::new(Standing {
                by: "anonymous",
                ..Standing::default()
            })
        };
        let own = self.own_standing(actor).unwrap_or_else(anonymous);
        Ok(Arc::new(Standing {
            rights: Rights::all(),
            administration: own
                .administration
                .max((!self.has_certificates).then_some(Administration::Grant)),
            ..Standing::clone(&own)
        }))
    }

    /// Whether the store is open, and somebody was asked who they are.
    pub fn lets_do_all(&self, actor: &Actor) -> bool {
        !self.is_closed() && !matches!(actor.proof(), Proof::Nobody)
    }

    /// Refuses what may not be done with all keys that begin with `keys`.
    pub fn check(
        &self,
        actor: &Actor,
        verb: Verb,
        collection: &CollectionName,
        keys: &str,
    ) -> Result<(), NoAccess> {
        if !self.lets_do_all(actor) {
            self.own_standing(actor)?
                .check(verb, collection.as_str(), keys)?;
        } else if self.is_used() && matches!(actor.proof(), Proof::Anonymous) {
            lock(&self.anonymous_uses).count(collection, verb);
        }
        self.admit_scoped(actor, |limited, _| {
            limited.allows(verb, collection.as_str(), keys)
        })
    }

    /// Refuses a write of a record. Who has signed in as a user by its own password or token may change those.
    pub fn check_record(&self, actor: &Actor, key: &str) -> Result<(), NoAccess> {
        let standing = self.standing(actor)?;
        match records::owner(key).is_some_and(|owner| self.is_user(actor, owner)) {
            true => Ok(()),
            false => standing.check_administers(Administration::Grant),
        }
    }

    /// Whether somebody is this user itself. Who has only an identity of it shares it with others.
    pub fn is_user(&self, actor: &Actor, name: &str) -> bool {
        matches!(actor.proof().credential(), Proof::Token { user, .. } | Proof::Password { user, .. } if user == name)
            && self.own_standing(actor).is_ok()
    }

    /// An idempotency key of somebody who has signed in, as the store keeps it: nobody else can choose the same.
    pub fn own_key(&self, actor: &Actor, key: &str) -> Option<String> {
        let standing = self.is_used().then(|| self.own_standing(actor).ok())??;
        let owner = match actor.proof().credential() {
            Proof::Token { .. } | Proof::Password { .. } => "user",
            Proof::Jwt(jwt) => &format!("issuer {}", jwt.issuer),
            Proof::Certificate { .. } => "certificate",
            Proof::Nobody
            | Proof::Anonymous
            | Proof::Node
            | Proof::Administrator { .. }
            | Proof::Session(_) => {
                return None;
            }
        };
        let mut digest = records::digest(&[owner, standing.name.as_ref()?, key].join("\0"));
        digest.truncate(32);
        Some(digest)
    }

    pub fn anonymous_uses(&self) -> Vec<AnonymousUse> {
        lock(&self.anonymous_uses).shown()
    }

    /// Once a minute.
    pub fn tidy(&self) {
        self.audit.flush();
        lock(&self.rates).forget_idle(self.clock.elapsed());
        lock(&self.anonymous_uses).age(self.clock.elapsed());
    }
}
