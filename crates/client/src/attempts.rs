//! Trying again: which server comes next, after which pause, and when to give up.
//!
//! The time and the dice of a request are arguments. A request is sent again only when that is safe (it was not
//! sent, it changes nothing, or it carries an idempotency key) and may help (nobody refused it for good).

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use url::Url;

use crate::error::ClientError;

/// The longest pause between two rounds over all servers.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// How long a server that has failed is passed over, unless the client says.
pub(crate) const RETURN_AFTER: Duration = Duration::from_secs(30);

/// The servers of a client, and which of them to ask first.
#[derive(Debug)]
pub(crate) struct Servers {
    urls: Vec<Url>,
    /// The region of each, in order of preference.
    regions: Vec<usize>,
    return_after: Duration,
    left: Mutex<Vec<Left>>,
}

/// When a server was last left.
#[derive(Clone, Copy, Debug, Default)]
struct Left {
    /// Counts how often any was left.
    turn: u64,
    failed: Option<Instant>,
}

impl Servers {
    /// At least one, all of one region.
    pub(crate) fn new(urls: Vec<Url>) -> Self {
        let regions = vec![0; urls.len()];
        Servers::ranked(urls, regions, RETURN_AFTER)
    }

    /// Of several regions: one that has failed is asked again after a while.
    pub(crate) fn ranked(urls: Vec<Url>, regions: Vec<usize>, return_after: Duration) -> Self {
        let left = Mutex::new(vec![Left::default(); urls.len()]);
        Servers {
            urls,
            regions,
            return_after,
            left,
        }
    }

    /// The region of an address.
    pub(crate) fn region_at(&self, url: &Url) -> usize {
        if self.regions.last() == Some(&0) {
            return 0;
        }
        let place = self
            .urls
            .iter()
            .position(|one| one.origin() == url.origin());
        self.regions[place.unwrap_or_else(|| self.preferred())]
    }

    pub(crate) fn len(&self) -> usize {
        self.urls.len()
    }

    /// One of the first region that has not failed lately, else the one that failed first. Within a region it is the one that
    /// was left longest ago, so a leader stays.
    pub(crate) fn preferred(&self) -> usize {
        let left = self.left();
        let rank = |place: &usize| {
            let Left { turn, failed } = left[*place];
            (
                failed.filter(|at| at.elapsed() < self.return_after),
                self.regions[*place],
                turn,
            )
        };
        (0..self.len()).min_by_key(rank).unwrap_or_default()
    }

    pub(crate) fn url(&self, place: usize) -> &Url {
        &self.urls[place % self.urls.len()]
    }

    /// The server at a place, as people write it.
    pub(crate) fn name(&self, place: usize) -> &str {
        self.url(place).as_str().trim_end_matches('/')
    }

    /// It has failed: the next request begins with another server.
    pub(crate) fn leave(&self, place: usize) {
        self.look_for_leader(place);
        self.left()[place].failed = Some(Instant::now());
    }

    /// It is a follower: the next request begins with another server of its region.
    pub(crate) fn look_for_leader(&self, place: usize) {
        let mut left = self.left();
        left[place].turn = 1 + left.iter().map(|left| left.turn).max().unwrap_or_default();
    }

    fn left(&self) -> MutexGuard<'_, Vec<Left>> {
        self.left.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// An address below the server at `place`, from one below another server of the region.
    pub(crate) fn place_at(&self, url: &Url, place: usize) -> Url {
        let (server, mut url) = (self.url(place), url.clone());
        // Both are plain HTTP addresses with a host: nothing of this can fail.
        let _ = url.set_host(server.host_str());
        let _ = url.set_port(server.port());
        url
    }
}

/// How long one request is tried.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Attempts {
    /// How often a lone server is asked, and at least how many rounds there are over several.
    pub(crate) rounds: u32,
    /// How long several servers are asked, round after round.
    pub(crate) lasting: Duration,
    /// The pause after the first round; it doubles from then on.
    pub(crate) pause: Duration,
    /// How many servers there are.
    pub(crate) servers: usize,
    /// How long one answer may take: nobody who asks for more patience is asked again.
    pub(crate) timeout: Duration,
}

