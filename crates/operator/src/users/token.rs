//! Chooses the token for a StoreUser's Secret.
//!
//! A new token replaces the published one only when no region of the binding would start to reject the application. The old token's
//! last day begins after that. An unpublished token exists only in memory, and is created again after a restart.
//!
//! The exception is a token that no reachable region accepts: unreachable regions delay its replacement only for a limited time.

use std::time::Duration;

use futures_util::future::join_all;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, ResourceExt as _};
use tokio::time::Instant;

use atoll_api::access::{TOKEN_PREFIX, Token, TokenRequest, secret_of_token};
use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{DeclaredUser, RegionName, StoreUser, TimeSpan};
use atoll_client::{BindingOwner, WriteOptions};

use super::region::Region;
use super::{Access, again, because, lock};
use crate::pass::{Store, Tools};
use crate::plan::Explanation;

/// How long a new token waits for regions in which the application has no working token anyway.
const REPLICATION_WAIT: Duration = Duration::from_secs(10);
/// How long a new token waits for unreachable regions if no reachable region accepts the published token.
const UNREACHABLE_WAIT: Duration = Duration::from_secs(120);
const ID_DIGITS: usize = 16;
/// The first feature level of the version whose nodes accept supplied tokens.
const IMPORTS_FROM_LEVEL: u8 = 10;

/// A token that has not reached the Secret and all regions yet.
#[derive(Clone)]
pub(super) struct Unpublished {
    token: String,
    note: String,
    since: Instant,
}

/// One user in one reconcile.
#[derive(Clone, Copy)]
pub(super) struct Holder<'a> {
    pub(super) store: Store<'a>,
    pub(super) access: &'a Access,
    /// The region in which the user exists, and which creates tokens.
    pub(super) primary: &'a RegionName,
    pub(super) object: &'a StoreUser,
    pub(super) user: &'a DeclaredUser,
}

impl Tools {
    /// Returns the token that the Secret must contain, or why the Secret must keep `published` for now.
    pub(super) async fn next_token(
        &self,
        holder: Holder<'_>,
        published: Option<&str>,
    ) -> Result<String, Explanation> {
        let (supplied, uid) = (self.supplied_token(holder).await?, holder.owner().object);
        let is_current = |token: &str| holder.is_current(token, supplied.as_deref());
        if let Some(token) = published.filter(|token| is_current(token)) {
            if super::status::is_ready(holder.object) {
                lock(&self.users.unpublished).remove(uid);
            }
            return Ok(token.to_owned());
        }
        let remembered = lock(&self.users.unpublished).get(uid).cloned();
        // A user that was recreated during a partition loses its token to the other side's removal. Applications may have that token.
        let note = holder.request().note;
        let voided = remembered.clone().filter(|known| {
            known.note == note
                && holder
                    .access
                    .concurrently_removed
                    .contains(&holder.user.name)
        });
        let Some(Unpublished { token, since, .. }) =
            remembered.filter(|known| is_current(&known.token))
        else {
            let token = holder
                .create(
                    supplied.or(voided.map(|known| known.token)).as_deref(),
                    published,
                )
                .await?;
            lock(&self.users.unpublished).insert(
                uid.to_owned(),
                Unpublished {
                    token,
                    note,
                    since: Instant::now(),
                },
            );
            return Err(because(
                ConditionReason::NotEverywhere,
                "a new token is replicating",
            ));
        };
        let accepts_published =
            |region: &Region| published.is_some_and(|old| holder.find(region, old).is_some());
        let lacks_token = |region: &Region| holder.find(region, &token).is_none();
        // Replication may be interrupted. The old token proves that the region has the same generation of the user.
        let regions = || holder.access.regions.values();
        let request = holder.request();
        let behind = regions().filter(|region| {
            lacks_token(region) && accepts_published(region) && !region.is_failing
        });
        join_all(behind.map(|region| {
            region
                .client
                .import_token(&holder.user.name, &token, &request)
        }))
        .await;
        // The published token may still work in an unreachable region, whatever the other regions say.
        let awaits_unreachable = published.is_some()
            && (since.elapsed() < UNREACHABLE_WAIT || regions().any(accepts_published));
        let waiting = holder
            .store
            .declared
            .here()
            .map(|region| &region.name)
            .filter(|name| match holder.access.regions.get(*name) {
                Some(region) => {
                    lacks_token(region)
                        && (accepts_published(region) || since.elapsed() < REPLICATION_WAIT)
                }
                None => awaits_unreachable && holder.store.observed.may_serve(name),
            });
        let waiting = Vec::from_iter(waiting.map(RegionName::as_str)).join(", ");
        match waiting.is_empty() {
            true => Ok(token),
            false => Err(because(
                ConditionReason::NotEverywhere,
                format!("the Secret gets the new token when these regions accept it: {waiting}"),
            )),
        }
    }

    /// The token from `spec.tokenSecretRef`, with its prefix.
    async fn supplied_token(&self, holder: Holder<'_>) -> Result<Option<String>, Explanation> {
        let Some(reference) = &holder.object.spec.token_secret_ref else {
            return Ok(None);
        };
        let (user, key) = (
            &holder.user.name,
            reference.key.as_deref().unwrap_or("token"),
        );
        let what = format!("spec.tokenSecretRef: Secret {}", reference.name);
        let api = Api::<Secret>::namespaced(
            self.applier.client.clone(),
            &holder.object.namespace().unwrap_or_default(),
        );
        let secret = self
            .applier
            .call(&what, api.get_opt(&reference.name))
            .await
            .map_err(again)?;
        let data = secret
            .ok_or_else(|| again(format!("{what} does not exist")))?
            .data
            .unwrap_or_default();
        let invalid = |why: String| because(ConditionReason::InvalidSpec, format!("{what}: {why}"));
        let value = data
            .get(key)
            .ok_or_else(|| invalid(format!("there is no key {key}")))?;
        let text = String::from_utf8_lossy(&value.0);
        let secret = secret_of_token(user, &text).map_err(invalid)?;
        Ok(Some(format!("{TOKEN_PREFIX}{user}_{secret}")))
    }
}

