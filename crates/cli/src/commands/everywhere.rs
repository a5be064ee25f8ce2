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
    /// Some region has not confirmed the change, but the list of members was unavailable or outdated.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    others_pending: bool,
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
        let (mut seen_by, has_timed_out) = match make(&client, &options).await {
            Ok(receipt) => (receipt.seen_by.unwrap_or_default(), false),
            Err(ClientError::Refused(problem))
                if problem.reason() == Some(Reason::WriteConcernTimeout) =>
            {
                (problem.seen_by.unwrap_or_default(), true)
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
        let not_yet: Vec<String> = runs
            .map(|one| one.name.clone())
            .filter(|name| !seen_by.contains(name))
            .collect();
        let reach = Reach {
            others_pending: has_timed_out && not_yet.is_empty(),
            seen_by,
            not_yet,
        };
        return output::show(target.format(), &reach, |reach| told(&words, reach));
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
    let unnamed = reach.others_pending.then_some("at least one other region");
    let named = reach.not_yet.iter().map(String::as_str);
    let lacking = named.chain(unnamed).map(|region| {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unconfirmed_change_is_reported_even_without_the_names_of_the_regions() {
        let words = Words {
            holds: "ann is removed",
            until_then: "accepts ann",
        };
        let reach = Reach {
            seen_by: vec!["eu".to_owned()],
            not_yet: Vec::new(),
            others_pending: true,
        };
        let text = told(&words, &reach);
        assert!(text.contains("eu; at least one other region has not confirmed"));
        assert_eq!(serde_json::json!(reach)["othersPending"], true);
    }
}
