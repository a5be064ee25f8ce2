//! `atoll verify`: proves that regions are equal, or names what differs.

use std::time::{Duration, Instant};

use atoll_api::diagnosis::is_unidentified;
use atoll_api::http::{MemberState, Overview, RegionOverview, fault};
use atoll_api::manifest::TimeSpan;
use clap::Args;

use crate::failure::Failure;
use crate::target::{Place, TargetArguments};
use crate::verify::{Verdict, verify};
use crate::{output, overview};

const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct VerifyCommand {
    /// Collection to verify. Default: all collections
    collection: Option<String>,
    /// How long to wait for replication to catch up in all regions, and to retry temporary errors
    #[arg(long, value_name = "TIME", default_value = "30s")]
    timeout: TimeSpan,
}

impl VerifyCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let patience = self.timeout.as_duration();
        let (places, known) = Box::pin(find_regions(target, patience)).await?;
        let mut verdict = verify(&places, self.collection.as_deref(), patience).await?;
        let overview = overview::ask(&places, &[]).await;
        let omitted = omitted_members(&overview, &verdict.regions);
        verdict.not_compared = omitted.iter().map(|region| region.region.clone()).collect();
        output::show(target.format(), &verdict, Verdict::table)?;
        match verdict.different {
            0 if verdict.stored_error.is_some() => Err(Failure::new(
                "verification is incomplete: could not compare the data stored on individual nodes",
            )
            .help("run `atoll doctor`, or try again with a longer --timeout")),
            // `kubectl atoll` never compares the regions of other clusters, which is no failure while they are up.
            0 if places.len() == known && omitted.iter().all(|region| region.status.is_some()) => {
                Ok(())
            }
            0 => Err(Failure::new(format!(
                "verification is incomplete: could not compare {}",
                verdict.not_compared.join(", ")
            ))
            .help("run `atoll doctor`, or pass the address of every region with --server")),
            _ => Err(
                Failure::new("verification failed: the regions are not equal")
                    .help("keep the nodes' data directories for investigation"),
            ),
        }
    }
}

/// Waits until at least two regions are reachable. Also returns the number of regions that were found, reachable or not.
async fn find_regions(
    target: &TargetArguments,
    patience: Duration,
) -> Result<(Vec<Place>, usize), Failure> {
    let (began, mut is_first_attempt) = (Instant::now(), true);
    loop {
        let mut places = target.whole_store().await?;
        let known = places.len();
        let discovered = places.split_off(target.places()?.len().min(known));
        places.extend(overview::reachable(discovered).await);
        if places.len() >= 2 {
            return Ok((places, known));
        }
        let remaining = patience.saturating_sub(began.elapsed());
        if !target.discovers_regions()
            || remaining <= RETRY_PAUSE
            || omitted_members(&overview::ask(&places, &[]).await, &[]).len() < 2
        {
            return Err(
                Failure::usage("cannot compare regions: at least two must be reachable")
                    .help("run `atoll doctor` to find out why no other region is reachable"),
            );
        }
        if std::mem::take(&mut is_first_attempt) {
            output::note(&format!(
                "Waiting up to {:.0} s: no other region is reachable",
                remaining.as_secs_f64()
            ));
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

fn omitted_members<'a>(overview: &'a Overview, compared: &[String]) -> Vec<&'a RegionOverview> {
    let has_left = |region: &RegionOverview| {
        let mut links = overview.regions.iter().flat_map(|other| &other.links);
        region.status.as_ref().and_then(|status| status.state) == Some(MemberState::Retired)
            || links.any(|link| {
                link.from == region.region && link.fault.as_deref() == Some(fault::LET_GO)
            })
    };
    let regions = overview.regions.iter();
    regions
        .filter(|region| {
            !compared.contains(&region.region) && !is_unidentified(region) && !has_left(region)
        })
        .collect()
}
