//! `/v1/admin/partitions`: simulated network partitions, which can overlap and end separately.
//!
//! Paused links do not tell which regions were isolated: isolating two of three regions pauses every link. The names are kept in the
//! leader's memory, like the pauses themselves.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use axum::extract::{Path, Request};
use http::StatusCode;

use atoll_api::http::{LinkStatus, Partitions, Reason};
use atoll_node_http::Refused;

use super::{Answer, V1, query, reply};

#[derive(Default)]
pub(super) struct Isolated(Mutex<BTreeSet<String>>);

impl Isolated {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Neither end of a resumed link is isolated.
    pub(super) fn forget(&self, link: &LinkStatus) {
        self.lock()
            .retain(|region| *region != link.from && *region != link.to);
    }
}

pub(super) async fn list(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    respond(&http.0.partitions.lock())
}

pub(super) async fn isolate(http: V1, Path(region): Path<String>, request: Request) -> Answer {
    query::none(request.uri())?;
    let links = links_of(&http, &region)?;
    let mut isolated = http.0.partitions.lock();
    for link in links {
        // A source without an address is skipped: this region cannot pull from it.
        let _ = http.node().set_link_paused(&link, true);
    }
    isolated.insert(region);
    respond(&isolated)
}

pub(super) async fn heal(http: V1, Path(region): Path<String>, request: Request) -> Answer {
    query::none(request.uri())?;
    let links = links_of(&http, &region)?;
    let mut isolated = http.0.partitions.lock();
    isolated.remove(&region);
    for link in links {
        if link.split(':').all(|end| !isolated.contains(end)) {
            let _ = http.node().set_link_paused(&link, false);
        }
    }
    respond(&isolated)
}

/// The possible links into this region that start or end at `region`.
fn links_of(http: &V1, region: &str) -> Result<Vec<String>, Refused> {
    let (catalog, here) = (
        http.node().catalog(),
        http.node().identity().region.as_str(),
    );
    let mut sources = BTreeSet::from_iter(catalog.regions.iter().map(|(_, name)| name.to_string()));
    sources.extend(http.node().links().into_iter().map(|link| link.from));
    sources.retain(|source| source != here && (region == here || source == region));
    if sources.is_empty() && region != here {
        return Err(Refused::new(
            Reason::NotFound,
            "the store has no such region",
        ));
    }
    Ok(sources
        .iter()
        .map(|source| format!("{source}:{here}"))
        .collect())
}

fn respond(isolated: &BTreeSet<String>) -> Answer {
    let mut partitions = Partitions::default();
    partitions.regions.extend(isolated.iter().cloned());
    reply::json(StatusCode::OK, &partitions)
}
