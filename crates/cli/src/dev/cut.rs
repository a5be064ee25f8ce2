//! Partitions: every link from and to a region is paused, through the admin API, also those that would stand
//! in for others.

use atoll_api::http::{LinkState, LinkStatus, Reason};
use atoll_api::topology::LinkName;

use crate::failure::Failure;
use crate::output;
use crate::target::Place;
use crate::wording;

/// Cuts a region off from all others.
pub(crate) async fn partition(places: &[Place], region: &str) -> Result<(), Failure> {
    check(places, region)?;
    let paused = pause(places, region).await?;
    set_partitioned(places, region, true).await?;
    let links = wording::counted(paused, "link", "links");
    output::line(&format!(
        "{region} is partitioned from the other regions: {links} paused. The region still serves local reads \
         and writes. Run `atoll dev heal {region}` to reconnect."
    ));
    Ok(())
}

/// Brings a region back, or all of them.
pub(crate) async fn heal(places: &[Place], region: Option<&str>) -> Result<(), Failure> {
    let (paused, mut others) = (count_paused(places).await?, Vec::new());
    if let Some(region) = region {
        check(places, region)?;
        others = set_partitioned(places, region, false).await?;
    }
    if others.is_empty() {
        resume(places, region).await?;
    }
    let resumed = paused.saturating_sub(count_paused(places).await?);
    let links = wording::counted(resumed, "link", "links");
    let who = region.map_or("All regions are".to_owned(), |region| {
        format!("{region} is")
    });
    output::line(&format!("{who} reconnected: {links} resumed."));
    if !others.is_empty() {
        output::line(&format!("Still partitioned: {}.", others.join(", ")));
    }
    Ok(())
}

/// Returns the regions that are partitioned afterwards. A store of an older version knows of none.
async fn set_partitioned(
    places: &[Place],
    region: &str,
    is_partitioned: bool,
) -> Result<Vec<String>, Failure> {
    let mut regions: Vec<String> = Vec::new();
    for place in places {
        match place.client.set_partitioned(region, is_partitioned).await {
            Err(error) if error.reason() == Some(Reason::NotFound) => {}
            partitions => regions.extend(partitions?.regions),
        }
    }
    regions.sort();
    regions.dedup();
    Ok(regions)
}

async fn count_paused(places: &[Place]) -> Result<u64, Failure> {
    let mut paused = 0;
    for place in places {
        let links = place.client.links().await?.links;
        paused += links
            .iter()
            .filter(|link| link.state == LinkState::Paused)
            .count() as u64;
    }
    Ok(paused)
}

/// Pauses all links of a region, also those that are not there now; says how many.
pub(crate) async fn pause(places: &[Place], region: &str) -> Result<u64, Failure> {
    let mut paused = 0;
    for place in places {
        let known = place.client.links().await?.links;
        for source in places.iter().map(Place::name) {
            let link = format!("{source}:{}", place.name());
            let is_paused = |l: &LinkStatus| l.name == link && l.state == LinkState::Paused;
            if source != place.name() && touches(&link, region) && !known.iter().any(is_paused) {
                place.client.pause_link(&link).await?;
                paused += 1;
            }
        }
    }
    Ok(paused)
}

/// Resumes the paused links of a region, or of all; says how many.
pub(crate) async fn resume(places: &[Place], region: Option<&str>) -> Result<u64, Failure> {
    let mut resumed = 0;
    for place in places {
        for link in place.client.links().await?.links {
            let is_meant = region.is_none_or(|region| touches(&link.name, region));
            if is_meant && link.state == LinkState::Paused {
                place.client.resume_link(&link.name).await?;
                resumed += 1;
            }
        }
    }
    Ok(resumed)
}

fn touches(link: &str, region: &str) -> bool {
    link.parse::<LinkName>()
        .is_ok_and(|link| link.from.as_str() == region || link.to.as_str() == region)
}

fn check(places: &[Place], region: &str) -> Result<(), Failure> {
    let known: Vec<_> = places.iter().map(Place::name).collect();
    if known.iter().any(|name| name == region) {
        Ok(())
    } else {
        let known = known.join(", ");
        Err(
            Failure::usage(format!("the dev store has no region {region}"))
                .help(format!("available regions: {known}")),
        )
    }
}
