//! Links' statuses: what people watch.

use atoll_api::http::LinkState;
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};
use atoll_api::manifest::{ReplicationLink, ReplicationLinkStatus};
use jiff::Timestamp;

use super::conditions::{Holds, NOT_CHECKED, dated};
use super::{ConditionState, Found};
use crate::rate;

/// A link's status, by what the region says in which it ends.
pub(crate) fn of_link(link: &ReplicationLink, found: &Found<'_>) -> ReplicationLinkStatus {
    let before = link.status.clone().unwrap_or_default();
    let generation = link.metadata.generation;
    let (from, to) = (&link.spec.from, &link.spec.to);
    let name = format!("{from}:{to}");
    let said = found.observed.said(to);
    let seen = said.and_then(|said| said.links.iter().find(|seen| seen.name == name));
    let dated =
        |condition_states| dated(condition_states, &before.conditions, generation, found.now);
    let Some(seen) = seen else {
        let why = match said {
            Some(_) => format!("region {to} has no such link yet"),
            None => format!("region {to} is unreachable"),
        };
        return unknown(link, why, found.now);
    };
    if seen.state == LinkState::Streaming && seen.silent_seconds.is_some() {
        return unknown(link, format!("region {from} does not respond"), found.now);
    }
    let conflicts = found.conflicts.get(to.as_str()).copied();
    let is_cut = matches!(seen.state, LinkState::Connecting | LinkState::BackingOff);
    // Over a cut link its end hears of no new entries.
    let vectors = found.observed.said(from).zip(said).filter(|_| is_cut);
    let unsent = vectors.map_or(0, |(source, end)| {
        let lacks = |(origin, count): (&String, &u64)| {
            count.saturating_sub(end.vector.get(origin).copied().unwrap_or(0))
        };
        source.vector.iter().map(lacks).sum()
    });
    let detail = seen.detail.as_ref().map(|why| {
        if is_cut {
            let since = not_ready_since(&before).unwrap_or(found.now);
            format!("region {from} has been unreachable since {since:.0}: {why}")
        } else {
            why.clone()
        }
    });
    ReplicationLinkStatus {
        observed_generation: generation,
        conditions: dated(condition_states(seen.state, detail.as_deref())),
        state: Some(format!("{:?}", seen.state)),
        role: seen.role.map(|role| format!("{role:?}")),
        lag: Some(rate::span(seen.lag_seconds)),
        backlog: Some(rate::count(seen.lag_entries.max(unsent))),
        conflicts_per_minute: conflicts.map(rate::shown).or(before.conflicts_per_minute),
        round_trip: seen.rtt_seconds.map(rate::milliseconds),
        stale: None,
        detail: detail.as_deref().map(super::shortened),
    }
}

/// The status while the GeoStore is invalid. `None` for a link that has never had a state.
pub(crate) fn of_unchecked_link(
    link: &ReplicationLink,
    now: Timestamp,
) -> Option<ReplicationLinkStatus> {
    let has_state = link.status.as_ref()?.state.is_some();
    has_state.then(|| unknown(link, NOT_CHECKED.to_owned(), now))
}

/// Keeps the last known figures, and marks them as stale.
fn unknown(link: &ReplicationLink, why: String, now: Timestamp) -> ReplicationLinkStatus {
    let before = link.status.clone().unwrap_or_default();
    let generation = link.metadata.generation;
    let states = [
        (ConditionKind::Ready, Holds::Unknown),
        (ConditionKind::Reconciling, Holds::True),
    ]
    .map(|(kind, holds)| ConditionState::new(kind, holds, ConditionReason::NotKnown, &*why));
    ReplicationLinkStatus {
        observed_generation: generation,
        conditions: dated(states.into(), &before.conditions, generation, now),
        state: before.state.as_ref().map(|_| "Unknown".to_owned()),
        stale: before.state.is_some().then_some(true),
        detail: Some(why),
        ..before
    }
}

/// Whether more than figures changed between two statuses of a link. One that nobody has written has a generation, too:
/// the API server fills in -1.
pub(crate) fn is_news(before: Option<&ReplicationLinkStatus>, now: &ReplicationLinkStatus) -> bool {
    before.is_none_or(|before| {
        before.state != now.state || before.observed_generation != now.observed_generation
    })
}

/// Since when a link does not do its work, by what was said of it.
fn not_ready_since(before: &ReplicationLinkStatus) -> Option<Timestamp> {
    let ready = ConditionKind::Ready.as_str();
    let mut conditions = before.conditions.iter();
    let ready = conditions.find(|condition| condition.type_ == ready)?;
    (ready.status == "False").then_some(ready.last_transition_time.0)
}

