//! What a change of users writes. Pure: the time and what is random are given.

use atoll_api::access::{
    self, ANONYMOUS, Administration, FieldFault, IssuerDefinition, NewToken, RECORD_BYTES_MAX,
    TOKEN_PREFIX, TOKENS_MAX, TokenRequest, USERS_MAX, UserSpec,
};
use atoll_api::http::Reason;
use atoll_api::manifest::Moment;

use crate::actor::{NoAccess, Proof};
use crate::book::{self, Book, Trusted};
use crate::jwt::{self, Jwk};
use crate::records::{
    COOKIE_KEYS, Edit, ISSUERS, IssuerRecord, KEYS, KeysRecord, LogPosition, PASSWORDS,
    PasswordRecord, REVOKED, SETTINGS, Settings, TOKENS, TokenRecord, USERS, UserRecord, digest,
    hex, token_key,
};

const DAY_MS: u64 = 86_400_000;
const LIFE_MS_MAX: u64 = 100 * 365 * DAY_MS;
const ID_DIGITS: usize = 16;
const NOTE_BYTES_MAX: usize = 256;
/// A token records this many of its oldest ancestors, and all later ones that still exist.
const ANCESTORS_KEPT: usize = 32;
const ISSUERS_MAX: usize = 128;

type Edited = Result<Vec<Edit>, NoAccess>;

/// Who makes a change.
#[derive(Clone, Copy)]
pub struct Author<'a> {
    pub name: &'a str,
    /// See `User::managed_by`.
    pub manager: Option<&'a str>,
    /// A random number, for a generation that the change may begin.
    pub drawn: u64,
}

/// What a new token is made of.
pub struct Minting {
    pub request: TokenRequest,
    pub secret: [u8; 32],
    pub now_ms: u64,
    /// It ends no later.
    pub until_ms: Option<u64>,
    /// Makes it a session.
    pub rests_on: Option<Proof>,
    /// The creator's [`Standing::lineage`](crate::Standing::lineage).
    pub created_by: Vec<String>,
}

fn invalid(detail: impl Into<String>) -> NoAccess {
    NoAccess::new(Reason::InvalidValue, detail)
}

fn absent(what: &str, name: &str) -> NoAccess {
    NoAccess::new(
        Reason::NotFound,
        format!("{what} {name:.130} does not exist in this region"),
    )
}

/// Who manages it from now on. What another has made is not taken over.
fn manager(
    name: &str,
    was: Option<&Option<String>>,
    author: Author<'_>,
) -> Result<Option<String>, NoAccess> {
    match (was, author.manager) {
        (Some(was), Some(new)) if was.as_deref() != Some(new) => {
            let detail = format!(
                "{name} already exists and has a different manager; remove it, or choose another name"
            );
            Err(NoAccess::new(Reason::WrongState, detail))
        }
        (was, new) => Ok(new.map(str::to_owned).or_else(|| was?.clone())),
    }
}

fn bounded(edit: Edit) -> Edited {
    match edit
        .value
        .as_ref()
        .is_some_and(|value| value.len() > RECORD_BYTES_MAX)
    {
        true => Err(NoAccess::new(
            Reason::TooLarge,
            "a user or issuer record must not exceed 64 KiB",
        )),
        false => Ok(vec![edit]),
    }
}

/// The id of the token with this secret.
pub(crate) fn id_of(digest: &str) -> &str {
    &digest[..ID_DIGITS]
}

impl Book {
    /// `sequence` is the last entry of the writing region, `replica`.
    pub fn close(closed: bool, replica: atoll_core::ReplicaId, sequence: u64) -> Vec<Edit> {
        let opened_after = (!closed).then_some(LogPosition {
            replica: replica.0,
            sequence,
        });
        vec![Edit::put(
            SETTINGS.to_owned(),
            &Settings {
                closed,
                opened_after,
            },
        )]
    }

