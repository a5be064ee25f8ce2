//! The store as a whole: what any of its nodes can say of all regions, and what this program sees of those that the node
//! cannot ask.

use std::time::Duration;

use atoll_api::diagnosis;
use atoll_api::http::{Overview, PendingPod, Reason, RegionOverview, fault};
use atoll_client::{Client, ClientError};
use futures_util::future;

use crate::failure::Failure;
use crate::target::Place;

/// A node asks the others for up to four seconds; the rest is for the way there.
const ANSWER_WITHIN: Duration = Duration::from_secs(7);

/// Asks every server at hand for the whole store, and puts the answers together. Waits for temporary errors to clear only if
/// no server has anything to report.
pub(crate) async fn ask(places: &[Place], pending: &[PendingPod]) -> Overview {
    let mut answers = future::join_all(places.iter().map(ask_one)).await;
    let waits: Vec<_> = places
        .iter()
        .zip(&answers)
        .filter(|(_, answer)| {
            answer
                .as_ref()
                .is_err_and(ClientError::is_retryable_rejection)
        })
        .map(|(place, _)| Box::pin(place.client.overview()))
        .collect();
    let should_wait = !waits.is_empty() && pending.is_empty() && answers.iter().all(Result::is_err);
    if should_wait && future::select_ok(waits).await.is_ok() {
        answers = future::join_all(places.iter().map(ask_one)).await;
    }
    Box::pin(wait_for_slow_links(places, &mut answers)).await;
    let views = places.iter().zip(answers).map(|(place, answer)| {
        answer.unwrap_or_else(|error| {
            of_one(RegionOverview {
                region: place.name(),
                server: place.client.server().to_owned(),
                error: Some(error.to_string()),
                ..RegionOverview::default()
            })
        })
    });
    diagnosis::together(
        views.collect(),
        &Vec::from_iter(places.iter().map(Place::name)),
        pending,
    )
}

/// Asks again if a region's response was still arriving, and no other server has it.
async fn wait_for_slow_links(places: &[Place], answers: &mut [Result<Overview, ClientError>]) {
    let Some(index) = first_delayed(answers) else {
        return;
    };
    let client = places[index].client.without_waiting();
    if let Ok(overview) = client.patient_overview().await {
        answers[index] = Ok(overview);
    }
}

fn first_delayed(answers: &[Result<Overview, ClientError>]) -> Option<usize> {
    let is_delayed = |region: &RegionOverview| {
        let mut all = answers.iter().flatten().flat_map(|view| &view.regions);
        region.fault.as_deref() == Some(fault::SLOW_LINK)
            && !all.any(|other| other.region == region.region && other.error.is_none())
    };
    answers.iter().position(|answer| {
        answer
            .as_ref()
            .is_ok_and(|view| view.regions.iter().any(is_delayed))
    })
}

async fn ask_one(place: &Place) -> Result<Overview, ClientError> {
    let client = place.client.without_waiting();
    let answer = tokio::time::timeout(ANSWER_WITHIN, asked(&client)).await;
    answer.unwrap_or_else(|_| {
        Err(ClientError::Timeout {
            server: client.server().to_owned(),
            timeout: ANSWER_WITHIN,
        })
    })
}

/// The places that respond to this machine, even with an error. An overview also has regions that only a relay reaches.
pub(crate) async fn reachable(places: Vec<Place>) -> Vec<Place> {
    let probes = places.into_iter().map(|place| async move {
        let client = place.client.without_waiting();
        let response = tokio::time::timeout(ANSWER_WITHIN, client.status()).await;
        let error = response.ok()?.err();
        error
            .is_none_or(|error| error.reason().is_some())
            .then_some(place)
    });
    let responding = future::join_all(probes).await;
    responding.into_iter().flatten().collect()
}

fn of_one(region: RegionOverview) -> Overview {
    Overview {
        regions: vec![region],
        ..Overview::default()
    }
}

async fn asked(client: &Client) -> Result<Overview, ClientError> {
    match client.overview().await {
        // A version that knows only of itself.
        Err(error) if error.reason() == Some(Reason::NotFound) => alone(client).await.map(of_one),
        answer => answer,
    }
}

async fn alone(client: &Client) -> Result<RegionOverview, ClientError> {
    let asked = future::join3(client.status(), client.links(), client.nodes()).await;
    let (status, links, nodes) = asked;
    let status = status?;
    // Only the leader knows links and nodes: without one, what the node at hand knows is all there is.
    let errors = [links.as_ref().err(), nodes.as_ref().err()];
    let error = errors.into_iter().flatten().next().map(ToString::to_string);
    Ok(RegionOverview {
        region: status.region.clone(),
        server: client.server().to_owned(),
        status: Some(status),
        links: links.map_or_else(|_| Vec::new(), |list| list.links),
        nodes: nodes.map_or_else(|_| Vec::new(), |list| list.nodes),
        error,
        ..RegionOverview::default()
    })
}

/// Fails when something is wrong, after it was shown.
pub(crate) fn check(overview: &Overview) -> Result<(), Failure> {
    if let [first, rest @ ..] = &overview.findings[..] {
        let more = match rest.len() {
            0 => String::new(),
            more => format!(", and {more} more"),
        };
        let state = if first.name == diagnosis::Kind::HealthUnknown.as_str() {
            "the health of the store is unknown"
        } else {
            "the store is unhealthy"
        };
        let missing = match diagnosis::unexplained(overview).as_slice() {
            [] => String::new(),
            silent => format!("; {}", missing_responses(silent)),
        };
        let (name, subject) = (&first.name, &first.subject);
        return Err(
            Failure::new(format!("{state}: {name} {subject}{more}{missing}")).help(format!(
                "run `atoll doctor explain {name}` to read the runbook"
            )),
        );
    }
    check_answers(overview)
}

/// Fails when a region did not say all that it was asked, after the others were shown.
pub(crate) fn check_answers(overview: &Overview) -> Result<(), Failure> {
    match diagnosis::unreported(overview).as_slice() {
        [] => Ok(()),
        silent => Err(Failure::new(missing_responses(silent))),
    }
}

fn missing_responses(names: &[String]) -> String {
    format!("missing or incomplete response from {}", names.join(", "))
}
