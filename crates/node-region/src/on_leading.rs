//! What a node tells the region's log when it comes to lead: once in the region's life that it is there, and the
//! collections of its file.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use std::time::Duration;

use atoll_core::drops::Drops;
use atoll_core::{CollectionName, CollectionSpec, Level};
use atoll_store::records::collections;
use atoll_store::{Catalog, Command};
use futures_util::future;

use crate::node::LocalRegion;
use atoll_node_raft::Proposal;

const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);

/// Tells the log what a leader has to tell it, each time this node comes to lead. `told` is what the node had found
/// when it started, if it has led since then and told it all.
pub(crate) async fn lead(node: Arc<LocalRegion>, told: Option<CatalogDigest>) {
    let mut leadership = node.raft.group.leadership();
    let mut led = told.is_some();
    let mut found = match told {
        Some(found) => found,
        None => {
            node.raft.group.applied_what_it_found().await;
            node.catalog_digest()
        }
    };
    loop {
        let leads = *leadership.borrow_and_update();
        if leads && !led {
            tracing::info!(node = %node.raft.me.name, "this node is now the region's leader");
            let awaited_restore = node.raft.awaits_restore();
            let Some(joins) = Box::pin(node.backups.begin()).await else {
                continue;
            };
            if awaited_restore {
                found = node.catalog_digest();
            }
            if let Err(why) = node.tell_the_log(joins, &found).await {
                tracing::warn!(%why, "cannot commit the configured collections");
                // A leader can regain its quorum or its disk without a new election.
                if node.raft.check_announced().is_err() || !node.raft.group.can_commit() {
                    tokio::time::sleep(ASK_AGAIN_AFTER).await;
                    while node.raft.group.leads() && !node.raft.group.can_commit() {
                        tokio::time::sleep(ASK_AGAIN_AFTER).await;
                    }
                    continue;
                }
            }
        }
        led = leads;
        if leadership.changed().await.is_err() {
            return;
        }
    }
}

/// Enough of a catalog to detect later declarations and drops. A node keeps this until it stops, and the catalog itself
/// can take tens of MiB.
#[derive(Clone, Default)]
pub struct CatalogDigest {
    hashes: BTreeMap<CollectionName, u64>,
    drops: Arc<Drops>,
}

impl CatalogDigest {
    fn of(catalog: &Catalog) -> CatalogDigest {
        let specs = catalog.collections.values();
        CatalogDigest {
            hashes: specs
                .map(|spec| (spec.name.clone(), hash_of(spec)))
                .collect(),
            drops: Arc::clone(&catalog.dropped.drops),
        }
    }

    fn has_same_collections(&self, catalog: &Catalog) -> bool {
        let hashes = catalog.collections.values().map(hash_of);
        self.hashes.len() == catalog.collections.len() && hashes.eq(self.hashes.values().copied())
    }
}

/// Covers the name too. Only comparable within one process.
fn hash_of(spec: &CollectionSpec) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(&collections::encode(std::slice::from_ref(spec)));
    hasher.finish()
}

impl LocalRegion {
    /// The baseline for [`Self::tell_the_log`]. Empty if the configuration file has no `collections`, because nothing is compared then.
    pub fn catalog_digest(&self) -> CatalogDigest {
        if self.host.config.collections.is_some() {
            CatalogDigest::of(&self.catalog())
        } else {
            CatalogDigest::default()
        }
    }

