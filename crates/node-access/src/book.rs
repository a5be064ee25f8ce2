//! All [records](crate::records) in memory, each with every version that stands. Pure.
//!
//! They are kept as they are stored, and read when somebody's standing is worked out, which is seldom.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use serde::de::DeserializeOwned;

use atoll_api::access::{
    AccessStatus, Identity, IssuerDefinition, StoredIssuer, Token, User, UserList, UserSpec,
};
use atoll_api::manifest::Moment;

use crate::issuer_summary::IssuerSummary;
use crate::jwt::Jwk;
use crate::local_keys::LocalKeys;
use crate::records::{
    Edit, ISSUERS, IssuerRecord, KEYS, KeysRecord, LogPosition, PASSWORDS, PasswordRecord, REVOKED,
    SETTINGS, Settings, TOKENS, TokenRecord, USERS, UserRecord, token_key,
};

/// What a record takes beside its key and values.
const RECORD_OVERHEAD_BYTES: usize = 128;

/// The values of a key's versions; a delete has none.
type Versions = Box<[Option<Box<[u8]>>]>;

#[derive(Clone, Default)]
pub struct Book {
    records: BTreeMap<Box<str>, Versions>,
    /// The memory of `records`.
    bytes: usize,
    is_closed: bool,
    /// Those that no version removes.
    users: usize,
    /// Users that have an identity, by [`handle`] and name.
    identified: BTreeSet<Box<str>>,
    /// The keys of users, passwords and issuers whose versions differ.
    contested: BTreeSet<Box<str>>,
    /// `ROLE\0USER` for the roles of all versions of all users.
    heirs: BTreeSet<Box<str>>,
    /// By issuer name.
    issuers: BTreeMap<Box<str>, IssuerSummary>,
    /// By issuer name.
    pub(crate) local_keys: BTreeMap<String, LocalKeys>,
    /// Logouts that this node knows of, but that may not be stored yet. By owner.
    pub(crate) pending_logouts: BTreeMap<String, crate::SessionList>,
    pub(crate) keyring: crate::session::Keyring,
}

/// A user that no version removes.
pub(crate) struct Account {
    /// `None` while its versions are of several.
    pub(crate) generation: Option<u64>,
    /// At least one.
    pub(crate) versions: Vec<UserSpec>,
}

/// An issuer whose versions agree.
pub struct Trusted {
    pub name: String,
    /// Its inline key set, if any, is null, and its scopes are empty.
    pub issuer: IssuerDefinition,
    pub keys: Vec<Jwk>,
}

impl Book {
    /// One that has only these versions of the settings. One that cannot be read closes it.
    pub fn without_users(settings: &[Option<Bytes>]) -> Book {
        let mut book = Book::default();
        book.set(SETTINGS, settings);
        book
    }

    pub fn key_of_settings() -> atoll_core::Key {
        SETTINGS.parse().expect("it is a key")
    }

    /// Takes a key as it stands now.
    pub fn set(&mut self, key: &str, versions: &[Option<Bytes>]) {
        self.index(key, false);
        self.bytes -= self.record_bytes(key);
        let kept = versions.iter().map(|value| value.as_deref().map(Box::from));
        // Of a token that is deleted, nothing has to be known.
        if versions.is_empty() || (key.starts_with(TOKENS) && versions.contains(&None)) {
            self.records.remove(key);
        } else {
            self.records.insert(key.into(), kept.collect());
        }
        self.bytes += self.record_bytes(key);
        self.index(key, true);
        if let Some(name) = key.strip_prefix(ISSUERS) {
            match IssuerSummary::of(self.versions(key)) {
                Some(summary) => self.issuers.insert(name.into(), summary),
                None => self.issuers.remove(name),
            };
        }
    }

    fn record_bytes(&self, key: &str) -> usize {
        self.records.get(key).map_or(0, |versions| {
            let values: usize = versions.iter().flatten().map(|value| value.len()).sum();
            RECORD_OVERHEAD_BYTES + key.len() + values
        })
    }

