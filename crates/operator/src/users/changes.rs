//! Compares one region's users and issuers with the declared ones. Pure.
//!
//! A revocation is safe to send to several regions at once, because concurrent versions grant only their intersection. Other changes
//! go to one region: two regions that recreate a user concurrently can pick different generations, which invalidates all credentials.

use std::collections::BTreeMap;
use std::fmt;

use atoll_api::access::{IssuerDefinition, Permission, StoredIssuer, User, UserSpec};
use atoll_client::BindingOwner;

use super::MANAGER;

/// The access rules that this cluster declares.
#[derive(Debug, Default)]
pub(super) struct Desired {
    /// Whether this cluster manages users and settings. Other clusters manage their own tokens and issuer, and suspend deleted users.
    pub(super) is_manager: bool,
    /// Whether a partition may keep the managing cluster from this cluster's regions. This cluster then makes the revocations that
    /// the managing cluster can undo.
    pub(super) is_partitioned: bool,
    /// This cluster's name in the notes of tokens.
    pub(super) cluster: String,
    pub(super) closed: Option<bool>,
    /// The uid of the StoreUser and the spec, by user name. `None` until StoreUsers have been listed.
    pub(super) users: Option<BTreeMap<String, (String, UserSpec)>>,
    /// The uids of StoreUsers that cannot be evaluated, by user name. Only the tokens of their deleted predecessors are revoked.
    pub(super) untouched_users: BTreeMap<String, String>,
    /// The manager and the definition, by issuer name. An issuer without a definition is left as it is.
    pub(super) issuers: BTreeMap<String, (String, Option<IssuerDefinition>)>,
}

/// The access rules that one region enforces.
#[derive(Debug, Default)]
pub(super) struct Enforced {
    /// The replicated setting, which every node of the region obeys.
    pub(super) closed: bool,
    /// Whether only the responding node's configuration file requires authentication.
    pub(super) closed_by_config: bool,
    pub(super) users: BTreeMap<String, User>,
    pub(super) issuers: Vec<StoredIssuer>,
}

/// One request to a region.
#[derive(Debug, PartialEq)]
pub(super) enum Change<'a> {
    SetClosed(bool),
    RemoveUser(String),
    /// Removes all permissions, but keeps the credentials.
    SuspendUser(String),
    PutUser(&'a str, &'a UserSpec),
    RevokeToken {
        user: String,
        id: String,
    },
    RemoveIssuer(String),
    PutIssuer {
        name: &'a str,
        manager: &'a str,
        issuer: &'a IssuerDefinition,
    },
}

/// The differences between a region and the declaration.
#[derive(Debug, Default)]
pub(super) struct Changes<'a> {
    /// Changes that may take access away.
    pub(super) revocations: Vec<Change<'a>>,
    pub(super) grants: Vec<Change<'a>>,
}

