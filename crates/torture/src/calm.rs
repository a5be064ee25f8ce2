//! Once all is healed, the store has nothing to complain of: no difference, no finding, and no error in a log.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use atoll_api::diagnosis::findings_or_unknown;
use atoll_api::http::ComparisonRequest;

use super::cluster::{Cluster, Node};
use super::journal::Journal;
use super::settle::patiently;

/// What a region on an old copy has to tell people.
const OF_OLD_COPIES: [&str; 3] = [
    "this region has a stale data directory: other regions have",
    "the archive has log entries that this region has not received",
    "this region's data is incomplete; try again",
];

/// The ranges of log lines that nodes wrote while their disk or clock was faulty.
#[derive(Default)]
pub(crate) struct ExpectedErrors(Vec<(PathBuf, Range<usize>)>);

impl ExpectedErrors {
    /// The current ends of the nodes' logs.
    pub(crate) fn begin(nodes: &[Node]) -> Vec<(PathBuf, usize)> {
        nodes
            .iter()
            .map(|node| (node.log.clone(), line_count(&node.log)))
            .collect()
    }

    pub(crate) fn end(&mut self, begun: Vec<(PathBuf, usize)>) {
        for (log, first) in begun {
            let lines = first..line_count(&log);
            self.0.push((log, lines));
        }
    }

    fn contains(&self, log: &Path, line: usize) -> bool {
        self.0
            .iter()
            .any(|(path, lines)| path == log && lines.contains(&line))
    }
}

fn line_count(log: &Path) -> usize {
    fs::read_to_string(log).map_or(0, |text| text.lines().count())
}

pub(crate) async fn check(
    cluster: &Cluster,
    has_old_copies: bool,
    expected: &ExpectedErrors,
    journal: &Journal,
) {
    journal.require("equal", compare(&cluster.nodes[0]).await);
    let is_calm = patiently(async || {
        for node in &cluster.nodes {
            let name = node.id.name();
            let found = node.client.differences().await?.differences;
            ensure!(found.is_empty(), "{name} has recorded {found:?}");
            let findings = findings_or_unknown(&node.client.overview().await?);
            ensure!(
                findings.is_empty(),
                "{name} has findings without a fault: {findings:?}"
            );
        }
        Ok(())
    });
    journal.require("diagnosis", is_calm.await);
    for node in &cluster.nodes {
        journal.require("logs", check_log(node, has_old_copies, expected));
    }
}

fn check_log(node: &Node, has_old_copies: bool, expected: &ExpectedErrors) -> anyhow::Result<()> {
    let log = fs::read_to_string(&node.log)?;
    let errors = log.lines().enumerate().filter(|(number, line)| {
        let is_expected = expected.contains(&node.log, *number)
            || (has_old_copies && OF_OLD_COPIES.iter().any(|text| line.contains(text)));
        line.contains("panicked") || (line.contains("ERROR") && !is_expected)
    });
    let errors = Vec::from_iter(errors.map(|(_, line)| line).take(10));
    ensure!(
        errors.is_empty(),
        "{} has logged {errors:#?}",
        node.id.name()
    );
    Ok(())
}

/// All slots of all nodes.
async fn compare(node: &Node) -> anyhow::Result<()> {
    let mut request = ComparisonRequest::default();
    loop {
        let part = patiently(async || {
            let part = node.reader.compare(&request).await?;
            ensure!(part.silent.is_empty(), "{:?} do not compare", part.silent);
            Ok(part)
        })
        .await?;
        ensure!(
            part.differences.is_empty(),
            "nodes differ: {:?}",
            part.differences
        );
        request.start = part.next;
        if request.start.is_none() {
            return Ok(());
        }
    }
}
