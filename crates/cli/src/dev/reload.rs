//! SIGHUP: what the manifests say now, applied to the running store as far as that is possible.

use atoll_api::http::DefinitionList;
use atoll_api::manifest::{DeclaredRegion, StoreManifest};

use super::control::DevStore;
use super::data::Data;
use super::regions::Change;
use super::store::LocalStore;
use crate::failure::Failure;
use crate::wording;

/// A store that runs, and what it was declared as.
pub(crate) struct Running<'a> {
    pub(crate) manifest: &'a mut StoreManifest,
    pub(crate) entry: &'a mut DevStore,
    pub(crate) store: &'a mut LocalStore,
    pub(crate) data: &'a Data,
}

impl Running<'_> {
    /// Applies the store's new manifest, and returns a summary of the changes.
    pub(super) async fn apply(&mut self, new: StoreManifest) -> Result<String, Failure> {
        // Somebody may have closed it meanwhile.
        if self.entry.token.is_none() {
            Box::pin(super::access::declare(
                self.manifest,
                self.store,
                self.entry,
            ))
            .await?;
        }
        let first = self
            .entry
            .regions
            .first()
            .map(|region| self.entry.client(&region.server));
        let first = first.transpose()?;
        if let Some(client) = &first {
            // Forget dropped collections, including one that was already recreated with the new manifest's type.
            let live = client.status().await?.collections;
            self.manifest.collections.retain(|old| {
                let name = old.name.as_str();
                let new_type = new.collection(name).map(|one| one.data_type);
                let changed_type = new_type.filter(|one| *one != old.data_type);
                live.iter()
                    .any(|one| one.name == name && Some(one.data_type) != changed_type)
            });
        }
        let refused = not_possible_online(self.manifest, &new);
        if !refused.is_empty() {
            return Err(Failure::usage(refused.join("; "))
                .help("nothing changed; restart the store, or revert these edits"));
        }
        let mut told = Vec::new();
        if Change::between(self.manifest, &new).is_some() {
            told.push(self.change_regions(&new).await?);
        }
        let gone = self.manifest.collections.iter();
        for (gone, client) in (gone.filter(|one| new.collection(one.name.as_str()).is_none()))
            .zip(first.iter().cycle())
        {
            client.drop_collection(gone.name.as_str(), false).await?;
            told.push(format!("{} is dropped", gone.name));
        }
        if self.manifest.collection_definitions() != new.collection_definitions() {
            let collections = DefinitionList {
                collections: new.collection_definitions(),
            };
            for region in &self.entry.regions {
                let client = self.entry.client(&region.server)?;
                client.define_collections(&collections).await?;
            }
            let count = new.collections.len() as u64;
            let count = wording::counted(count, "collection", "collections");
            told.push(format!("{count} in every region"));
        }
        if (&self.manifest.access, &self.manifest.users) != (&new.access, &new.users) {
            told.push(wording::counted(new.users.len() as u64, "user", "users"));
        }
        *self.manifest = new;
        Box::pin(super::access::declare(
            self.manifest,
            self.store,
            self.entry,
        ))
        .await?;
        if told.is_empty() {
            return Ok("Manifests reloaded: the collections are unchanged.".to_owned());
        }
        Ok(format!("Manifests reloaded: {}.", told.join("; ")))
    }
}

