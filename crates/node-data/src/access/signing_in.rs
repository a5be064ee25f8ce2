//! Verifies credentials by all that the region knows, and makes sessions of them.

use std::net::IpAddr;

use atoll_api::access::TokenRequest;
use atoll_api::http::Reason;
use atoll_api::manifest::TimeSpan;
use atoll_node_access::{Minting, NoAccess, NotSignedIn, Proof, Shown};

use super::users::Change;
use crate::{Data, DataError};

pub const SESSION_LASTS: TimeSpan = TimeSpan::from_hours(12);

impl Data {
    /// For somebody who shows nothing.
    pub fn anonymous(&self) -> Data {
        self.acting_for(self.0.users.access.anonymous.clone())
    }

    /// For whoever shows this, if that needs no waiting.
    pub fn recognise(&self, shown: Shown<'_>, from: Option<IpAddr>) -> Option<Data> {
        let access = self.access();
        match access.is_used() || shown.is_token() {
            true => Some(self.acting_for(access.recognise(shown, from)?)),
            false => Some(self.anonymous()),
        }
    }

    /// For whoever shows this. An open store takes what does not count for nothing: it may be meant for a proxy.
    pub async fn sign_in(&self, shown: Shown<'_>, from: Option<IpAddr>) -> Result<Data, DataError> {
        match self.sign_in_strictly(shown, from).await {
            Err(_) if !self.access().is_closed() => Ok(self.anonymous()),
            outcome => outcome,
        }
    }

    /// The same, which refuses what does not count also in an open store.
    pub async fn sign_in_strictly(
        &self,
        shown: Shown<'_>,
        from: Option<IpAddr>,
    ) -> Result<Data, DataError> {
        if let Some(actor) = self.access().recognise(shown, from) {
            return Ok(self.acting_for(actor));
        }
        let current = if self.access().is_closed() || shown.is_token() {
            self.catch_up_on_users().await
        } else {
            self.check_complete()
        };
        let verified = match self.access().verify(shown, from).await {
            Err(NotSignedIn {
                lacks_key_of: Some(issuer),
                ..
            }) => {
                self.fetch_unless_fresh(&issuer).await;
                self.access().verify(shown, from).await
            }
            verified => verified,
        };
        match (verified, current) {
            (Ok(actor), _) => Ok(self.acting_for(actor)),
            (Err(failed), Err(incomplete)) if failed.refusal.reason == Reason::Unauthorized => {
                Err(incomplete)
            }
            (Err(failed), _) => Err(failed.refusal.into()),
        }
    }

    /// What a cookie is to hold for the caller, who has `shown` this. A JWT is its own, and a session is not made longer.
    pub async fn begin_session(&self, shown: Shown<'_>) -> Result<String, DataError> {
        let user = match self.actor().proof() {
            Proof::Token { user, .. } | Proof::Password { user, .. }
                if self.standing()?.by != "cookie" =>
            {
                user
            }
            Proof::Jwt(_) | Proof::Token { .. } => return Ok(shown.secret()?),
            _ => {
                return Err(NoAccess::unauthorized(
                    "credentials are required; send a user name and password, a token or a JWT",
                )
                .into());
            }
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

    /// Ends the caller's session, if they have one.
    pub async fn end_session(&self) -> Result<(), DataError> {
        match self.actor().proof() {
            Proof::Token { user, id } if self.standing()?.by == "cookie" => self
                .revoke_token(user, id, Change::default())
                .await
                .map(drop),
            _ => Ok(()),
        }
    }
}
