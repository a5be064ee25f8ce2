//! What a StoreUser says of itself.

use jiff::Timestamp;
use kube::ResourceExt as _;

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
    pub(super) async fn write_user(
        &self,
        object: &StoreUser,
        store: Option<&Declared>,
        outcome: Result<(), Explanation>,
    ) {
        let states = match &outcome {
            Ok(()) => vec![ConditionState::new(
                ConditionKind::Ready,
                Holds::True,
                ConditionReason::AsDeclared,
                "the user exists in every region",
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
        let (before, (namespace, name)) = (object.status.as_ref(), report::place(object));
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
            observed_generation: object.metadata.generation,
            binding: binding.or_else(|| before?.binding.clone()),
            audience: store.map(issuers::audience),
            conditions: report::dated(
                states,
                before.map_or(&[], |status| &status.conditions),
                object.metadata.generation,
                Timestamp::now(),
            ),
        };
        let written = Written {
            kind: "StoreUser",
            plural: "storeusers",
            namespace: &namespace,
            name: &name,
            version: object.metadata.resource_version.as_deref(),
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
