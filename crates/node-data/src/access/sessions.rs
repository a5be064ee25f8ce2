//! Starts and ends login sessions, and publishes the keys that verify them. A login does not depend on a write.
//!
//! A node that cannot store a logout or a public key uses it from memory, and announces it until another node has stored it.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use atoll_api::access::{Administration, TokenRequest};
use atoll_api::http::Reason;
use atoll_api::manifest::TimeSpan;
use atoll_core::Level;
use atoll_node_access::{
    Book, Edit, Minting, NoAccess, Proof, PublicKeys, Session, SessionList, Shown,
    check_cookie_size, cookie_secret,
};
use atoll_node_host::subscribers::Subscription;

use super::users::Change;
use crate::commit::Receipt;
use crate::{Data, DataError};

pub const SESSION_LASTS: TimeSpan = TimeSpan::from_hours(12);
/// The longest wait for an optional write.
const STORED_WITHIN: Duration = Duration::from_secs(2);
const ROUND: Duration = Duration::from_secs(2);
/// The longest wait for another node to store a logout.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(5);
/// The lists of this many people, and this many keys, fit into one ephemeral message.
const OWNERS_PER_ROUND: usize = 16;
const KEYS_PER_ROUND: usize = 64;
const CHANNEL: &[u8] = b"\0sessions";

type Logouts = BTreeMap<String, SessionList>;

/// What a node could not store.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Announcement {
    keys: PublicKeys,
    logouts: Logouts,
}

impl Announcement {
    fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.logouts.is_empty()
    }
}

impl Data {
    /// The cookie for the caller, who has authenticated with `shown`. A cookie cannot be exchanged for a newer one.
    pub async fn begin_session(&self, shown: Shown<'_>) -> Result<String, DataError> {
        let standing = self.access().own_standing(self.actor())?;
        if let Some(error) = &standing.unmatched {
            return Err(error.clone().into());
        }
        if standing.by == "cookie" {
            return Ok(shown.secret()?);
        }
        let until_ms = self.node().host().clock.wall_ms() + SESSION_LASTS.as_millis();
        let session = Session::new(self.actor().proof().clone(), rand::random(), until_ms);
        self.rotate_cookie_keys();
        let signed = self.access().book().sign_cookie(&session);
        let cookie = match signed.filter(|_| self.signs_cookies()) {
            Some(cookie) => {
                self.try_to_store(|book| {
                    let mut edits = book.store_cookie_keys(KEYS_PER_ROUND);
                    edits.extend(book.list_login(&session));
                    edits
                })
                .await;
                cookie
            }
            None => Box::pin(self.begin_stored_session(shown)).await?,
        };
        check_cookie_size(&cookie)?;
        Ok(cookie)
    }

    /// A session that version 0.3.0 understands: a stored token, or the JWT itself.
    async fn begin_stored_session(&self, shown: Shown<'_>) -> Result<String, DataError> {
        let (Proof::Token { user, .. } | Proof::Password { user, .. }) = self.actor().proof()
        else {
            return Ok(shown.secret()?);
        };
        let minting = Minting {
            request: TokenRequest {
                expires_in: Some(SESSION_LASTS),
                ..TokenRequest::default()
            },
            rests_on: Some(self.actor().proof().clone()),
            ..self.minting()
        };
        let (_, session) = self
            .change_users(Change::default(), |book| book.add_token(user, minting))
            .await?;
        Ok(session.token)
    }

    /// Ends the session of the request's credential, if there is one. Succeeds only once the logout is durable.
    pub async fn end_session(&self, shown: Option<Shown<'_>>) -> Result<(), DataError> {
        // The actor is of no use here: a caller who retries a pending logout is already anonymous.
        if let Some(cookie) = shown.and_then(Shown::signed_cookie) {
            let session = self.access().book().verify_cookie(&cookie).ok_or_else(|| {
                NoAccess::unauthorized("this node cannot verify the cookie, so it cannot end the session; log out where you logged in")
            })?;
            return Box::pin(self.log_out(&session)).await;
        }
        if let Proof::Token { user, id } = self.actor().proof()
            && self.standing()?.by == "cookie"
        {
            self.revoke_token(user, id, Change::default()).await?;
        }
        Ok(())
    }

    async fn log_out(&self, session: &Session) -> Result<(), DataError> {
        let (owner, list) = (session.owner(), SessionList::of(session));
        let now_ms = self.node().host().clock.estimate().earliest_ms;
        let is_pending = || {
            let book = self.access().book();
            // The thief of a revoked key must not be able to end other sessions.
            !book.has_revoked_signer(session) && book.must_store_logouts(&owner, &list, now_ms)
        };
        let mut changes = self.user_changes();
        if is_pending() {
            // The background task stores the logout, even if the client disconnects.
            self.adopt(Announcement {
                keys: PublicKeys::new(),
                logouts: Logouts::from([(owner.clone(), list.clone())]),
            });
        }
        let stored = async { while is_pending() && changes.changed().await.is_ok() {} };
        let _ = tokio::time::timeout(CONFIRMED_WITHIN, stored).await;
        if is_pending() {
            let detail = "the logout is not stored yet, so a copy of the cookie may still work on other nodes, or after a restart; \
                          if the cookie was stolen, revoke its credential";
            return Err(NoAccess::new(Reason::OutcomeUnknown, detail).into());
        }
        Ok(())
    }

