//! Clock probes, which pace the gossip on links between current versions.

use atoll_replication::cadence::{Pace, TICK};
use atoll_replication::message::{Ping, Upstream};

use crate::events::End;
use crate::world::World;

impl World {
    /// Sends the probes that are due on a region's incoming links.
    pub(crate) fn probe_all(&mut self, place: usize) {
        let (now, life) = (self.time.now(), self.places[place].life);
        for connection in 0..self.connections.len() {
            let one = &self.connections[connection];
            let is_due = one.to == place
                && one
                    .target
                    .as_ref()
                    .is_some_and(|end| end.is_welcome && end.life == life && now >= end.probe_at);
            if is_due
                && is_current(connection)
                && let Some(pace) = self.gossip_pace(connection, place)
                && let Some(end) = &mut self.connections[connection].target
            {
                let interval = TICK * (1 + u32::from(pace.halves_probes));
                end.probe_at = (end.probe_at + interval).max(now);
                self.transmit(connection, End::Source, &Upstream::Ping(Ping::default()));
            }
        }
    }

    /// A connection's pace, as the region at one of its ends sees it.
    pub(crate) fn gossip_pace(&self, connection: usize, place: usize) -> Option<Pace> {
        let (one, node) = (
            &self.connections[connection],
            self.places[place].node.as_ref()?,
        );
        let ends = [&self.places[one.from].region, &self.places[one.to].region];
        let regions = node.region.catalog().regions.present().count();
        Some(Pace::of(
            &node.knowledge,
            ends,
            regions,
            self.schedule.failover_after,
        ))
    }
}

/// Every fourth connection behaves as if one end ran 0.3.0.
pub(crate) fn is_current(connection: usize) -> bool {
    connection % 4 != 3
}