    pub fn put_user(&self, name: &str, spec: UserSpec, author: Author<'_>) -> Edited {
        access::check_name(name)
            .and_then(|()| FieldFault::none_of(&spec.faults(name)))
            .map_err(invalid)?;
        let was = self.user(name, 0).map(|user| user.managed_by);
        if was.is_none() && self.user_count() >= USERS_MAX {
            return Err(NoAccess::new(
                Reason::TooLarge,
                format!(
                    "the store has reached its limit of {USERS_MAX} users; use a JWT issuer to map several people to one user"
                ),
            ));
        }
        let record = UserRecord {
            generation: self.generation(name).unwrap_or(author.drawn),
            spec: Some(spec),
            changed_by: author.name.to_owned(),
            managed_by: manager(name, was.as_ref(), author)?,
        };
        bounded(Edit::put(format!("{USERS}{name}"), &record))
    }

    /// One that is removed already is removed again: that write is what its caller waits for in other regions.
    pub fn remove_user(&self, name: &str, author: Author<'_>) -> Edited {
        let key = format!("{USERS}{name}");
        if self.versions::<UserRecord>(&key).is_empty() {
            return Err(absent("user", name));
        }
        let record = UserRecord {
            generation: author.drawn,
            spec: None,
            changed_by: author.name.to_owned(),
            managed_by: None,
        };
        let (mut edits, password) = (vec![Edit::put(key, &record)], format!("{PASSWORDS}{name}"));
        edits.extend(
            self.names(&token_key(name, ""), "")
                .map(|id| Edit::delete(token_key(name, id))),
        );
        if self
            .versions::<PasswordRecord>(&password)
            .iter()
            .any(Option::is_some)
        {
            edits.push(Edit::delete(password));
        }
        edits.extend(self.forget_logins(name));
        Ok(edits)
    }

    /// That of all versions, also of removals. A new user's is 0.
    fn generation(&self, name: &str) -> Option<u64> {
        let versions = self
            .versions::<UserRecord>(&format!("{USERS}{name}"))
            .into_iter();
        let all = versions.map(|one| Some(one?.generation));
        all.reduce(|one, other| one.filter(|_| one == other))
            .unwrap_or(Some(0))
    }

    /// That of a user who can be given credentials.
    fn present_generation(&self, name: &str) -> Result<u64, NoAccess> {
        let contested = || {
            NoAccess::new(
                Reason::WrongState,
                format!(
                    "{name} was removed in one region and concurrently changed in another; create it again with PUT first"
                ),
            )
        };
        match self.account(name) {
            _ if name == ANONYMOUS => Err(invalid(
                "the user anonymous represents unauthenticated requests and cannot have credentials",
            )),
            Some(account) => account.generation.ok_or_else(contested),
            None => Err(absent("user", name)),
        }
    }

    pub fn put_password(&self, name: &str, hash: String, until_ms: Option<u64>) -> Edited {
        let generation = self.present_generation(name)?;
        Ok(vec![Edit::put(
            format!("{PASSWORDS}{name}"),
            &PasswordRecord {
                generation,
                hash,
                until_ms,
            },
        )])
    }

    pub fn add_token(
        &self,
        name: &str,
        minting: Minting,
    ) -> Result<(Vec<Edit>, NewToken), NoAccess> {
        self.import_token(name, &hex(&minting.secret), minting)
    }

