//! Explains to an administrator why a JWT or a user does not work as expected. Pure.

use atoll_api::access::{JwtExplanation, UserSpec};

use crate::actor::{JwtProof, Proof};
use crate::book::{Book, Trusted};
use crate::jwt;

const MISMATCHES_MAX: usize = 1000;

impl Book {
    /// Uses the same verification and matching as authentication.
    pub fn explain(&self, token: &str, now_ms: u64) -> JwtExplanation {
        let mut explanation = JwtExplanation::default();
        explanation.claims = jwt::unverified_claims(token);
        let proof = match jwt::verify(token, &self.all_trusted(), now_ms) {
            Ok(proof) => proof,
            Err(fault) => {
                explanation.problem = Some(format!("the JWT {}", fault.why));
                return explanation;
            }
        };
        if let Some(trusted) = self.trusted(&proof.issuer) {
            explanation.mismatches = self
                .identified_users()
                .into_iter()
                .filter_map(|user| {
                    Some((user.to_owned(), self.mismatches(user, &proof, &trusted)?))
                })
                .take(MISMATCHES_MAX)
                .collect();
            explanation.issuer = Some(trusted.name);
        }
        match self.standing(&Proof::Jwt(Box::new(proof))) {
            Ok(standing) => {
                explanation.caller = Some(standing.shown(self.is_closed()));
                explanation.problem = standing.unmatched.map(|error| error.detail);
            }
            Err(error) => explanation.problem = Some(error.detail),
        }
        explanation
    }

    /// One reason for each identity of the first version that does not match. `None` if the user matches.
    fn mismatches(&self, user: &str, proof: &JwtProof, by: &Trusted) -> Option<Vec<String>> {
        let account = self.account(user)?;
        let mut reasons = account.versions.iter().find_map(|spec| {
            let identities = spec.identities.iter();
            identities
                .map(|identity| proof.mismatch(&by.issuer, identity))
                .collect::<Option<Vec<String>>>()
        })?;
        if account.versions.len() > 1 {
            reasons.push("the user has concurrent versions, and all of them must match".to_owned());
        }
        Some(reasons)
    }

    /// References that have no effect. They are not errors, because users and issuers may be declared in any order.
    pub(crate) fn warnings(&self, spec: &UserSpec) -> Vec<String> {
        let roles = spec
            .roles
            .iter()
            .filter(|role| self.account(role).is_none());
        let issuers = spec
            .identities
            .iter()
            .filter_map(|identity| identity.issuer.as_deref());
        let issuers = issuers.filter(|issuer| self.issuer_versions(issuer).is_empty());
        roles
            .map(|role| format!("the role {role} does not exist, and grants nothing"))
            .chain(
                issuers.map(|issuer| {
                    format!("the issuer {issuer} does not exist, and matches no JWT")
                }),
            )
            .collect()
    }
}