impl Desired {
    pub(super) fn changes(&self, region: &Enforced) -> Changes<'_> {
        let mut changes = Changes::default();
        if let Some(closed) = self.closed.filter(|closed| {
            self.may_change(*closed) && (*closed != region.closed || region.closed_by_config)
        }) {
            changes.add(closed, Change::SetClosed(closed));
        }
        self.compare_users(region, &mut changes);
        for has in region
            .issuers
            .iter()
            .filter(|has| has.managed_by.as_deref() == Some(MANAGER))
        {
            if self.may_change(true) && !self.issuers.contains_key(&has.name) {
                changes
                    .revocations
                    .push(Change::RemoveIssuer(has.name.clone()));
            }
        }
        for (name, (manager, issuer)) in &self.issuers {
            let has = region
                .issuers
                .iter()
                .find(|has| has.name == *name && has.managed_by.as_ref() == Some(manager));
            let trusted = has.and_then(|has| has.issuer.as_ref());
            if let Some(issuer) = issuer.as_ref().filter(|issuer| trusted != Some(issuer))
                && (manager != MANAGER || self.is_manager)
            {
                changes.add(
                    trusted.is_some(),
                    Change::PutIssuer {
                        name,
                        manager,
                        issuer,
                    },
                );
            }
        }
        changes
    }

    fn may_change(&self, is_revocation: bool) -> bool {
        self.is_manager || self.is_partitioned && is_revocation
    }

    fn compare_users<'a>(&'a self, region: &Enforced, changes: &mut Changes<'a>) {
        let Some(users) = &self.users else {
            return;
        };
        for (name, has) in &region.users {
            let object = users
                .get(name)
                .map(|(uid, _)| uid)
                .or(self.untouched_users.get(name))
                .map(String::as_str);
            if object.is_none() && self.is_manager && is_managed(has) {
                changes.revocations.push(Change::RemoveUser(name.clone()));
                continue;
            }
            let owner = BindingOwner {
                keeper: &self.cluster,
                object: object.unwrap_or_default(),
            };
            let orphaned = has
                .tokens
                .iter()
                .filter(|token| owner.has_kept(token) && !token.note.starts_with(&owner.notes()));
            // The token shows that the StoreUser existed in this cluster. The managing cluster may be down without any partition, so
            // every cluster suspends. That happens only once, because the token goes too, and so the managing cluster can undo it.
            let was_deleted = !users.contains_key(name) && orphaned.clone().next().is_some();
            if was_deleted && is_managed(has) && may_exceed(has, &UserSpec::default()) {
                changes.revocations.push(Change::SuspendUser(name.clone()));
            }
            changes
                .revocations
                .extend(orphaned.map(|token| Change::RevokeToken {
                    user: name.clone(),
                    id: token.id.clone(),
                }));
        }
        for (name, (_, spec)) in users {
            let has = region.users.get(name);
            let is_revocation = has.is_some_and(|has| may_exceed(has, spec));
            // Another cluster's copy of a StoreUser may be outdated, and must not bring back a permission.
            if has.is_none_or(|has| is_managed(has) && !matches(has, spec))
                && self
                    .may_change(is_revocation && has.is_some_and(|has| !exceeds(spec, &has.spec)))
            {
                changes.add(is_revocation, Change::PutUser(name, spec));
            }
        }
    }
}

impl<'a> Changes<'a> {
    fn add(&mut self, is_revocation: bool, change: Change<'a>) {
        match is_revocation {
            true => self.revocations.push(change),
            false => self.grants.push(change),
        }
    }
}

pub(super) fn is_managed(user: &User) -> bool {
    user.managed_by.as_deref() == Some(MANAGER)
}

pub(super) fn matches(user: &User, spec: &UserSpec) -> bool {
    user.versions.is_empty() && user.spec == *spec
}

/// Whether the user may be allowed something that `spec` does not allow.
fn may_exceed(user: &User, spec: &UserSpec) -> bool {
    let exceeds = |version| exceeds(version, spec);
    match user.versions.is_empty() {
        true => exceeds(&user.spec),
        false => user
            .versions
            .iter()
            .all(|version| version.as_ref().is_some_and(exceeds)),
    }
}

fn exceeds(version: &UserSpec, spec: &UserSpec) -> bool {
    let UserSpec {
        permissions,
        roles,
        administration,
        identities,
        limits,
    } = version;
    permissions.iter().any(|one| !is_granted(one, spec))
        || roles.iter().any(|one| !spec.roles.contains(one))
        || identities.iter().any(|one| !spec.identities.contains(one))
        || *administration > spec.administration
        || spec.limits.is_some() && *limits != spec.limits
}

/// Whether `spec` names every collection and verb of the permission, for the same keys or for all keys.
fn is_granted(permission: &Permission, spec: &UserSpec) -> bool {
    let granted = |collection, verb| {
        spec.permissions.iter().any(|one| {
            one.collections.contains(collection)
                && one.verbs.contains(verb)
                && (one.keys.is_empty() || one.keys == permission.keys)
        })
    };
    permission.collections.iter().all(|collection| {
        permission
            .verbs
            .iter()
            .all(|verb| granted(collection, verb))
    })
}