    /// Ends the signed sessions of all keys that this region knows.
    pub async fn replace_cookie_keys(&self, how: Change) -> Result<Receipt, DataError> {
        self.check_administers(Administration::Grant)?;
        self.node()
            .check_level(Level::SIGNED_COOKIES, "signed cookies")?;
        let now_ms = self.node().host().clock.estimate().now_ms;
        // The write must not be empty.
        self.rotate_cookie_keys();
        self.edit_users(how, |book| Ok(book.revoke_cookie_keys(now_ms)))
            .await
    }

    fn rotate_cookie_keys(&self) {
        let (access, now_ms) = (self.access(), self.node().host().clock.estimate().now_ms);
        let is_due = access.book().needs_cookie_key(now_ms);
        if is_due {
            let host = self.node().host();
            let secret = host.surroundings.work.run_here(|| cookie_secret(host));
            access.revise(|book| book.rotate_cookie_keys(&secret, now_ms));
        }
    }

    fn signs_cookies(&self) -> bool {
        self.node().catalog().level >= Level::SIGNED_COOKIES
    }

    /// Runs on every node, and never returns.
    pub(super) async fn maintain_sessions(&self) {
        let (mut listener, mut offset, mut changes) = (None, 0, self.user_changes());
        loop {
            let has_users = self.access().book().user_count() > 0;
            // An unreadable user table reports a change whenever it is read.
            changes.mark_unchanged();
            // The log may still have the keys from before a restart.
            if has_users && self.signs_cookies() && self.check_access_replayed().is_ok() {
                let logouts = self.next_pending_logouts(&mut offset);
                Box::pin(self.publish_sessions(logouts, &mut listener)).await;
            }
            tokio::select! {
                biased;
                () = self.receive_announcements(&mut listener) => {}
                Ok(()) = changes.changed() => {}
                () = tokio::time::sleep(ROUND) => {}
            }
        }
    }

    /// Stores these logouts and any new public keys, or else announces them.
    async fn publish_sessions(
        &self,
        logouts: Logouts,
        listener: &mut Option<Subscription<Bytes, Bytes>>,
    ) {
        self.rotate_cookie_keys();
        let keys = self.access().book().unstored_cookie_keys(KEYS_PER_ROUND);
        let (node, pending) = (self.node(), Announcement { keys, logouts });
        // A listening follower polls its leader, so followers rely on the Raft log where they can.
        if node.raft().group.has_taken_over()
            || !pending.is_empty()
            || node.admission().may_originate().is_err()
        {
            listener.get_or_insert_with(|| self.listen(Bytes::from_static(CHANNEL)));
        } else {
            *listener = None;
        }
        let decide = |book: &Book| {
            let mut edits = book.store_cookie_keys(KEYS_PER_ROUND);
            for (owner, list) in &pending.logouts {
                edits.push(book.store_logouts(owner, list.clone()));
            }
            edits
        };
        if !self.try_to_store(decide).await {
            let message = serde_json::json!(pending).to_string();
            self.announce(Bytes::from_static(CHANNEL), message.into());
        }
    }

    /// Never returns.
    async fn receive_announcements(&self, listener: &mut Option<Subscription<Bytes, Bytes>>) {
        if let Some(subscription) = listener.as_mut() {
            while let Some(message) = subscription.next().await {
                self.adopt(serde_json::from_slice(&message).unwrap_or_default());
            }
        }
        *listener = None;
        std::future::pending::<()>().await;
    }

    /// Anything new wakes [`Data::maintain_sessions`], and makes open feeds and sockets check their callers again.
    fn adopt(&self, mut new: Announcement) {
        let access = self.access();
        new.keys
            .retain(|public, _| !access.book().knows_cookie_key(public));
        new.logouts
            .retain(|owner, list| !access.book().knows_logouts(owner, list));
        if !new.is_empty() {
            access.revise(|book| {
                book.add_announced_keys(new.keys);
                for (owner, list) in new.logouts {
                    book.add_pending_logouts(owner, list);
                }
            });
            self.node().raft().published.users.wake();
        }
    }

    /// Cycles through the logouts that are not stored yet.
    fn next_pending_logouts(&self, offset: &mut usize) -> Logouts {
        let (access, now_ms) = (
            self.access(),
            self.node().host().clock.estimate().earliest_ms,
        );
        let book = access.book();
        let all = book.pending_logouts();
        let start = if *offset < all.len() { *offset } else { 0 };
        *offset = start + OWNERS_PER_ROUND;
        let (pending, finished): (Logouts, Logouts) = all
            .iter()
            .skip(start)
            .take(OWNERS_PER_ROUND)
            .map(|(owner, list)| (owner.clone(), list.clone()))
            .partition(|(owner, list)| book.must_store_logouts(owner, list, now_ms));
        drop(book);
        if !finished.is_empty() {
            access.revise(|book| book.prune_pending_logouts(now_ms));
        }
        pending
    }

    /// Returns whether the edits are known to be committed.
    async fn try_to_store(&self, decide: impl Fn(&Book) -> Vec<Edit>) -> bool {
        let is_needless = decide(&self.access().book()).is_empty();
        if is_needless || self.node().admission().may_originate().is_err() {
            return is_needless;
        }
        let data = self.as_node();
        let storing = Box::pin(async {
            // Confirms the quorum. An uncommitted access record would block logins after a restart.
            data.catch_up().await?;
            let is_needless = decide(&data.access().book()).is_empty();
            if !is_needless {
                data.edit_users(Change::default(), |book| Ok(decide(book)))
                    .await?;
            }
            Ok::<(), DataError>(())
        });
        matches!(
            tokio::time::timeout(STORED_WITHIN, storing).await,
            Ok(Ok(()))
        )
    }
}
