//! Asking nodes: what each region says of itself and of the others. Every question has a timeout, and a
//! region that does not answer keeps nobody waiting for longer than that.

use std::time::Duration;

use atoll_api::diagnosis;
use atoll_api::http::{Overview, Status, TlsStatus};
use atoll_api::manifest::RegionName;
use atoll_client::tls::{Credentials, Expected, StoreId};
use atoll_client::{Client, ClientError, Dialer, Network, Settings as ClientSettings};

use crate::certificates::{Heard, Shown};
use crate::error::PassError;
use crate::names;
use crate::observe::{Answer, NodeReport, Observed, PodSeen};
use crate::validate::Declared;

/// Where a region's nodes are reached from here, by ordinal where it is known.
type Address = (Option<u8>, String);

/// How nodes of a store are connected to: plainly, or with certificates.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeClients {
    pub(crate) network: Network,
    pub(crate) tls: Option<(Credentials, StoreId)>,
}

impl NodeClients {
    pub(crate) fn dialer(&self, region: &RegionName) -> Dialer {
        match &self.tls {
            None => Dialer::from(&self.network),
            Some((credentials, store)) => {
                let expected = Expected::Region(*store, region.clone());
                Dialer::with_tls(self.network.clone(), credentials.clone(), expected)
            }
        }
    }
}

/// Most that is taken of an answer: in a region's pods runs what their GeoStore names, and all stores share this memory.
const ANSWER_BYTES_MAX: usize = 4 << 20;

/// A client of a region.
///
/// # Errors
/// [`ClientError::InvalidServer`] for no address.
fn client(addresses: &[String], dialer: Dialer, timeout: Duration) -> Result<Client, ClientError> {
    let settings = ClientSettings {
        dialer,
        connect_timeout: timeout / 2,
        request_timeout: timeout,
        attempts: 1,
        retry_for: timeout,
        answer_bytes_max: ANSWER_BYTES_MAX,
        ..ClientSettings::default()
    };
    // The operator removes regions and nodes, so it must never act on a placeholder for an unknown state.
    Client::of_region(addresses, settings).map(Client::rejecting_unknown_values)
}

/// A client of a region of this store, by all its nodes.
///
/// # Errors
/// [`ClientError::InvalidServer`] when it has none with an address.
pub(crate) fn client_of(
    declared: &Declared,
    observed: &Observed,
    clients: &NodeClients,
    region: &RegionName,
    timeout: Duration,
) -> Result<Client, ClientError> {
    let addresses = addresses(declared, observed, region).into_iter();
    let addresses: Vec<String> = addresses.map(|(_, address)| address).collect();
    client(&addresses, clients.dialer(region), timeout)
}

/// Asks every region, all at once.
pub(crate) async fn ask(
    declared: &Declared,
    observed: &mut Observed,
    clients: &NodeClients,
    timeout: Duration,
) {
    let regions: Vec<RegionName> = observed.regions.keys().cloned().collect();
    let questions = regions.iter().map(|region| {
        let addresses = addresses(declared, observed, region);
        let dialer = clients.dialer(region);
        async move {
            if addresses.is_empty() {
                return Answer::Nobody;
            }
            let answer =
                tokio::time::timeout(timeout * 2, Box::pin(one(&addresses, dialer, timeout)));
            match answer.await {
                Ok(Ok(said)) => Answer::NodeReport(Box::new(said)),
                Ok(Err(error)) => Answer::Silent(error.to_string()),
                Err(_) => Answer::Silent(format!("no response within {:?}", timeout * 2)),
            }
        }
    });
    let answers = futures_util::future::join_all(questions).await;
    for (region, answer) in regions.iter().zip(answers) {
        if let Some(seen) = observed.regions.get_mut(region) {
            seen.answer = answer;
        }
    }
    let overview = overview(declared, observed, clients, timeout * 2).await;
    let overview = crate::crash_loops::add_to(overview, observed);
    observed.has_new_node = overview.as_ref().is_some_and(diagnosis::has_new_node);
    observed.unreported = overview
        .as_ref()
        .map(diagnosis::unexplained)
        .unwrap_or_default();
    for region in overview.iter().flat_map(|overview| &overview.regions) {
        if let (Ok(name), Some(status)) = (region.region.parse::<RegionName>(), &region.status)
            && observed.said(&name).is_none()
        {
            observed.relayed.insert(name, said(status.clone()));
        }
    }
    observed.findings = overview.map(|overview| overview.findings);
}