impl<'a> Holder<'a> {
    /// The region's record of a token, if the region accepts the token.
    pub(super) fn find<'r>(self, region: &'r Region, token: &str) -> Option<&'r Token> {
        let name = &self.user.name;
        let id = id_of(
            token
                .strip_prefix(&format!("{TOKEN_PREFIX}{name}_"))
                .filter(|secret| !secret.contains('_'))?,
        );
        region
            .enforced
            .users
            .get(name)?
            .tokens
            .iter()
            .find(|known| known.id == id)
    }

    /// Starts the last day of the binding's other tokens, in every region. A later reconcile repeats what fails.
    pub(super) async fn expire_others(self, published: &str) {
        let regions = self
            .access
            .regions
            .values()
            .filter(|region| !region.is_failing);
        let requests = regions.map(async |region| {
            let replaces =
                Vec::from_iter(self.others(region, published).map(|token| token.id.clone()));
            if replaces.is_empty() {
                return;
            }
            // Only creating a token can shorten the life of others. This token expires at once.
            let request = TokenRequest {
                expires_in: Some(TimeSpan::from_millis(1)),
                note: String::new(),
                replaces,
            };
            if let Err(error) = region.client.create_token(&self.user.name, &request).await {
                tracing::debug!(%error, "cannot set the expiry of a replaced token");
            }
        });
        join_all(requests).await;
    }

    /// Whether `token` is the declared one. A lagging primary gets the token from the other regions on its side of a partition.
    fn is_current(self, token: &str, supplied: Option<&str>) -> bool {
        let side = self.store.observed.side(self.primary).into_iter();
        let mut records = side.filter_map(|name| self.find(self.access.regions.get(name)?, token));
        // Several clusters may supply the same token, so the note of a supplied token is ignored.
        records.any(|record| {
            record.expires_at.is_none()
                && supplied.map_or_else(
                    || record.note == self.request().note,
                    |supplied| supplied == token,
                )
        })
    }

    async fn create(
        self,
        supplied: Option<&str>,
        published: Option<&str>,
    ) -> Result<String, Explanation> {
        let (name, request) = (&self.user.name, self.request());
        let Store {
            declared, observed, ..
        } = self.store;
        let (side, mut failure) = (
            observed.side(self.primary),
            again("no writable region is reachable"),
        );
        let writers = observed
            .writers(declared)
            .into_iter()
            .filter(|region| side.contains(region));
        for (region_name, region) in
            writers.filter_map(|region| self.access.regions.get_key_value(region))
        {
            if region.is_failing {
                continue;
            }
            // Tokens that were lost before they were published would count towards the user's limit.
            let in_use =
                published.filter(|token| supplied.is_none() && self.find(region, token).is_some());
            for lost in in_use
                .into_iter()
                .flat_map(|token| self.others(region, token))
                .filter(|token| token.note == request.note)
                .collect::<Vec<_>>()
            {
                let _ = region
                    .client
                    .revoke_token(name, &lost.id, &WriteOptions::default())
                    .await;
            }
            let created = match supplied {
                Some(_)
                    if observed
                        .said(region_name)
                        .is_some_and(|report| report.newest_level < IMPORTS_FROM_LEVEL) =>
                {
                    failure = again("spec.tokenSecretRef requires nodes of version 0.4.0 or later");
                    continue;
                }
                Some(token) => region.client.import_token(name, token, &request).await,
                None => region.client.create_token(name, &request).await,
            };
            match created {
                Ok(created) => return Ok(created.token),
                Err(error) => {
                    failure = again(format!(
                        "cannot create a token in region {region_name}: {error}"
                    ));
                }
            }
        }
        Err(failure)
    }

    /// The binding's tokens without an expiry, except `token`.
    fn others<'r>(
        self,
        region: &'r Region,
        token: &str,
    ) -> impl Iterator<Item = &'r Token> + use<'r> {
        let (id, notes) = (id_of(token), self.owner().notes());
        let tokens = region
            .enforced
            .users
            .get(&self.user.name)
            .into_iter()
            .flat_map(|user| &user.tokens);
        tokens.filter(move |other| {
            other.id != id && other.expires_at.is_none() && other.note.starts_with(&notes)
        })
    }

    fn request(self) -> TokenRequest {
        let revision = match self.object.spec.token_secret_ref {
            Some(_) => "supplied".to_owned(),
            None => self.user.token_revision.to_string(),
        };
        TokenRequest {
            note: self.owner().notes() + &revision,
            ..TokenRequest::default()
        }
    }

    fn owner(self) -> BindingOwner<'a> {
        BindingOwner {
            keeper: &self.access.desired.cluster,
            object: self.object.metadata.uid.as_deref().unwrap_or_default(),
        }
    }
}

/// The ID under which nodes list a token: the start of the SHA-256 hash of its secret.
pub(super) fn id_of(token: &str) -> String {
    let secret = token.rsplit('_').next().unwrap_or_default();
    let mut id = atoll_client::tls::fingerprint(secret.as_bytes());
    id.truncate(ID_DIGITS);
    id
}