fn condition_states(state: LinkState, detail: Option<&str>) -> Vec<ConditionState> {
    let ready = |reason, words: &str| {
        vec![ConditionState::new(
            ConditionKind::Ready,
            Holds::True,
            reason,
            words,
        )]
    };
    let not = |kind, reason, words: &str| {
        let words = detail.unwrap_or(words);
        vec![
            ConditionState::new(ConditionKind::Ready, Holds::False, reason, words),
            ConditionState::new(kind, Holds::True, reason, words),
        ]
    };
    let (reconciling, stalled) = (ConditionKind::Reconciling, ConditionKind::Stalled);
    match state {
        LinkState::Streaming => ready(
            ConditionReason::Streaming,
            "writes are replicated as they are committed",
        ),
        LinkState::Standby => ready(ConditionReason::StandingBy, "on standby for failover"),
        LinkState::Connecting => not(reconciling, ConditionReason::Interrupted, "connecting"),
        LinkState::BackingOff => not(
            reconciling,
            ConditionReason::Interrupted,
            "waiting to reconnect",
        ),
        LinkState::CatchingUp => not(
            reconciling,
            ConditionReason::CatchingUp,
            "catching up on missed writes",
        ),
        LinkState::Paused => not(
            stalled,
            ConditionReason::Paused,
            "paused by an administrator: resume the link with `kubectl atoll links resume`",
        ),
        LinkState::Stopped => not(
            stalled,
            ConditionReason::Interrupted,
            "stopped at an entry that cannot be applied",
        ),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use serde_json::json;

    use super::*;
    use crate::plan::plan;
    use crate::plan::scenarios::{STORE, at_rest, declared, world};

    #[test]
    fn the_first_word_about_a_link_is_news() {
        let at = |generation| ReplicationLinkStatus {
            observed_generation: Some(generation),
            ..ReplicationLinkStatus::default()
        };
        assert!(is_news(None, &at(1)) && is_news(Some(&at(-1)), &at(1)));
        assert!(!is_news(Some(&at(1)), &at(1)));
    }

    /// Caught: links under a policy that let nobody through, which gave no reason.
    #[test]
    fn a_link_that_is_cut_says_whom_it_cannot_reach_since_when_and_why() {
        let link = "links: [{name: 'eu:us', from: eu, to: us, state: BackingOff, lagEntries: 0, lagSeconds: 0.0, \
                    queue: 0, detail: no answer}]\n      members: [";
        let (declared, observed) = (
            declared(STORE),
            world(&at_rest().replace("members: [", link)),
        );
        let plan = plan(&declared, &observed);
        let told = |since: &str| {
            let ready = json!({
                "type": "Ready", "status": "False", "reason": "", "message": "", "lastTransitionTime": since,
            });
            let link = json!({
                "apiVersion": "atoll.dev/v1alpha1", "kind": "ReplicationLink", "metadata": { "name": "a" },
                "spec": { "storeRef": { "name": "shop" }, "from": "eu", "to": "us" },
                "status": { "conditions": [ready] },
            });
            let found = Found::of(&declared, &observed, &plan);
            let status = of_link(&serde_json::from_value(link).unwrap(), &found);
            status.conditions[0].message.clone()
        };
        assert_eq!(
            told("2026-01-01T12:00:00Z"),
            "region eu has been unreachable since 2026-01-01T12:00:00Z: no answer"
        );
    }

    #[test]
    fn a_link_is_not_ready_while_its_source_is_unresponsive_or_the_store_is_invalid() {
        let link: ReplicationLink = serde_json::from_value(json!({
            "apiVersion": "atoll.dev/v1alpha1", "kind": "ReplicationLink", "metadata": { "name": "a" },
            "spec": { "storeRef": { "name": "shop" }, "from": "eu", "to": "us" },
            "status": { "state": "Streaming" },
        })).unwrap();
        let declared = declared(STORE);
        for (silence, expected) in [("null", "True"), ("9.0", "Unknown")] {
            let seen = format!(
                "links: [{{name: 'eu:us', from: eu, to: us, state: Streaming, lagEntries: 0, lagSeconds: 0.0, \
                 queue: 0, silentSeconds: {silence}}}]\n      members: ["
            );
            let observed = world(&at_rest().replace("members: [", &seen));
            let plan = plan(&declared, &observed);
            let status = of_link(&link, &Found::of(&declared, &observed, &plan));
            assert_eq!(status.conditions[0].status, expected);
        }
        let status = of_unchecked_link(&link, Timestamp::UNIX_EPOCH).unwrap();
        assert_eq!(status.conditions[0].status, "Unknown");
        assert_eq!(status.state.as_deref(), Some("Unknown"));
    }
}
