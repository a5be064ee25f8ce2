//! Which declaration would have prevented the conflicts of a ledger. Pure.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde::{Deserialize, Serialize};

use atoll_core::{CollectionSpec, DataType};

use crate::http::{Conflict, RawJson};
use crate::merge::{self, Json};

/// Of keys, of prefixes, and of remedies.
const NAMED_MAX: usize = 5;
const SEPARATORS: [char; 4] = ['/', ':', '-', '_'];

/// Answer of `GET /v1/advice`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Advice {
    /// Those that have conflicts or shared queues, most first.
    pub collections: Vec<CollectionAdvice>,
    /// The `since` of the rows that were too many to be looked at.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// One collection's conflicts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct CollectionAdvice {
    /// Its name.
    pub collection: String,
    /// Its rows in the ledger.
    pub conflicts: u64,
    /// The keys with most of them.
    pub keys: Vec<Hot>,
    /// The same of keys up to their first separator.
    pub prefixes: Vec<Hot>,
    /// The best first.
    pub remedies: Vec<Remedy>,
}

/// A key or a prefix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hot {
    /// Its text.
    pub name: String,
    /// Its rows in the ledger.
    pub conflicts: u64,
}

/// Something to declare.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Remedy {
    /// `Counter`, `Set`, `Document` or `Home`.
    pub name: String,
    /// The field that it is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The recorded conflicts that it would have prevented.
    pub prevents: u64,
    /// Otherwise that is the most: the rows do not say what each side has changed.
    pub exact: bool,
    /// Why, and what it costs.
    pub summary: String,
    /// Its lines.
    pub manifest: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cure {
    Counter,
    Set,
    Document,
    Home,
}

/// What is counted of one collection.
pub struct Tally {
    spec: CollectionSpec,
    rows: u64,
    keys: HashMap<String, u64>,
    /// By the pointer of their field.
    cures: BTreeMap<(Cure, String), u64>,
    /// Of the names in `keys` and `cures`.
    name_bytes: usize,
    has_guessed: bool,
    /// The pops and keys of Redis lists from which several regions pop.
    queues: BTreeSet<(u64, String)>,
}

impl Tally {
    /// Of no rows.
    #[must_use]
    pub fn new(spec: CollectionSpec) -> Tally {
        Tally {
            spec,
            rows: 0,
            keys: HashMap::new(),
            cures: BTreeMap::new(),
            name_bytes: 0,
            has_guessed: false,
            queues: BTreeSet::new(),
        }
    }

    /// Counts a row of its collection.
    pub fn add(&mut self, row: &Conflict) {
        self.rows += 1;
        let count: &mut u64 = self.keys.entry(row.key.clone()).or_default();
        self.name_bytes += if *count == 0 { row.key.len() } else { 0 };
        *count += 1;
        let field = row.field.clone().unwrap_or_default();
        let is_of_versions = matches!(
            &*row.kind,
            "write-write" | "create-create" | "update-delete"
        );
        if self.spec.rules.homes.is_none()
            && !self.spec.rules.by_majority
            && (is_of_versions || row.kind == "unique")
        {
            let home: &str = if is_of_versions { "" } else { &field };
            self.add_cure((Cure::Home, home.to_owned()));
        }
        let json = |raw: &Option<RawJson>| Json::parse(raw.as_ref()?.get());
        if let (true, [one, other]) = (is_of_versions, &row.versions[..])
            && let Some((one, other)) = json(&one.value).zip(json(&other.value))
            && let Some(cure) = self.cure(field, json(&row.base).as_ref(), &[one, other])
        {
            self.add_cure(cure);
        }
    }

    fn add_cure(&mut self, cure: (Cure, String)) {
        let bytes: usize = cure.1.len();
        let count: &mut u64 = self.cures.entry(cure).or_default();
        self.name_bytes += if *count == 0 { bytes } else { 0 };
        *count += 1;
    }

    /// The size of the distinct keys and fields that the tally holds.
    #[must_use]
    pub fn name_bytes(&self) -> usize {
        self.name_bytes
    }

    /// Counts the pops of a Redis list from which several regions pop.
    pub fn add_queue(&mut self, key: &str, pops: u64) {
        self.queues.insert((pops, key.to_owned()));
    }

    fn queue_remedy(&self, store: &str) -> Option<Remedy> {
        let pops = self
            .queues
            .iter()
            .map(|(pops, _)| *pops)
            .reduce(u64::saturating_add)?;
        let keys = Vec::from_iter(
            self.queues
                .iter()
                .rev()
                .take(NAMED_MAX)
                .map(|(_, key)| format!("{key:?}")),
        );
        Some(Remedy {
            exact: false,
            summary: format!(
                "Several regions pop from {}, so a job can run twice. Give a queue one home region, or use `at: Majority`.",
                keys.join(", ")
            ),
            manifest: format!(
                "# in the spec of {}\nwrites: {{ at: Home, home: {{ by: Key, regions: [REGION] }} }}\n",
                self.spec.name
            ),
            ..self.remedy(store, Cure::Home, "", pops)
        })
    }