    /// The memory of all records after `edits`, or `None` if it does not grow.
    pub fn grown_bytes(&self, edits: &[Edit]) -> Option<usize> {
        let old: usize = edits.iter().map(|edit| self.record_bytes(&edit.key)).sum();
        let new: usize = (edits.iter())
            .filter_map(|edit| {
                Some(RECORD_OVERHEAD_BYTES + edit.key.len() + edit.value.as_ref()?.len())
            })
            .sum();
        (new > old).then(|| self.bytes + new - old)
    }

    /// Adds what follows from a key, or takes it away.
    fn index(&mut self, key: &str, adds: bool) {
        let change = |set: &mut BTreeSet<Box<str>>, item: &str| match adds {
            true => set.insert(item.into()),
            false => set.remove(item),
        };
        if key == SETTINGS {
            let versions = self.versions::<Settings>(key);
            self.is_closed = versions
                .iter()
                .any(|one| one.as_ref().is_none_or(|one| one.closed));
        }
        if self.differs(key) {
            change(&mut self.contested, key);
        }
        if let Some(name) = key.strip_prefix(USERS)
            && let Some(account) = self.account(name)
        {
            self.users = if adds { self.users + 1 } else { self.users - 1 };
            for role in account.versions.iter().flat_map(|spec| &spec.roles) {
                change(&mut self.heirs, &format!("{role}\0{name}"));
            }
            for identity in &account.versions[0].identities {
                change(
                    &mut self.identified,
                    &format!("{}\0{name}", handle(identity)),
                );
            }
        }
    }

