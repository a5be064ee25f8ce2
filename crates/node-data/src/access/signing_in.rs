//! Verifies credentials by all that the region knows.

use std::net::IpAddr;

use atoll_api::http::Reason;
use atoll_node_access::{Deed, NotSignedIn, Shown};

use crate::{Data, DataError};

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

    /// Audits the outcome of credentials that arrived outside HTTP headers. Fills in the caller and status of `deed`.
    pub fn audit_login(&self, shown: Shown<'_>, outcome: &Result<Data, DataError>, mut deed: Deed) {
        let access = self.access();
        match outcome {
            Ok(data) if access.is_closed() => {
                deed.who = data.standing().ok().and_then(|caller| caller.principal());
                deed.status = 200;
                access.audit.connected(&deed);
            }
            Ok(_) => {}
            Err(error) => {
                deed.who = access.login_name(shown);
                deed.status = error.reason().status();
                access.audit.refused(deed);
            }
        }
    }

    /// Like [`Data::sign_in`], but refuses what does not count also in an open store.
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
            (Err(failed), Err(incomplete))
                if failed.refusal.reason == Reason::Unauthorized && !failed.is_final =>
            {
                Err(incomplete)
            }
            (Err(failed), _) => Err(failed.refusal.into()),
        }
    }
}
