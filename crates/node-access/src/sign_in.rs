//! From what was shown to who it is.

use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;

use atoll_api::access::TOKEN_PREFIX;

use crate::actor::{Actor, NoAccess, Proof};
use crate::edits::id_of;
use crate::known::Fingerprint;
use crate::passwords::Attempt;
use crate::records::digest;
use crate::standing::unknown_token;
use crate::{Access, jwt, session};

/// What somebody shows.
#[derive(Clone, Copy)]
pub enum Shown<'a> {
    /// The header `Authorization`.
    Header(&'a [u8]),
    /// A token or a JWT.
    Secret(&'a str),
    /// A token or a JWT is taken for a password, whatever the name.
    Password { user: &'a str, password: &'a str },
}

/// Why somebody is not signed in.
pub struct NotSignedIn {
    pub refusal: NoAccess,
    /// The issuer that may have a key which the store does not know yet.
    pub lacks_key_of: Option<String>,
    /// Whether newer user records could not change the outcome.
    pub is_final: bool,
}

impl From<NoAccess> for NotSignedIn {
    fn from(refusal: NoAccess) -> NotSignedIn {
        NotSignedIn {
            refusal,
            lacks_key_of: None,
            is_final: false,
        }
    }
}

/// The same, taken apart.
struct Credentials {
    user: Option<String>,
    secret: String,
}

impl Shown<'_> {
    fn read(self) -> Result<Credentials, NoAccess> {
        let (user, secret) = match self {
            Shown::Secret(secret) => (None, secret),
            Shown::Password { user, password } => {
                (Some(user.trim().to_ascii_lowercase()), password)
            }
            Shown::Header(header) => return read_header(header),
        };
        Ok(Credentials {
            user,
            secret: secret.to_owned(),
        })
    }

    /// The token, JWT or password.
    pub fn secret(self) -> Result<String, NoAccess> {
        Ok(self.read()?.secret)
    }

    /// Whether it is a token of some store, and so not meant for a proxy.
    pub fn is_token(self) -> bool {
        self.read()
            .is_ok_and(|read| read.secret.starts_with(TOKEN_PREFIX))
    }

    /// The text of a signed cookie, which may be invalid.
    pub fn signed_cookie(self) -> Option<String> {
        self.secret()
            .ok()
            .filter(|secret| secret.starts_with(session::PREFIX))
    }

    /// How it signs in, as metrics say it.
    pub fn by(self) -> &'static str {
        match self.read() {
            Ok(read) if read.secret.starts_with(session::PREFIX) => "cookie",
            Ok(read) if jwt::is_jwt(&read.secret) => "jwt",
            Ok(read) if read.user.is_some() && !read.secret.starts_with(TOKEN_PREFIX) => "password",
            _ => "token",
        }
    }
}

fn read_header(header: &[u8]) -> Result<Credentials, NoAccess> {
    let unreadable = || {
        NoAccess::unauthorized(
            "invalid Authorization header: expected `Bearer TOKEN`, or `Basic` with USER:PASSWORD in base64",
        )
    };
    let (scheme, rest) = str::from_utf8(header)
        .ok()
        .and_then(|text| text.split_once(' '))
        .ok_or_else(unreadable)?;
    if scheme.eq_ignore_ascii_case("bearer") {
        return Shown::Secret(rest.trim()).read();
    }
    let pair = STANDARD_PAD_INDIFFERENT
        .decode(rest.trim())
        .ok()
        .filter(|_| scheme.eq_ignore_ascii_case("basic"));
    // Older clients send Latin-1.
    let pair = String::from_utf8(pair.ok_or_else(unreadable)?).unwrap_or_else(|other| {
        other
            .as_bytes()
            .iter()
            .map(|byte| char::from(*byte))
            .collect()
    });
    let (user, password) = pair.split_once(':').ok_or_else(unreadable)?;
    Shown::Password { user, password }.read()
}

impl Access {
    fn fingerprint(&self, shown: Shown<'_>) -> Fingerprint {
        match shown {
            Shown::Header(header) => self.known.fingerprint(b'h', header),
            Shown::Secret(secret) => self.known.fingerprint(b's', secret.as_bytes()),
            Shown::Password { user, password } => self
                .known
                .fingerprint(b'p', format!("{user:?}{password}").as_bytes()),
        }
    }

    /// Who has shown this before, if it still counts.
    pub fn recognise(&self, shown: Shown<'_>, from: Option<IpAddr>) -> Option<Actor> {
        let actor = self.known.get(&self.fingerprint(shown))?;
        if let Proof::Password { user, .. } = actor.proof() {
            self.passwords.admit(Attempt { from, user }).ok()?;
        }
        self.own_standing(&actor).is_ok().then_some(actor)
    }

