//! Linearizability of a register whose writes have distinct values (Gibbons and Korach, "Testing Shared Memories", 1997).
//!
//! A write and the reads of its value are adjacent in any linearization. The history is linearizable unless a read
//! precedes its write, or two such groups each have an operation that precedes an operation of the other.

use super::Key;
use crate::features::{Operation, Request};

/// The extremes among a write and the reads of its value.
struct Group<'a> {
    first_answered: &'a Operation,
    last_sent: &'a Operation,
}

pub(super) fn check(key: &Key) -> Vec<String> {
    let mut violations = Vec::new();
    let groups = Vec::from_iter(key.writes.iter().filter_map(|write| group(key, write)));
    for (read, value) in &key.reads {
        if value.is_null() {
            let earlier = groups
                .iter()
                .find(|group| group.first_answered.precedes(read));
            violations.extend(
                earlier.map(|group| format!("{read} found nothing after {}", group.first_answered)),
            );
            continue;
        }
        match key.writes.iter().find(|write| wrote(write, value)) {
            None => violations.push(format!("{read} returned a value that was never written")),
            Some(write) if write.is_rejected() || read.precedes(write) => {
                violations.push(format!(
                    "{read} returned the value of the rejected or later {write}"
                ));
            }
            Some(_) => {}
        }
    }
    for (index, one) in groups.iter().enumerate() {
        let conflict = groups[index + 1..].iter().find(|other| {
            one.first_answered.precedes(other.last_sent)
                && other.first_answered.precedes(one.last_sent)
        });
        violations.extend(conflict.map(|other| {
            format!(
                "not linearizable: {} precedes {}, but {} precedes {}",
                one.first_answered, other.last_sent, other.first_answered, one.last_sent
            )
        }));
    }
    violations
}

/// `None` if the write was neither acknowledged nor read.
fn group<'a>(key: &'a Key, write: &'a Operation) -> Option<Group<'a>> {
    let reads = key.reads.iter().filter(|(_, value)| wrote(write, value));
    let members = reads.map(|(read, _)| read).chain([write]);
    Some(Group {
        first_answered: members
            .clone()
            .filter(|member| member.result().is_some())
            .min_by_key(|member| member.answered_ms)?,
        last_sent: members.max_by_key(|member| member.sent_ms)?,
    })
}

fn wrote(write: &Operation, value: &serde_json::Value) -> bool {
    matches!(&write.request, Request::Put(written) if written == value)
}