    fn cure(
        &mut self,
        field: String,
        base: Option<&Json>,
        versions: &[Json; 2],
    ) -> Option<(Cure, String)> {
        let is_whole = |word: &str| word.parse::<i64>().is_ok();
        let has_scalars = |items: &[Json]| {
            items
                .iter()
                .all(|item| matches!(item, Json::Text(_) | Json::Word(_)))
        };
        match versions {
            [Json::Word(one), Json::Word(other)] if is_whole(one) && is_whole(other) => {
                Some((Cure::Counter, field))
            }
            [Json::Array(one), Json::Array(other)] if has_scalars(one) && has_scalars(other) => {
                Some((Cure::Set, field))
            }
            [Json::Object(one), Json::Object(other)]
                if self.spec.data_type == DataType::Register =>
            {
                let names = BTreeSet::from_iter(
                    one.keys()
                        .chain(other.keys())
                        .filter(|name| one.get(*name) != other.get(*name)),
                );
                let is_apart = match base {
                    Some(_) => merge::merge(base, versions).both_changed.is_empty(),
                    None => names.len() > 1,
                };
                self.has_guessed |= is_apart && base.is_none();
                match names.first() {
                    _ if is_apart => Some((Cure::Document, String::new())),
                    Some(name) if names.len() == 1 => self.cure(
                        merge::below(&field, name),
                        None,
                        &[one.get(*name)?.clone(), other.get(*name)?.clone()],
                    ),
                    _ => None,
                }
            }
            _ => None,
        }
    }

    /// A type that prevents half of the conflicts comes before a home, which costs a round trip.
    #[must_use]
    pub fn advice(self, store: &str) -> CollectionAdvice {
        let mut prefixes = HashMap::<String, u64>::new();
        for (key, count) in &self.keys {
            if let Some(end) = key.find(SEPARATORS) {
                *prefixes.entry(key[..=end].to_owned()).or_default() += count;
            }
        }
        let mut cures = Vec::from_iter(&self.cures);
        cures.sort_by_key(|((cure, _), count)| {
            std::cmp::Reverse((*cure != Cure::Home && 2 * **count >= self.rows, **count))
        });
        let remedies = cures
            .into_iter()
            .take(NAMED_MAX)
            .map(|((cure, field), count)| self.remedy(store, *cure, field, *count));
        CollectionAdvice {
            collection: self.spec.name.to_string(),
            conflicts: self.rows,
            remedies: self
                .queue_remedy(store)
                .into_iter()
                .chain(remedies)
                .collect(),
            prefixes: hottest(prefixes),
            keys: hottest(self.keys),
        }
    }

    fn remedy(&self, store: &str, cure: Cure, field: &str, prevents: u64) -> Remedy {
        let (name, what) = (
            self.spec.name.as_str(),
            if field.is_empty() { "the value" } else { field },
        );
        let declared = |suffix: &str| {
            format!(
                "apiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: {{ name: {name:.50}-{suffix} }}\nspec: {{ storeRef: {{ name: {store} }}, type: {cure:?} }}\n"
            )
        };
        let homes = |more: &str| format!("# in the spec of {name}\nwrites: {{ at: Home{more} }}\n");
        let waits = "Writes from other regions need a round trip, and are rejected while the home region is unreachable.";
        let (summary, manifest) = match cure {
            Cure::Counter => (format!("Both sides wrote an integer. If {what} is a count, increment a Counter instead: all increments are kept."), declared("counts")),
            Cure::Set => (format!("Both sides wrote a list. If the order of {what} does not matter, add to a Set: all elements are kept."), declared("sets")),
            Cure::Document => ("The values differ in several fields. Use a Document and PATCH only the changed fields: writes to different fields merge.".to_owned(), declared("documents")),
            Cure::Home if field.is_empty() => (format!("A home region serializes all writes to a key. {waits}"), homes("")),
            Cure::Home => (
                format!("A home region decides which key gets each value of {field}. {waits}"),
                homes(&format!(", home: {{ by: Field, field: {} }}", Json::Text(field.to_owned()))),
            ),
        };
        Remedy {
            name: format!("{cure:?}"),
            field: (!field.is_empty()).then(|| field.to_owned()),
            prevents,
            exact: cure != Cure::Document || !self.has_guessed,
            summary,
            manifest,
        }
    }
}

fn hottest(counts: HashMap<String, u64>) -> Vec<Hot> {
    let mut all = Vec::from_iter(
        counts
            .into_iter()
            .map(|(name, conflicts)| Hot { name, conflicts }),
    );
    all.sort_unstable_by(|a, b| {
        b.conflicts
            .cmp(&a.conflicts)
            .then_with(|| a.name.cmp(&b.name))
    });
    all.truncate(NAMED_MAX);
    all
}