    /// Announces the replica id, once in its life, and the collections as configured. Those of the file count while
    /// the catalog is as this node had `found` it: whatever was declared since is newer.
    pub async fn tell_the_log(
        self: &Arc<Self>,
        joins: bool,
        found: &CatalogDigest,
    ) -> Result<(), String> {
        let founds = !joins
            && Box::pin(self.founds_at_the_newest_level())
                .await
                .map_err(|e| e.to_string())?;
        let now = self.host.clock.timestamp();
        let announce = Proposal::new(if joins {
            Command::Join { now }
        } else {
            Command::Announce { now }
        });
        let level = Proposal::new(Command::Level {
            now,
            level: Level::NEWEST,
        });
        // Both at once: a region is ready when it is announced.
        let proposals = [Some(&announce), founds.then_some(&level)]
            .into_iter()
            .flatten();
        let proposed =
            future::try_join_all(proposals.map(|one| self.raft.group.propose_as_leader(one)));
        proposed.await.map_err(|e| e.to_string())?;
        // A retry can put the announcement after the level, which then has no effect.
        if founds && self.catalog().level < Level::NEWEST {
            let repeated = Box::pin(self.raft.group.propose_as_leader(&level));
            repeated.await.map_err(|e| e.to_string())?;
        }
        if !self.declare_as_configured(joins, found).await? {
            tracing::info!(
                "the configured collections will be declared once their types are known and the feature level supports their rules"
            );
            let later = self.clone().declare_when_told(joins, found.clone());
            self.host.tasks.spawn_until_stopped(later);
        }
        Ok(())
    }

    /// `false` when this region joins, and no member has told it the store's types; or when a collection waits for older nodes.
    async fn declare_as_configured(
        &self,
        joins: bool,
        found: &CatalogDigest,
    ) -> Result<bool, String> {
        let Some(declared) = self.host.config.declared_collections()? else {
            return Ok(true);
        };
        let mut specs: Vec<CollectionSpec> = declared.into_iter().map(Into::into).collect();
        if joins {
            let Some(typed) = self.with_the_stores_types(specs).await else {
                return Ok(false);
            };
            specs = typed;
        }
        let guard = self.declaring.lock().await;
        let catalog = self.catalog();
        let Some(specs) = collections_to_declare(&catalog, found, specs) else {
            tracing::info!("keeping the collection declarations made since this node started");
            return Ok(true);
        };
        // Until then a collection with rules stays as it was, or absent: without them it would take writes that break them.
        let waiting = specs.iter().filter(|spec| self.check_knows(spec).is_err());
        let waiting: Vec<_> = waiting.map(|spec| spec.name.clone()).collect();
        let for_now = |spec: &CollectionSpec| {
            Some(spec)
                .filter(|spec| !waiting.contains(&spec.name))
                .or(catalog.collections.get(&spec.name))
                .cloned()
        };
        let mut so_far: Vec<_> = specs.iter().filter_map(for_now).collect();
        so_far.sort_by(|a, b| a.name.cmp(&b.name));
        let is_so_far = catalog.collections.values().eq(&so_far);
        let waits = !waiting.is_empty();
        if !waits || !is_so_far {
            self.configure_locked(guard, if waits { so_far } else { specs })
                .await
                .map_err(|error| error.to_string())?;
        }
        Ok(!waits)
    }

    /// Asks again for as long as this node leads; the next leader begins anew.
    async fn declare_when_told(self: Arc<Self>, joins: bool, found: CatalogDigest) {
        while self.raft.group.leads() {
            match self.declare_as_configured(joins, &found).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(why) => {
                    tracing::warn!(%why, "cannot commit the configured collections");
                }
            }
            tokio::time::sleep(ASK_AGAIN_AFTER).await;
        }
    }
}

/// What the configuration file still has to declare. `None` if a newer declaration has replaced the file.
///
/// A drop is no such declaration, because a joining region also receives the drops of the past. It overrides the file only for
/// the dropped name, which stays as it is in the catalog.
fn collections_to_declare(
    catalog: &Catalog,
    found: &CatalogDigest,
    mut configured: Vec<CollectionSpec>,
) -> Option<Vec<CollectionSpec>> {
    if found.has_same_collections(catalog) || is_on_the_way(catalog, found, &configured) {
        return Some(configured);
    }
    let was_dropped = |name: &CollectionName| {
        let known = found.drops.0.get(name);
        let known = known.map(|drops| drops.dots.clone()).unwrap_or_default();
        catalog.dropped.drops.is_removal_missed(name, &known)
    };
    configured.retain(|spec| !was_dropped(&spec.name));
    let current = catalog.collections.values();
    configured.extend(current.filter(|spec| was_dropped(&spec.name)).cloned());
    let is_missing = |spec: &CollectionSpec| catalog.collections.get(&spec.name) != Some(spec);
    (configured.iter().any(is_missing) && is_on_the_way(catalog, found, &configured))
        .then_some(configured)
}

