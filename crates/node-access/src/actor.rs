//! Who asks, once what they showed is verified.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use atoll_api::http::Reason;

use crate::standing::Standing;

/// What was verified, without any secret. Any node can tell from it, and from its own records, what may be done now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Proof {
    /// Nobody was asked who they are. Nothing is allowed, also in an open store.
    Nobody,
    Anonymous,
    /// The store itself.
    Node,
    /// By a certificate of the store's CA.
    Administrator {
        name: String,
    },
    Token {
        user: String,
        id: String,
    },
    /// `stamp` changes with the password.
    Password {
        user: String,
        stamp: String,
    },
    Jwt(Box<JwtProof>),
    /// A signed cookie.
    Session(Box<crate::Session>),
    /// The names in a client's certificate.
    Certificate {
        names: Vec<String>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JwtProof {
    pub(crate) issuer: String,
    /// Of the key that signed, and of what was demanded.
    pub(crate) stamp: String,
    pub(crate) subject: String,
    pub(crate) claims: BTreeMap<String, Vec<String>>,
    pub(crate) until_ms: u64,
}

/// Why not.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{detail}")]
pub struct NoAccess {
    pub reason: Reason,
    pub detail: String,
    /// In seconds.
    pub retry_after: Option<u32>,
    /// Whether a credential has reached its expiry, so that a renewed one would work.
    pub is_expired: bool,
}

impl NoAccess {
    pub fn new(reason: Reason, detail: impl Into<String>) -> NoAccess {
        NoAccess {
            reason,
            detail: detail.into(),
            retry_after: None,
            is_expired: false,
        }
    }

    pub fn unauthorized(detail: impl Into<String>) -> NoAccess {
        NoAccess::new(Reason::Unauthorized, detail)
    }

    pub(crate) fn too_many(seconds: u32, detail: impl Into<String>) -> NoAccess {
        NoAccess {
            retry_after: Some(seconds),
            ..NoAccess::new(Reason::TooManyRequests, detail)
        }
    }
}

pub(crate) type Judged = Result<Arc<Standing>, NoAccess>;

/// A proof at one node, which remembers what that came to.
#[derive(Clone)]
pub struct Actor(Arc<Shared>);

struct Shared {
    proof: Arc<Proof>,
    carried: OnceLock<Bytes>,
    /// The scoped limits that have counted the request, if this actor belongs to one request.
    meter: Option<Mutex<Vec<String>>>,
    /// With the revision of the book.
    judged: Mutex<Option<(u64, Judged)>>,
}

impl Actor {
    pub fn new(proof: Proof) -> Actor {
        Actor(Arc::new(Shared {
            proof: Arc::new(proof),
            meter: None,
            carried: OnceLock::new(),
            judged: Mutex::default(),
        }))
    }

    /// The same caller for one request, whose permission checks also enforce [scoped limits](crate::ScopedLimit).
    #[must_use]
    pub fn metered(&self) -> Actor {
        Actor(Arc::new(Shared {
            proof: Arc::clone(&self.0.proof),
            meter: Some(Mutex::default()),
            carried: OnceLock::from(self.carried()),
            judged: Mutex::new(crate::lock(&self.0.judged).clone()),
        }))
    }

    pub fn is_metered(&self) -> bool {
        self.0.meter.is_some()
    }

    pub(crate) fn meter(&self) -> Option<&Mutex<Vec<String>>> {
        self.0.meter.as_ref()
    }

    pub fn proof(&self) -> &Proof {
        &self.0.proof
    }

    /// The proof as it goes to another node. That of a caller without credentials is empty, as from versions without users.
    pub fn carried(&self) -> Bytes {
        let write = || match self.proof() {
            Proof::Anonymous => Bytes::new(),
            proof => serde_json::to_vec(proof).expect("a proof is JSON").into(),
        };
        self.0.carried.get_or_init(write).clone()
    }

    pub(crate) fn judged(&self, revision: u64, judge: impl FnOnce() -> Judged) -> Judged {
        let mut known = self.0.judged.lock().unwrap_or_else(PoisonError::into_inner);
        known.take_if(|(of, _)| *of != revision);
        known.get_or_insert_with(|| (revision, judge())).1.clone()
    }
}
