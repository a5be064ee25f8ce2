//! The `change-feed` invariant: a consumer that applies the feed ends equal to the collection, whichever nodes it has read from.

use std::collections::BTreeMap;
use std::convert::Infallible;

use serde_json::Value;

use super::audits;
use super::collection::Collection;
use super::http::Request;
use super::runtime::{now_ms, sleep_ms};
use super::world::{Checked, RECOVERY_MS, World, ensure};

const STATE: [&str; 6] = [
    "value",
    "valueBase64",
    "mediaType",
    "siblings",
    "fieldTypes",
    "expiresAt",
];
const POLL_MS: u64 = 400;

pub(super) struct Mirrors(Vec<Mirror>);

#[derive(Default)]
struct Mirror {
    collection: String,
    cursor: Option<String>,
    keys: BTreeMap<String, Value>,
    /// The time of the last line, if that was `caughtUp`.
    caught_up_at: Option<String>,
}

impl Mirrors {
    pub(super) fn new(world: &World) -> Mirrors {
        let audited = audits::collections(world.plan.audit);
        let names = world
            .plan
            .collections
            .iter()
            .map(Collection::name)
            .chain(audited.iter().map(|spec| text(spec, "name")));
        Mirrors(
            names
                .map(|collection| Mirror {
                    collection,
                    ..Mirror::default()
                })
                .collect(),
        )
    }

    /// Follows the workload's collections while `work` runs.
    pub(super) async fn follow_during<T>(
        &mut self,
        world: &World,
        work: impl Future<Output = T>,
    ) -> T {
        tokio::select! {
            biased;
            result = work => result,
            never = self.follow(world) => match never {},
        }
    }

    /// Changes the node in every round, and often loses the second half of a response.
    async fn follow(&mut self, world: &World) -> Infallible {
        let mut round = 0;
        loop {
            round += 1;
            let hosts = Vec::from_iter(world.store.members());
            for (number, mirror) in self
                .0
                .iter_mut()
                .take(world.plan.collections.len())
                .enumerate()
            {
                let request = mirror.request().timeout_ms(1500);
                let response = request
                    .send_to(world, hosts[(round + number) % hosts.len()])
                    .await;
                if response.is_success() {
                    let count = response.body.lines().count();
                    mirror.apply(response.body.lines().take(count.div_ceil(1 + round % 2)));
                }
            }
            sleep_ms(POLL_MS).await;
        }
    }

    pub(super) async fn check(&mut self, world: &World) -> Checked {
        world.settle().await?;
        let regions = world.store.regions();
        for (mirror, region) in self.0.iter_mut().zip(regions.into_iter().cycle()) {
            // Compaction can change a key between two requests, and an expired part waits for garbage collection.
            let deadline_ms = now_ms() + RECOVERY_MS;
            while let Err(violation) = mirror.compare(world, region).await {
                if now_ms() > deadline_ms {
                    return Err(violation);
                }
                sleep_ms(3000).await;
            }
        }
        Ok(())
    }
}

impl Mirror {
    fn request(&self) -> Request {
        let since = self
            .cursor
            .as_ref()
            .map(|cursor| format!("&since={cursor}"));
        Request::get(&format!(
            "/v1/changes?collection={}&snapshot=true&writes=true{}",
            self.collection,
            since.unwrap_or_default()
        ))
    }

    fn apply<'a>(&mut self, lines: impl Iterator<Item = &'a str>) {
        for line in lines {
            let line: Value =
                serde_json::from_str(line).expect("the feed has one JSON object per line");
            self.cursor = Some(text(&line, "cursor"));
            self.caught_up_at = (line["event"] == "caughtUp").then(|| text(&line, "time"));
            match text(&line, "event").as_str() {
                "reset" => self.keys.clear(),
                "change" if line["deleted"] == true => drop(self.keys.remove(&text(&line, "key"))),
                "change" => drop(self.keys.insert(text(&line, "key"), line)),
                _ => {}
            }
        }
    }

    async fn compare(&mut self, world: &World, region: usize) -> Checked {
        let listing = Request::get(&format!(
            "/v1/collections/{}/keys?values=true&limit=1000",
            self.collection
        ));
        let listed = listing.require(world, region).await?.array("items");
        let feed = self.request().require(world, region).await?;
        self.apply(feed.body.lines());
        let now = self.caught_up_at.as_deref().unwrap_or_default();
        let (stored, mirrored) = (
            unexpired(listed.iter(), now),
            unexpired(self.keys.values(), now),
        );
        ensure(!now.is_empty() && stored == mirrored, "change-feed", || {
            format!(
                "{} has {stored:?}, but a consumer that caught up at {now:?} has {mirrored:?}",
                self.collection
            )
        })
    }
}

fn unexpired<'a>(
    items: impl Iterator<Item = &'a Value>,
    now: &str,
) -> BTreeMap<String, [Option<&'a Value>; 6]> {
    let live = items.filter(|item| item["expiresAt"].as_str().is_none_or(|at| at > now));
    live.map(|item| (text(item, "key"), STATE.map(|member| item.get(member))))
        .collect()
}

fn text(object: &Value, member: &str) -> String {
    object[member].as_str().unwrap_or_default().to_owned()
}
