//! Who may ask for what. See docs/develop/access.md.
//!
//! | files | do |
//! |---|---|
//! | [`records`], [`book`], [`issuer_summary`], [`edits`] | users as they are stored, kept in memory and changed |
//! | [`sign_in`], [`jwt`], [`passwords`], [`known`], [`issuers`] | verify what is shown, which gives an [`actor`] |
//! | [`standing`], [`access`] | what an actor may do |
//! | [`claims`], [`explain`], [`local_keys`] | match JWTs to users, and track signing keys |
//! | [`key_space`], [`overlaps`], [`limits`] | keep identities and tenants apart |
//! | [`session`], [`sso`] | signed cookies, and single sign-on |
//! | [`audit`], [`counting`] | what was done |
//! | [`door`], this file | listeners and certificates |
//!
//! Before any of that, in a store whose nodes have certificates:
//!
//! | | clients | nodes of the region | nodes of other regions | administrators |
//! |---|---|---|---|---|
//! | probes | yes, also without the certificate that others must show | yes | yes | yes |
//! | state: status, links, members, metrics | yes | yes | yes | yes |
//! | data | yes | yes: handed on | no | yes |
//! | administration | users who may | yes: handed on | no | yes |
//! | links, copies of the state, writes for a home | no | yes | yes | no |
//! | the region's own: Raft, formation | no | yes | no | no |
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

mod access;
mod actor;
mod audit;
mod book;
mod claims;
mod closed_start;
mod counting;
mod door;
mod edits;
mod explain;
#[cfg(test)]
mod identity_tests;
mod issuer_summary;
mod issuers;
mod jwt;
mod key_space;
mod known;
mod limits;
mod local_keys;
mod overlaps;
mod passwords;
mod records;
mod session;
mod sign_in;
mod sso;
mod standing;

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use atoll_api::certificate::CertificateName;
use atoll_api::http::Reason;
use atoll_api::manifest::RegionName;
use atoll_api::openapi::Matter;
use atoll_client::tls::{TlsFault, TlsFaultKind};

pub use self::access::Access;
pub use self::actor::{Actor, NoAccess, Proof};
pub use self::audit::Deed;
pub use self::book::{Book, Trusted};
pub use self::door::{Arrival, Door, Guest, Pass};
pub use self::edits::{Author, Minting};
pub use self::issuers::fetch_keys;
pub use self::jwt::is_jwt;
pub use self::limits::ScopedLimit;
pub use self::records::{Edit, removal_in};
pub use self::session::{PublicKeys, Session, SessionList, check_cookie_size, cookie_secret};
pub use self::sign_in::{NotSignedIn, Shown};
pub use self::standing::Standing;
use atoll_node_host::tls::{Belonging, NodeTls, Side};

/// Who asks, by the way they came and the certificate that they showed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    /// Came by the listener of clients.
    Client {
        /// Showed a certificate, where clients must.
        is_known: bool,
    },
    /// A node of the store.
    Node { region: RegionName, node: String },
    /// An administrator of the store.
    Administrator { name: String },
    /// Somebody of another store under the same CA.
    OtherStore(CertificateName),
    /// Somebody with a certificate of the CA that does not say whose it is.
    Nobody,
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Caller::Client { .. } => f.write_str("a client"),
            Caller::Node { region, node } => write!(f, "node {node} of region {region}"),
            Caller::Administrator { name } => write!(f, "administrator {name}"),
            Caller::OtherStore(name) => name.fmt(f),
            Caller::Nobody => f.write_str("an unidentified caller"),
        }
    }
}

impl Caller {
    /// The region that its certificate names.
    pub fn region(&self) -> Option<atoll_core::RegionName> {
        match self {
            Caller::Node { region, .. } => Some(region.clone().into()),
            _ => None,
        }
    }

