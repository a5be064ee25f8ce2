//! `atoll conflicts settle`: one resolution for many conflicts.

use std::collections::BTreeSet;

use clap::{ArgGroup, Args};

use atoll_api::http::{LedgerQuery, SettleRequest, Settled};
use atoll_client::{Client, ClientError};

use crate::failure::Failure;
use crate::target::TargetArguments;
use crate::{output, wording};

const PAGE: usize = 1000;
const PREVIEWED_MAX: usize = 50;

#[derive(Args, Debug)]
#[group(skip)]
#[command(group = ArgGroup::new("answer").required(true).args(["take", "delete"]))]
pub(super) struct SettleCommand {
    /// Collection whose conflicts to resolve
    #[arg(long)]
    collection: String,
    /// Resolve only conflicts of this kind, such as write-write
    #[arg(long)]
    kind: Option<String>,
    /// Resolve only conflicts in this field, such as /title
    #[arg(long)]
    field: Option<String>,
    /// Version to keep: a region name, `latest`, or `merge` to combine changes that do not overlap
    #[arg(long, value_name = "REGION")]
    take: Option<String>,
    /// Delete each conflicting key or field
    #[arg(long)]
    delete: bool,
    /// Also override conflicts that a policy decided, unless the value was written again
    #[arg(long = "override")]
    overrides: bool,
    /// Resolve only conflicts whose key or field contains this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Resolve only conflicts detected at or after this time
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Resolve only conflicts detected before this time
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Count the conflicts without resolving them
    #[arg(long)]
    dry_run: bool,
}

impl SettleCommand {
    pub(super) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let (client, mut asked, mut all) = (
            target.client().await?,
            SettleRequest::default(),
            Settled::default(),
        );
        (asked.collection, asked.kind, asked.field, asked.limit) =
            (self.collection, self.kind, self.field, Some(PAGE));
        (asked.take, asked.delete, asked.dry_run) = (self.take, self.delete, self.dry_run);
        let needs_search =
            self.overrides || self.search.is_some() || self.since.is_some() || self.until.is_some();
        let (mut search, mut preview) = (LedgerQuery::default(), Vec::<[String; 3]>::new());
        (search.collection, search.kind) = (Some(asked.collection.clone()), asked.kind.clone());
        (search.search, search.from, search.to) = (self.search, self.since, self.until);
        search.state = (!self.overrides).then(|| "open".to_owned());
        // The rows of one place may be on several pages.
        let (mut counted, mut named) = (BTreeSet::new(), BTreeSet::new());
        loop {
            let page = if needs_search {
                settle_found(&client, search.clone(), &asked, &mut preview).await
            } else {
                client.settle(&asked).await
            };
            let page = page
                .map_err(|error| match all.settled {
                    0 => Failure::from(error),
                    before => Failure::from(error).help(format!(
                        "at least {before} were settled before the error; run the command again to settle the rest"
                    )),
                })?;
            all.settled += page.settled;
            all.places.extend(page.places.into_iter().filter(|one| {
                counted.insert((one.key.clone(), one.field.clone(), one.tag.clone()))
            }));
            all.skipped.extend(
                page.skipped
                    .into_iter()
                    .filter(|one| named.insert((one.key.clone(), one.field.clone()))),
            );
            asked.since = page.next;
            if asked.since.is_none() {
                break;
            }
        }
        let mut text = told(&all, self.dry_run);
        if all == Settled::default() {
            text = format!("{text} {}", explanation(&client, search).await);
        } else if !preview.is_empty() {
            let more = if all.places.len() > preview.len() {
                "\n…"
            } else {
                ""
            };
            text = format!(
                "{}{more}\n\n{text}",
                output::table(["KEY", "CURRENT", "RESULT"], &preview)
            );
        }
        output::show(target.format(), &all, |_| text.clone())?;
        match all.skipped.len() {
            skipped if skipped > 0 && !self.dry_run => Err(Failure::new(format!(
                "could not settle {skipped} of the conflicts; see the listed reasons, and use `atoll conflicts resolve` for each"
            ))),
            _ => Ok(()),
        }
    }
}

/// Previews one page of a search, and resolves exactly what was previewed.
async fn settle_found(
    client: &Client,
    mut query: LedgerQuery,
    asked: &SettleRequest,
    preview: &mut Vec<[String; 3]>,
) -> Result<Settled, ClientError> {
    (query.field, query.since, query.limit) =
        (asked.field.clone(), asked.since.clone(), asked.limit);
    (query.take, query.delete) = (asked.take.clone(), Some(asked.delete));
    let (found, mut page) = (
        client.preview_resolutions(&query).await?,
        Settled::default(),
    );
    for item in found.items {
        if asked.dry_run && preview.len() < PREVIEWED_MAX {
            let name = format!(
                "{}{}",
                item.place.key,
                item.place.field.as_deref().unwrap_or_default()
            );
            preview.push([name, item.current, item.result].map(|text| wording::short(&text, 40)));
        }
        page.places.push(item.place);
    }
    if !asked.dry_run && !page.places.is_empty() {
        let mut exact = asked.clone();
        (exact.kind, exact.field, exact.since, exact.limit) = (None, None, None, None);
        exact.places = Some(page.places);
        page = client.settle(&exact).await?;
    }
    page.skipped.extend(found.skipped);
    page.next = found.next;
    Ok(page)
}

/// Why nothing was found to resolve.
async fn explanation(client: &Client, mut search: LedgerQuery) -> String {
    let was_open_only = search.state.replace("resolved".to_owned()).is_some();
    search.limit = Some(1);
    let found = client.search_conflicts(&search).await.unwrap_or_default();
    let reason = match (
        was_open_only,
        found.conflicts.is_empty() && found.next.is_none(),
    ) {
        (true, true) => "No open conflicts match.",
        (true, false) => {
            "No open conflicts match. To change what a policy has already decided, add --override."
        }
        (false, true) => "No conflicts match.",
        (false, false) => "Values that were written again after their conflict are not overridden.",
    };
    if found.restricted {
        format!("{reason} Your permissions may hide other conflicts.")
    } else {
        reason.to_owned()
    }
}

fn told(all: &Settled, is_dry: bool) -> String {
    let head = match is_dry {
        true => format!(
            "{} would be settled; nothing was written.",
            all.places.len()
        ),
        false => format!("{} settled.", all.settled),
    };
    let skipped = all.skipped.iter().map(|one| {
        wording::visible(&format!(
            "  skipped {}{}: {}",
            one.key,
            one.field.as_deref().unwrap_or_default(),
            one.reason
        ))
    });
    Vec::from_iter([head].into_iter().chain(skipped)).join("\n")
}