/// What was tried already.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Made {
    pub(crate) attempts: u32,
    /// Since the first of them.
    pub(crate) after: Duration,
    /// How long the last server wants to be left alone: its `Retry-After`.
    pub(crate) told: Option<Duration>,
}

impl Attempts {
    /// The pause before the next attempt; `None` when there is to be none. `dice` is between 0 and 1.
    pub(crate) fn next(
        &self,
        error: &ClientError,
        is_repeatable: bool,
        made: Made,
        dice: f64,
    ) -> Option<Duration> {
        let others = self.servers > 1;
        let may_help = error.is_passing() || others && error.is_of_one_node();
        let is_safe = is_repeatable || error.is_unsent();
        if !may_help || !is_safe {
            return None;
        }
        let servers = u32::try_from(self.servers).unwrap_or(u32::MAX);
        let Made {
            attempts,
            after,
            told,
        } = made;
        // An election among several servers is over sooner than any of them says.
        let told = told.filter(|_| !others || error.is_of_load());
        let told = told.unwrap_or_default();
        let ends_round = attempts.is_multiple_of(servers);
        let pause = if ends_round {
            told.saturating_add(self.pause_after(attempts / servers, dice))
        } else {
            Duration::ZERO
        };
        let until = after.saturating_add(pause);
        let is_early = attempts < self.rounds.saturating_mul(servers);
        let has_time = others && until < self.lasting;
        let is_patient = told.is_zero() || until < self.timeout;
        ((is_early || has_time) && is_patient).then_some(pause)
    }

