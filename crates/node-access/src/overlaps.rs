//! Finds per-user keys that an issuer shares with another source of identities. Pure.
//!
//! Only a change that adds an overlap is rejected. Overlaps that come from an upgrade, a restore or concurrent changes are
//! reported, and never prevent a revocation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use atoll_api::access::{ANONYMOUS, Identity, IssuerDefinition, Permission, UserSpec, rights_of};
use atoll_api::http::Reason;
use atoll_core::permission::includes;

use crate::actor::NoAccess;
use crate::book::Book;
use crate::key_space::KeySpace;
use crate::records::{ISSUERS, USERS, hex, token_key};

const REPORTED_MAX: usize = 100;

impl Book {
    /// The caller's name for a JWT. A name belongs to the issuer with the longest matching prefix, so that an issuer with a
    /// shorter prefix, or none, cannot impersonate that issuer's subjects.
    pub(crate) fn name_of_subject(
        &self,
        issuer: &IssuerDefinition,
        subject: &str,
    ) -> Result<String, NoAccess> {
        let name = format!("{}{subject}", issuer.prefix());
        let is_reserved = self
            .names(ISSUERS, "")
            .flat_map(|other| self.issuer_versions(other))
            .any(|other| {
                other.prefix().len() > issuer.prefix().len() && name.starts_with(other.prefix())
            });
        if is_reserved {
            let detail = format!(
                "the JWT's subject {name:?} starts with the subjectPrefix of another issuer"
            );
            return Err(NoAccess::new(Reason::Forbidden, detail));
        }
        Ok(name)
    }

    pub(crate) fn subject_overlaps(&self) -> Vec<String> {
        let overlaps = Declarations::of(self).overlaps(self.names(USERS, ""));
        overlaps
            .iter()
            .take(REPORTED_MAX)
            .map(ToString::to_string)
            .collect()
    }

    /// Rejects a user that would add an overlap.
    pub fn check_user_overlaps(&self, name: &str, spec: &UserSpec) -> Result<(), NoAccess> {
        let after = Declarations {
            changed_user: Some((name, spec)),
            ..Declarations::of(self)
        };
        // Narrowing a wider permission to the user's own keys is a revocation.
        let personal = rights_of(&after.personal_permissions(name), Some(name));
        let affects_others = !spec.identities.is_empty() || self.is_role(name);
        let had = self
            .of_user(name, Some(name), true)
            .unwrap_or_default()
            .rights;
        if personal.grants().is_empty() || (!affects_others && had.lacks(&personal).is_none()) {
            return Ok(());
        }
        let others = self.names(USERS, "").take_while(|_| affects_others);
        self.check_none_added(&after.overlaps(others.chain([name])))
    }

    /// Rejects an issuer that would add an overlap.
    pub fn check_issuer_overlaps(
        &self,
        name: &str,
        issuer: &IssuerDefinition,
    ) -> Result<(), NoAccess> {
        let mut after = Declarations::of(self);
        after.issuers.insert(name.to_owned(), issuer.clone());
        self.check_none_added(&after.overlaps(self.names(USERS, "")))
    }

    /// Rejects a password that would add an overlap.
    pub fn check_password_overlaps(&self, name: &str) -> Result<(), NoAccess> {
        self.check_credential_overlaps(name, Credential::Password)
    }

    /// Rejects a token that would add an overlap. A manager is exempt, because it must replace its users' tokens after a restore.
    pub fn check_token_overlaps(&self, name: &str) -> Result<(), NoAccess> {
        match self.user(name, 0).and_then(|user| user.managed_by) {
            Some(_) => Ok(()),
            None => self.check_credential_overlaps(name, Credential::Token),
        }
    }

    fn check_credential_overlaps(&self, name: &str, new: Credential) -> Result<(), NoAccess> {
        let after = Declarations {
            new_credential: Some((name, new)),
            ..Declarations::of(self)
        };
        let has_identities = after
            .versions(name)
            .iter()
            .any(|spec| !spec.identities.is_empty());
        // Any other user counts as local from its declaration.
        if !(has_identities || self.is_role(name)) {
            return Ok(());
        }
        self.check_none_added(&after.overlaps(std::iter::once(name)))
    }