/// The views of all regions that answer, put together as `atoll doctor` does it.
async fn overview(
    declared: &Declared,
    observed: &Observed,
    clients: &NodeClients,
    timeout: Duration,
) -> Option<Overview> {
    let asked = Vec::from_iter(
        observed
            .answering()
            .flat_map(|(region, _)| client_of(declared, observed, clients, region, timeout)),
    );
    let views = asked.into_iter().map(|client| async move {
        tokio::time::timeout(timeout, client.overview())
            .await
            .ok()?
            .ok()
    });
    let views = futures_util::future::join_all(views).await;
    let (views, order) = (
        Vec::from_iter(views.into_iter().flatten()),
        observed.regions.keys().map(ToString::to_string),
    );
    (!views.is_empty()).then(|| diagnosis::together(views, &Vec::from_iter(order), &[]))
}

/// Where a region's nodes are reached: pods that run here by their addresses, others by their endpoints.
fn addresses(declared: &Declared, observed: &Observed, region: &RegionName) -> Vec<Address> {
    let seen = observed.regions.get(region);
    let pods: Vec<&PodSeen> = seen
        .and_then(|seen| seen.objects.as_ref())
        .map(|objects| objects.pods.iter().collect())
        .unwrap_or_default();
    // Those that take requests first.
    let (ready, others): (Vec<_>, Vec<_>) = pods.into_iter().partition(|pod| pod.is_ready);
    let pods = ready.into_iter().chain(others);
    let here = pods.filter_map(|pod| {
        let ip = pod.ip.as_ref()?;
        Some((Some(pod.ordinal), address(declared, ip)))
    });
    let elsewhere = declared
        .manifest
        .region(region.as_str())
        .filter(|region| !declared.is_here(region))
        .map(|region| declared.endpoints(region))
        .unwrap_or_default();
    here.chain(elsewhere.into_iter().map(|endpoint| (None, endpoint)))
        .collect()
}

/// Where the operator reaches a node.
fn address(declared: &Declared, ip: &str) -> String {
    let (scheme, port) = names::entrance(declared.tls.is_some());
    if ip.contains(':') {
        format!("{scheme}://[{ip}]:{port}")
    } else {
        format!("{scheme}://{ip}:{port}")
    }
}

/// Asks every node of this cluster what it shows and trusts; regions of other clusters were asked.
pub(crate) async fn certificates(
    declared: &Declared,
    observed: &Observed,
    clients: &NodeClients,
    timeout: Duration,
) -> Heard {
    let here = observed.regions.iter().filter_map(|(region, seen)| {
        let objects = seen.objects.as_ref()?;
        Some(objects.pods.iter().map(move |pod| (region, pod)))
    });
    let questions = here.flatten().map(|(region, pod)| async move {
        let name = declared.names(region).pod(pod.ordinal);
        let asked = status_of(declared, clients, region, pod, timeout);
        let status = tokio::time::timeout(timeout * 2, asked).await;
        let status = status.ok().and_then(Result::ok);
        (name, status.and_then(|status| shown(status.tls?)))
    });
    let elsewhere = declared.manifest.regions.iter();
    let elsewhere = elsewhere.filter(|region| !declared.is_here(region));
    let elsewhere = elsewhere.map(|region| {
        let said = observed.said(&region.name);
        let shown = said.and_then(|said| shown(said.tls.clone()?));
        (region.name.to_string(), shown)
    });
    Heard {
        elsewhere: elsewhere.collect(),
        here: futures_util::future::join_all(questions)
            .await
            .into_iter()
            .collect(),
    }
}

/// What one node says of itself; an error when it has no address yet.
async fn status_of(
    declared: &Declared,
    clients: &NodeClients,
    region: &RegionName,
    pod: &PodSeen,
    timeout: Duration,
) -> Result<Status, ClientError> {
    let address = pod.ip.as_ref().map(|ip| address(declared, ip));
    let addresses: Vec<String> = address.into_iter().collect();
    client(&addresses, clients.dialer(region), timeout)?
        .status()
        .await
}

