//! Rate limits of a caller who matches several users.
//!
//! Any tenant can declare a user that matches everybody. That user's limit must not affect requests outside its permissions.

use atoll_core::permission::{Rights, Verb};

use crate::access::Access;
use crate::actor::{Actor, NoAccess};
use crate::lock;
use crate::standing::Standing;

/// One user's limit, which applies to the requests that this user permits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScopedLimit {
    /// The user and its roles.
    users: String,
    rights: Rights,
    per_second: u32,
}

/// Returns the limit for all requests, and the stricter limits for some requests.
pub(crate) fn combine(users: &[Standing]) -> (Option<u32>, Vec<ScopedLimit>) {
    let limits = users.iter().map(|user| user.requests_per_second);
    let highest = limits.reduce(|one, other| Some(one?.max(other?))).flatten();
    let store_wide = users
        .iter()
        .filter(|user| is_store_wide(user))
        .filter_map(|user| user.requests_per_second);
    let overall = store_wide.chain(highest).min();
    let scoped = users.iter().filter_map(|user| {
        let per_second = user.requests_per_second?;
        overall
            .is_none_or(|overall| per_second < overall)
            .then(|| ScopedLimit {
                users: Vec::from_iter(user.users.iter().map(String::as_str)).join(" "),
                rights: user.rights.clone(),
                per_second,
            })
    });
    (overall, scoped.collect())
}

/// Administrators, and users that exist only to impose a limit. The names of tenants' users contain a dot.
fn is_store_wide(user: &Standing) -> bool {
    user.administration.is_some()
        || (user.rights.grants().is_empty() && !user.users.iter().any(|name| name.contains('.')))
}

impl Access {
    /// Counts a request against the caller's overall limit.
    pub fn admit(&self, standing: &Standing) -> Result<(), NoAccess> {
        standing
            .requests_per_second
            .map_or(Ok(()), |limit| self.count_request(standing, "", limit))
    }

    /// Counts a request whose keys are unknown against the limits that cover all keys that the caller could mean.
    pub fn admit_to_collection(
        &self,
        actor: &Actor,
        verb: Verb,
        collection: &str,
    ) -> Result<(), NoAccess> {
        self.admit_scoped(actor, |limited, all| {
            let grants = all
                .grants()
                .iter()
                .filter(|grant| grant.allows(verb, collection, &grant.keys));
            let covered = grants.map(|grant| limited.allows(verb, collection, &grant.keys));
            covered.min().unwrap_or(false)
        })
    }

    /// Counts the request of a [metered](Actor::metered) actor, at most once for each limit.
    /// `applies` receives the permissions of the limited user, and all permissions of the caller.
    pub(crate) fn admit_scoped(
        &self,
        actor: &Actor,
        applies: impl Fn(&Rights, &Rights) -> bool,
    ) -> Result<(), NoAccess> {
        let Some(meter) = actor.meter() else {
            return Ok(());
        };
        let standing = self.standing(actor)?;
        let mut counted = lock(meter);
        for limit in &standing.scoped_limits {
            if !counted.contains(&limit.users) && applies(&limit.rights, &standing.rights) {
                self.count_request(&standing, &limit.users, limit.per_second)?;
                counted.push(limit.users.clone());
            }
        }
        Ok(())
    }

    fn count_request(&self, standing: &Standing, scope: &str, limit: u32) -> Result<(), NoAccess> {
        // These cannot be names of issuers.
        let local = if standing.by == "certificate" {
            "#"
        } else {
            ""
        };
        let (source, who) = (standing.issuer.as_deref().unwrap_or(local), standing.who());
        if lock(&self.rates).admit(
            &[scope, source, who].join("\0"),
            limit,
            self.clock.elapsed(),
        ) {
            return Ok(());
        }
        let detail = format!(
            "rate limit exceeded: {who} is limited to {limit} requests per second on each node; reduce the request rate"
        );
        Err(NoAccess::too_many(1, detail))
    }
}
