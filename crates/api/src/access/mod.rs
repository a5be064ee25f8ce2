//! Who may do what: users and issuers, as manifests declare them and as `/v1/access` takes and shows them.

mod binding;
mod explanation;
mod issuer;
mod issuer_definition;
mod requests;
mod sso;
mod supplied_token;
mod user;

pub use self::binding::Binding;
pub use self::explanation::{ExplainRequest, JwtExplanation};
pub use self::issuer::{Issuer, IssuerList, IssuerStatus};
pub use self::issuer_definition::{IssuerDefinition, StoredIssuer, StoredIssuers};
pub use self::requests::{
    AccessChange, AccessState, AccessStatus, AnonymousUse, Me, NewPassword, NewToken, Refusal,
    SignIn, Token, TokenRequest, User, UserList,
};
pub use self::sso::{SsoAttempt, SsoCallback, SsoClient, SsoIssuers, SsoRequest};
pub use self::supplied_token::secret_of_token;
pub use self::user::{
    Administration, Identity, Limits, Permission, UserSpec, Verb, check_name, check_permissions,
    rights_of,
};

/// The user whose rights those have who show no credentials.
pub const ANONYMOUS: &str = "anonymous";
/// What a token begins with.
pub const TOKEN_PREFIX: &str = "atoll_";
/// Of users that are not removed.
pub const USERS_MAX: usize = 20_000;
/// Of one user; and as many sessions.
pub const TOKENS_MAX: usize = 64;
/// Of the JSON of a user or an issuer.
pub const RECORD_BYTES_MAX: usize = 64 << 10;

/// What is wrong with one field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {message}")]
pub struct FieldFault {
    /// Such as `permissions[0].keys`.
    pub field: String,
    /// What is wrong, and what to do.
    pub message: String,
}

impl FieldFault {
    /// Of both.
    pub fn new(field: impl Into<String>, message: impl Into<String>) -> FieldFault {
        FieldFault {
            field: field.into(),
            message: message.into(),
        }
    }

    /// All of them in one line, if there are any.
    ///
    /// # Errors
    /// That line.
    pub fn none_of(faults: &[FieldFault]) -> Result<(), String> {
        let lines = Vec::from_iter(faults.iter().map(ToString::to_string));
        lines
            .is_empty()
            .then_some(())
            .ok_or_else(|| lines.join("; "))
    }
}
