//! `atoll collections`: the settings, estimated sizes and open conflicts of collections.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::Args;

use atoll_api::http::{CollectionSummary, CollectionTable};

use crate::failure::Failure;
use crate::target::TargetArguments;
use crate::{output, wording};

/// Counts that take longer are shown as lower bounds, unless the user asks to wait.
const PATIENCE: Duration = Duration::from_secs(3);

#[derive(Args, Debug)]
pub(crate) struct CollectionsCommand {
    /// Show only this collection
    collection: Option<String>,
    /// Wait until large collections have been counted
    #[arg(long)]
    wait: bool,
}

impl CollectionsCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let (client, began) = (target.client().await?, Instant::now());
        // A small collection is counted again while a large one is still being counted.
        let mut counted = BTreeSet::new();
        loop {
            let table = client
                .inspect_collections(self.collection.as_deref())
                .await?;
            let rows = &table.collections;
            counted.extend(
                rows.iter()
                    .filter(|one| !one.counting)
                    .map(|one| one.name.clone()),
            );
            if rows.iter().all(|one| counted.contains(&one.name))
                || (!self.wait && began.elapsed() > PATIENCE)
            {
                return output::show(target.format(), &table, rendered);
            }
        }
    }
}

fn rendered(table: &CollectionTable) -> String {
    let heads = [
        "NAME",
        "TYPE",
        "KEYS",
        "SIZE",
        "POLICY",
        "WRITES",
        "INDEXES",
        "OPEN CONFLICTS",
    ];
    let mut lines = vec![output::table(
        heads,
        &Vec::from_iter(table.collections.iter().map(row)),
    )];
    for one in &table.collections {
        if let Some(failure) = &one.failure {
            lines.push(wording::visible(&format!(
                "{}: {}",
                one.name, failure.detail
            )));
        } else if one.counted_seconds_ago.is_none() {
            lines.push(format!(
                "{}: still counting; add --wait for the totals",
                one.name
            ));
        }
    }
    if table.restricted {
        lines.push("Only the collections that you have permissions for are listed.".to_owned());
    }
    lines.join("\n")
}

fn row(one: &CollectionSummary) -> [String; 8] {
    let bound = if one.counted_seconds_ago.is_some() {
        ""
    } else {
        "≥ "
    };
    let unknown = || "?".to_owned();
    let writes = match &one.homes[..] {
        [] => one.writes.clone(),
        homes => format!("{} ({})", one.writes, homes.join(", ")),
    };
    let indexes = match &one.indexes[..] {
        [] => "-".to_owned(),
        fields => wording::short(&fields.join(", "), 60),
    };
    [
        one.name.clone(),
        one.data_type.clone(),
        one.keys
            .map_or_else(unknown, |keys| format!("{bound}{}", wording::count(keys))),
        one.bytes
            .map_or_else(unknown, |bytes| format!("{bound}{}", wording::bytes(bytes))),
        one.policy.clone().unwrap_or_else(|| "-".to_owned()),
        writes,
        indexes,
        match (one.open_conflicts, one.policy.as_deref()) {
            // The count does not run merge functions.
            (Some(open), Some("Custom")) if open > 0 => format!("≤ {}", wording::count(open)),
            (open, _) => open.map_or_else(unknown, wording::count),
        },
    ]
}