/// Changes that need more than a new list of collections, by name.
fn not_possible_online(old: &StoreManifest, new: &StoreManifest) -> Vec<String> {
    let mut refused = Vec::new();
    for region in &old.regions {
        let name = &region.name;
        let differs = |now: &DeclaredRegion| {
            let role = region.role;
            DeclaredRegion {
                role,
                ..now.clone()
            } != *region
        };
        if new.region(name.as_str()).is_some_and(differs) {
            refused.push(format!(
                "region {name} changed, which requires a restart; a reload can only add a region, remove a region or change its role"
            ));
        }
    }
    if old
        .regions
        .iter()
        .all(|region| new.region(region.name.as_str()).is_none())
    {
        refused.push("all existing regions would be removed, so the data would be lost".to_owned());
    }
    if old.failover_after != new.failover_after {
        refused.push("spec.topology.failoverAfter changed, which requires a restart".to_owned());
    }
    if old.backup != new.backup || old.backup_policy != new.backup_policy {
        refused.push("spec.backup changed, which requires a restart".to_owned());
    }
    if old.redis != new.redis {
        refused.push("spec.redis changed, which requires a restart".to_owned());
    }
    if old.objectives != new.objectives {
        refused.push("spec.objectives changed, which requires a restart".to_owned());
    }
    if old.log_retention != new.log_retention || old.conflict_retention != new.conflict_retention {
        refused.push("spec.retention changed, which requires a restart".to_owned());
    }
    for collection in &old.collections {
        let name = &collection.name;
        match new.collection(name.as_str()) {
            None if collection.rules.is_dropped_with_object => {}
            None => refused.push(format!(
                "collection {name} was removed from the manifests but still has data: run `atoll drop {name}` first"
            )),
            Some(changed) if changed.data_type != collection.data_type => refused.push(format!(
                "collection {name} cannot change its type from {} to {}: run `atoll drop {name}` first",
                collection.data_type.name(),
                changed.data_type.name()
            )),
            Some(_) => {}
        }
    }
    refused
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_api::manifest::parse;

    use super::*;

    fn manifest(store: &str, collections: &[(&str, &str)]) -> StoreManifest {
        let mut text = format!(
            "apiVersion: atoll.dev/v1alpha1\nkind: GeoStore\nmetadata: {{name: shop}}\nspec: {store}\n"
        );
        for (name, spec) in collections {
            text.push_str(&format!(
                "---\napiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: {{name: {name}}}\n\
                 spec: {{storeRef: {{name: shop}}, {spec}}}\n"
            ));
        }
        parse(&[("shop.yaml", text)]).unwrap()
    }

    const TWO: &str = "{topology: {type: AllToAll}, regions: [{name: eu}, {name: us}]}";

    #[test]
    fn policies_and_new_collections_are_possible_online() {
        let old = manifest(TWO, &[("pages", "type: Register")]);
        let new = manifest(
            TWO,
            &[
                ("pages", "type: Register, conflicts: {policy: KeepSiblings}"),
                ("votes", "type: Counter"),
            ],
        );
        assert!(not_possible_online(&old, &new).is_empty());
        assert_ne!(old.collection_definitions(), new.collection_definitions());
    }

    /// Caught: a store that has to end for it.
    #[test]
    fn a_region_changes_its_role_online() {
        let old = manifest(TWO, &[]);
        let follows =
            "{topology: {type: AllToAll}, regions: [{name: eu}, {name: us, role: ReadOnly}]}";
        let new = manifest(follows, &[]);
        assert!(not_possible_online(&old, &new).is_empty());
        assert!(Change::between(&old, &new).is_some());
    }

    #[test]
    fn everything_else_is_refused_by_name() {
        let old = manifest(
            TWO,
            &[("pages", "type: Register"), ("votes", "type: Counter")],
        );
        let three = "{topology: {type: Star, hub: eu, failoverAfter: 9s}, regions: [{name: eu}, {name: us, replicas: 3}, {name: ap}]}";
        let new = manifest(three, &[("pages", "type: Document")]);
        let refused = not_possible_online(&old, &new).join("\n");
        for word in ["us", "failoverAfter", "pages", "votes"] {
            assert!(refused.contains(word), "{word}: {refused}");
        }
    }

    #[test]
    fn settings_declare_the_same_collections_again() {
        let conflicts = "type: Register, conflicts: {policy: OriginPriority, origins: [us, eu], updateDelete: KeepBoth}";
        let declared = manifest(TWO, &[("pages", conflicts), ("votes", "type: Counter")]);
        let regions: Vec<_> = declared
            .regions
            .iter()
            .map(|region| region.name.clone())
            .collect();
        let again =
            atoll_api::manifest::declare_collections(&declared.collection_definitions(), &regions)
                .unwrap();
        assert_eq!(again, declared.collections);
    }
}