    /// Verifies what was shown, and remembers it.
    pub async fn verify(
        &self,
        shown: Shown<'_>,
        from: Option<IpAddr>,
    ) -> Result<Actor, NotSignedIn> {
        let (Credentials { user, secret }, fingerprint) = (shown.read()?, self.fingerprint(shown));
        let proof = match (secret.strip_prefix(TOKEN_PREFIX), user) {
            _ if secret.starts_with(session::PREFIX) => self.verify_session(&secret)?,
            (Some(token), _) => self.verify_token(token)?,
            (None, _) if jwt::is_jwt(&secret) => {
                let issuers = self.book().all_trusted();
                let verified =
                    jwt::verify(&secret, &issuers, self.clock.wall_ms()).map_err(|fault| {
                        NotSignedIn {
                            refusal: NoAccess::unauthorized(format!("the JWT {}", fault.why)),
                            lacks_key_of: fault.lacks_key_of,
                            is_final: false,
                        }
                    });
                Proof::Jwt(Box::new(verified?))
            }
            (None, Some(user)) => {
                self.verify_password(Attempt { from, user: &user }, fingerprint, &secret)
                    .await?
            }
            (None, None) => {
                return Err(NoAccess::unauthorized(
                    "the credential is neither a token (prefix atoll_) nor a JWT",
                )
                .into());
            }
        };
        let actor = Actor::new(proof);
        if let Err(refusal) = self.own_standing(&actor) {
            let book = self.book();
            return Err(NotSignedIn {
                is_final: matches!(actor.proof(), Proof::Session(session) if refusal.is_expired || book.is_logged_out(session)),
                lacks_key_of: book.issuer_of_unknown_key(actor.proof()),
                refusal,
            });
        }
        Ok(self.known.insert(fingerprint, actor))
    }

    /// The existing user that a password or token claims to belong to. An unknown name could be a misplaced password.
    pub fn claimed_user(&self, shown: Shown<'_>) -> Option<String> {
        let Credentials { user, secret } = shown.read().ok()?;
        let name = match secret.strip_prefix(TOKEN_PREFIX) {
            Some(token) => token.rsplit_once('_')?.0.to_owned(),
            None => user.filter(|_| !jwt::is_jwt(&secret))?,
        };
        self.book().account(&name)?;
        Some(name)
    }

    /// Like [`Access::claimed_user`], but also names the subject of a valid JWT that matches no user.
    pub fn login_name(&self, shown: Shown<'_>) -> Option<String> {
        let secret = shown.secret().ok()?;
        if !jwt::is_jwt(&secret) {
            return self.claimed_user(shown);
        }
        let issuers = self.book().all_trusted();
        let proof = jwt::verify(&secret, &issuers, self.clock.wall_ms()).ok()?;
        let trusted = issuers.iter().find(|one| one.name == proof.issuer)?;
        Some(format!(
            "{}#{}{}",
            proof.issuer,
            trusted.issuer.prefix(),
            proof.subject
        ))
    }

    fn verify_session(&self, cookie: &str) -> Result<Proof, NoAccess> {
        let session = self.book().verify_cookie(cookie).ok_or_else(|| {
            NoAccess::unauthorized("the cookie has no valid signature; authenticate again")
        })?;
        Ok(Proof::Session(Box::new(session)))
    }

    fn verify_token(&self, token: &str) -> Result<Proof, NoAccess> {
        let (user, secret) = token.rsplit_once('_').ok_or_else(unknown_token)?;
        // Digests are compared, so the time that this takes tells nothing of a secret.
        let digest = digest(secret);
        let id = id_of(&digest).to_owned();
        self.book()
            .token(user, &id)
            .filter(|record| record.digest == digest)
            .ok_or_else(unknown_token)?;
        Ok(Proof::Token {
            user: user.to_owned(),
            id,
        })
    }

    async fn verify_password(
        &self,
        attempt: Attempt<'_>,
        shown: Fingerprint,
        password: &str,
    ) -> Result<Proof, NoAccess> {
        let wrong = || NoAccess::unauthorized("incorrect user name or password");
        let hash = self.book().password(attempt.user);
        let stamp = hash.as_deref().map(digest);
        // An open store may get the passwords that a proxy asks for.
        if hash.is_none() && !self.is_closed() {
            return Err(wrong());
        }
        // Only those who wait for the same hash share its answer.
        let shared = self.known.fingerprint(
            b'w',
            &[&shown[..], stamp.as_deref().unwrap_or_default().as_bytes()].concat(),
        );
        let is_right = self
            .passwords
            .verify(attempt, shared, password, hash)
            .await?;
        Ok(Proof::Password {
            user: attempt.user.to_owned(),
            stamp: stamp.filter(|_| is_right).ok_or_else(wrong)?,
        })
    }

    /// Whom another node of the store has verified.
    pub fn vouched_for(&self, carried: &[u8]) -> Actor {
        if carried.is_empty() {
            return self.anonymous.clone();
        }
        let fingerprint = self.known.fingerprint(b'n', carried);
        self.known.get(&fingerprint).unwrap_or_else(|| {
            let proof = serde_json::from_slice(carried).unwrap_or(Proof::Nobody);
            self.known.insert(fingerprint, Actor::new(proof))
        })
    }

    /// A password as it is stored.
    pub async fn hash(&self, password: String) -> Result<String, NoAccess> {
        self.passwords.hash(password).await
    }
}
