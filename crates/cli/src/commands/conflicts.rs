//! `atoll conflicts`: the ledger, and its resolution by a person.

use std::time::Duration;

use atoll_api::http::{
    Conflict, ConflictList, ConflictQuery, ConflictResolution, ConflictVersion, LedgerQuery,
    RawJson, Reason,
};
use atoll_api::manifest::Moment;
use atoll_client::Client;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::{ArgGroup, Args, Subcommand};

use crate::failure::Failure;
use crate::findings;
use crate::input;
use crate::ledger::{self, Choice, branches};
use crate::output;
use crate::target::TargetArguments;
use crate::wording;

/// An overview waits for unreachable regions, which must not hold up the command.
const OVERVIEW_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct ConflictsCommand {
    #[command(subcommand)]
    order: Order,
}

#[derive(Subcommand, Debug)]
enum Order {
    /// List conflicts, oldest first by default
    List(List),
    /// Show a conflict, including the losing values
    Show {
        /// Conflict ID, from `atoll conflicts list`
        id: String,
    },
    /// Resolve a conflict by replacing all versions with one value
    Resolve(Resolve),
    /// Resolve conflicts in bulk, or override the decisions of a policy
    Settle(super::settle::SettleCommand),
}

#[derive(Args, Debug)]
struct List {
    /// Show only conflicts in this collection
    #[arg(long)]
    collection: Option<String>,
    /// Show only conflicts of this kind, such as write-write
    #[arg(long)]
    kind: Option<String>,
    /// Show only conflicts in this state
    #[arg(long, value_parser = ["open", "resolved"])]
    state: Option<String>,
    /// Show only conflicts detected after this time, or after the `next` cursor of the previous page
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Show only conflicts detected before this time
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Show only conflicts whose key or field contains this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Show the newest conflicts first
    #[arg(long)]
    newest: bool,
    /// Maximum number of conflicts
    #[arg(long, value_name = "NUMBER", default_value = "50", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    limit: u16,
}

#[derive(Args, Debug)]
#[group(skip)]
#[command(group = ArgGroup::new("choice").required(true).args(["take", "value", "delete", "keep"]))]
struct Resolve {
    /// Conflict ID, from `atoll conflicts list`
    id: String,
    /// Keep the version written in this region. Also accepts a version's ID (dot) or revision
    #[arg(long, value_name = "REGION")]
    take: Option<String>,
    /// Write this JSON value
    #[arg(long, value_name = "JSON")]
    value: Option<String>,
    /// Delete the conflicting key or field
    #[arg(long)]
    delete: bool,
    /// For a unique constraint violation: keep the value in this key, and remove the field from the other keys
    #[arg(long, value_name = "KEY")]
    keep: Option<String>,
    /// Overwrite the value even if it was written again after the conflict
    #[arg(long, conflicts_with = "keep")]
    replace: bool,
}

#[derive(serde::Serialize)]
struct Shown {
    #[serde(flatten)]
    conflict: Conflict,
    #[serde(skip_serializing_if = "Option::is_none")]
    resolution: Option<ConflictResolution>,
}

impl ConflictsCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        match self.order {
            Order::List(list) => list.run(target).await,
            Order::Show { id } => {
                let shown = Box::pin(Shown::read(&target.client().await?, &id)).await?;
                output::show(target.format(), &shown, detail)
            }
            Order::Settle(settle) => settle.run(target).await,
            Order::Resolve(resolve) => resolve.run(target).await,
        }
    }
}

impl Shown {
    async fn read(client: &Client, id: &str) -> Result<Shown, Failure> {
        let (conflict, resolution) = match client.conflict(id).await {
            Ok(conflict) if conflict.resolved.is_none() => (conflict, None),
            Ok(conflict) => (
                conflict,
                ledger::inspect(client, id)
                    .await?
                    .and_then(|it| it.resolution),
            ),
            // Only the inspection API has resolved constraint violations and revision conflicts.
            Err(error) if error.reason() == Some(Reason::NotFound) => {
                let found = ledger::inspect(client, id).await?.ok_or(error)?;
                (found.question.conflict, found.resolution)
            }
            Err(error) => return Err(error.into()),
        };
        Ok(Shown {
            conflict,
            resolution,
        })
    }
}