/// Whether the catalog is what this node has made of the one that it `found`, while some of the `configured` had to wait.
fn is_on_the_way(catalog: &Catalog, found: &CatalogDigest, configured: &[CollectionSpec]) -> bool {
    let is_either = |spec: &CollectionSpec| {
        let has = catalog.collections.get(&spec.name);
        let may_wait = spec.level() > Level::FIRST;
        has == Some(spec) || (may_wait && has.map(hash_of) == found.hashes.get(&spec.name).copied())
    };
    configured.iter().all(is_either)
        && catalog
            .collections
            .keys()
            .all(|name| configured.iter().any(|spec| spec.name == *name))
}

#[cfg(test)]
mod tests {
    use atoll_core::collection::Rules;
    use atoll_core::drops::Dropped;
    use atoll_core::{DataType, Dot, Policy, ReplicaId, Timestamp, UpdateDelete, VersionVector};

    use super::*;

    fn plain(name: &str) -> CollectionSpec {
        CollectionSpec {
            name: name.parse().unwrap(),
            data_type: DataType::Document,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        }
    }

    /// Has to wait for the feature level.
    fn orders() -> CollectionSpec {
        let mut spec = plain("orders");
        spec.rules.by_majority = true;
        spec
    }

    fn after_drop_of_carts(declared: &[CollectionSpec]) -> Catalog {
        let mut catalog = Catalog::default();
        for spec in declared {
            catalog.collections.insert(spec.name.clone(), spec.clone());
        }
        let dropped = Dropped {
            dot: Dot::new(ReplicaId(1), 5),
            time: Timestamp(1),
            discarded: 0,
            stays_declared: false,
            request: None,
        };
        let drops = Arc::make_mut(&mut catalog.dropped.drops);
        drops.note(&plain("carts").name, dropped, None, &VersionVector::new());
        catalog
    }

    fn decide(found: &Catalog, declared: &[CollectionSpec]) -> Option<Vec<CollectionSpec>> {
        let file = vec![plain("carts"), orders(), plain("pages")];
        collections_to_declare(
            &after_drop_of_carts(declared),
            &CatalogDigest::of(found),
            file,
        )
    }

    #[test]
    fn a_drop_overrides_the_file_only_for_the_dropped_name() {
        let (empty, mut carts) = (Catalog::default(), plain("carts"));
        assert_eq!(
            decide(&empty, &[plain("pages")]),
            Some(vec![orders(), plain("pages")])
        );
        assert_eq!(decide(&empty, &[orders(), plain("pages")]), None);
        carts.policy = Policy::KeepSiblings;
        assert_eq!(
            decide(&empty, &[carts.clone(), plain("pages")]),
            Some(vec![orders(), plain("pages"), carts])
        );
    }

    #[test]
    fn a_changed_definition_replaces_the_file() {
        let mut pages = plain("pages");
        let at_start = after_drop_of_carts(&[plain("pages")]);
        assert!(decide(&at_start, &[plain("pages")]).is_some());
        pages.policy = Policy::KeepSiblings;
        assert_eq!(decide(&at_start, &[pages]), None);
    }

    #[test]
    fn a_newer_declaration_replaces_the_file_despite_a_drop() {
        let added = [plain("notes"), plain("pages")];
        assert_eq!(decide(&Catalog::default(), &added), None);
        let at_start = after_drop_of_carts(&[plain("carts"), plain("pages")]);
        assert_eq!(decide(&at_start, &[plain("pages")]), None);
    }
}
