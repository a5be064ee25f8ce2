//! The invariants. What is expected is read off the JSON that clients get, without any index.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use atoll_core::view::Answer;
use atoll_core::{CollectionName, Entry, types};
use atoll_store::engine::Family;
use atoll_store::lookup::Lookup;
use atoll_store::{Region, Upkeep, query, violations};

use super::writes::KEYS;
use super::{ACCOUNTS, EMAIL, People};
use crate::Violation;
use crate::together::trio::{REGIONS, Records, Trio, equal};

type Documents = BTreeMap<&'static str, Json>;

/// At every moment, in every region. A home that was let go has gone on deciding beside its successor.
pub(super) fn no_address_twice(store: &Trio, place: usize) -> Result<(), Violation> {
    if store.has_let_go {
        return Ok(());
    }
    let collection = ACCOUNTS.parse().map_err(Violation::broken)?;
    let accounts = documents(store.region(place), &collection, true)?;
    let is_unique = holders(&accounts, EMAIL)
        .values()
        .all(|keys| keys.len() == 1);
    is_unique
        .then_some(())
        .ok_or_else(|| Violation::new("unique-at-home", format!("{accounts:?}")))
}

impl People {
    pub(super) fn indexes_follow_documents(&self, store: &mut Trio) -> Result<(), Violation> {
        let indexes = |store: &Trio, place| {
            let mut records = store.records(place, Family::Meta, b"field/")?;
            records.retain(|(key, _)| {
                !key.starts_with(b"field/drafts") && !key.starts_with(b"field/cache")
            });
            Ok::<_, Violation>(records)
        };
        let first = indexes(store, 0)?;
        store.report.conflicts += rows_follow_documents(store.region(0))?;
        for place in 1..REGIONS {
            equal("any-order", &first, &indexes(store, place)?)?;
        }
        store.undeclare(0, &self.manifest)?;
        store.finish(0, &Upkeep::Index)?;
        equal("index-dropped", &Records::new(), &indexes(store, 0)?)?;
        store.declare(0, &self.manifest)?;
        equal("index-rebuilt", &first, &indexes(store, 0)?)
    }

    /// No write of a key is concurrent with one that its home has made, unless a region was let go.
    pub(super) fn never_two_homes(&self, store: &Trio) -> Result<(), Violation> {
        if store.has_let_go {
            return Ok(());
        }
        let entries = || store.written_within(store.applied(0));
        let shares_key = |a: &Entry, b: &Entry| {
            a.operations.iter().any(|x| {
                b.operations
                    .iter()
                    .any(|y| x.collection == y.collection && x.key == y.key)
            })
        };
        for home in entries().filter(|entry| self.at_home.contains(&entry.dot)) {
            for other in entries().filter(|other| other.dot != home.dot && shares_key(home, other))
            {
                if !home.dependencies.covers(other.dot) && !other.dependencies.covers(home.dot) {
                    return Err(Violation::new(
                        "never-two-homes",
                        format!("{} and {} are concurrent", home.dot, other.dot),
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Lookups find, and the ledger lists, exactly what readers see. Answers with the number of rows.
fn rows_follow_documents(region: &Region) -> Result<u64, Violation> {
    let (catalog, read, mut rows) = (region.catalog(), &**region.engine(), 0);
    for index in (catalog.indexes.iter())
        .filter(|index| !["drafts", "cache"].contains(&index.collection.as_str()))
    {
        let (pointer, all) = (
            index.field.path.pointer(),
            documents(region, &index.collection, true)?,
        );
        let mut expected = holders(&all, &pointer);
        expected.retain(|value, keys| {
            if index.field.is_unique {
                keys.len() > 1
            } else {
                !all.contains_key(value.as_str())
            }
        });
        let mut listed = BTreeMap::new();
        violations::of_index(read, catalog, index, Default::default(), &mut |row| {
            let keys = row
                .holders
                .iter()
                .map(|(key, _)| key.as_str().to_owned())
                .collect();
            listed
                .insert(
                    row.value.json().as_str().unwrap_or_default().to_owned(),
                    keys,
                )
                .is_none()
        })?;
        equal("rows-follow-documents", &expected, &listed)?;
        rows += listed.len() as u64;

        let visible = documents(region, &index.collection, false)?;
        let mut expected: Vec<_> = visible
            .iter()
            .filter_map(|(key, document)| Some((document.pointer(&pointer)?.as_str(), *key)))
            .collect();
        expected.sort_unstable();
        let lens = catalog
            .lens(&index.collection)
            .ok_or_else(|| Violation::broken("an index of no collection"))?;
        let found = Lookup {
            limit: 100,
            ..Lookup::default()
        }
        .read(read, &lens, index)?
        .keys;
        equal(
            "lookups-follow-documents",
            &Vec::from_iter(expected.iter().map(|(_, key)| *key)),
            &found.iter().map(|(key, _)| key.as_str()).collect(),
        )?;
    }
    Ok(rows)
}

fn documents(
    region: &Region,
    collection: &CollectionName,
    with_deleted: bool,
) -> Result<Documents, Violation> {
    let mut documents = Documents::new();
    for key in KEYS {
        let mut slots = query::slots(
            &**region.engine(),
            collection,
            &key.parse().map_err(Violation::broken)?,
        )?;
        if let Some((_, root)) = slots.first_mut().filter(|_| with_deleted) {
            root.reveal();
        }
        if let Some(Answer::One(value)) = region
            .catalog()
            .lens(collection)
            .map(|lens| types::answer(&lens, &slots))
        {
            documents.insert(
                key,
                serde_json::from_slice(&value.data).map_err(Violation::broken)?,
            );
        }
    }
    Ok(documents)
}

/// The keys that have each string in a field.
fn holders(documents: &Documents, pointer: &str) -> BTreeMap<String, BTreeSet<String>> {
    let mut holders = BTreeMap::<_, BTreeSet<_>>::new();
    for (key, document) in documents {
        if let Some(value) = document.pointer(pointer).and_then(Json::as_str) {
            holders
                .entry(value.to_owned())
                .or_default()
                .insert((*key).to_owned());
        }
    }
    holders
}
