//! `atoll preview`: the keys that a manifest's conflict policies would show differently.

use std::path::PathBuf;

use atoll_api::http::{CollectionStatus, KeyItem, PreviewItem, PreviewRequest};
use clap::Args;
use serde::Serialize;

use super::paging;
use crate::dev::files;
use crate::failure::Failure;
use crate::listing::{Json, Listing};
use crate::target::TargetArguments;
use crate::{output, wording};

#[derive(Args, Debug)]
pub(crate) struct PreviewCommand {
    /// Manifest files or directories that declare the store and its collections
    #[arg(short, long = "file", value_name = "PATH", required = true)]
    files: Vec<PathBuf>,
}

#[derive(Serialize)]
struct Line<'a> {
    collection: &'a str,
    #[serde(flatten)]
    item: PreviewItem,
}

impl PreviewCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let (manifest, client) = (files::read(&self.files)?, target.client().await?);
        let declared: Vec<_> = client
            .status()
            .await?
            .collections
            .iter()
            .filter_map(CollectionStatus::definition)
            .collect();
        let mut listing = Listing::new(
            target.format(),
            Json::Whole,
            ["COLLECTION", "KEY", "NOW", "THEN"],
            [0; 4],
        );
        for new in manifest.collection_definitions() {
            let changes = declared
                .iter()
                .any(|now| now.name == new.name && now.conflicts != new.conflicts);
            let collection = new.name.as_str();
            let mut next = new
                .conflicts
                .filter(|_| changes)
                .map(|conflicts| PreviewRequest {
                    conflicts,
                    start: None,
                });
            while let Some(request) = next {
                let page = client.preview(collection, &request).await?;
                listing.show(
                    &Vec::from_iter(page.items.into_iter().map(|item| Line { collection, item })),
                    row,
                )?;
                next = page.next.is_some().then_some(PreviewRequest {
                    start: page.next,
                    ..request
                });
            }
        }
        listing.end(None)?;
        output::note(&format!(
            "{} would be affected. Nothing was changed.",
            wording::counted(listing.count(), "key", "keys")
        ));
        Ok(())
    }
}

fn row(Line { collection, item }: &Line<'_>) -> [String; 4] {
    let shown = |item: &Option<KeyItem>| {
        item.as_ref().map_or_else(
            || "(nothing)".to_owned(),
            |item| paging::value(&item.clone().into()),
        )
    };
    let failure = item
        .failure
        .as_ref()
        .map(|why| format!(" (merge function failed: {why})"))
        .unwrap_or_default();
    [
        (*collection).to_owned(),
        item.key.clone(),
        shown(&item.before),
        shown(&item.after) + &failure,
    ]
}
