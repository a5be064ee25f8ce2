//! Reads and changes the access rules of one region.

use std::collections::BTreeMap;

use atoll_api::access::UserSpec;
use atoll_api::compat::Document;
use atoll_api::http::Reason;
use atoll_api::manifest::{RegionName, StoreUser};
use atoll_client::{Client, ClientError, WriteOptions};

use super::changes::{Change, Desired, Enforced};
use super::{MANAGER, USERS_FROM_LEVEL, Wanted};
use crate::error::PassError;
use crate::pass::{Store, Tools};
use crate::validate::Declared;

/// A region whose access rules have been read in this reconcile.
pub(super) struct Region {
    pub(super) client: Client,
    pub(super) enforced: Enforced,
    /// Why the region rejects a user as declared, by user name.
    pub(super) rejected_users: BTreeMap<String, String>,
    /// Why other changes failed.
    pub(super) errors: Vec<String>,
    /// Set after an error that any further write would probably get too, such as a timeout.
    pub(super) is_failing: bool,
}

impl Tools {
    /// `None` if the region's access rules are unknown.
    pub(super) async fn read_region(&self, store: Store<'_>, name: &RegionName) -> Option<Region> {
        store
            .observed
            .said(name)
            .filter(|report| report.level >= USERS_FROM_LEVEL && report.restoring.is_none())?;
        let client = self.client_of(store, name).ok()?;
        let enforced = read(&client)
            .await
            .inspect_err(|error| tracing::debug!(%error, region = %name, "cannot read users"))
            .ok()?;
        Some(Region {
            client,
            enforced,
            rejected_users: BTreeMap::new(),
            errors: Vec::new(),
            is_failing: false,
        })
    }

    /// Sends the changes, and reads the region again.
    pub(super) async fn change_region(
        &self,
        declared: &Declared,
        wanted: &[Wanted],
        desired: &Desired,
        region: &mut Region,
        changes: Vec<Change<'_>>,
    ) {
        let mut has_changed = false;
        let mut unconfirmed = Vec::new();
        for change in changes {
            // Without the token, a later reconcile would not know that the user is still to be suspended.
            if matches!(&change, Change::RevokeToken { user, .. } if unconfirmed.contains(user)) {
                continue;
            }
            // Credentials cannot be brought back.
            if let Change::RemoveUser(user)
            | Change::SuspendUser(user)
            | Change::RevokeToken { user, .. } = &change
                && let Err(failure) = self.confirm_user(declared, wanted, desired, user).await
            {
                region.errors.push(failure.to_string());
                unconfirmed.push(user.clone());
                continue;
            }
            let Err(error) = send(&region.client, &change).await else {
                has_changed = true;
                continue;
            };
            match (&change, error.reason()) {
                // Replication was faster.
                (Change::RevokeToken { .. }, Some(Reason::NotFound)) => has_changed = true,
                (Change::PutUser(name, _), Some(Reason::InvalidValue | Reason::TooLarge)) => {
                    region
                        .rejected_users
                        .insert((*name).to_owned(), error.to_string());
                }
                (_, reason) => {
                    region
                        .errors
                        .push(format!("cannot apply {change}: {error}"));
                    region.is_failing = !matches!(
                        reason,
                        Some(Reason::InvalidValue | Reason::TooLarge | Reason::WrongState)
                    );
                }
            }
            if region.is_failing {
                break;
            }
        }
        if has_changed {
            match read(&region.client).await {
                Ok(enforced) => region.enforced = enforced,
                Err(error) => {
                    region.errors.push(format!("cannot read users: {error}"));
                    region.is_failing = true;
                }
            }
        }
    }

    /// Fails unless the API server agrees with the cache about the StoreUser of `user`, or about its absence.
    async fn confirm_user(
        &self,
        declared: &Declared,
        wanted: &[Wanted],
        desired: &Desired,
        user: &str,
    ) -> Result<(), PassError> {
        let (namespace, name) = user.split_once('.').unwrap_or((&declared.namespace, user));
        if namespace != declared.namespace {
            self.applier.confirm_store(declared).await?;
            let tenants = declared
                .manifest
                .access
                .tenants
                .iter()
                .flat_map(|tenant| &tenant.namespaces);
            if !tenants
                .chain(&declared.invalid_tenants)
                .any(|tenant| tenant == namespace)
            {
                return Ok(());
            }
        }
        let live = self
            .applier
            .live::<StoreUser>(namespace, name)
            .await?
            .filter(|live| {
                let store = &live.data["spec"]["storeRef"];
                live.metadata.deletion_timestamp.is_none()
                    && store["name"] == *declared.name
                    && store["namespace"].as_str().unwrap_or(namespace) == declared.namespace
            });
        let Some(live) = live.map(|live| live.metadata) else {
            return Ok(());
        };
        let mut cached = wanted.iter().map(|one| &one.object.metadata);
        let is_untouched = desired
            .untouched_users
            .get(user)
            .is_some_and(|uid| live.uid.as_ref() == Some(uid));
        match is_untouched
            || cached.any(|cached| (&cached.uid, cached.generation) == (&live.uid, live.generation))
        {
            true => Ok(()),
            false => Err(PassError::Stale(format!("StoreUser {namespace}/{name}"))),
        }
    }
}

async fn read(client: &Client) -> Result<Enforced, ClientError> {
    let state = client.access().await?;
    let mut enforced = Enforced {
        closed: state.closed && !state.closed_by_config,
        closed_by_config: state.closed_by_config,
        ..Enforced::default()
    };
    // The count omits users that were removed concurrently.
    if state.users > 0 || state.closed {
        enforced.users = client
            .users()
            .await?
            .into_iter()
            .map(|user| (user.name.clone(), user))
            .collect();
    }
    if state.issuers > 0 {
        enforced.issuers = client.stored_issuers().await?.issuers;
    }
    Ok(enforced)
}

async fn send(client: &Client, change: &Change<'_>) -> Result<(), ClientError> {
    let options = WriteOptions::default();
    let receipt = match change {
        Change::SetClosed(closed) => client.set_closed(*closed, &options).await,
        Change::RemoveUser(name) => client.remove_user(name, &options).await,
        Change::SuspendUser(name) => {
            client
                .put_managed(
                    Document::User,
                    ["users", name],
                    &UserSpec::default(),
                    MANAGER,
                )
                .await
        }
        Change::PutUser(name, spec) => {
            client
                .put_managed(Document::User, ["users", name], spec, MANAGER)
                .await
        }
        Change::RevokeToken { user, id } => client.revoke_token(user, id, &options).await,
        Change::RemoveIssuer(name) => client.remove_issuer(name, &options).await,
        Change::PutIssuer {
            name,
            manager,
            issuer,
        } => {
            client
                .put_managed(Document::Issuer, ["issuers", name], issuer, manager)
                .await
        }
    };
    receipt.map(drop)
}