impl fmt::Display for Change<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::SetClosed(closed) => write!(f, "spec.access.closed: {closed}"),
            Change::RemoveUser(name) | Change::SuspendUser(name) => {
                write!(f, "the removal of user {name}")
            }
            Change::PutUser(name, _) => write!(f, "the permissions of user {name}"),
            Change::RevokeToken { user, .. } => {
                write!(f, "the revocation of a token of user {user}")
            }
            Change::RemoveIssuer(name) => write!(f, "the removal of issuer {name}"),
            Change::PutIssuer { name, .. } => write!(f, "the settings of issuer {name}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn each_difference_is_a_revocation_a_grant_or_the_concern_of_somebody_else() {
        type Row = (fn(&mut Desired, &mut User), &'static str, &'static str);
        fn spec(roles: &[&str]) -> UserSpec {
            from_value(json!({ "roles": roles })).unwrap()
        }
        fn declare(desired: &mut Desired, uid: &str, roles: &[&str]) {
            desired.users = Some([("web".to_owned(), (uid.to_owned(), spec(roles)))].into());
        }
        fn delete(desired: &mut Desired, _: &mut User) {
            desired.users = Some(BTreeMap::new());
        }
        // The change, the revocations and the grants.
        let manager: &[Row] = &[
            (|_, _| {}, "", ""),
            (delete, "RemoveUser", ""),
            (|desired, _| desired.users = None, "", ""),
            (
                |desired, user| {
                    delete(desired, user);
                    desired.untouched_users.insert("web".into(), "1".into());
                },
                "",
                "",
            ),
            (
                |desired, user| {
                    delete(desired, user);
                    desired.untouched_users.insert("web".into(), "2".into());
                },
                "SuspendUser RevokeToken",
                "",
            ),
            (
                |_, user| (user.managed_by, user.spec) = (None, spec(&["b"])),
                "",
                "",
            ),
            (|desired, _| declare(desired, "1", &[]), "PutUser", ""),
            (
                |desired, _| declare(desired, "1", &["a", "b"]),
                "",
                "PutUser",
            ),
            (
                |desired, _| declare(desired, "2", &["a"]),
                "RevokeToken",
                "",
            ),
            (
                |_, user| user.tokens[0].note = "binding west/2 revision 0".into(),
                "",
                "",
            ),
            (
                |_, user| user.versions = vec![None, Some(spec(&["b"]))],
                "",
                "PutUser",
            ),
            (|desired, _| desired.closed = Some(true), "SetClosed", ""),
        ];
        let connected: &[Row] = &[
            (delete, "SuspendUser RevokeToken", ""),
            (
                |desired, user| {
                    delete(desired, user);
                    user.tokens.clear();
                },
                "",
                "",
            ),
            (|desired, _| declare(desired, "1", &[]), "", ""),
        ];
        let partitioned: &[Row] = &[
            (delete, "SuspendUser RevokeToken", ""),
            (|desired, _| declare(desired, "1", &[]), "PutUser", ""),
            (|desired, _| declare(desired, "1", &["a", "b"]), "", ""),
            (|desired, _| declare(desired, "1", &["b"]), "", ""),
        ];
        let variants = |changes: &[Change<'_>]| {
            let variant = |change| {
                String::from_iter(
                    format!("{change:?}")
                        .chars()
                        .take_while(char::is_ascii_alphabetic),
                )
            };
            Vec::from_iter(changes.iter().map(variant)).join(" ")
        };
        for (is_manager, is_partitioned, rows) in [
            (true, false, manager),
            (false, false, connected),
            (false, true, partitioned),
        ] {
            for (change, revocations, grants) in rows {
                let mut desired = Desired {
                    is_manager,
                    is_partitioned,
                    cluster: "east".into(),
                    ..Desired::default()
                };
                declare(&mut desired, "1", &["a"]);
                let mut user = User::default();
                (user.spec, user.managed_by) = (spec(&["a"]), Some(MANAGER.into()));
                user.tokens =
                    from_value(json!([{ "id": "7", "note": "binding east/1 revision 0" }]))
                        .unwrap();
                change(&mut desired, &mut user);
                let region = Enforced {
                    users: [("web".to_owned(), user)].into(),
                    ..Enforced::default()
                };
                let found = desired.changes(&region);
                assert_eq!(
                    [variants(&found.revocations), variants(&found.grants)],
                    [*revocations, *grants],
                    "{desired:?} {region:?}"
                );
            }
        }
    }
}