impl List {
    async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let (client, mut query) = (target.client().await?, LedgerQuery::default());
        (query.collection, query.kind, query.state) = (self.collection, self.kind, self.state);
        (query.since, query.to, query.search) = (self.since, self.until, self.search);
        query.order = (!self.newest).then(|| "oldest".to_owned());
        query.values = Some(true);
        query.limit = Some(usize::from(self.limit));
        // A cursor replaces `since`, but a time still bounds the following pages.
        query.from = query
            .since
            .clone()
            .filter(|since| since.parse::<Moment>().is_ok());
        let (mut list, is_restricted) = page(&client, &query).await?;
        while list.conflicts.is_empty() && list.next.is_some() {
            query.since = list.next;
            list = page(&client, &query).await?.0;
        }
        output::show(target.format(), &list, |list| listed(list, is_restricted))?;
        if target.format() == output::Format::Table {
            Box::pin(note_repairs(&client)).await;
        }
        Ok(())
    }
}

/// A page, and whether permissions could hide rows. Servers before 0.4.0 can only list.
async fn page(client: &Client, query: &LedgerQuery) -> Result<(ConflictList, bool), Failure> {
    let is_plain = query.order.is_some() && query.to.is_none() && query.search.is_none();
    // Scripts for 0.3.0 expect these rows to leave the default list when they are resolved.
    let is_listed = |one: &Conflict| {
        query.state.is_some()
            || one.resolved.is_none()
            || !["unique", "reference", branches::KIND].contains(&one.kind.as_str())
    };
    match client.search_conflicts(query).await {
        Ok(found) => Ok((
            ConflictList {
                conflicts: found.conflicts.into_iter().filter(is_listed).collect(),
                next: found.next,
            },
            found.restricted,
        )),
        Err(error) if is_plain && error.reason() == Some(Reason::NotFound) => {
            let LedgerQuery {
                collection,
                kind,
                state,
                since,
                limit,
                ..
            } = query.clone();
            let plain = ConflictQuery {
                collection,
                kind,
                state,
                since,
                limit,
            };
            Ok((client.conflicts(&plain).await?, false))
        }
        Err(error) => Err(error.into()),
    }
}

/// Points to the removed values that have no ledger row.
async fn note_repairs(client: &Client) {
    let client = client.without_waiting();
    if let Ok(Ok(overview)) = tokio::time::timeout(OVERVIEW_TIMEOUT, client.overview()).await {
        findings::note_repairs(&overview);
    }
}

impl Resolve {
    async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let choice = match (self.take, self.value) {
            (Some(version), _) => Choice::Version(version),
            (None, Some(json)) => {
                Choice::Value(RawJson::from_text(input::unmarked(&json)).map_err(|error| {
                    Failure::usage(format!("the value is not JSON: {error}"))
                        .help("a JSON string needs double quotes: --value '\"Home\"'")
                })?)
            }
            (None, None) => Choice::Delete,
        };
        let client = target.client().await?;
        let conflict = client.conflict(&self.id).await?;
        if conflict.kind == branches::KIND && self.keep.is_none() {
            let deleted = branches::resolve(&client, &conflict, &choice).await?;
            return output::show(
                target.format(),
                &serde_json::json!({"deleted": deleted}),
                |_| {
                    format!(
                        "deleted {}; the change will replicate to all regions",
                        deleted.join(", ")
                    )
                },
            );
        }
        let answer = match &self.keep {
            Some(key) => ledger::keep(&client, &self.id, key).await?,
            None => ledger::resolve(&client, &self.id, &choice, self.replace).await?,
        };
        output::show(target.format(), &answer, |_| {
            "resolved; the change will replicate to all regions".to_owned()
        })
    }
}