    /// Between half of the pause and all of it: callers that failed together do not come back together.
    fn pause_after(&self, rounds: u32, dice: f64) -> Duration {
        let doublings = rounds.saturating_sub(1).min(16);
        let pause = self.pause.saturating_mul(1 << doublings).min(PAUSE_MAX);
        pause.mul_f64(0.5 + dice.clamp(0.0, 1.0) / 2.0)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_api::http::{Problem, Reason};

    use super::*;

    fn attempts(servers: usize) -> Attempts {
        Attempts {
            rounds: 3,
            lasting: Duration::from_secs(10),
            pause: Duration::from_millis(50),
            servers,
            timeout: Duration::from_secs(30),
        }
    }

    fn refused(reason: Reason) -> ClientError {
        ClientError::Refused(Box::new(Problem::new(reason, "as it is")))
    }

    fn broken() -> ClientError {
        ClientError::Broken {
            server: "s".into(),
            cause: "c".into(),
        }
    }

    fn unreachable() -> ClientError {
        ClientError::Unreachable {
            server: "s".into(),
            cause: "c".into(),
        }
    }

    /// The pauses until a request is given up, when every attempt takes no time.
    fn pauses(attempts: Attempts, error: &ClientError, is_repeatable: bool) -> Vec<u128> {
        pauses_when_told(None, attempts, error, is_repeatable)
    }

    fn pauses_when_told(
        told: Option<u64>,
        attempts: Attempts,
        error: &ClientError,
        is_repeatable: bool,
    ) -> Vec<u128> {
        let (mut pauses, mut after) = (Vec::new(), Duration::ZERO);
        for made in 1..10_000 {
            let made = Made {
                attempts: made,
                after,
                told: told.map(Duration::from_secs),
            };
            match attempts.next(error, is_repeatable, made, 1.0) {
                None => return pauses,
                Some(pause) => {
                    after += pause;
                    pauses.push(pause.as_millis());
                }
            }
        }
        panic!("a request that is tried for ever");
    }

    #[test]
    fn a_lone_server_is_asked_so_often() {
        assert_eq!(pauses(attempts(1), &broken(), true), [50, 100]);
        assert_eq!(pauses(attempts(1), &unreachable(), false), [50, 100]);
        let never_again = Attempts {
            rounds: 1,
            ..attempts(1)
        };
        assert!(pauses(never_again, &broken(), true).is_empty());
    }

    /// Caught: a busy server that asked for a second, and was asked three times within a tenth of one.
    #[test]
    fn a_server_is_left_alone_for_as_long_as_it_says() {
        let busy = refused(Reason::Overloaded);
        let told =
            |seconds, servers| pauses_when_told(Some(seconds), attempts(servers), &busy, true);
        assert_eq!(told(1, 1), [1_050, 1_100]);
        assert_eq!(told(2, 2)[..4], [0, 2_050, 0, 2_100]);
        assert!(told(30, 1).is_empty(), "longer than anybody waits");
        assert!(told(u64::MAX, 1).is_empty());
        let electing = refused(Reason::NoLeader);
        let among_others = pauses_when_told(Some(1), attempts(2), &electing, true);
        assert_eq!(among_others[..2], [0, 50]);
    }

    #[test]
    fn several_servers_are_asked_in_turn_until_the_time_is_over() {
        let told = pauses(attempts(3), &refused(Reason::NoLeader), true);
        assert_eq!(told[..9], [0, 0, 50, 0, 0, 100, 0, 0, 200]);
        let total: u128 = told.iter().sum();
        assert!((9_000..10_000).contains(&total), "{total}");
    }

    /// What may stand is sent again only under a key; what was refused for good never.
    #[test]
    fn only_what_is_safe_and_may_help_is_sent_again() {
        for servers in [1, 3] {
            assert!(pauses(attempts(servers), &broken(), false).is_empty());
            for reason in Reason::ALL {
                let is_tried = !pauses(attempts(servers), &refused(*reason), true).is_empty();
                let passing = [
                    Reason::NoLeader,
                    Reason::Overloaded,
                    Reason::Draining,
                    Reason::Joining,
                    Reason::OutcomeUnknown,
                    Reason::TooManyRequests,
                ];
                let of_one_node = servers > 1 && *reason == Reason::StorageFailed;
                let expected = passing.contains(reason) || of_one_node;
                assert_eq!(is_tried, expected, "{reason} of {servers}");
            }
        }
    }

    #[test]
    fn pauses_differ_and_stay_bounded() {
        let all = attempts(1);
        let pause = |rounds, dice| all.pause_after(rounds, dice).as_millis();
        assert_eq!((pause(1, 0.0), pause(1, 1.0)), (25, 50));
        assert_eq!((pause(40, 0.0), pause(40, 1.0)), (250, 500));
    }

    #[test]
    fn the_leader_is_looked_for_within_the_region_and_not_where_it_has_failed() {
        let urls =
            ["http://a", "http://b", "http://c", "http://far"].map(|url| url.parse().unwrap());
        let servers = Servers::ranked(urls.into(), vec![0, 0, 0, 1], RETURN_AFTER);
        let next = |()| {
            servers.look_for_leader(servers.preferred());
            servers.preferred()
        };
        assert_eq!([(); 3].map(next), [1, 2, 0]);
        servers.leave(1);
        assert_eq!([(); 3].map(next), [2, 0, 2]);
    }

    #[test]
    fn a_server_is_left_once_however_many_find_it_gone() {
        let urls = ["http://a:1", "http://[::1]:2", "http://c"];
        let servers = Servers::new(urls.iter().map(|url| url.parse().unwrap()).collect());
        servers.leave(0);
        servers.leave(0);
        assert_eq!(servers.preferred(), 1);
        let url = "http://a:1/v1/x%2Fy?limit=2".parse().unwrap();
        let moved = [0, 1, 2].map(|place| servers.place_at(&url, place).to_string());
        assert_eq!(
            moved,
            [
                "http://a:1/v1/x%2Fy?limit=2",
                "http://[::1]:2/v1/x%2Fy?limit=2",
                "http://c/v1/x%2Fy?limit=2"
            ]
        );
        servers.leave(1);
        servers.leave(2);
        assert_eq!(
            (servers.preferred(), servers.name(1)),
            (0, "http://[::1]:2")
        );
    }
}
