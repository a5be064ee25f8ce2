//! Comparing every key's answer: all regions' pages are walked in step.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::time::Duration;

use atoll_api::http::{KeyItem, KeyRef, ListPage, ListQuery, ReadItem, ReadRequest, Reason};
use atoll_client::{Client, ClientError, ReadOptions};
use futures_util::future;

use super::{Compared, Difference, agree};
use crate::failure::Failure;
use crate::progress;
use crate::target::Place;

const PAGE_KEYS: usize = 1000;
/// Keys that looked different are looked at again in portions of this size.
const RECHECK_KEYS: usize = 100;

/// Compares keys until a node lacks the memory to return a page. Also returns those that differ.
pub(crate) async fn compare(
    places: &[Place],
    collection: &str,
    patience: Duration,
) -> Result<(Compared, Vec<Difference>), Failure> {
    let bar = progress::open_ended();
    bar.set_message(format!("comparing {collection}"));
    let mut walks: Vec<_> = places
        .iter()
        .map(|place| Walk::new(&place.client, collection))
        .collect();
    let (mut keys, mut suspects) = (0, Vec::new());
    let too_large = loop {
        if let Err(error) = future::try_join_all(walks.iter_mut().map(Walk::fill)).await {
            if error.reason() == Some(Reason::TooLarge) {
                break true;
            }
            return Err(error.into());
        }
        let smallest = walks
            .iter()
            .filter_map(Walk::key)
            .min()
            .map(ToOwned::to_owned);
        let Some(key) = smallest else { break false };
        let items: Vec<_> = walks.iter_mut().map(|walk| walk.take(&key)).collect();
        if items.windows(2).any(|pair| pair[0] != pair[1]) {
            suspects.push(key);
        }
        keys += 1;
        bar.inc(1);
    };
    bar.finish_and_clear();
    let mut differences = Vec::new();
    for suspects in suspects.chunks(RECHECK_KEYS) {
        differences.extend(recheck(places, collection, suspects, patience).await?);
    }
    let compared = Compared {
        collection: collection.to_owned(),
        keys,
        different: differences.len() as u64,
        too_large,
    };
    Ok((compared, differences))
}

/// The keys of one region, page by page.
struct Walk<'a> {
    client: &'a Client,
    collection: &'a str,
    items: VecDeque<KeyItem>,
    query: ListQuery,
    is_at_end: bool,
}

impl<'a> Walk<'a> {
    fn new(client: &'a Client, collection: &'a str) -> Self {
        let mut query = ListQuery::default();
        (query.limit, query.values) = (Some(PAGE_KEYS), true);
        Walk {
            client,
            collection,
            items: VecDeque::new(),
            query,
            is_at_end: false,
        }
    }

    async fn fill(&mut self) -> Result<(), ClientError> {
        while self.items.is_empty() && !self.is_at_end {
            let options = ReadOptions::default();
            let page = self
                .client
                .list(self.collection, &self.query, &options)
                .await?;
            let ListPage { items, next, .. } = page;
            self.items = items.into();
            self.is_at_end = next.is_none();
            self.query.start = next;
        }
        Ok(())
    }

    fn key(&self) -> Option<&str> {
        self.items.front().map(|item| item.key.as_str())
    }

    fn take(&mut self, key: &str) -> Option<KeyItem> {
        match self.key()?.cmp(key) {
            Ordering::Equal => self.items.pop_front(),
            Ordering::Less | Ordering::Greater => None,
        }
    }
}

/// Looks at keys again, now that the regions agree; what differs still does.
async fn recheck(
    places: &[Place],
    collection: &str,
    keys: &[String],
    patience: Duration,
) -> Result<Vec<Difference>, Failure> {
    agree(places, patience).await?;
    let request = ReadRequest {
        keys: keys
            .iter()
            .map(|key| KeyRef {
                collection: collection.to_owned(),
                key: key.clone(),
            })
            .collect(),
    };
    let options = ReadOptions::default();
    let reads = places
        .iter()
        .map(|place| place.client.read(&request, &options));
    let answers = future::try_join_all(reads).await?;
    let mut differences = Vec::new();
    for (index, key) in keys.iter().enumerate() {
        let items: Vec<_> = answers
            .iter()
            .map(|answer| answer.items.get(index))
            .collect();
        if items.windows(2).any(|pair| pair[0] != pair[1]) {
            let seen = places.iter().zip(&items);
            differences.push(Difference {
                place: collection.to_owned(),
                name: key.clone(),
                seen: seen
                    .map(|(place, item)| (place.name(), shown(*item)))
                    .collect(),
            });
        }
    }
    Ok(differences)
}

fn shown(item: Option<&ReadItem>) -> String {
    match item {
        Some(item) if item.found => serde_json::to_string(item).unwrap_or_default(),
        _ => "nothing".to_owned(),
    }
}
