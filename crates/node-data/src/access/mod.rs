//! For whom [`Data`] acts, and what they may do.
//!
//! | file | does |
//! |---|---|
//! | this one | keeps the users in memory as they are applied |
//! | [`baselines`] | tells new requests to disable authentication from old ones |
//! | [`checks`] | refuses reads and writes |
//! | [`signing_in`] | verifies credentials |
//! | [`sessions`] | starts and ends login sessions |
//! | [`users`] | shows and changes users and issuers |
//! | [`removals`] | lists the removals that some region lacks |
//! | [`upkeep`] | fetches keys, and deletes tokens that have ended |

mod baselines;
mod checks;
mod removals;
mod sessions;
mod signing_in;
mod upkeep;
mod users;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, watch};

use atoll_node_access::{Access, Actor, Book, Standing};
use atoll_node_region::node::LocalRegion;
use atoll_store::StoreError;
use atoll_store::access::{self as records, Record};

pub use self::sessions::SESSION_LASTS;
pub use self::users::Change as UserChange;
use super::{Data, DataError};

/// A follower that may lack a user or a grant waits so long for its leader.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(1);
/// Tasks that read changed users, or wait for that, on threads of their own. A change wakes every open feed.
const READING_THREADS_MAX: usize = 16;

/// What a node keeps about users.
pub(super) struct Users {
    access: Access,
    /// How many changes are in the book.
    read: AtomicU64,
    reading: Mutex<()>,
    reading_threads: Semaphore,
    /// Held from reading the book until what was decided by it is committed.
    changing: tokio::sync::Mutex<()>,
    fetches: Mutex<BTreeMap<String, upkeep::Fetch>>,
    /// Held while keys are fetched for a JWT: others with the same new key wait for that.
    fetching: tokio::sync::Mutex<()>,
}

impl Users {
    pub(super) fn new(node: &LocalRegion) -> Users {
        let access = Access::new(
            node.raft().me.name.clone(),
            node.host().tls.is_some(),
            node.host().clock.clone(),
            node.host().surroundings.work,
        );
        access.configure(node.config().starts_closed());
        Users {
            access,
            read: AtomicU64::new(0),
            reading: Mutex::default(),
            reading_threads: Semaphore::new(READING_THREADS_MAX),
            changing: tokio::sync::Mutex::default(),
            fetches: Mutex::default(),
            fetching: tokio::sync::Mutex::default(),
        }
    }
}

impl Data {
    /// The same data, for somebody else.
    pub fn acting_for(&self, actor: Actor) -> Data {
        Data(Arc::clone(&self.0), actor)
    }

    pub(crate) fn as_node(&self) -> Data {
        self.acting_for(self.0.users.access.node.clone())
    }

    pub fn actor(&self) -> &Actor {
        &self.1
    }

    /// With every change that this node has applied.
    pub fn access(&self) -> &Access {
        let users = &self.0.users;
        let read: u64 = users.read.load(Ordering::Acquire);
        if read != self.node().raft().published.users.count() && !self.keeps_book(read) {
            // Parsing many users or issuers takes seconds, and so does waiting for the thread that parses them.
            let threads: &Semaphore = &users.reading_threads;
            self.work().run_bounded(threads, || self.read_changes());
        }
        &users.access
    }

    /// While the state is being replaced it is half of one, and a book that was `read` stays as it was.
    fn keeps_book(&self, read: u64) -> bool {
        let published = &self.node().raft().published;
        read > 0 && (published.is_replacing() || published.incarnation().is_copying)
    }

