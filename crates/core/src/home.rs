//! Homes: the one region that decides the writes of a key. See docs/develop/rules.md.
//!
//! Regions are configured one by one, so each declares in the log which homes it goes by. Thereby it *claims* the keys
//! that are its own. Two rules keep any two regions from being home at once:
//! 1. Nobody writes a key while it knows of another member's claim to it.
//! 2. A home writes a key only if it has claimed it without a break since a declaration that is stable.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::Value as Json;
use twox_hash::XxHash3_128;

use crate::collection::{CollectionSpec, Regions};
use crate::field;
use crate::ids::{CollectionName, Dot, Key, RegionName, ReplicaId};
use crate::intent::Intent;
use crate::member::MemberState;
use crate::path::Path;
use crate::scalar::Scalar;
use crate::state::{ReadState, SlotName};
use crate::types;
use crate::version_vector::VersionVector;
use crate::view::Lens;

/// How a collection's keys are dealt out.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Homes {
    /// What chooses among the regions.
    pub by: HomeBy,
    /// In a manifest, none means all that take writes.
    pub regions: Vec<RegionName>,
}

/// What chooses a home. If it is the name of one of the regions, that is the home; otherwise its hash decides.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum HomeBy {
    /// The key.
    Key,
    /// The key up to this separator.
    Prefix(String),
    /// The value that a write gives this field, or else the stored one, or else the key.
    Field(Path),
}

/// What a region goes by.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Declaration {
    /// With the regions that can be homes at that time.
    pub homes: BTreeMap<CollectionName, Homes>,
    /// It takes no writes, and must be nobody's home.
    pub is_read_only: bool,
    /// The collections that it leaves to the [majority](crate::agreement).
    pub majority: BTreeSet<CollectionName>,
    /// The encoded [rules](crate::agreement::rules) that it wants for those collections; from level 10 on.
    pub rules: BTreeMap<CollectionName, Bytes>,
}

/// Each region's declarations with their sequences, from the last one on that was stable when the next one came.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Claims(pub BTreeMap<ReplicaId, Vec<(u64, Declaration)>>);

/// Where a write is decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// Wherever it is made.
    Anywhere,
    /// Here, at its home.
    Here,
    /// In that region.
    At(RegionName),
    /// Nowhere for now: these regions claim it too, or, if there is none, this region's claim is not stable yet.
    Unsettled(Vec<RegionName>),
    /// None of its collection's regions is an active member.
    Nowhere,
}

/// What a write or read is about.
#[derive(Debug, Clone, Copy)]
pub enum Subject<'a> {
    /// A write.
    Write(&'a Intent),
    /// A key as it is stored.
    Key(&'a Key),
}

/// The homes that stored fields have chosen, so that a batch parses each field once. Valid only while the state is unchanged.
#[derive(Debug, Default)]
pub struct StoredHomes<'a>(BTreeMap<(SlotName, &'a Homes), Option<&'a RegionName>>);

impl Homes {
    /// Rendezvous hashing: when a region comes or goes, only its own keys move. Regions must agree on it for ever.
    #[must_use]
    pub fn of_text(&self, text: &str) -> Option<&RegionName> {
        let named = self.regions.iter().find(|region| region.as_str() == text);
        named.or_else(|| {
            let text = XxHash3_128::oneshot(text.as_bytes());
            let weight = |region: &&RegionName| {
                XxHash3_128::oneshot(
                    &(text ^ XxHash3_128::oneshot(region.as_str().as_bytes())).to_be_bytes(),
                )
            };
            self.regions.iter().max_by_key(weight)
        })
    }

