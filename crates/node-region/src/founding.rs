//! A region that founds a store begins at the newest level, so that it never serves by older rules.

use std::time::Duration;

use futures_util::future::join_all;

use atoll_api::http::{Reason, Status};
use atoll_client::progress;
use atoll_core::{Level, RegionName};
use atoll_node_raft::group::NotCurrent;

use crate::node::LocalRegion;

/// For other founders that start at the same time. Those that come later are taken to run this version, too.
const FOUNDERS_HEARD_WITHIN: Duration = Duration::from_secs(2);
const ASKED_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// What a node of this version answers while it starts, and one of an earlier version does not.
pub fn starting_path() -> String {
    format!("/internal/v1/starting/{}", Level::NEWEST)
}

impl LocalRegion {
    /// Before its announcement: whether all that answers of the store begins with this version, or is at its level.
    /// An error leaves that unknown, so the region must not announce itself yet.
    pub(crate) async fn founds_at_the_newest_level(&self) -> Result<bool, NotCurrent> {
        if !self.vector().is_empty() {
            return Ok(false);
        }
        let asked = self
            .host
            .configured_peers()
            .map(|region| progress::timeout(FOUNDERS_HEARD_WITHIN, self.allows_the_newest(region)));
        let all_allow = join_all(asked)
            .await
            .into_iter()
            .all(|allows| allows.unwrap_or(true));
        if !all_allow {
            return Ok(false);
        }
        // With their confirmation, a majority of this region's nodes say which level they know.
        let group = &self.raft.group;
        confirm_leadership(|| group.current(), || group.leads() && group.can_commit()).await?;
        Ok(group.offer().is_new && group.follower_below(Level::NEWEST).is_none())
    }

    /// Asks until a node of the region answers. Retries have a total deadline, because even a failing handshake reports progress.
    async fn allows_the_newest(&self, region: RegionName) -> bool {
        let client = self.client_to(&region);
        let began = tokio::time::Instant::now();
        while began.elapsed() < FOUNDERS_HEARD_WITHIN {
            for address in self.members.addresses_of(&region) {
                let fetch =
                    async |path: &str| client.fetch(&address, path, FOUNDERS_HEARD_WITHIN).await;
                if let Ok(status) = fetch("/v1/status").await {
                    return serde_json::from_slice(&status)
                        .is_ok_and(|status| is_new_or_newest(&status));
                }
                match fetch(&starting_path()).await {
                    Ok(_) => return true,
                    // A starting node of another version responds like this on every path that it does not know.
                    Err(error) if error.reason() == Some(Reason::NoLeader) => return false,
                    Err(_) => {}
                }
            }
            tokio::time::sleep(ASKED_AGAIN_AFTER).await;
        }
        true
    }
}

/// Retries for as long as the node leads, because one attempt can time out on a busy machine.
async fn confirm_leadership<F: Future<Output = Result<(), NotCurrent>>>(
    attempt: impl Fn() -> F,
    leads: impl Fn() -> bool,
) -> Result<(), NotCurrent> {
    while attempt().await.is_err() {
        if !leads() {
            return Err(NotCurrent);
        }
        tokio::time::sleep(ASKED_AGAIN_AFTER).await;
    }
    Ok(())
}

/// A region that has more than its announcement below the newest level is of a store that is being upgraded.
fn is_new_or_newest(status: &Status) -> bool {
    let is_new = status.vector.values().sum::<u64>() <= 1;
    let level = status.level.as_ref();
    level.is_some_and(|level| {
        level.now >= Level::NEWEST.0 || (is_new && level.next >= Some(Level::NEWEST.0))
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::{NotCurrent, confirm_leadership};

    #[tokio::test(start_paused = true)]
    async fn a_failed_confirmation_is_retried_only_while_the_node_leads() {
        for (leads, expected) in [(true, Ok(())), (false, Err(NotCurrent))] {
            let next = Cell::new(Err(NotCurrent));
            let attempt = || std::future::ready(next.replace(Ok(())));
            assert_eq!(confirm_leadership(attempt, || leads).await, expected);
        }
    }
}
