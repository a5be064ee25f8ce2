//! Each person's logouts, which end sessions, and logins, which only show sessions to administrators.
//!
//! Concurrent versions of a list merge by union, so no logout is lost.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use atoll_api::access::{TOKENS_MAX, Token};
use atoll_api::manifest::Moment;

use super::{DAY_MS, Session};
use crate::records::{LOGINS, LOGOUTS};
use crate::{Book, Edit, Proof};

/// A set of sessions in bounded space.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SessionList {
    /// The expiry of each session, by ID.
    sessions: BTreeMap<String, u64>,
    /// The list also covers every session that expires by this time. Overflow ends old sessions early, and never revives one.
    through_ms: u64,
}

impl SessionList {
    pub fn of(session: &Session) -> SessionList {
        SessionList::single(&session.id, session.until_ms)
    }

    fn single(id: &str, until_ms: u64) -> SessionList {
        SessionList {
            sessions: BTreeMap::from([(id.to_owned(), until_ms)]),
            through_ms: 0,
        }
    }

    fn covers(&self, id: &str, until_ms: u64) -> bool {
        until_ms <= self.through_ms || self.sessions.contains_key(id)
    }

    fn includes(&self, other: &SessionList) -> bool {
        other.through_ms <= self.through_ms
            && other
                .sessions
                .iter()
                .all(|(id, until_ms)| self.covers(id, *until_ms))
    }

    fn union(mut self, other: SessionList) -> SessionList {
        self.sessions.extend(other.sessions);
        let mut expiries = Vec::from_iter(self.sessions.values().copied());
        expiries.sort_unstable();
        let overflow_ms = expiries.into_iter().nth_back(TOKENS_MAX).unwrap_or(0);
        let through_ms = self.through_ms.max(other.through_ms).max(overflow_ms);
        self.sessions.retain(|_, until_ms| *until_ms > through_ms);
        SessionList { through_ms, ..self }
    }

    /// The extra day is for nodes whose clocks are behind.
    fn is_obsolete(&self, now_ms: u64) -> bool {
        let last_ms = self
            .sessions
            .values()
            .copied()
            .fold(self.through_ms, u64::max);
        last_ms.saturating_add(DAY_MS) <= now_ms
    }
}

impl Book {
    /// Nothing for a JWT, whose subject is not a user.
    pub fn list_login(&self, session: &Session) -> Option<Edit> {
        (!matches!(session.credential, Proof::Jwt(_)))
            .then(|| self.extend_list(LOGINS, &session.owner(), SessionList::of(session)))
    }

    /// A user's listed sessions that have neither expired nor logged out.
    pub(crate) fn sessions(&self, user: &str, now_ms: u64) -> Vec<Token> {
        let logouts = self.logouts(user);
        self.stored_list(LOGINS, user)
            .sessions
            .into_iter()
            .filter(|(id, until_ms)| *until_ms > now_ms && !logouts.covers(id, *until_ms))
            .map(|(id, until_ms)| Token {
                id,
                note: String::new(),
                expires_at: Some(Moment::from_millis(until_ms)),
                session: true,
            })
            .collect()
    }

    /// `None` unless the session is listed.
    pub(crate) fn revoke_session(&self, user: &str, id: &str) -> Option<Edit> {
        let until_ms = *self.stored_list(LOGINS, user).sessions.get(id)?;
        Some(self.store_logouts(user, SessionList::single(id, until_ms)))
    }

    pub(crate) fn forget_logins(&self, user: &str) -> Option<Edit> {
        (!self.stored_list(LOGINS, user).sessions.is_empty())
            .then(|| Edit::delete(format!("{LOGINS}{user}")))
    }

    pub fn store_logouts(&self, owner: &str, list: SessionList) -> Edit {
        self.extend_list(LOGOUTS, owner, list)
    }

    pub(crate) fn is_logged_out(&self, session: &Session) -> bool {
        self.logouts(&session.owner())
            .covers(&session.id, session.until_ms)
    }

    pub fn knows_logouts(&self, owner: &str, list: &SessionList) -> bool {
        self.logouts(owner).includes(list)
    }

    /// Enforces logouts on this node until they are stored.
    pub fn add_pending_logouts(&mut self, owner: String, list: SessionList) {
        let known = self.pending_logouts.remove(&owner).unwrap_or_default();
        self.pending_logouts.insert(owner, known.union(list));
    }

    /// By owner.
    pub fn pending_logouts(&self) -> &BTreeMap<String, SessionList> {
        &self.pending_logouts
    }

    /// Whether logouts are neither stored nor obsolete.
    pub fn must_store_logouts(&self, owner: &str, list: &SessionList, now_ms: u64) -> bool {
        !(list.is_obsolete(now_ms) || self.stored_list(LOGOUTS, owner).includes(list))
    }

    pub fn prune_pending_logouts(&mut self, now_ms: u64) {
        let mut pending = std::mem::take(&mut self.pending_logouts);
        pending.retain(|owner, list| self.must_store_logouts(owner, list, now_ms));
        self.pending_logouts = pending;
    }

    /// Deletes the lists whose sessions have all expired. `now_ms` must certainly have passed.
    pub(crate) fn clear_session_lists(&self, now_ms: u64) -> Vec<Edit> {
        let mut edits = Vec::new();
        for kind in [LOGINS, LOGOUTS] {
            for owner in self.names(kind, "") {
                let list = self.stored_list(kind, owner);
                if list != SessionList::default() && list.is_obsolete(now_ms) {
                    edits.push(Edit::delete(format!("{kind}{owner}")));
                }
            }
        }
        edits
    }

    fn logouts(&self, owner: &str) -> SessionList {
        let pending = self.pending_logouts.get(owner).cloned().unwrap_or_default();
        self.stored_list(LOGOUTS, owner).union(pending)
    }

    fn stored_list(&self, kind: &str, owner: &str) -> SessionList {
        let versions = self.versions::<SessionList>(&format!("{kind}{owner}"));
        versions
            .into_iter()
            .flatten()
            .fold(SessionList::default(), SessionList::union)
    }

    fn extend_list(&self, kind: &str, owner: &str, list: SessionList) -> Edit {
        Edit::put(
            format!("{kind}{owner}"),
            &self.stored_list(kind, owner).union(list),
        )
    }
}
