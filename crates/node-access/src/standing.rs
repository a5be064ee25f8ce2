//! What a proof comes to by the records. Pure.
//!
//! A right holds when every version that stands gives it. A grant and a concurrent removal are two versions, so the answer is
//! no in every region, in whatever order they arrive.

use std::collections::BTreeSet;

use atoll_api::access::{ANONYMOUS, Administration, Identity, Me, UserSpec, rights_of};
use atoll_api::http::Reason;
use atoll_core::permission::{Rights, Verb};

use crate::actor::{JwtProof, NoAccess, Proof};
use crate::book::{Account, Book, handle};
use crate::limits::{self, ScopedLimit};
use crate::records::digest;

/// Grants that a refusal names.
const NAMED_MAX: usize = 8;
const SIGN_IN: &str = "send a token as `Authorization: Bearer`, or a user name and password with Basic authentication";

/// What somebody may do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Standing {
    /// The subject; `None` without credentials.
    pub name: Option<String>,
    /// The name of the issuer of a JWT. A subject is unique only within its issuer.
    pub issuer: Option<String>,
    /// How they signed in, as metrics say it.
    pub by: &'static str,
    /// The users that they are, and the roles of these.
    pub users: BTreeSet<String>,
    pub rights: Rights,
    pub administration: Option<Administration>,
    pub until_ms: Option<u64>,
    /// The expiry of the token, password or JWT, also behind a cookie. Credentials that the caller creates expire no later.
    pub credential_until_ms: Option<u64>,
    /// The IDs of the tokens that led to the caller's token, oldest first, followed by that token's ID. Also set behind a cookie.
    pub lineage: Vec<String>,
    /// The limit for all requests.
    pub requests_per_second: Option<u32>,
    /// Further limits of a caller who matches several users.
    pub scoped_limits: Vec<ScopedLimit>,
    /// Set if a valid JWT matches no user. The caller is then anonymous, and gets this error for anything that is not public.
    pub unmatched: Option<NoAccess>,
}

impl Book {
    /// As in a closed store, and whatever the time.
    pub fn standing(&self, proof: &Proof) -> Result<Standing, NoAccess> {
        let whole = |name: &str| Standing {
            name: Some(name.to_owned()),
            by: "certificate",
            rights: Rights::all(),
            administration: Some(Administration::Grant),
            ..Standing::default()
        };
        match proof {
            Proof::Nobody => Err(NoAccess::unauthorized(SIGN_IN)),
            Proof::Node => Ok(whole("the store")),
            Proof::Administrator { name } => Ok(whole(&format!("administrator {name}"))),
            Proof::Anonymous if self.account(ANONYMOUS).is_none() => Err(NoAccess::unauthorized(
                format!("this store requires authentication; {SIGN_IN}"),
            )),
            Proof::Anonymous => Ok(Standing {
                administration: None,
                ..self.of_users([ANONYMOUS], None, "anonymous")
            }),
            Proof::Token { user, id } => self.of_token(user, id),
            Proof::Password { user, stamp } => match self.password_record(user) {
                Some(record) if digest(&record.hash) == *stamp => Ok(Standing {
                    until_ms: record.until_ms,
                    credential_until_ms: record.until_ms,
                    ..self.of_users([&**user], Some(user), "password")
                }),
                _ => Err(NoAccess::unauthorized(
                    "the password was changed, or the user was removed; authenticate again",
                )),
            },
            Proof::Jwt(jwt) => self.of_jwt(jwt),
            Proof::Session(session) => self.of_session(session),
            Proof::Certificate { names } => {
                let of_name = |name: &String| {
                    let shown = Identity {
                        certificate: Some(name.clone()),
                        ..Identity::default()
                    };
                    let users = self.known_by(std::slice::from_ref(&shown), |one| *one == shown);
                    let standings = users
                        .into_iter()
                        .filter_map(|user| self.of_user(user, Some(name), true));
                    Vec::from_iter(standings.map(|standing| Standing {
                        name: Some(name.clone()),
                        by: "certificate",
                        ..standing
                    }))
                };
                // A certificate may only be what lets a client connect.
                let standing = self.combine(names.iter().flat_map(of_name).collect());
                standing.map_or_else(|| self.standing(&Proof::Anonymous), Ok)
            }
        }
    }