    /// The home of a write or key.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn of<S: ReadState>(
        &self,
        state: &S,
        lens: &Lens<'_>,
        subject: Subject<'_>,
    ) -> Result<Option<&RegionName>, S::Error> {
        self.look_up(state, lens, subject, &mut StoredHomes::default())
    }

    fn look_up<'a, S: ReadState>(
        &'a self,
        state: &S,
        lens: &Lens<'_>,
        subject: Subject<'_>,
        known: &mut StoredHomes<'a>,
    ) -> Result<Option<&'a RegionName>, S::Error> {
        let (key, intent): (&Key, Option<&Intent>) = match subject {
            Subject::Write(intent) => (&intent.key, Some(intent)),
            Subject::Key(key) => (key, None),
        };
        let path: &Path = match &self.by {
            HomeBy::Key => return Ok(self.of_text(key.as_str())),
            HomeBy::Prefix(separator) => return Ok(self.of_prefix(key.as_str(), separator)),
            HomeBy::Field(path) => path,
        };
        if let Some(text) = intent.and_then(|intent| text_of(&types::written_field(intent, path)?))
        {
            return Ok(self.of_text(&text));
        }
        let at = SlotName {
            collection: lens.spec.name.clone(),
            key: key.clone(),
            path: path.clone(),
        };
        Ok(match known.0.entry((at, self)) {
            Entry::Occupied(home) => *home.get(),
            Entry::Vacant(unknown) => {
                let stored: Option<String> = field::stored(state, lens, &unknown.key().0)?
                    .and_then(|(value, _)| text_of(&value));
                *unknown.insert(self.of_text(stored.as_deref().unwrap_or(key.as_str())))
            }
        })
    }

    fn of_prefix(&self, key: &str, separator: &str) -> Option<&RegionName> {
        // A region's name may hold the separator: `eu-west-1042` lives in eu-west.
        let begins = |region: &&RegionName| {
            key.strip_prefix(region.as_str())
                .is_some_and(|rest| rest.starts_with(separator))
        };
        let named: Option<&RegionName> = self.regions.iter().filter(begins).max();
        named.or_else(|| self.of_text(key.split(separator).next().unwrap_or_default()))
    }
}

/// What a field's value chooses a home by; null chooses none.
#[must_use]
pub fn text_of(value: &Scalar) -> Option<String> {
    match value.json() {
        Json::Null => None,
        Json::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

impl Claims {
    /// Takes in the declaration of an applied entry.
    pub fn note(&mut self, dot: Dot, declaration: Declaration, stable: &VersionVector) {
        let all = self.0.entry(dot.replica).or_default();
        all.drain(..last_stable(all, dot.replica, stable).unwrap_or(0));
        all.push((dot.seq, declaration));
    }

    /// A region's last declaration, and its sequence.
    #[must_use]
    pub fn latest(&self, replica: ReplicaId) -> Option<&(u64, Declaration)> {
        self.0.get(&replica)?.last()
    }

    /// The homes that a region goes by.
    #[must_use]
    pub fn homes(&self, replica: ReplicaId, collection: &CollectionName) -> Option<&Homes> {
        self.latest(replica)?.1.homes.get(collection)
    }

    /// The collections that a region leaves to the majority.
    #[must_use]
    pub fn majority(&self, replica: ReplicaId) -> &BTreeSet<CollectionName> {
        const NONE: &BTreeSet<CollectionName> = &BTreeSet::new();
        self.latest(replica).map_or(NONE, |(_, it)| &it.majority)
    }

    /// The rules that a region wants consensus to enforce in a collection.
    #[must_use]
    pub fn rules(&self, replica: ReplicaId, collection: &CollectionName) -> Option<&Bytes> {
        self.latest(replica)?.1.rules.get(collection)
    }

    /// Removes the rules of a dropped collection, so that they do not apply to a new collection of that name.
    pub fn forget_rules(&mut self, collection: &CollectionName) {
        for (_, declaration) in self.0.values_mut().flatten() {
            declaration.rules.remove(collection);
        }
    }

    /// Whether a leader may still go by a declaration in which a region leaves this collection to the majority.
    #[must_use]
    pub fn has_left(&self, me: ReplicaId, stable: &VersionVector, name: &CollectionName) -> bool {
        let own = self.0.get(&me).map_or(&[][..], Vec::as_slice);
        let standing = &own[last_stable(own, me, stable).unwrap_or(0)..];
        standing.iter().any(|(_, it)| it.majority.contains(name))
    }

    /// What a region has to declare now, if anything. Only active members that take writes are homes, so keys move when a
    /// region joins, drains or is removed.
    #[must_use]
    pub fn due<'a>(
        &self,
        me: ReplicaId,
        is_read_only: bool,
        specs: impl Iterator<Item = &'a CollectionSpec> + Clone,
        rules: BTreeMap<CollectionName, Bytes>,
        members: &Regions,
    ) -> Option<Declaration> {
        let writes = |replica| match replica == me {
            true => !is_read_only,
            false => self
                .latest(replica)
                .is_none_or(|(_, theirs)| !theirs.is_read_only),
        };
        let left = specs.clone().filter(|spec| spec.rules.by_majority);
        let majority = BTreeSet::from_iter(left.map(|spec| spec.name.clone()));
        let has_rights = specs.clone().any(|spec| spec.rules.has_minimum);
        let homes: BTreeMap<_, _> = specs
            .filter_map(|spec| {
                let Homes { by, regions: named } = spec.rules.homes.as_ref()?;
                let able = members
                    .present()
                    .filter(|member| member.state == MemberState::Active && writes(member.replica));
                let mut regions: Vec<_> = able
                    .map(|member| member.region.clone())
                    .filter(|region| named.is_empty() || named.contains(region))
                    .collect();
                regions.sort_unstable();
                regions.dedup();
                Some((
                    spec.name.clone(),
                    Homes {
                        by: by.clone(),
                        regions,
                    },
                ))
            })
            .collect();
        let is_empty = homes.is_empty() && majority.is_empty() && !(is_read_only && has_rights);
        let wanted = Declaration {
            is_read_only: is_read_only && !is_empty,
            homes,
            majority,
            rules,
        };
        let is_declared = self
            .latest(me)
            .map_or(is_empty, |(_, last)| *last == wanted);
        (!is_declared).then_some(wanted)
    }

    /// Whether any region has homes for this collection.
    #[must_use]
    pub fn concern(&self, spec: &CollectionSpec) -> bool {
        spec.rules.homes.is_some()
            || self
                .0
                .keys()
                .any(|replica| self.homes(*replica, &spec.name).is_some())
    }

    /// Where region `me` has a write decided.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn place<'a, S: ReadState>(
        &'a self,
        state: &S,
        lens: &Lens<'_>,
        me: ReplicaId,
        stable: &VersionVector,
        subject: Subject<'_>,
        known: &mut StoredHomes<'a>,
    ) -> Result<Place, S::Error> {
        let (collection, my_name) = (&lens.spec.name, lens.regions.name(me));
        let mine = self.homes(me, collection).filter(|mine| {
            lens.spec
                .rules
                .homes
                .as_ref()
                .is_some_and(|wanted| wanted.by == mine.by)
        });
        match mine
            .map(|mine| mine.look_up(state, lens, subject, known))
            .transpose()?
        {
            None if lens.spec.rules.homes.is_some() => return Ok(Place::Unsettled(Vec::new())),
            Some(None) => return Ok(Place::Nowhere),
            Some(Some(home)) if Some(home) != my_name => return Ok(Place::At(home.clone())),
            _ => {}
        }
        // Nearly always all go by the same homes.
        let mut home_by = |homes: Option<&'a Homes>| match homes {
            Some(_) if homes == mine => Ok(my_name.cloned()),
            Some(homes) => homes
                .look_up(state, lens, subject, known)
                .map(Option::<&RegionName>::cloned),
            None => Ok(None),
        };
        let mut rivals = Vec::new();
        for other in lens.regions.present().filter(|member| member.replica != me) {
            rivals.extend(
                home_by(self.homes(other.replica, collection))?
                    .filter(|home| *home == other.region),
            );
        }
        if !rivals.is_empty() {
            return Ok(Place::Unsettled(rivals));
        }
        let Some(own) = self.0.get(&me).filter(|_| mine.is_some()) else {
            return Ok(Place::Anywhere);
        };
        let Some(first) = last_stable(own, me, stable) else {
            return Ok(Place::Unsettled(Vec::new()));
        };
        for (_, declaration) in &own[first..] {
            if home_by(declaration.homes.get(collection))?.as_ref() != my_name {
                return Ok(Place::Unsettled(Vec::new()));
            }
        }
        Ok(Place::Here)
    }
}

