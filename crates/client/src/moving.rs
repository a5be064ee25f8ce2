//! A client of several regions: it uses the first one that answers, and comes back to it.

use std::sync::Arc;
use std::time::Duration;

use crate::attempts::{RETURN_AFTER, Servers};
use crate::client::{Client, Settings};
use crate::error::ClientError;
use crate::session::Session;

/// What a client does in a region that lacks its last writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnMove {
    /// It never sees less than it has seen: calls fail until a region has it all.
    #[default]
    Wait,
    /// It goes on at once. In each region it sees what it did there.
    Continue,
}

/// How a client moves. Make it from its default.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Moving {
    /// See [`OnMove`].
    pub on_move: OnMove,
    /// How long a server that has failed is passed over. Default: 30 s.
    pub return_after: Duration,
}

impl Default for Moving {
    fn default() -> Self {
        Moving {
            on_move: OnMove::Wait,
            return_after: RETURN_AFTER,
        }
    }
}

impl Client {
    /// A client of regions in order of preference, each with the addresses of its nodes. It keeps a session.
    ///
    /// # Errors
    /// As [`Client::of_region`].
    pub fn of_regions<S: AsRef<str>>(
        regions: &[&[S]],
        moving: Moving,
        settings: Settings,
    ) -> Result<Self, ClientError> {
        let servers = Vec::from_iter(regions.iter().copied().flatten());
        let mut client = Client::of_region(&servers, settings)?;
        let ranks = regions
            .iter()
            .enumerate()
            .flat_map(|(rank, servers)| std::iter::repeat_n(rank, servers.len()));
        let urls = (0..servers.len()).map(|place| client.servers.url(place).clone());
        let servers = Servers::ranked(urls.collect(), ranks.collect(), moving.return_after);
        client.servers = Arc::new(servers);
        let sessions = if moving.on_move == OnMove::Wait {
            1
        } else {
            regions.len()
        };
        client.sessions = (0..sessions).map(|_| Session::default()).collect();
        Ok(client)
    }
}