    /// Adds a token with the given secret instead of the random one in `minting`.
    pub fn import_token(
        &self,
        name: &str,
        token: &str,
        minting: Minting,
    ) -> Result<(Vec<Edit>, NewToken), NoAccess> {
        let secret = access::secret_of_token(name, token).map_err(invalid)?;
        let Minting {
            request,
            secret: _,
            now_ms,
            until_ms,
            rests_on,
            created_by,
        } = minting;
        let (generation, life_ms) = (
            self.present_generation(name)?,
            request
                .expires_in
                .map(atoll_api::manifest::TimeSpan::as_millis),
        );
        if life_ms.is_some_and(|life| !(1..=LIFE_MS_MAX).contains(&life)) {
            return Err(invalid(
                "expiresIn: must be greater than zero and at most 100 years, or be omitted",
            ));
        }
        if request.note.len() > NOTE_BYTES_MAX {
            return Err(invalid("note: must not exceed 256 bytes"));
        }
        let mut edits = self.make_room(name, rests_on.is_some(), now_ms)?;
        for id in std::collections::BTreeSet::from_iter(&request.replaces) {
            let mut old = self.token(name, id).ok_or_else(|| absent("token", id))?;
            old.until_ms = old.until_ms.into_iter().chain([now_ms + DAY_MS]).min();
            edits.push(Edit::put(token_key(name, id), &old));
        }
        let record = TokenRecord {
            generation,
            digest: digest(secret),
            until_ms: life_ms
                .map(|life| now_ms + life)
                .into_iter()
                .chain(until_ms)
                .min(),
            note: request.note,
            rests_on,
            created_by: self.shorten_lineage(created_by),
        };
        let token = NewToken {
            id: id_of(&record.digest).to_owned(),
            token: format!("{TOKEN_PREFIX}{name}_{secret}"),
            expires_at: record.until_ms.map(Moment::from_millis),
        };
        if self.is_revoked(&token.id) {
            return Err(invalid(
                "token: this token was revoked permanently; supply a new one",
            ));
        }
        if request.replaces.contains(&token.id) {
            return Err(invalid("replaces: a token cannot replace itself"));
        }
        edits.push(Edit::put(token_key(name, &token.id), &record));
        Ok((edits, token))
    }

    /// The sessions that end first make way for a new one. Tokens do not.
    fn make_room(&self, name: &str, is_session: bool, now_ms: u64) -> Edited {
        let mut alike = self.tokens(name, now_ms);
        alike.retain(|one| one.session == is_session);
        alike.sort_by_key(|one| std::cmp::Reverse(one.expires_at));
        let surplus = alike.iter().skip(TOKENS_MAX - 1);
        match is_session || surplus.len() == 0 {
            true => Ok(surplus
                .map(|one| Edit::delete(token_key(name, &one.id)))
                .collect()),
            false => Err(NoAccess::new(
                Reason::WrongState,
                format!("{name} has reached the limit of {TOKENS_MAX} tokens; revoke one first"),
            )),
        }
    }

    pub fn revoke_token(&self, name: &str, id: &str) -> Edited {
        if let Some(edit) = self.revoke_session(name, id) {
            return Ok(vec![edit]);
        }
        self.token(name, id).ok_or_else(|| absent("token", id))?;
        Ok(vec![Edit::delete(token_key(name, id))])
    }

    /// Revokes a token, and all tokens that it created directly or indirectly. The token itself may already be gone.
    pub fn revoke_token_tree(&self, name: &str, id: &str) -> Edited {
        let is_descendant = |rest: &str| {
            let versions = self.versions::<TokenRecord>(&format!("{TOKENS}{rest}"));
            versions
                .iter()
                .flatten()
                .flat_map(|one| &one.created_by)
                .any(|ancestor| ancestor == id)
        };
        if !(self.token(name, id).is_some()
            || self.is_revoked(id)
            || self.names(TOKENS, "").any(is_descendant))
        {
            return Err(absent("token", id));
        }
        Ok(vec![
            Edit::delete(token_key(name, id)),
            Edit::put(format!("{REVOKED}{id}"), &true),
        ])
    }

    /// Keeps the records of an application that rotates its own token from growing without limit.
    fn shorten_lineage(&self, mut lineage: Vec<String>) -> Vec<String> {
        if lineage.len() > ANCESTORS_KEPT {
            let later = lineage.split_off(ANCESTORS_KEPT);
            let ids = self
                .names(TOKENS, "")
                .filter_map(|rest| rest.rsplit('/').next());
            let existing = std::collections::BTreeSet::from_iter(ids);
            lineage.extend(
                later
                    .into_iter()
                    .filter(|id| existing.contains(id.as_str())),
            );
        }
        lineage
    }

    /// Deletes some tokens that will never count again.
    pub fn clear_tokens(&self, now_ms: u64, count_max: usize) -> Vec<Edit> {
        let is_over = |rest: &&str| {
            let (user, _) = rest.split_once('/').unwrap_or_default();
            let versions = self.versions::<TokenRecord>(&format!("{TOKENS}{rest}"));
            (versions.iter().flatten()).any(|one| {
                one.until_ms.is_some_and(|until| until <= now_ms)
                    || one.created_by.iter().any(|id| self.is_revoked(id))
                    || Some(one.generation) != self.generation(user)
            })
        };
        let over = self.names(TOKENS, "").filter(is_over);
        over.map(|rest| Edit::delete(format!("{TOKENS}{rest}")))
            .chain(self.clear_session_lists(now_ms))
            .chain(self.clear_cookie_keys(now_ms))
            .take(count_max)
            .collect()
    }

