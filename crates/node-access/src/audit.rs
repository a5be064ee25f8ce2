//! The audit log: a line of JSON for each administrative change, and for refusals one a minute with their count. It alone names
//! users; it never names keys or values.

use std::collections::{BTreeMap, VecDeque};
use std::io::Write as _;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Mutex;

use serde::Serialize;

use atoll_api::access::Refusal;
use atoll_api::manifest::Moment;
use atoll_node_host::clock::Clock;

use crate::lock;

/// Names a file that gets the lines in place of the log.
const FILE_VARIABLE: &str = "ATOLL_AUDIT_FILE";
/// Different refusals in one minute; more are counted without who and where.
const REFUSALS_MAX: usize = 1000;
/// Different logins in one minute whose repetitions are counted.
const CONNECTIONS_MAX: usize = 1000;
const RECENT_MAX: usize = 50;

/// One request, as far as it may be told.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Deed {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub who: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<IpAddr>,
    pub method: &'static str,
    /// The path of a change; the route of a refusal.
    pub path: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub collection: Option<String>,
    pub status: u16,
}

#[derive(Serialize)]
struct Line<'a> {
    time: Moment,
    node: &'a str,
    event: &'static str,
    #[serde(flatten)]
    deed: &'a Deed,
    count: u64,
}

pub struct Audit {
    node: String,
    clock: Clock,
    file: Option<PathBuf>,
    refusals: Mutex<BTreeMap<Deed, u64>>,
    /// How often each connection's login was repeated since its record.
    connections: Mutex<BTreeMap<Deed, u64>>,
    recent: Mutex<VecDeque<Refusal>>,
}

impl Audit {
    pub(crate) fn new(node: String, clock: Clock) -> Audit {
        let file = std::env::var_os(FILE_VARIABLE)
            .filter(|file| !file.is_empty())
            .map(PathBuf::from);
        Audit {
            node,
            clock,
            file,
            refusals: Mutex::default(),
            connections: Mutex::default(),
            recent: Mutex::default(),
        }
    }

    pub fn changed(&self, deed: &Deed) {
        self.write("change", deed, 1);
    }

    pub fn logged_in(&self, deed: &Deed) {
        self.write("login", deed, 1);
    }

    /// The login of a connection. Some clients connect for each request, so repetitions are only counted.
    pub fn connected(&self, deed: &Deed) {
        let mut connections = lock(&self.connections);
        if let Some(count) = connections.get_mut(deed) {
            *count += 1;
            return;
        }
        if connections.len() < CONNECTIONS_MAX {
            connections.insert(deed.clone(), 0);
        }
        drop(connections);
        self.logged_in(deed);
    }

    /// The latest first.
    pub fn recent(&self) -> Vec<Refusal> {
        lock(&self.recent).iter().cloned().collect()
    }

    fn remember(&self, deed: &Deed) {
        let (request, mut recent) = (format!("{} {}", deed.method, deed.path), lock(&self.recent));
        let is_alike = |one: &Refusal| {
            (&one.who, &one.request, &one.collection, one.status)
                == (&deed.who, &request, &deed.collection, deed.status)
        };
        let before = recent
            .iter()
            .position(is_alike)
            .and_then(|at| recent.remove(at));
        recent.truncate(RECENT_MAX - 1);
        recent.push_front(Refusal {
            time: Moment::from_millis(self.clock.wall_ms()),
            who: deed.who.clone(),
            request,
            collection: deed.collection.clone(),
            status: deed.status,
            count: before.map_or(1, |before| before.count + 1),
        });
    }

    pub fn refused(&self, mut deed: Deed) {
        self.remember(&deed);
        let mut refusals = lock(&self.refusals);
        if refusals.len() >= REFUSALS_MAX && !refusals.contains_key(&deed) {
            (deed.who, deed.from, deed.collection) = (None, None, None);
        }
        *refusals.entry(deed).or_default() += 1;
    }

    /// Writes the refusals and repeated logins since the last time.
    pub fn flush(&self) {
        let refusals = std::mem::take(&mut *lock(&self.refusals));
        for (deed, count) in refusals {
            self.write("refusal", &deed, count);
        }
        let connections = std::mem::take(&mut *lock(&self.connections));
        for (deed, count) in connections.into_iter().filter(|(_, count)| *count > 0) {
            self.write("login", &deed, count);
        }
    }

    fn write(&self, event: &'static str, deed: &Deed, count: u64) {
        let time = Moment::from_millis(self.clock.wall_ms());
        let line = serde_json::json!(Line {
            time,
            node: &self.node,
            event,
            deed,
            count
        });
        self.emit(&line);
    }

    /// Logs the effect of a request. `details` must be an object.
    pub fn effect(&self, event: &'static str, who: Option<&str>, mut details: serde_json::Value) {
        details["time"] = serde_json::json!(Moment::from_millis(self.clock.wall_ms()));
        details["node"] = self.node.as_str().into();
        details["event"] = event.into();
        details["who"] = who.into();
        self.emit(&details);
    }

    fn emit(&self, line: &serde_json::Value) {
        // Opened anew each time, so that it can be rotated.
        let append = |file| {
            std::fs::File::options()
                .create(true)
                .append(true)
                .open(file)?
                .write_all(format!("{line}\n").as_bytes())
        };
        match self.file.as_ref().map(append) {
            Some(Ok(())) => {}
            Some(Err(error)) => tracing::error!(target: "atoll_audit", %error, "{line}"),
            None => tracing::info!(target: "atoll_audit", "{line}"),
        }
    }
}

impl Drop for Audit {
    fn drop(&mut self) {
        self.flush();
    }
}