/// Asks all nodes of a region but one that is about to be stopped, if that one runs: what was last seen of them may be of
/// before a machine died, and the region needs a majority.
///
/// # Errors
/// Who does not answer.
pub(crate) async fn neighbours(
    declared: &Declared,
    observed: &Observed,
    clients: &NodeClients,
    region: &RegionName,
    stopped: &str,
    timeout: Duration,
) -> Result<(), PassError> {
    let seen = observed.regions.get(region);
    let pods = seen.and_then(|seen| seen.objects.as_ref()).map(|o| &o.pods);
    let (stopped, others): (Vec<_>, Vec<_>) = pods
        .into_iter()
        .flatten()
        .partition(|pod| pod.uid == stopped);
    if !stopped.iter().any(|pod| pod.is_ready) {
        return Ok(());
    }
    let questions = others.iter().map(|pod| async move {
        let name = declared.names(region).pod(pod.ordinal);
        let asked = status_of(declared, clients, region, pod, timeout).await;
        let what = || format!("the next node restart in region {region} is waiting for {name}");
        asked.map_err(|error| PassError::node(what(), error))
    });
    futures_util::future::try_join_all(questions)
        .await
        .map(drop)
}

fn shown(tls: TlsStatus) -> Option<Shown> {
    Some(Shown {
        certificate: tls.certificate_fingerprint,
        trusts: tls.ca_fingerprints,
    })
}

/// A stalled or isolated node does not learn of elections.
fn may_not_know_the_leader(status: &Status) -> bool {
    let reasons = [
        diagnosis::Kind::DiskStalled.as_str(),
        atoll_api::http::Reason::NoLeader.as_str(),
    ];
    status
        .writes_stopped
        .as_ref()
        .is_some_and(|stopped| reasons.contains(&stopped.reason.as_str()))
}

/// The ordinal of the node that reports being the leader.
async fn find_leader(addresses: &[Address], dialer: &Dialer, timeout: Duration) -> Option<u8> {
    let mut asked = Vec::new();
    for (ordinal, address) in addresses {
        asked.push(async move {
            let node = client(std::slice::from_ref(address), dialer.clone(), timeout).ok()?;
            let status = tokio::time::timeout(timeout, node.status())
                .await
                .ok()?
                .ok()?;
            ordinal.filter(|_| status.leads == Some(true))
        });
    }
    let leaders = futures_util::future::join_all(asked).await;
    leaders.into_iter().flatten().next()
}

/// Asks a region: whoever answers who leads, and then the leader, who knows most.
async fn one(
    addresses: &[Address],
    dialer: Dialer,
    timeout: Duration,
) -> Result<NodeReport, ClientError> {
    let all: Vec<String> = addresses
        .iter()
        .map(|(_, address)| address.clone())
        .collect();
    let any = client(&all, dialer.clone(), timeout)?;
    let (any, status) = match any.status().await {
        Ok(status) => (any, status),
        // One that lost its disk knows nothing of its region; another one may.
        Err(error) => each(addresses, &dialer, timeout).await.ok_or(error)?,
    };
    let mut leads = status.leader.as_deref().and_then(ordinal_in);
    if addresses.len() > 1 && may_not_know_the_leader(&status) {
        leads = find_leader(addresses, &dialer, timeout / 2).await;
    }
    let leader = addresses
        .iter()
        .find(|(ordinal, _)| ordinal.is_some() && *ordinal == leads);
    let (mut asked, mut status) = (any, status);
    if let Some((_, address)) = leader {
        let leader = client(std::slice::from_ref(address), dialer, timeout)?;
        // Where only the way from here to the leader is cut, the others still tell.
        if let Ok(said) = leader.status().await {
            (asked, status) = (leader, said);
        }
    }
    let (members, nodes, links, topology, metrics, restore) = tokio::join!(
        asked.members(),
        asked.nodes(),
        asked.links(),
        asked.topology(),
        asked.metrics(),
        asked.archive_restore()
    );
    let said = said(status);
    let has_policy = said.backup.is_some() && said.level >= atoll_api::http::JobOptions::LEVEL;
    let knows_limit = said.level >= atoll_api::http::RegionSettings::BANDWIDTH_LIMIT_LEVEL;
    let settings = match has_policy || knows_limit {
        true => asked.region_settings().await.ok(),
        false => None,
    };
    Ok(NodeReport {
        bandwidth_limit: settings
            .as_ref()
            .and_then(|settings| settings.bandwidth_limit),
        backup_policy: settings
            .filter(|_| has_policy)
            .map(|settings| settings.backup_policy),
        members: members?.members,
        nodes: nodes.map(|list| list.nodes).unwrap_or_default(),
        links: links.map(|list| list.links).unwrap_or_default(),
        topology: topology.ok(),
        restore: restore.ok().flatten(),
        conflicts: metrics.ok().map(|text| conflicts(&text)),
        ..said
    })
}