    fn of_token(&self, user: &str, id: &str) -> Result<Standing, NoAccess> {
        let record = self.token(user, id).ok_or_else(unknown_token)?;
        let standing = match &record.rests_on {
            Some(proof) => Standing {
                by: "cookie",
                ..self.standing(proof)?
            },
            None => Standing {
                credential_until_ms: record.until_ms,
                lineage: record
                    .created_by
                    .iter()
                    .cloned()
                    .chain([id.to_owned()])
                    .collect(),
                ..self.of_users([user], Some(user), "token")
            },
        };
        let until_ms = standing.until_ms.into_iter().chain(record.until_ms).min();
        Ok(Standing {
            until_ms,
            ..standing
        })
    }

    fn of_jwt(&self, jwt: &JwtProof) -> Result<Standing, NoAccess> {
        let trusted = self.trusted(&jwt.issuer).filter(|one| {
            one.keys
                .iter()
                .any(|key| key.stamp(&one.issuer) == jwt.stamp)
        });
        let trusted = trusted.ok_or_else(|| {
            NoAccess::unauthorized(
                "the JWT's signing key or issuer is no longer trusted; get a new JWT",
            )
        })?;
        let name = self.name_of_subject(&trusted.issuer, &jwt.subject)?;
        let account = jwt.service_account(&trusted.issuer);
        let of_issuer = Identity {
            issuer: Some(jwt.issuer.clone()),
            ..Identity::default()
        };
        let mut shown = Vec::from_iter(account.iter().map(|name| Identity {
            service_account: Some(name.clone()),
            ..Identity::default()
        }));
        for (claim, values) in &jwt.claims {
            shown.extend(values.iter().map(|value| Identity {
                claims: [(claim.clone(), value.clone())].into(),
                ..of_issuer.clone()
            }));
        }
        shown.push(of_issuer);
        let users = self.known_by(&shown, |one| jwt.mismatch(&trusted.issuer, one).is_none());
        if users.is_empty() {
            let detail = format!(
                "the JWT is valid, but no user has subject {:?} of issuer {} as an identity; ask an administrator to add the identity to a user",
                jwt.subject, jwt.issuer
            );
            let error = NoAccess::new(Reason::Forbidden, detail);
            let anonymous = self
                .standing(&Proof::Anonymous)
                .map_err(|_| error.clone())?;
            return Ok(Standing {
                until_ms: Some(jwt.until_ms),
                unmatched: Some(error),
                ..anonymous
            });
        }
        Ok(Standing {
            until_ms: Some(jwt.until_ms),
            credential_until_ms: Some(jwt.until_ms),
            issuer: Some(jwt.issuer.clone()),
            ..self.of_users(users, Some(&name), "jwt")
        })
    }

    /// The users of which every version has an identity that `fits`. `shown` finds them.
    fn known_by(&self, shown: &[Identity], fits: impl Fn(&Identity) -> bool) -> BTreeSet<&str> {
        let is_known = |account: Account| {
            account
                .versions
                .iter()
                .all(|spec| spec.identities.iter().any(&fits))
        };
        let found = BTreeSet::from_iter(
            shown
                .iter()
                .flat_map(|one| self.identified_by(&handle(one))),
        );
        found
            .into_iter()
            .filter(|name| self.account(name).is_some_and(is_known))
            .collect()
    }

    /// Who is several users has the rights of all.
    pub fn of_users<'a>(
        &self,
        users: impl IntoIterator<Item = &'a str>,
        subject: Option<&str>,
        by: &'static str,
    ) -> Standing {
        let all = users
            .into_iter()
            .filter_map(|name| self.of_user(name, subject, true));
        Standing {
            name: subject.map(str::to_owned),
            by,
            ..self.combine(all.collect()).unwrap_or_default()
        }
    }

    /// The permissions of all these users, and those of `anonymous`.
    fn combine(&self, users: Vec<Standing>) -> Option<Standing> {
        let (requests_per_second, scoped_limits) = limits::combine(&users);
        let all = users.into_iter().reduce(Standing::or)?;
        let public = self.of_user(ANONYMOUS, None, true).unwrap_or_default();
        Some(Standing {
            rights: all.rights.join(public.rights),
            requests_per_second,
            scoped_limits,
            ..all
        })
    }

    pub(crate) fn of_user(
        &self,
        name: &str,
        subject: Option<&str>,
        with_roles: bool,
    ) -> Option<Standing> {
        let of_version = |spec: &UserSpec| {
            let own = Standing {
                users: [name.to_owned()].into(),
                rights: rights_of(&spec.permissions, subject),
                administration: spec.administration,
                requests_per_second: spec.limits.map(|limits| limits.requests_per_second),
                ..Standing::default()
            };
            let roles = spec.roles.iter().filter(|_| with_roles);
            roles
                .filter_map(|role| self.of_user(role, subject, false))
                .fold(own, Standing::or)
        };
        self.account(name)?
            .versions
            .iter()
            .map(of_version)
            .reduce(|one, other| one.and(&other))
    }
}

