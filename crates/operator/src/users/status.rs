//! What a StoreUser says of itself.

use jiff::Timestamp;
use kube::ResourceExt as _;
use kube::api::ObjectMeta;
use serde_json::{from_value, json};

use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};
use atoll_api::manifest::{SecretRef, StoreUser, StoreUserStatus, UserFault};

use super::{because, issuers, told};
use crate::pass::Tools;
use crate::plan::Explanation;
use crate::report::{self, ConditionState, Holds, Written};
use crate::validate::Declared;

/// Whether it was found Ready as it is declared now.
pub(super) fn is_ready(object: &StoreUser) -> bool {
    let mut conditions = object.status.iter().flat_map(|status| &status.conditions);
    conditions.any(|one| {
        one.type_ == ConditionKind::Ready.as_str()
            && one.status == "True"
            && one.observed_generation == object.metadata.generation
    })
}

/// Whether nothing more happens before somebody does something.
pub(super) fn stalls(reason: ConditionReason) -> bool {
    !matches!(
        reason,
        ConditionReason::NotEverywhere
            | ConditionReason::TryingAgain
            | ConditionReason::StoreNotFound
    )
}

pub(super) fn of_fault(fault: &UserFault) -> Explanation {
    let reason = match fault {
        UserFault::Invalid(_) => ConditionReason::InvalidSpec,
        UserFault::NotAllowed(_) => ConditionReason::NotAllowed,
    };
    because(reason, told(fault.fields()))
}

impl Tools {
    /// Writes the status of StoreUsers that cannot be parsed. The cache has only their names, so no reconcile covers them.
    pub(crate) async fn report_unreadable_users(&self) {
        let unreadable = Vec::from_iter(self.caches.unreadable_users());
        for [namespace, name, _] in unreadable {
            let live = match self.applier.live::<StoreUser>(&namespace, &name).await {
                Ok(Some(live)) => live,
                Ok(None) => continue,
                Err(error) => {
                    tracing::warn!(%error, "cannot update the status of a StoreUser");
                    continue;
                }
            };
            // The object may have been corrected since it was cached.
            let Err(error) = from_value::<StoreUser>(json!(live)) else {
                continue;
            };
            let message = format!(
                "this version of the operator cannot read the object ({error}), and leaves the user unchanged: correct the object, or upgrade the operator"
            );
            let before: Option<StoreUserStatus> = from_value(live.data["status"].clone()).ok();
            let outcome = Err(because(ConditionReason::Unreadable, message));
            self.write_user_status(
                &live.metadata,
                before.as_ref(),
                before.clone().unwrap_or_default(),
                outcome,
            )
            .await;
        }
    }

    /// A successful `outcome` holds the store's warnings about the user.
    pub(super) async fn write_user(
        &self,
        object: &StoreUser,
        store: Option<&Declared>,
        outcome: Result<Vec<String>, Explanation>,
    ) {
        let (before, name) = (object.status.as_ref(), object.name_any());
        let has_secret = self
            .users
            .bindings
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
            .contains_key(&object.uid().unwrap_or_default());
        let binding = has_secret.then(|| SecretRef {
            name: format!("{name}-{}", object.spec.store_ref.name),
        });
        let status = StoreUserStatus {
            binding: binding.or_else(|| before?.binding.clone()),
            audience: store.map(issuers::audience),
            ..StoreUserStatus::default()
        };
        self.write_user_status(&object.metadata, before, status, outcome)
            .await;
    }

    /// Writes `status` with the conditions for `outcome`.
    async fn write_user_status(
        &self,
        meta: &ObjectMeta,
        before: Option<&StoreUserStatus>,
        mut status: StoreUserStatus,
        outcome: Result<Vec<String>, Explanation>,
    ) {
        let states = match &outcome {
            Ok(warnings) => vec![ConditionState::new(
                ConditionKind::Ready,
                Holds::True,
                ConditionReason::AsDeclared,
                warnings.iter().fold(
                    "the user exists in every region".to_owned(),
                    |message, warning| format!("{message}; warning: {warning}"),
                ),
            )],
            Err(why) => {
                let abnormal = if stalls(why.reason) {
                    ConditionKind::Stalled
                } else {
                    ConditionKind::Reconciling
                };
                [
                    (ConditionKind::Ready, Holds::False),
                    (abnormal, Holds::True),
                ]
                .map(|(kind, holds)| ConditionState::new(kind, holds, why.reason, &*why.message))
                .into()
            }
        };
        status.observed_generation = meta.generation;
        status.conditions = report::dated(
            states,
            before.map_or(&[], |status| &status.conditions),
            meta.generation,
            Timestamp::now(),
        );
        let written = Written {
            kind: "StoreUser",
            plural: "storeusers",
            namespace: meta.namespace.as_deref().unwrap_or_default(),
            name: meta.name.as_deref().unwrap_or_default(),
            version: meta.resource_version.as_deref(),
        };
        if let Err(error) = self
            .statuses
            .write(&self.applier, &written, before, &status, true)
            .await
            && !error.is_stale()
        {
            tracing::warn!(%error, "cannot update the status of a StoreUser");
        }
    }
}
