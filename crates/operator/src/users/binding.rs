//! The Secret of a StoreUser, by the Service Binding convention. It belongs to the StoreUser, and goes with it.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use serde_json::{Value, json};

use atoll_api::access::Binding;
use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{API_VERSION, ClientTls, Role};

use super::token::{self, Holder};
use super::{again, because, lock};
use crate::cache::kept::fingerprint;
use crate::certificates::Arranged;
use crate::names::{self, MANAGED_BY, OPERATOR, PORT, REDIS_PORT};
use crate::pass::Tools;
use crate::plan::Explanation;

/// The annotation with the id of the token.
const TOKEN_ID: &str = "atoll.dev/token-id";

/// What was last written, so that a Secret at rest is not read.
#[derive(Clone)]
pub(super) struct Written {
    token: String,
    /// Fingerprints of the request and of the resulting object.
    sent: u64,
    secret: u64,
}

impl Tools {
    /// Updates the user's Secret, and returns the token once the Secret contains the declared one.
    pub(super) async fn bind(
        &self,
        holder: Holder<'_>,
        arranged: Option<&Arranged>,
    ) -> Result<String, Explanation> {
        let (namespace, uid) = (
            holder.object.namespace().unwrap_or_default(),
            holder.object.uid().unwrap_or_default(),
        );
        let (api, name) = (
            Api::<Secret>::namespaced(self.applier.client.clone(), &namespace),
            &holder.user.binding,
        );
        let what = format!("Secret {name}");
        let ca = match holder
            .store
            .declared
            .tls
            .as_ref()
            .filter(|tls| tls.clients == ClientTls::Tls)
        {
            Some(_) => Some(
                &*arranged
                    .ok_or_else(|| again("the store has no certificates yet"))?
                    .published
                    .bundle,
            ),
            None => None,
        };
        let known = lock(&self.users.bindings).get(&uid).cloned();
        let known =
            known.filter(|known| Some(known.secret) == self.caches.secret(&namespace, name));
        let published = if let Some(known) = &known {
            Some(known.token.clone())
        } else {
            let found = self
                .applier
                .call(&what, api.get_opt(name))
                .await
                .map_err(again)?;
            if found
                .as_ref()
                .is_some_and(|secret| !belongs_to(secret, holder))
            {
                let message = format!(
                    "{what} already exists and does not belong to this user: delete it, or give the user another name"
                );
                return Err(because(ConditionReason::NameTaken, message));
            }
            found.and_then(|secret| value(&secret, "password"))
        };
        let next = self.next_token(holder, published.as_deref()).await;
        // Addresses and the CA stay up to date while a new token waits.
        if let Some(token) = next.clone().ok().or(published) {
            let body = secret(holder, &token, ca);
            let sent = names::print(&body.to_string());
            if known.is_none_or(|known| known.sent != sent) {
                // A write that times out may still succeed.
                lock(&self.users.bindings).remove(&uid);
                let (parameters, patch) =
                    (PatchParams::apply(OPERATOR).force(), Patch::Apply(body));
                let applied = self
                    .applier
                    .call(&what, api.patch(name, &parameters, &patch))
                    .await
                    .map_err(again)?;
                self.applier.metrics.wrote("Secret");
                let secret = fingerprint(&applied.metadata);
                lock(&self.users.bindings).insert(
                    uid,
                    Written {
                        token,
                        sent,
                        secret,
                    },
                );
            }
        }
        let token = next?;
        holder.expire_others(&token).await;
        Ok(token)
    }
}

/// Whether the StoreUser owns the Secret, or may adopt it because the operator created it for an earlier object of the same name.
fn belongs_to(secret: &Secret, holder: Holder<'_>) -> bool {
    let (owners, object) = (secret.owner_references(), holder.object);
    let is_orphan = owners
        .iter()
        .all(|owner| owner.kind == "StoreUser" && owner.name == object.name_any())
        && secret.annotations().contains_key(TOKEN_ID)
        && value(secret, "username").as_ref() == Some(&holder.user.name);
    is_orphan
        || owners
            .iter()
            .any(|owner| Some(&owner.uid) == object.metadata.uid.as_ref())
}

fn value(secret: &Secret, key: &str) -> Option<String> {
    String::from_utf8(secret.data.as_ref()?.get(key)?.0.clone()).ok()
}

/// The preferred region comes first, followed by the writable regions.
fn secret(holder: Holder<'_>, token: &str, ca: Option<&str>) -> Value {
    let (declared, object) = (holder.store.declared, holder.object);
    let mut regions = Vec::from_iter(declared.here());
    regions.sort_by_key(|region| {
        (
            object.spec.preferred_region.as_ref() != Some(&region.name),
            region.role != Role::Leader,
        )
    });
    let hosts = Vec::from_iter(regions.iter().map(|region| {
        format!(
            "{}.{}.svc",
            declared.names(&region.name).object(),
            declared.namespace
        )
    }));
    let scheme = if ca.is_some() { "https" } else { "http" };
    let binding = Binding {
        endpoints: hosts
            .iter()
            .map(|host| format!("{scheme}://{host}:{PORT}"))
            .collect(),
        username: holder.user.name.clone(),
        password: token.to_owned(),
        ca: ca.map(str::to_owned),
    };
    let mut files = binding.files();
    if let Some(host) = hosts.first().filter(|_| declared.manifest.redis.is_some()) {
        files.extend(binding.redis_files(host, REDIS_PORT));
    }
    json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": holder.user.binding,
            "labels": { MANAGED_BY: OPERATOR },
            "annotations": { TOKEN_ID: token::id_of(token) },
            "ownerReferences": [{ "apiVersion": API_VERSION, "kind": "StoreUser", "name": object.name_any(), "uid": object.uid(), "controller": true }],
        },
        "type": format!("servicebinding.io/{}", Binding::TYPE),
        "data": BTreeMap::from_iter(files.into_iter().map(|(name, text)| (name, ByteString(text.into())))),
    })
}