fn listed(list: &ConflictList, is_restricted: bool) -> String {
    if list.conflicts.is_empty() && is_restricted {
        return "No conflicts among the keys that you have permission to read.".to_owned();
    }
    if list.conflicts.is_empty() {
        return "No conflicts.".to_owned();
    }
    let rows: Vec<_> = list.conflicts.iter().map(row).collect();
    let mut text = output::table(
        [
            "ID",
            "KIND",
            "COLLECTION",
            "KEY",
            "OUTCOME",
            "REGIONS",
            "DETECTED",
            "STATE",
        ],
        &rows,
    );
    if let Some(next) = &list.next {
        text.push_str(&format!(
            "\n\nMore results are available: continue with --since {next}"
        ));
    }
    text
}

fn row(conflict: &Conflict) -> [String; 8] {
    let mut regions: Vec<_> = conflict
        .versions
        .iter()
        .map(|version| version.region.as_str())
        .collect();
    if conflict.keys.is_some() {
        regions.sort_unstable();
        regions.dedup();
    }
    let field = conflict.field.as_deref().unwrap_or_default();
    [
        conflict.id.clone(),
        conflict.kind.clone(),
        conflict.collection.clone(),
        wording::short(&format!("{}{field}", conflict.key), 40),
        conflict.outcome.clone(),
        regions.join(" / "),
        conflict.detected.clone(),
        if conflict.resolved.is_some() {
            "resolved"
        } else {
            "open"
        }
        .to_owned(),
    ]
}

fn detail(
    Shown {
        conflict,
        resolution,
    }: &Shown,
) -> String {
    let mut lines = vec![
        format!(
            "{} in {}, key {}",
            conflict.kind, conflict.collection, conflict.key
        ),
        format!(
            "outcome   {} (policy {})",
            conflict.outcome, conflict.policy
        ),
        format!("detected  {}", conflict.detected),
        format!(
            "resolved  {}",
            conflict.resolved.as_deref().unwrap_or("not yet")
        ),
    ];
    if let Some(resolution) = resolution {
        lines.push(format!(
            "by        a {} at {}",
            resolution.by, resolution.time
        ));
        lines.extend(
            resolution
                .user
                .iter()
                .map(|user| format!("user      {user}")),
        );
        lines.extend(
            resolution
                .result
                .iter()
                .map(|value| format!("result    {}", ledger::excerpt(value))),
        );
    }
    if let Some(field) = &conflict.field {
        lines.insert(1, format!("field     {field}"));
    }
    lines.extend(
        conflict
            .failure
            .iter()
            .map(|why| format!("failure   {why}")),
    );
    lines.extend(
        conflict
            .base
            .iter()
            .map(|base| format!("base      {}", wording::short(base.get(), 400))),
    );
    lines.extend(conflict.keys.map(|keys| format!("keys      {keys}")));
    if let Some(seen_here) = &conflict.seen_here {
        lines.push(format!("seen here {seen_here}"));
    }
    for line in &mut lines {
        *line = wording::visible(line);
    }
    let rows: Vec<_> = conflict.versions.iter().map(version_row).collect();
    lines.push(String::new());
    lines.push(output::table(["", "REGION", "TIME", "DOT", "VALUE"], &rows));
    lines.join("\n")
}

fn version_row(version: &ConflictVersion) -> [String; 5] {
    let value = match (&version.value, &version.value_base64) {
        _ if version.deleted => "(deleted)".to_owned(),
        (Some(value), _) => wording::short(value.get(), 400),
        (None, Some(encoded)) => {
            let media_type = version.media_type.as_deref().unwrap_or("bytes");
            match STANDARD.decode(encoded).map(String::from_utf8) {
                Ok(Ok(text)) if media_type.starts_with("text/") => wording::short(&text, 400),
                _ => format!("({media_type}; use -o json to see the value)"),
            }
        }
        (None, None) => "(no longer retained)".to_owned(),
    };
    let verdict = version.wins.map(|wins| if wins { "wins" } else { "loses" });
    let label = match (version.key.as_deref(), verdict) {
        (Some(key), Some(verdict)) => format!("{key} {verdict}"),
        (key, verdict) => key.or(verdict).unwrap_or("kept").to_owned(),
    };
    [
        label,
        version.region.clone(),
        version.time.clone(),
        version.dot.clone(),
        value,
    ]
}