    fn check_none_added(&self, after: &BTreeSet<Overlap>) -> Result<(), NoAccess> {
        if after.is_empty() {
            return Ok(());
        }
        let before = Declarations::of(self).overlaps(self.names(USERS, ""));
        let Some(added) = after
            .iter()
            .find(|new| !before.iter().any(|old| old.covers(new)))
        else {
            return Ok(());
        };
        let detail = format!(
            "after this change, {added}; give each issuer its own subjectPrefix, use separate key prefixes, \
             or set the issuer's sharedSubjects if equal subjects are the same person"
        );
        Err(NoAccess::new(Reason::InvalidValue, detail))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Credential {
    Token,
    Password,
}

/// The users and roles that hold permissions for external identities, each with the issuers that use it as a role.
type Templates = BTreeMap<String, BTreeSet<Source>>;

/// Who assigns a subject.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Issuer(String),
    ServiceAccounts,
    Certificates,
    LocalUsers,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Overlap {
    sources: [Source; 2],
    collections: String,
}

/// Keys that the subjects of one source can access.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Reach {
    keys: KeySpace,
    source: Source,
    collections: String,
    /// For a local user, the sources that are declared to authenticate as that user.
    linked: Vec<Source>,
}

/// The stored users and issuers, with at most one proposed change.
struct Declarations<'a> {
    book: &'a Book,
    issuers: BTreeMap<String, IssuerDefinition>,
    changed_user: Option<(&'a str, &'a UserSpec)>,
    new_credential: Option<(&'a str, Credential)>,
}

impl<'a> Declarations<'a> {
    fn of(book: &'a Book) -> Declarations<'a> {
        let issuers = book
            .names(ISSUERS, "")
            .filter_map(|name| Some((name.to_owned(), book.issuer_versions(name).last()?.clone())));
        Declarations {
            book,
            issuers: issuers.collect(),
            changed_user: None,
            new_credential: None,
        }
    }

    /// Compares all external identities with each other, and with the local users among `users`.
    fn overlaps<'b>(&self, users: impl Iterator<Item = &'b str>) -> BTreeSet<Overlap> {
        let (mut reaches, templates) = self.external_reaches();
        let mut overlaps = BTreeSet::new();
        if !reaches.iter().any(|reach| self.issuer_of(reach).is_some()) {
            return overlaps;
        }
        for user in users.filter(|user| *user != ANONYMOUS) {
            let linked = match templates
                .get(user)
                .map(|heirs| (heirs, self.credential(user)))
            {
                // Nobody can authenticate under this name.
                Some((_, None)) => continue,
                // The operator gives roles a token too.
                Some((heirs, Some(Credential::Token))) => heirs.iter().cloned().collect(),
                Some((_, Some(Credential::Password))) | None => Vec::new(),
            };
            self.add_local_reaches(user, linked, &mut reaches);
        }
        // In sorted order, the spaces whose start is a prefix of the current start form a stack.
        let mut enclosing = Vec::<&Reach>::new();
        for reach in &reaches {
            enclosing.retain(|outer| reach.keys.start.starts_with(outer.keys.start.as_str()));
            overlaps.extend(
                enclosing
                    .iter()
                    .filter_map(|outer| self.overlap(outer, reach)),
            );
            enclosing.push(reach);
        }
        overlaps
    }

    /// A password takes precedence.
    fn credential(&self, user: &str) -> Option<Credential> {
        let prefix = token_key(user, "");
        let has_token = self
            .book
            .names(&prefix, "")
            .any(|id| self.book.token(user, id).is_some());
        let password = self.book.password(user).map(|_| Credential::Password);
        let new = self
            .new_credential
            .filter(|(name, _)| *name == user)
            .map(|(_, new)| new);
        password
            .max(new)
            .max(has_token.then_some(Credential::Token))
    }

    fn external_reaches(&self) -> (BTreeSet<Reach>, Templates) {
        let (mut reaches, mut templates) = (BTreeSet::new(), Templates::new());
        let changed = self
            .changed_user
            .filter(|(_, spec)| !spec.identities.is_empty());
        for user in self
            .book
            .identified_users()
            .into_iter()
            .chain(changed.map(|(name, _)| name))
        {
            let (versions, stored) = (self.versions(user), self.stored_versions(user));
            // The stored versions count too, so that removing an identity or a role is never rejected.
            for spec in versions.iter().chain(&stored) {
                for role in &spec.roles {
                    let issuers = spec
                        .identities
                        .iter()
                        .filter_map(|identity| identity.issuer.clone());
                    templates
                        .entry(role.clone())
                        .or_default()
                        .extend(issuers.map(Source::Issuer));
                }
            }
            templates.entry(user.to_owned()).or_default();
            for permission in self
                .personal_permissions(user)
                .iter()
                .filter(|one| has_placeholder(one))
            {
                let identities = versions.iter().flat_map(|spec| &spec.identities);
                for (source, keys) in
                    identities.filter_map(|identity| self.keys_of(identity, permission))
                {
                    reaches.extend(permission.collections.iter().map(|collections| Reach {
                        keys: keys.clone(),
                        source: source.clone(),
                        collections: collections.clone(),
                        linked: Vec::new(),
                    }));
                }
            }
        }
        (reaches, templates)
    }

    fn add_local_reaches(
        &self,
        user: &str,
        mut linked: Vec<Source>,
        reaches: &mut BTreeSet<Reach>,
    ) {
        let versions = self
            .versions(user)
            .into_iter()
            .chain(self.stored_versions(user));
        let identities = versions.flat_map(|spec| spec.identities);
        linked.extend(identities.filter_map(|identity| {
            let issuer = identity.issuer?;
            let prefix = self.issuers.get(&issuer)?.prefix();
            // An identity for a subject with another name does not admit the user's namesake.
            let admits_namesake = identity
                .claims
                .get("sub")
                .is_none_or(|subject| user.strip_prefix(prefix) == Some(subject.as_str()));
            admits_namesake.then_some(Source::Issuer(issuer))
        }));
        for permission in self.personal_permissions(user) {
            reaches.extend(permission.collections.iter().map(|collections| Reach {
                keys: KeySpace::of_subject(&permission, user),
                source: Source::LocalUsers,
                collections: collections.clone(),
                linked: linked.clone(),
            }));
        }
    }