    /// Whether the caller may have what is asked for, of a node of `region`.
    pub fn may(&self, matter: Matter, tls: &Belonging<'_>) -> Result<(), Denied> {
        use Matter::{Administration, Data, Link, Probe, Region, State};
        let is_allowed = match (self, matter) {
            (Caller::OtherStore(_), _) => return Err(self.of_other_store(tls)),
            (Caller::Nobody, _) => return Err(nobody()),
            (Caller::Client { .. }, Probe) => true,
            (Caller::Client { is_known: false }, _) => return Err(unknown()),
            (Caller::Client { is_known: true }, State | Data) => true,
            (Caller::Client { .. }, Administration | Link | Region) => false,
            (Caller::Node { region, .. }, _) if region == tls.region => true,
            (Caller::Node { .. }, Probe | State | Link) => true,
            (Caller::Node { .. }, Data | Administration | Region) => false,
            (Caller::Administrator { .. }, Probe | State | Data | Administration) => true,
            (Caller::Administrator { .. }, Link | Region) => false,
        };
        if is_allowed {
            return Ok(());
        }
        Err(self.denied(matter, tls))
    }

    fn denied(&self, matter: Matter, tls: &Belonging<'_>) -> Denied {
        let detail = match (self, matter) {
            (Caller::Client { .. }, _) => {
                "this request requires an administrator; connect to node.listen with an administrator certificate \
                 (atoll://STORE/-/NAME), or authenticate on this port as a user with `administration`"
                    .to_owned()
            }
            (Caller::Administrator { .. }, _) => {
                format!("{self} may not act as a node; this request requires a node certificate")
            }
            _ => format!(
                "{self} may not send this request to a node of region {}; check the address, or the region in the certificate",
                tls.region
            ),
        };
        Denied {
            reason: Reason::Forbidden,
            kind: TlsFaultKind::OtherRegion,
            detail,
        }
    }

    fn of_other_store(&self, tls: &Belonging<'_>) -> Denied {
        let detail = format!(
            "this node belongs to store {}, but the certificate identifies {self}; check the address, or the store in \
             the certificate",
            tls.store
        );
        Denied {
            reason: Reason::Forbidden,
            kind: TlsFaultKind::OtherStore,
            detail,
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn nobody() -> Denied {
    Denied {
        reason: Reason::Forbidden,
        kind: TlsFaultKind::NoName,
        detail: "the certificate has no Atoll identity; issue it with one URI as subject alternative name: \
         atoll://STORE/REGION/NODE for a node, or atoll://STORE/-/NAME for an administrator"
            .to_owned(),
    }
}

fn unknown() -> Denied {
    Denied {
        reason: Reason::Unauthorized,
        kind: TlsFaultKind::NoCertificate,
        detail: "this node requires a client certificate; pass --cert and --key".to_owned(),
    }
}

/// Why not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Denied {
    pub reason: Reason,
    pub(crate) kind: TlsFaultKind,
    pub detail: String,
}

impl Denied {
    /// Notes here that a caller was refused, when it came with a certificate.
    pub fn note(&self, caller: &Caller, tls: &NodeTls) {
        if !matches!(caller, Caller::Client { .. }) {
            let fault = TlsFault {
                kind: self.kind,
                detail: self.detail.clone(),
            };
            tls.refused(Side::Accepting, &caller.to_string(), &fault);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_api::certificate::StoreId;

    use super::*;

    const MATTERS: [Matter; 6] = [
        Matter::Probe,
        Matter::State,
        Matter::Data,
        Matter::Administration,
        Matter::Link,
        Matter::Region,
    ];

    fn node(region: &str) -> Caller {
        Caller::Node {
            region: region.parse().unwrap(),
            node: "n".into(),
        }
    }

    /// The table at the top of the file.
    #[test]
    fn everybody_may_have_what_the_table_says() {
        let region: RegionName = "eu".parse().unwrap();
        let store = StoreId(7);
        let belonging = Belonging {
            store,
            region: &region,
        };
        let foreign = CertificateName::node(StoreId(8), "eu".parse().unwrap(), "eu-0");
        let administrator = Caller::Administrator { name: "ada".into() };
        for (caller, expected) in [
            (Caller::Client { is_known: true }, "yyynnn"),
            (Caller::Client { is_known: false }, "ynnnnn"),
            (node("eu"), "yyyyyy"),
            (node("us"), "yynnyn"),
            (administrator, "yyyynn"),
            (Caller::OtherStore(foreign), "nnnnnn"),
            (Caller::Nobody, "nnnnnn"),
        ] {
            let may = |matter: &Matter| match caller.may(*matter, &belonging) {
                Ok(()) => 'y',
                Err(_) => 'n',
            };
            let found: String = MATTERS.iter().map(may).collect();
            assert_eq!(found, expected, "{caller}");
        }
    }
}