    pub fn put_issuer(&self, name: &str, issuer: IssuerDefinition, author: Author<'_>) -> Edited {
        access::check_name(name)
            .and_then(|()| FieldFault::none_of(&issuer.faults()))
            .map_err(invalid)?;
        if let Some(given) = &issuer.jwks {
            jwt::keys(given).map_err(|why| invalid(format!("jwks: {why}")))?;
        }
        let was: Option<Option<String>> = self.issuer(name).map(|one| one.managed_by);
        if was.is_none() && self.issuer_count() >= ISSUERS_MAX {
            return Err(NoAccess::new(
                Reason::TooLarge,
                format!("the store has reached its limit of {ISSUERS_MAX} issuers"),
            ));
        }
        let record = IssuerRecord {
            issuer: Some(issuer),
            managed_by: manager(name, was.as_ref(), author)?,
        };
        bounded(Edit::put(format!("{ISSUERS}{name}"), &record))
    }

    pub fn remove_issuer(&self, name: &str) -> Edited {
        let key = format!("{ISSUERS}{name}");
        if self.versions::<IssuerRecord>(&key).is_empty() {
            return Err(absent("issuer", name));
        }
        Ok(vec![Edit::put(
            key,
            &IssuerRecord {
                issuer: None,
                managed_by: None,
            },
        )])
    }

    /// Nothing if they are the keys that the store has.
    pub fn put_keys(&self, of: &Trusted, keys: Vec<Jwk>) -> Edited {
        let (key, source) = (
            format!("{KEYS}{}", of.name),
            book::source(&of.issuer).to_owned(),
        );
        let record = KeysRecord { source, keys };
        match self.agreed::<KeysRecord>(&key).as_ref() == Some(&record) {
            true => Ok(Vec::new()),
            false => bounded(Edit::put(key, &record)),
        }
    }

    /// Refuses edits after which the store is closed and nobody who may grant can sign in. `editors` are the users of one who
    /// may grant now.
    pub fn check_not_locked_out(
        &self,
        edits: &[Edit],
        editors: &std::collections::BTreeSet<String>,
        now_ms: u64,
    ) -> Result<(), NoAccess> {
        let spares_editors = |edit: &Edit| match edit
            .key
            .strip_prefix(USERS)
            .or_else(|| crate::records::owner(&edit.key))
        {
            Some(user) => {
                !editors.contains(user) || (edit.value.is_some() && !edit.key.starts_with(USERS))
            }
            None => edit.key.starts_with(COOKIE_KEYS),
        };
        if edits.iter().all(spares_editors) {
            return Ok(());
        }
        let mut after = self.clone();
        for edit in edits {
            after.set(&edit.key, std::slice::from_ref(&edit.value));
        }
        if !after.is_closed()
            || after
                .names(USERS, "")
                .any(|name| after.can_grant(name, now_ms))
        {
            return Ok(());
        }
        let detail = "after this change, no user with `administration: Grant` could authenticate; first create a token or password for such a user";
        Err(NoAccess::new(Reason::WrongState, detail))
    }

    fn can_grant(&self, name: &str, now_ms: u64) -> bool {
        let has_keys =
            |issuer: &String| self.trusted(issuer).is_some_and(|one| !one.keys.is_empty());
        let has_issuer = |spec: &UserSpec| {
            spec.identities
                .iter()
                .any(|one| one.issuer.as_ref().is_some_and(has_keys))
        };
        self.of_users([name], Some(name), "").administration == Some(Administration::Grant)
            && (self
                .password_record(name)
                .is_some_and(|one| one.is_valid_at(now_ms))
                || self.tokens(name, now_ms).iter().any(|token| !token.session)
                || self
                    .account(name)
                    .is_some_and(|account| account.versions.iter().all(has_issuer)))
    }
}