    fn keys_of(&self, identity: &Identity, permission: &Permission) -> Option<(Source, KeySpace)> {
        if let Some(account) = &identity.service_account {
            let subject = format!("system:serviceaccount:{}", account.replacen('/', ":", 1));
            return Some((
                Source::ServiceAccounts,
                KeySpace::of_subject(permission, &subject),
            ));
        }
        if let Some(name) = &identity.certificate {
            return Some((Source::Certificates, KeySpace::of_subject(permission, name)));
        }
        let name = identity.issuer.as_ref()?;
        let prefix = self.issuers.get(name)?.prefix();
        let keys = match identity.claims.get("sub") {
            Some(subject) => KeySpace::of_subject(permission, &format!("{prefix}{subject}")),
            None => KeySpace::of_prefix(permission, prefix),
        };
        Some((Source::Issuer(name.clone()), keys))
    }

    fn overlap(&self, outer: &Reach, inner: &Reach) -> Option<Overlap> {
        let is_harmless = match (self.issuer_of(outer), self.issuer_of(inner)) {
            (None, None) => true,
            (Some(issuer), None) | (None, Some(issuer)) => {
                let has_accounts =
                    [&outer.source, &inner.source].contains(&&Source::ServiceAccounts);
                issuer.shared_subjects
                    || (issuer.service_accounts && has_accounts)
                    || outer.linked.contains(&inner.source)
                    || inner.linked.contains(&outer.source)
            }
            (Some(one), Some(other)) => {
                // `name_of_subject` keeps the names of such issuers apart.
                let is_separated =
                    one.prefix() != other.prefix() && outer.keys.is_aligned_with(&inner.keys);
                is_separated || one.url == other.url || one.shared_subjects || other.shared_subjects
            }
        };
        if is_harmless || !outer.keys.intersects(&inner.keys) {
            return None;
        }
        let (_, narrower) = [(outer, inner), (inner, outer)]
            .into_iter()
            .find(|(wide, narrow)| includes(&wide.collections, &narrow.collections))?;
        let mut sources = [outer.source.clone(), inner.source.clone()];
        sources.sort();
        Some(Overlap {
            sources,
            collections: narrower.collections.clone(),
        })
    }

    fn issuer_of(&self, reach: &Reach) -> Option<&IssuerDefinition> {
        match &reach.source {
            Source::Issuer(name) => self.issuers.get(name),
            Source::ServiceAccounts | Source::Certificates | Source::LocalUsers => None,
        }
    }

    /// The own and inherited permissions whose keys contain a placeholder, or spell out the user's name.
    fn personal_permissions(&self, user: &str) -> Vec<Permission> {
        let own = self.versions(user);
        let roles = Vec::from_iter(
            own.iter()
                .flat_map(|spec| &spec.roles)
                .flat_map(|role| self.versions(role)),
        );
        own.into_iter()
            .chain(roles)
            .flat_map(|spec| spec.permissions)
            .filter(|one| has_placeholder(one) || spells_out(&one.keys, user))
            .collect()
    }

    fn versions(&self, user: &str) -> Vec<UserSpec> {
        match self.changed_user {
            Some((name, spec)) if name == user => vec![spec.clone()],
            _ => self.stored_versions(user),
        }
    }

    fn stored_versions(&self, user: &str) -> Vec<UserSpec> {
        self.book
            .account(user)
            .map(|account| account.versions)
            .unwrap_or_default()
    }
}

fn has_placeholder(permission: &Permission) -> bool {
    permission.keys.contains('{')
}

/// Recognizes `kim/`, `notes-kim:` and CouchDB's `userdb-6b696d:`.
fn spells_out(keys: &str, user: &str) -> bool {
    let encoded = hex(user.as_bytes());
    keys.split(['/', ':'])
        .filter_map(|part| {
            part.strip_suffix(user)
                .or(part.strip_suffix(encoded.as_str()))
        })
        .any(|before| !before.ends_with(char::is_alphanumeric))
}

impl Overlap {
    fn covers(&self, other: &Overlap) -> bool {
        self.sources == other.sources && includes(&self.collections, &other.collections)
    }
}

impl fmt::Display for Overlap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [one, other] = &self.sources;
        write!(
            f,
            "{one} and {other} share per-user keys in {}",
            self.collections
        )
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Issuer(name) => write!(f, "issuer {name}"),
            Source::ServiceAccounts => f.write_str("service accounts"),
            Source::Certificates => f.write_str("client certificates"),
            Source::LocalUsers => f.write_str("local users"),
        }
    }
}