fn last_stable(
    declarations: &[(u64, Declaration)],
    replica: ReplicaId,
    stable: &VersionVector,
) -> Option<usize> {
    declarations
        .iter()
        .rposition(|(seq, _)| *seq <= stable.get(replica))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn homes(names: &[&str]) -> Homes {
        Homes {
            by: HomeBy::Key,
            regions: names.iter().flat_map(|name| name.parse()).collect(),
        }
    }

    #[test]
    fn a_new_region_takes_its_share_and_no_other_key_moves() {
        let (two, three) = (homes(&["eu", "us"]), homes(&["us", "ap", "eu"]));
        let keys = (0..3000).map(|n| n.to_string());
        let moved: Vec<_> = keys
            .filter(|key| two.of_text(key) != three.of_text(key))
            .collect();
        assert!((900..1100).contains(&moved.len()), "{}", moved.len());
        assert!(
            moved
                .iter()
                .all(|key| three.of_text(key) == three.of_text("ap"))
        );
    }

    #[test]
    fn the_hash_never_changes() {
        let homes = homes(&["a", "b", "c"]);
        let chosen: String = (0..24)
            .filter_map(|n| Some(homes.of_text(&n.to_string())?.as_str()))
            .collect();
        assert_eq!(chosen, "ccbcbbbabbababcabcaacaba");
    }
}