    fn read_changes(&self) {
        let (users, node) = (&self.0.users, self.node());
        let (_one, changes) = (
            users.reading.lock().unwrap_or_else(PoisonError::into_inner),
            &node.raft().published.users,
        );
        let read = users.read.load(Ordering::Acquire);
        if read == changes.count() || self.keeps_book(read) {
            return;
        }
        let (count, keys) = changes.take();
        let outcome = node.engine().snapshot(|state| {
            let Some(keys) = keys else {
                let mut whole = Book::default();
                records::all(state, &mut |one| whole.set(one.key.as_str(), &one.versions))?;
                return Ok(Changed::All(Box::new(whole)));
            };
            let records = keys.into_iter().map(|key| records::one(state, key));
            records
                .collect::<Result<_, StoreError>>()
                .map(Changed::Some)
        });
        match outcome {
            // A replacement has begun meanwhile. All are read again when it ends.
            _ if self.keeps_book(read) => {}
            Ok(Changed::All(whole)) => users.access.revise(|book| book.replace_records(*whole)),
            Ok(Changed::Some(records)) => users.access.revise(|book| {
                for one in &records {
                    book.set(one.key.as_str(), &one.versions);
                }
            }),
            Err(error) => {
                // A damaged file beside the users must not close a store that is open.
                let settings = node
                    .engine()
                    .snapshot(|state| records::one(state, Book::key_of_settings()));
                let fallback =
                    Book::without_users(&settings.map_or_else(|_| vec![None], |one| one.versions));
                tracing::error!(%error, is_closed = fallback.is_closed(), "cannot read the user records; no user can authenticate");
                users.access.revise(|book| book.replace_records(fallback));
                changes.note_all();
            }
        }
        changes.status.send_replace(users.access.status());
        users.read.store(count, Ordering::Release);
    }

    /// The same caller for one request, if the caller has rate limits that depend on the keys.
    pub fn metered(&self, standing: &Standing) -> Option<Data> {
        (!standing.scoped_limits.is_empty()).then(|| self.acting_for(self.actor().metered()))
    }

    /// Writes an effect of the caller's request to the audit log, if authentication is required.
    pub fn audit(&self, event: &'static str, by: &Standing, details: serde_json::Value) {
        let access = self.access();
        if access.is_closed() {
            access
                .audit
                .effect(event, by.principal().as_deref(), details);
        }
    }

    /// What the caller may do now.
    pub fn standing(&self) -> Result<Arc<Standing>, DataError> {
        Ok(self.access().standing(self.actor())?)
    }

    /// Is told of every change of users.
    pub fn user_changes(&self) -> watch::Receiver<()> {
        self.node().raft().published.users.subscribe()
    }

    /// Ends when the caller may no longer do all that they could with `had`, and says why.
    pub async fn has_lost(self, had: Arc<Standing>) -> DataError {
        let mut changes = self.user_changes();
        loop {
            let now = match self.standing() {
                Ok(now) if now.covers(&had) => now,
                Ok(now) => {
                    return now
                        .refusal("continue this operation after a permission change")
                        .into();
                }
                Err(error) => return error,
            };
            let left_ms = now.until_ms.map_or(u64::from(u32::MAX), |until| {
                until.saturating_sub(self.node().host().clock.wall_ms())
            });
            let _ = tokio::time::timeout(
                Duration::from_millis(left_ms.min(u32::MAX.into())),
                changes.changed(),
            )
            .await;
        }
    }

    /// For a follower that is about to refuse somebody. An error means that this node may lack users or grants.
    async fn catch_up_on_users(&self) -> Result<(), DataError> {
        if !self.node().raft().group.has_taken_over() {
            let current = tokio::time::timeout(CATCHES_UP_WITHIN, Box::pin(self.catch_up())).await;
            current.unwrap_or(Err(DataError::Lagging))?;
        }
        self.check_complete()
    }

    /// What `check` says, by all that the region has acknowledged.
    pub async fn check_current(
        &self,
        check: impl Fn(&Data) -> Result<(), DataError>,
    ) -> Result<(), DataError> {
        if check(self).is_ok() {
            return Ok(());
        }
        let current = Box::pin(self.catch_up_on_users()).await;
        check(self).map_err(|error| self.qualify_by(current, error))
    }
}

enum Changed {
    All(Box<Book>),
    Some(Vec<Record>),
}
