//! What a leader hears of the other nodes' disks.
//!
//! They fill as its own does, and a node that cannot write its log ends. If a leader took writes for as long as it has
//! room itself, the others could run out of it, and the region would stand still.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::group::{Group, Part, Standing};

/// Why nodes should be sent nothing new, as they said with their last answers, by id.
#[derive(Clone, Default)]
pub(super) struct Disks(Arc<Mutex<BTreeMap<u64, Option<String>>>>);

impl Group {
    /// Why the region should take on nothing new, when this node leads it and has room itself.
    pub fn lacks_room(&self) -> Option<String> {
        let standings = self.leads().then(|| self.standings())?;
        self.network
            .disks
            .lacks_room(&standings, |id| self.hears(id))
    }
}

impl Disks {
    /// `node` has answered, and said that its disk is full, or not.
    pub(super) fn said(&self, node: u64, full: Option<String>) {
        self.all().insert(node, full);
    }

    /// Which full disks are in the way: without them, fewer than a majority have room. Who is not heard may be gone, and
    /// its room does not count.
    fn lacks_room(&self, nodes: &[Standing], is_heard: impl Fn(u64) -> bool) -> Option<String> {
        let said = self.all();
        let followers = nodes.iter().filter(|node| node.part == Part::Follower);
        let (mut voters, mut have_room, mut full) = (1, 1, Vec::new());
        for Standing { id, member, .. } in followers {
            voters += 1;
            match said.get(id).filter(|_| is_heard(*id)) {
                Some(None) => have_room += 1,
                Some(Some(why)) => full.push(format!("{}: {why}", member.name)),
                None => {}
            }
        }
        let is_in_the_way = !full.is_empty() && have_room <= voters / 2;
        is_in_the_way.then(|| full.join("; "))
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<u64, Option<String>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::RegionNode;

    fn node(id: u64) -> Standing {
        let part = if id == 0 {
            Part::Leader
        } else {
            Part::Follower
        };
        let member = RegionNode {
            name: format!("eu-{id}"),
            address: String::new(),
        };
        Standing {
            id,
            member,
            part,
            behind: None,
        }
    }

    /// `+` has room, `-` has none, `.` says nothing; the leader has some.
    fn check(others: &str, expected: Option<&str>) {
        let disks = Disks::default();
        let mut nodes = vec![node(0)];
        for (id, said) in (1..).zip(others.chars()) {
            nodes.push(node(id));
            if said != '.' {
                disks.said(id, (said == '-').then(|| "full".into()));
            }
        }
        let lacks = disks.lacks_room(&nodes, |_| true);
        assert_eq!(lacks.as_deref(), expected, "{others}");
        assert_eq!(disks.lacks_room(&nodes, |_| false), None);
    }

    #[test]
    fn a_region_lacks_room_when_full_disks_are_needed_for_a_majority() {
        check("", None);
        check("+", None);
        check("-", Some("eu-1: full"));
        check("+-", None);
        check("--", Some("eu-1: full; eu-2: full"));
        check(".-", Some("eu-2: full"));
        check("..", None);
        check("++--", None);
        check("+.--", Some("eu-3: full; eu-4: full"));
    }
}
