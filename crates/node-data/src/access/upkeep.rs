//! The chore `keep-access`.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use atoll_node_access::{Proof, Trusted, fetch_keys};
use atoll_node_host::chores;

use super::users::Change;
use crate::Data;

const ROUND: Duration = Duration::from_secs(5);
/// So that a key which its issuer has withdrawn counts for less than a minute.
const FETCHED_EVERY: Duration = Duration::from_secs(30);
/// However many JWTs name a key that is not known.
const FETCHED_AT_MOST_EVERY: Duration = Duration::from_secs(5);
/// A region without a quorum must not delay logins or the next fetch.
const STORED_WITHIN: Duration = Duration::from_secs(2);
const TIDIED_EVERY: Duration = Duration::from_secs(60);
const CLEARED_EVERY: Duration = Duration::from_secs(3600);
const CLEARED_AT_ONCE: usize = 1000;

/// The last attempt to fetch an issuer's keys.
pub(super) struct Fetch {
    at: Duration,
    problem: Option<String>,
}

impl Data {
    pub async fn keep_access(self) {
        futures_util::future::join3(
            Box::pin(self.maintain_sessions()),
            Box::pin(self.learn_baselines()),
            Box::pin(self.maintain_access()),
        )
        .await;
    }

    async fn maintain_access(&self) {
        let (data, node) = (self.as_node(), self.node());
        let (mut tidied, mut cleared, mut has_warned) = (Duration::ZERO, Duration::ZERO, false);
        loop {
            // For the status and the metrics, which ask nobody.
            data.publish_overlaps();
            chores::rest(ROUND).await;
            data.reread_access_config();
            let (access, now) = (data.access(), node.host().clock.elapsed());
            if now >= tidied + TIDIED_EVERY {
                access.tidy();
                tidied = now;
            }
            data.fetch_all().await;
            if !node.raft().group.has_taken_over() || data.check_whole().is_err() {
                continue;
            }
            if !access.is_closed()
                && node.host().tls.is_some()
                && !std::mem::replace(&mut has_warned, true)
            {
                tracing::warn!(
                    "authentication is disabled: anyone who can reach this store can read and write all data; to require authentication, set `spec.access.closed` or run `atoll access close`"
                );
            }
            data.report_fetch_problems();
            if now >= cleared + CLEARED_EVERY && !data.clear_tokens().await {
                cleared = now;
            }
        }
    }

    /// Stops enforcing an `access.closed` that has been removed from the configuration. The reverse change needs a restart, because
    /// Kubernetes updates mounted files late, and an outdated file must not close a store that was just opened.
    fn reread_access_config(&self) {
        if self.access().is_configured_closed()
            && let Some(reread) = &self.node().host().surroundings.reread
            && reread().is_some_and(|config| !config.starts_closed())
        {
            self.access().configure(false);
            // Publishes the new status.
            self.node().raft().published.users.note_all();
        }
    }

    async fn fetch_all(&self) {
        let issuers = self.access().book().all_trusted();
        let due = issuers
            .iter()
            .filter(|one| !self.is_fresh(&one.name, FETCHED_EVERY));
        futures_util::future::join_all(due.map(|one| self.fetch(&one.name))).await;
    }

    fn publish_overlaps(&self) {
        let access = self.access();
        access.subject_overlaps();
        let _reading = self
            .0
            .users
            .reading
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let (status, published) = (access.status(), &self.node().raft().published.users.status);
        published.send_modify(|known| known.subject_overlaps = status.subject_overlaps);
    }

    fn report_fetch_problems(&self) {
        let issuers = self.access().book().all_trusted();
        for one in &issuers {
            if let Some(problem) = self.problem_of(&one.name) {
                chores::failed(format!(
                    "cannot fetch the signing keys of issuer {}: {problem}",
                    one.name
                ));
            }
        }
    }

    /// Answers whether there may be more.
    async fn clear_tokens(&self) -> bool {
        let edits = self.access().book().clear_tokens(
            self.node().host().clock.estimate().earliest_ms,
            CLEARED_AT_ONCE,
        );
        let is_full = edits.len() == CLEARED_AT_ONCE;
        !edits.is_empty()
            && self
                .edit_users(Change::default(), |_| Ok(edits))
                .await
                .is_ok()
            && is_full
    }

    /// For a caller whom another node has verified, perhaps with a signing key that the region cannot store.
    pub async fn fetch_key_of_caller(&self) {
        let proof = self.actor().proof();
        if !matches!(proof.credential(), Proof::Jwt(_))
            || self.access().own_standing(self.actor()).is_ok()
        {
            return;
        }
        let issuer = self.access().book().issuer_of_unknown_key(proof);
        if let Some(issuer) = issuer {
            Box::pin(self.fetch_unless_fresh(&issuer)).await;
        }
    }

    pub(super) async fn fetch_unless_fresh(&self, name: &str) {
        let _one = self.0.users.fetching.lock().await;
        if !self.is_fresh(name, FETCHED_AT_MOST_EVERY) {
            self.fetch(name).await;
            let _ = self.catch_up_on_users().await;
        }
    }

    /// Fetches an issuer's keys, and writes them if they have changed. What cannot be fetched changes nothing.
    pub(super) async fn fetch(&self, name: &str) {
        let trusted: Option<Trusted> = self.access().book().trusted(name);
        let Some(trusted) = trusted.filter(|one| one.issuer.jwks.is_none()) else {
            self.fetches().remove(name);
            return;
        };
        let problem = Box::pin(self.refresh_keys(&trusted)).await.err();
        self.fetches().insert(
            name.to_owned(),
            Fetch {
                at: self.node().host().clock.elapsed(),
                problem,
            },
        );
    }

    /// Fetched keys take effect on this node at once. They are also stored, for restarts and for nodes that receive forwarded writes.
    async fn refresh_keys(&self, trusted: &Trusted) -> Result<(), String> {
        let keys = Box::pin(fetch_keys(&trusted.issuer)).await?;
        let (access, node, is_empty) = (self.access(), self.node(), keys.is_empty());
        if keys != trusted.keys {
            access.revise(|book| book.observe_keys(trusted, keys.clone()));
            // Wakes the streams and sockets that may depend on a withdrawn key.
            node.raft().published.users.wake();
        }
        let edits = access
            .book()
            .put_keys(trusted, keys)
            .map_err(|error| error.to_string())?;
        if !edits.is_empty() && node.admission().may_originate().is_ok() {
            let data = self.as_node();
            let writing = Box::pin(async {
                // Confirms the quorum. An uncommitted access record would block logins after a restart.
                data.catch_up().await?;
                data.edit_users(Change::default(), |_| Ok(edits)).await
            });
            tokio::time::timeout(STORED_WITHIN, writing)
                .await
                .map_err(|_| "storing the keys timed out".to_owned())?
                .map_err(|error| error.to_string())?;
        }
        match is_empty {
            true => Err("the key set has no usable key, so all JWTs are rejected".to_owned()),
            false => Ok(()),
        }
    }

    fn is_fresh(&self, name: &str, within: Duration) -> bool {
        self.fetches()
            .get(name)
            .is_some_and(|last| self.node().host().clock.elapsed() < last.at + within)
    }

    pub(super) fn problem_of(&self, name: &str) -> Option<String> {
        self.fetches().get(name)?.problem.clone()
    }

    fn fetches(&self) -> MutexGuard<'_, BTreeMap<String, Fetch>> {
        self.0
            .users
            .fetches
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
