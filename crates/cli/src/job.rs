//! Waits for a backup, a verification or a restore.

use std::time::Duration;

use atoll_api::http::{Job, JobState, Reason};
use atoll_api::manifest::{BackupName, Moment};
use atoll_client::ClientError;

use crate::failure::Failure;
use crate::{progress, wording};

const ASKED_EVERY: Duration = Duration::from_millis(200);
/// How often in a row a job that has begun may lose its leader, or not be heard of.
const LOSSES_MAX: u32 = 10;

pub(crate) fn now() -> Moment {
    Moment::from_millis(
        jiff::Timestamp::now()
            .as_millisecond()
            .try_into()
            .unwrap_or(0),
    )
}

/// A name such as `manual-20261220-140000-123`.
pub(crate) fn name(kind: &str) -> Result<BackupName, Failure> {
    let name = format!(
        "{kind}-{}",
        jiff::Timestamp::now().strftime("%Y%m%d-%H%M%S-%3f")
    );
    name.parse()
        .map_err(|error| Failure::new(format!("{error}")))
}

/// Asks until it is complete. A new leader begins it again when it is asked.
pub(crate) async fn completed(
    ask: impl AsyncFn() -> Result<Job, ClientError>,
) -> Result<Job, Failure> {
    let (mut answer, mut losses) = (Ok(ask().await?), 0);
    let bar = progress::open_ended();
    let end = loop {
        match answer {
            Ok(job) if job.state == JobState::Complete => break Ok(job),
            Ok(job) if job.state == JobState::Running => {
                losses = 0;
                bar.set_message(format!("{}, objects:", wording::bytes(job.bytes)));
                bar.set_position(job.objects);
            }
            Ok(job) if losses == LOSSES_MAX || job.reason != Some(Reason::NoLeader.to_string()) => {
                break Err(job
                    .collections
                    .iter()
                    .fold(Failure::new(job.message), |failure, done| {
                        failure.more_help(format!("progress before the error: {done}"))
                    }));
            }
            Err(error) if losses == LOSSES_MAX || !may_follow_election(&error) => {
                break Err(ClientError::into(error));
            }
            Ok(_) | Err(_) => losses += 1,
        }
        tokio::time::sleep(ASKED_EVERY * (1 + losses)).await;
        answer = ask().await;
    };
    bar.finish_and_clear();
    end
}

/// A new leader can reject a job until it has taken over. The client has already retried other errors until the timeout.
fn may_follow_election(error: &ClientError) -> bool {
    error.reason() == Some(Reason::WrongState)
}
