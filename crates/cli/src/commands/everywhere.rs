//! Makes a change of users, waits a little for all regions, and says which have it.

use std::time::Duration;

use serde::Serialize;

use atoll_api::http::{MemberState, Reason, Receipt, WriteConcern};
use atoll_client::{Client, ClientError, WriteOptions};

use crate::failure::Failure;
use crate::output;
use crate::retry::Candidates;
use crate::target::TargetArguments;

const WAITS: Duration = Duration::from_secs(5);

/// How the outcome is told.
pub(super) struct Words<'a> {
    /// Such as "ann is refused".
    pub(super) holds: &'a str,
    /// What a region does that lacks the change, such as "lets it in".
    pub(super) until_then: &'a str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Reach {
    seen_by: Vec<String>,
    not_yet: Vec<String>,
}

/// A region that takes no writes cannot revoke either, so the next one is asked.
pub(super) async fn change(
    target: &TargetArguments,
    words: Words<'_>,
    make: impl AsyncFn(&Client, &WriteOptions) -> Result<Receipt, ClientError>,
) -> Result<(), Failure> {
    let options = WriteOptions {
        write_concern: WriteConcern::All,
        timeout: Some(WAITS),
        ..WriteOptions::default()
    };
    let mut first_failure = None;
    let mut candidates = Candidates::of(&target.regions().await?);
    while let Some((place, client)) = candidates.pop() {
        // Before: the caller may be taking their own rights.
        let members = client
            .members()
            .await
            .map(|list| list.members)
            .unwrap_or_default();
        let mut seen_by = match make(&client, &options).await {
            Ok(receipt) => receipt.seen_by.unwrap_or_default(),
            Err(ClientError::Refused(problem))
                if problem.reason() == Some(Reason::WriteConcernTimeout) =>
            {
                problem.seen_by.unwrap_or_default()
            }
            Err(error) if candidates.defer(&place, &error) => continue,
            Err(error) if is_of_the_region(&error) => {
                first_failure.get_or_insert(error);
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        seen_by.sort();
        // One that was let go may still run.
        let is_back = |region: &str| {
            members
                .iter()
                .any(|one| one.region == region && one.state != MemberState::Retired)
        };
        let runs = members.iter().filter(|one| {
            one.state != MemberState::Retired || (one.let_go && !is_back(&one.region))
        });
        let not_yet = runs
            .map(|one| one.name.clone())
            .filter(|name| !seen_by.contains(name))
            .collect();
        return output::show(target.format(), &Reach { seen_by, not_yet }, |reach| {
            told(&words, reach)
        });
    }
    Err(first_failure.map_or_else(
        || {
            Failure::new(
                "cannot apply the change: no region was found; check --server and --region",
            )
        },
        Failure::from,
    ))
}

/// Whether nothing was written, and another region may do better.
fn is_of_the_region(error: &ClientError) -> bool {
    use Reason::{DiskFull, RolledBack, WrongState};
    error.is_unsent()
        || error.is_retryable_rejection()
        || matches!(error.reason(), Some(DiskFull | RolledBack | WrongState))
}

fn told(Words { holds, until_then }: &Words<'_>, reach: &Reach) -> String {
    let lacking = reach.not_yet.iter().map(|region| {
        format!(
            "; {region} has not confirmed the change, and {until_then} until the change arrives"
        )
    });
    format!(
        "{holds} in {}{}",
        reach
            .seen_by
            .join(" and ")
            .replacen(" and ", ", ", reach.seen_by.len().saturating_sub(2)),
        String::from_iter(lacking)
    )
}