    fn differs(&self, key: &str) -> bool {
        let Some(stored) = self.records.get(key).filter(|stored| stored.len() > 1) else {
            return false;
        };
        if key.starts_with(USERS) {
            let said =
                |one: Option<UserRecord>| one.and_then(|one| Some((one.spec?, one.generation)));
            let all = Vec::from_iter(self.versions(key).into_iter().map(said));
            return all.windows(2).any(|pair| pair[0] != pair[1]);
        }
        (key.starts_with(PASSWORDS) || key.starts_with(ISSUERS))
            && stored.windows(2).any(|pair| pair[0] != pair[1])
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// The positions after which the current versions of the settings disabled authentication.
    pub(crate) fn opened_after(&self) -> Vec<LogPosition> {
        let versions = self.versions::<Settings>(SETTINGS).into_iter().flatten();
        versions.filter_map(|one| one.opened_after).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub fn user_count(&self) -> usize {
        self.users
    }

    pub fn status(&self) -> AccessStatus {
        let mut status = AccessStatus::default();
        (status.closed, status.contested) = (self.is_closed, self.contested.len());
        status
    }

    /// `None` for a version that is deleted, or cannot be read.
    pub(crate) fn versions<T: DeserializeOwned>(&self, key: &str) -> Vec<Option<T>> {
        let stored = self.records.get(key).into_iter().flatten();
        stored
            .map(|value| serde_json::from_slice(value.as_ref()?).ok())
            .collect()
    }

    /// What all versions say.
    pub(crate) fn agreed<T: DeserializeOwned + PartialEq>(&self, key: &str) -> Option<T> {
        self.versions(key)
            .into_iter()
            .reduce(|one, other| one.filter(|one| other.as_ref() == Some(one)))?
    }

    /// The rest of the keys that begin with `prefix`, from `start` on.
    pub(crate) fn names<'a>(
        &'a self,
        prefix: &'a str,
        start: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let from = format!("{prefix}{start}");
        let keys = self
            .records
            .range::<str, _>((Bound::Included(&*from), Bound::Unbounded));
        keys.map_while(move |(key, _)| key.strip_prefix(prefix))
    }

    pub(crate) fn account(&self, name: &str) -> Option<Account> {
        let records: Vec<UserRecord> = self
            .versions(&format!("{USERS}{name}"))
            .into_iter()
            .collect::<Option<_>>()?;
        let first = records.first()?.generation;
        Some(Account {
            generation: records
                .iter()
                .all(|one| one.generation == first)
                .then_some(first),
            versions: records
                .into_iter()
                .map(|one| one.spec)
                .collect::<Option<_>>()?,
        })
    }

    /// The users whose first version has an identity of this handle.
    pub(crate) fn identified_by(&self, handle: &str) -> Vec<&str> {
        indexed(&self.identified, handle).collect()
    }

    /// The users that have any identity.
    pub(crate) fn identified_users(&self) -> BTreeSet<&str> {
        self.identified
            .iter()
            .filter_map(|row| row.rsplit('\0').next())
            .collect()
    }

    /// Whether any user has this role.
    pub(crate) fn is_role(&self, name: &str) -> bool {
        indexed(&self.heirs, name).next().is_some()
    }

    /// The hash of a user's password.
    pub(crate) fn password(&self, user: &str) -> Option<String> {
        Some(self.password_record(user)?.hash)
    }

    /// The password may have expired.
    pub(crate) fn password_record(&self, user: &str) -> Option<PasswordRecord> {
        let record: PasswordRecord = self.agreed(&format!("{PASSWORDS}{user}"))?;
        (record.generation == self.account(user)?.generation?).then_some(record)
    }

    /// Whether the token with this ID was revoked together with all tokens that it created.
    pub(crate) fn is_revoked(&self, id: &str) -> bool {
        self.records.contains_key(&*format!("{REVOKED}{id}"))
    }

    /// With the earliest end of its versions, which may have passed.
    pub(crate) fn token(&self, user: &str, id: &str) -> Option<TokenRecord> {
        let versions: Vec<TokenRecord> = self
            .versions(&token_key(user, id))
            .into_iter()
            .collect::<Option<_>>()?;
        let record = versions
            .into_iter()
            .min_by_key(|one| one.until_ms.unwrap_or(u64::MAX))?;
        if self.is_revoked(id) || record.created_by.iter().any(|id| self.is_revoked(id)) {
            return None;
        }
        (record.generation == self.account(user)?.generation?).then_some(record)
    }

    /// Those of a user that have not ended.
    pub(crate) fn tokens(&self, user: &str, now_ms: u64) -> Vec<Token> {
        let prefix = token_key(user, "");
        let shown = |id: &str| {
            let record = self
                .token(user, id)
                .filter(|one| one.until_ms.is_none_or(|until| until > now_ms))?;
            Some(Token {
                id: id.to_owned(),
                note: record.note,
                expires_at: record.until_ms.map(Moment::from_millis),
                session: record.rests_on.is_some(),
            })
        };
        self.names(&prefix, "").filter_map(shown).collect()
    }

    /// Also one that only some of its versions remove.
    pub fn user(&self, name: &str, now_ms: u64) -> Option<User> {
        let records = self.versions::<UserRecord>(&format!("{USERS}{name}"));
        let (last, mut user) = (
            records.iter().flatten().rfind(|one| one.spec.is_some())?,
            User::default(),
        );
        name.clone_into(&mut user.name);
        user.changed_by.clone_from(&last.changed_by);
        user.managed_by.clone_from(&last.managed_by);
        let password = self.password_record(name);
        user.has_password = password.as_ref().is_some_and(|one| one.is_valid_at(now_ms));
        user.password_expires_at = password
            .and_then(|one| one.until_ms)
            .map(Moment::from_millis);
        user.tokens = self.tokens(name, now_ms);
        user.tokens.extend(self.sessions(name, now_ms));
        if self.contested.contains(&*format!("{USERS}{name}")) {
            user.versions = records.into_iter().map(|one| one?.spec).collect();
        } else {
            user.spec = last.spec.clone()?;
            user.warnings = self.warnings(&user.spec);
        }
        Some(user)
    }

    pub fn users(&self, start: &str, limit: usize, now_ms: u64) -> UserList {
        let mut all = self
            .names(USERS, start)
            .filter_map(|name| self.user(name, now_ms));
        UserList {
            users: all.by_ref().take(limit).collect(),
            next: all.next().map(|user| user.name),
        }
    }

    pub fn trusted(&self, name: &str) -> Option<Trusted> {
        let summary: &IssuerSummary = self.issuers.get(name).filter(|one| one.is_agreed)?;
        let issuer: IssuerDefinition = summary.versions.first()?.clone();
        let keys: Option<Vec<Jwk>> = summary.inline_keys.clone();
        Some(Trusted {
            name: name.to_owned(),
            keys: keys.unwrap_or_else(|| self.current_keys(name, source(&issuer))),
            issuer,
        })
    }

    /// Those that all versions have.
    pub(crate) fn replicated_keys(&self, name: &str, source: &str) -> Vec<Jwk> {
        let versions = self
            .versions::<KeysRecord>(&format!("{KEYS}{name}"))
            .into_iter();
        let sets = versions.map(|one| {
            one.filter(|one| one.source == source)
                .map_or_else(Vec::new, |one| one.keys)
        });
        let common =
            sets.reduce(|one, other| one.into_iter().filter(|key| other.contains(key)).collect());
        common.unwrap_or_default()
    }

    /// See [`IssuerSummary::versions`].
    pub(crate) fn issuer_versions(&self, name: &str) -> &[IssuerDefinition] {
        self.issuers.get(name).map_or(&[], |one| &one.versions)
    }

    pub fn all_trusted(&self) -> Vec<Trusted> {
        self.names(ISSUERS, "")
            .filter_map(|name| self.trusted(name))
            .collect()
    }

    /// Also one that only some of its versions remove.
    pub fn issuer(&self, name: &str) -> Option<StoredIssuer> {
        let key: String = format!("{ISSUERS}{name}");
        let records = self.versions::<IssuerRecord>(&key).into_iter().flatten();
        let mut stored = StoredIssuer::default();
        stored.managed_by = records.rev().find(|one| one.issuer.is_some())?.managed_by;
        name.clone_into(&mut stored.name);
        stored.keys = self.trusted(name).map_or(0, |one| one.keys.len());
        stored.issuer = self.agreed::<IssuerRecord>(&key).and_then(|one| one.issuer);
        Some(stored)
    }

    pub fn issuer_count(&self) -> usize {
        self.issuers.len()
    }

    pub fn issuer_names(&self) -> Vec<String> {
        Vec::from_iter(self.issuers.keys().map(ToString::to_string))
    }
}

/// The values of the rows `KEY\0VALUE`.
fn indexed<'a>(rows: &'a BTreeSet<Box<str>>, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let prefix = format!("{key}\0");
    let rows = rows.range::<str, _>((Bound::Included(&*prefix), Bound::Unbounded));
    rows.map_while(move |row| row.strip_prefix(prefix.as_str()))
}

/// Where an issuer's keys are asked for.
pub(crate) fn source(issuer: &IssuerDefinition) -> &str {
    issuer.jwks_url.as_deref().unwrap_or(&issuer.url)
}

/// One of the things that whoever has an identity shows.
pub(crate) fn handle(identity: &Identity) -> String {
    match (
        &identity.service_account,
        &identity.issuer,
        identity.claims.first_key_value(),
    ) {
        (Some(account), ..) => format!("account\0{account}"),
        (_, Some(issuer), Some((claim, value))) => format!("claim\0{issuer}\0{claim}\0{value}"),
        (_, Some(issuer), None) => format!("issuer\0{issuer}"),
        (None, None, _) => format!(
            "certificate\0{}",
            identity.certificate.as_deref().unwrap_or_default()
        ),
    }
}