pub(crate) fn unknown_token() -> NoAccess {
    NoAccess::unauthorized(
        "the token is invalid or revoked, or has not replicated to this region yet; request a new token",
    )
}

impl Standing {
    /// What either gives. Of limits, the lowest holds.
    fn or(self, other: Standing) -> Standing {
        Standing {
            users: &self.users | &other.users,
            administration: self.administration.max(other.administration),
            requests_per_second: self
                .requests_per_second
                .into_iter()
                .chain(other.requests_per_second)
                .min(),
            rights: self.rights.join(other.rights),
            ..self
        }
    }

    /// What both give.
    fn and(self, other: &Standing) -> Standing {
        Standing {
            users: &self.users & &other.users,
            administration: self.administration.min(other.administration),
            requests_per_second: self
                .requests_per_second
                .into_iter()
                .chain(other.requests_per_second)
                .min(),
            rights: self.rights.meet(&other.rights),
            ..self
        }
    }

    /// Whether it gives all that another one did.
    pub fn covers(&self, other: &Standing) -> bool {
        self.administration >= other.administration && self.rights.lacks(&other.rights).is_none()
    }

    /// The caller in the audit log: `ISSUER#SUBJECT` for a JWT, and otherwise the name. `None` without credentials.
    pub fn principal(&self) -> Option<String> {
        let name = self.name.as_ref()?;
        Some(match &self.issuer {
            Some(issuer) => format!("{issuer}#{name}"),
            None => name.clone(),
        })
    }

    /// What people call them.
    pub fn who(&self) -> &str {
        self.name.as_deref().unwrap_or(ANONYMOUS)
    }

    /// Refuses what may not be done with all keys that begin with `keys`. It says the same whether the collection is there or not.
    pub fn check(&self, verb: Verb, collection: &str, keys: &str) -> Result<(), NoAccess> {
        if self.rights.allows(verb, collection, keys) {
            return Ok(());
        }
        let mut grants = self.rights.grants().iter();
        Err(self.refusal(
            &match grants.any(|grant| grant.allows(verb, collection, &grant.keys)) {
                true => format!("{verb} these keys of {collection}"),
                false => format!("{verb} in {collection}"),
            },
        ))
    }

    pub fn check_administers(&self, needed: Administration) -> Result<(), NoAccess> {
        match self.administration >= Some(needed) {
            true => Ok(()),
            false => Err(self.refusal(&format!(
                "perform this operation, which requires `administration: {needed:?}`"
            ))),
        }
    }

    /// Says what may be done instead; to those without credentials, that they are to sign in.
    pub fn refusal(&self, what: &str) -> NoAccess {
        if let Some(error) = &self.unmatched {
            return error.clone();
        }
        let Some(name) = &self.name else {
            return NoAccess::unauthorized(format!(
                "authentication is required to {what}; {SIGN_IN}"
            ));
        };
        let grants = self.rights.grants();
        let mut named = Vec::from_iter(grants.iter().take(NAMED_MAX).map(ToString::to_string));
        named.extend((grants.len() > NAMED_MAX).then(|| "and more (see /v1/access/me)".to_owned()));
        let instead = match named.is_empty() {
            true => "the user has no data permissions".to_owned(),
            false => format!("the user may {}", named.join(", ")),
        };
        NoAccess::new(
            Reason::Forbidden,
            format!("{name} may not {what}; {instead}"),
        )
    }

    pub fn shown(&self, is_closed: bool) -> Me {
        let mut me = Me::default();
        me.name.clone_from(&self.name);
        self.by.clone_into(&mut me.by);
        me.users = self.users.iter().cloned().collect();
        me.permissions = self.rights.grants().iter().map(Into::into).collect();
        (me.administration, me.closed) = (self.administration, is_closed);
        me
    }
}
