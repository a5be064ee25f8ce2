//! Starts and ends login sessions, and rotates the keys that sign them. Neither a login nor a logout depends on a write.
//!
//! A node that cannot store a logout enforces it from memory, and announces it until some leader has stored it.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use atoll_api::access::{Administration, TokenRequest};
use atoll_api::manifest::TimeSpan;
use atoll_core::Level;
use atoll_node_access::{
    Book, Edit, Minting, Proof, Session, SessionList, Shown, check_cookie_size,
};
use atoll_node_host::subscribers::Subscription;

use super::users::Change;
use crate::commit::Receipt;
use crate::{Data, DataError};

pub const SESSION_LASTS: TimeSpan = TimeSpan::from_hours(12);
/// The longest wait for an optional write.
const STORED_WITHIN: Duration = Duration::from_secs(2);
const ROUND: Duration = Duration::from_secs(2);
/// The lists of this many people fit into one ephemeral message.
const OWNERS_PER_ROUND: usize = 16;
const LOGOUT_CHANNEL: &[u8] = b"\0logouts";

type Logouts = BTreeMap<String, SessionList>;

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
        let signed = self.access().book().sign_cookie(&session);
        let cookie = match signed.filter(|_| self.signs_cookies()) {
            Some(cookie) => {
                self.try_to_store(|book| Vec::from_iter(book.list_login(&session)))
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

    /// Ends the caller's session, if the caller has one.
    pub async fn end_session(&self) -> Result<(), DataError> {
        if let Proof::Session(session) = self.actor().proof() {
            let (owner, list) = (session.owner(), SessionList::of(session));
            // First, because the client may disconnect during the write.
            self.access()
                .revise(|book| book.add_pending_logouts(owner.clone(), list.clone()));
            if !self
                .try_to_store(|book| vec![book.store_logouts(&owner, list.clone())])
                .await
            {
                self.recheck_streams();
            }
        } else if let Proof::Token { user, id } = self.actor().proof()
            && self.standing()?.by == "cookie"
        {
            self.revoke_token(user, id, Change::default()).await?;
        }
        Ok(())
    }

    /// Ends all signed sessions.
    pub async fn replace_cookie_keys(&self, how: Change) -> Result<Receipt, DataError> {
        self.check_administers(Administration::Grant)?;
        self.node()
            .check_level(Level::SIGNED_COOKIES, "signed cookies")?;
        let now_ms = self.node().host().clock.estimate().now_ms;
        self.edit_users(how, |book| {
            Ok(book.replace_cookie_keys(rand::random(), now_ms))
        })
        .await
    }

    /// The key rotation that is due, if any.
    pub(super) fn cookie_key_edits(&self, book: &Book) -> Vec<Edit> {
        if !self.signs_cookies() {
            return Vec::new();
        }
        book.rotate_cookie_keys(rand::random(), self.node().host().clock.estimate().now_ms)
    }

    fn signs_cookies(&self) -> bool {
        self.node().catalog().level >= Level::SIGNED_COOKIES
    }

    /// Runs on every node, and never returns.
    pub(super) async fn maintain_sessions(&self) {
        let (mut listener, mut offset) = (None, 0);
        loop {
            let _ = tokio::time::timeout(ROUND, self.receive_logouts(&mut listener)).await;
            let has_users = self.access().book().user_count() > 0;
            if !(has_users && self.signs_cookies()) {
                continue;
            }
            let (node, pending) = (self.node(), self.next_pending_logouts(&mut offset));
            let leads = node.raft().group.has_taken_over();
            // A listening follower polls its leader, so followers rely on the Raft log where they can.
            if leads || !pending.is_empty() || node.admission().may_originate().is_err() {
                listener.get_or_insert_with(|| self.listen(Bytes::from_static(LOGOUT_CHANNEL)));
            } else {
                listener = None;
            }
            let decide = |book: &Book| {
                let mut edits = self.cookie_key_edits(book);
                for (owner, list) in &pending {
                    edits.push(book.store_logouts(owner, list.clone()));
                }
                edits
            };
            let is_stored = leads && self.try_to_store(decide).await;
            if !(is_stored || pending.is_empty()) {
                let message = serde_json::json!(pending).to_string();
                self.announce(Bytes::from_static(LOGOUT_CHANNEL), message.into());
            }
        }
    }

    /// Never returns.
    async fn receive_logouts(&self, listener: &mut Option<Subscription<Bytes, Bytes>>) {
        if let Some(subscription) = listener.as_mut() {
            while let Some(message) = subscription.next().await {
                self.adopt_logouts(serde_json::from_slice(&message).unwrap_or_default());
            }
        }
        *listener = None;
        std::future::pending::<()>().await;
    }

    fn adopt_logouts(&self, mut logouts: Logouts) {
        let access = self.access();
        logouts.retain(|owner, list| !access.book().knows_logouts(owner, list));
        if !logouts.is_empty() {
            access.revise(|book| {
                for (owner, list) in logouts {
                    book.add_pending_logouts(owner, list);
                }
            });
            self.recheck_streams();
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

    /// Makes open feeds and sockets check their callers again.
    fn recheck_streams(&self) {
        self.node().raft().published.users.note_all();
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
            data.edit_users(Change::default(), |book| Ok(decide(book)))
                .await
        });
        matches!(
            tokio::time::timeout(STORED_WITHIN, storing).await,
            Ok(Ok(_))
        )
    }
}