/// Asks each node of a region, all at once: the first that knows how it is.
async fn each(
    addresses: &[Address],
    dialer: &Dialer,
    timeout: Duration,
) -> Option<(Client, Status)> {
    let asked = addresses.iter().map(async |(_, address)| {
        let client = client(std::slice::from_ref(address), dialer.clone(), timeout).ok()?;
        let status = client.status().await.ok()?;
        Some((client, status))
    });
    let answers = futures_util::future::join_all(asked).await;
    answers.into_iter().flatten().next()
}

fn said(status: Status) -> NodeReport {
    let collections = status
        .collections
        .iter()
        .filter_map(atoll_api::http::CollectionStatus::definition);
    let (connectivity, sides) = match status.topology {
        Some(topology) => (Some(topology.state), topology.sides),
        None => (None, Vec::new()),
    };
    NodeReport {
        state: status.state,
        join: status.join,
        vector: status.vector,
        level_seconds_left: status.level.as_ref().and_then(|level| level.seconds_left),
        leader: status.leader,
        emptied: status.emptied,
        version: status.version,
        lag_seconds: status.convergence.lag_seconds,
        is_converged: status.convergence.converged,
        connectivity,
        sides,
        clock: Some(status.clock.state),
        tls: status.tls,
        level: status.level.as_ref().map_or(0, |level| level.now),
        newest_level: status
            .level
            .as_ref()
            .map_or(0, |level| level.next.unwrap_or(level.now)),
        retention: status.retention,
        browser_origins: status.browser_origins,
        recovery: status.recovery,
        backup: status.backup,
        restoring: status.restoring,
        compared: status.compared,
        rollback_window: status.level.map(|level| level.rollback_window),
        collections: collections.collect(),
        indexing: status
            .collections
            .iter()
            .filter(|one| one.indexing)
            .map(|one| one.name.clone())
            .collect(),
        rules: status
            .collections
            .into_iter()
            .filter_map(|collection| collection.rules)
            .collect(),
        ..NodeReport::default()
    }
}

/// The ordinal in an address such as `http://shop-eu-1.shop-eu-nodes.team.svc:7401`.
fn ordinal_in(address: &str) -> Option<u8> {
    let host = address.split_once("://")?.1;
    names::ordinal(host.split_once('.')?.0)
}

/// The sum of the conflicts' counter, over collections, kinds and outcomes.
fn conflicts(metrics: &str) -> f64 {
    let lines = metrics.lines();
    let samples = lines.filter(|line| line.starts_with("atoll_conflicts_total"));
    samples
        .filter_map(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok())
        .sum()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::float_cmp, reason = "sums of small whole numbers are exact")]
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;
    use crate::plan::scenarios::{STORE, at_rest, declared, world};

    #[test]
    fn the_leader_is_known_by_its_address() {
        assert_eq!(
            ordinal_in("http://shop-eu-1.shop-eu-nodes.team.svc:7401"),
            Some(1)
        );
        assert_eq!(ordinal_in("http://10.0.0.1:7401"), None);
    }

    #[test]
    fn conflicts_are_summed_over_all_labels() {
        let text = "# TYPE atoll_conflicts_total counter\natoll_conflicts_total{kind=\"a\"} 3\n\
                    atoll_conflicts_total{kind=\"b\"} 4\natoll_other 5\n";
        assert_eq!(conflicts(text), 7.0);
    }

    /// Caught: a second node stopped while the machine of the first had died, and Kubernetes still called that one ready.
    #[tokio::test]
    async fn a_node_that_runs_is_stopped_only_while_all_others_answer() {
        let declared = declared(STORE);
        let text = at_rest().replace("ip: 10.0.0.", "ip: 127.0.0.");
        let waits = async |text: &str, stopped| {
            let (region, clients) = ("eu".parse().unwrap(), NodeClients::default());
            let timeout = Duration::from_millis(200);
            let observed = world(text);
            let asked = neighbours(&declared, &observed, &clients, &region, stopped, timeout);
            asked.await.map_err(|error| error.to_string()).err()
        };
        let told = waits(&text, "eu2").await.unwrap();
        assert!(
            told.contains("region eu is waiting for shop-eu-0"),
            "{told}"
        );
        let down = text.replace("uid: eu2, ip: 127.0.0.2, isReady: true", "uid: eu2");
        assert_eq!(waits(&down, "eu2").await, None, "it takes nothing away");
    }
}
