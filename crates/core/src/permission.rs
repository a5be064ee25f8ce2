//! Rights: which keys of which collections somebody may read or write.
//!
//! There are only grants, so their order never matters. Each names a beginning of names and one of keys, so what two sets of
//! grants have in common is a set of grants again.

use std::fmt;
use std::sync::LazyLock;

use crate::collection::{CollectionSpec, DataType, Policy, Rules, UpdateDelete};
use crate::ids::CollectionName;

/// The collection of users, which every store has. It keeps all concurrent versions, and deletes beside them.
pub static COLLECTION: LazyLock<CollectionSpec> = LazyLock::new(|| CollectionSpec {
    name: CollectionName::of_access(),
    data_type: DataType::Register,
    policy: Policy::KeepSiblings,
    update_delete: UpdateDelete::KeepBoth,
    rules: Rules::default(),
});

/// What is done with keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verb {
    /// Getting, listing, finding and following them.
    Read,
    /// Changing and deleting them.
    Write,
}

/// One verb, for some keys of some collections.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grant {
    /// What may be done.
    pub verb: Verb,
    /// A name, or the beginning of names followed by `*`.
    pub collections: String,
    /// What the keys begin with.
    pub keys: String,
}

/// All that somebody may do with data.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rights(Vec<Grant>);

impl Grant {
    /// Whether it allows this for all keys that begin with `keys`.
    #[must_use]
    pub fn allows(&self, verb: Verb, collections: &str, keys: &str) -> bool {
        self.verb == verb
            && includes(&self.collections, collections)
            && keys.starts_with(&self.keys)
    }

    fn meet(&self, other: &Grant) -> Option<Grant> {
        let narrower = |a: &String, b: &String, is_within: fn(&str, &str) -> bool| {
            (is_within(b, a).then(|| a.clone())).or_else(|| is_within(a, b).then(|| b.clone()))
        };
        Some(Grant {
            verb: (self.verb == other.verb).then_some(self.verb)?,
            collections: narrower(&self.collections, &other.collections, includes)?,
            keys: narrower(&self.keys, &other.keys, |wide, keys| keys.starts_with(wide))?,
        })
    }
}

/// Whether a pattern has a name, or all names of another pattern.
#[must_use]
pub fn includes(pattern: &str, names: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(beginning) => names.starts_with(beginning),
        None => pattern == names,
    }
}

impl Rights {
    /// Everything.
    #[must_use]
    pub fn all() -> Rights {
        Rights::from_iter([Verb::Read, Verb::Write].map(|verb| Grant {
            verb,
            collections: "*".to_owned(),
            keys: String::new(),
        }))
    }

    /// In order, each once.
    #[must_use]
    pub fn grants(&self) -> &[Grant] {
        &self.0
    }

    /// Whether they allow this for a key, and so for all keys that begin with it.
    #[must_use]
    pub fn allows(&self, verb: Verb, collection: &str, key: &str) -> bool {
        self.0
            .iter()
            .any(|grant| grant.allows(verb, collection, key))
    }

    /// Whether they allow anything in a collection.
    #[must_use]
    pub fn concern(&self, collection: &str) -> bool {
        self.0
            .iter()
            .any(|grant| includes(&grant.collections, collection))
    }

    /// The beginnings of the keys that may be read in a collection.
    #[must_use]
    pub fn readable(&self, collection: &str) -> Vec<String> {
        let reads = |grant: &&Grant| grant.allows(Verb::Read, collection, &grant.keys);
        self.0
            .iter()
            .filter(reads)
            .map(|grant| grant.keys.clone())
            .collect()
    }

    /// A grant of `other` that goes beyond these.
    #[must_use]
    pub fn lacks<'a>(&self, other: &'a Rights) -> Option<&'a Grant> {
        (other.0.iter()).find(|one| !self.allows(one.verb, &one.collections, &one.keys))
    }

    /// What both allow.
    #[must_use]
    pub fn meet(&self, other: &Rights) -> Rights {
        let pairs = |mine| {
            other
                .0
                .iter()
                .filter_map(move |theirs| Grant::meet(mine, theirs))
        };
        self.0.iter().flat_map(pairs).collect()
    }

    /// What either allows.
    #[must_use]
    pub fn join(self, other: Rights) -> Rights {
        self.0.into_iter().chain(other.0).collect()
    }
}

impl FromIterator<Grant> for Rights {
    fn from_iter<I: IntoIterator<Item = Grant>>(grants: I) -> Rights {
        let mut grants = Vec::from_iter(grants);
        grants.sort_unstable();
        grants.dedup();
        grants.shrink_to_fit();
        Rights(grants)
    }
}

impl fmt::Display for Verb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verb::Read => "read",
            Verb::Write => "write",
        })
    }
}

/// Such as `write in carts under "eu/"`.
impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {}", self.verb, self.collections)?;
        match self.keys.as_str() {
            "" => Ok(()),
            keys => write!(f, " under {keys:?}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    const NAMES: [&str; 4] = ["a", "ab", "abc", "b"];
    const KEYS: [&str; 6] = ["", "x", "x/", "x/1", "y", "z"];

    fn rights() -> impl Strategy<Value = Rights> {
        let patterns = select(vec!["*", "a*", "ab*", "a", "ab", "b"]);
        let grant = (
            select(vec![Verb::Read, Verb::Write]),
            patterns,
            select(KEYS[..5].to_vec()),
        );
        let grant = grant.prop_map(|(verb, collections, keys)| Grant {
            verb,
            collections: collections.to_owned(),
            keys: keys.to_owned(),
        });
        vec(grant, 0..5).prop_map(Rights::from_iter)
    }

    /// The answer to every question that there is.
    fn answers(rights: &Rights) -> Vec<bool> {
        let of_verb = |verb| NAMES.map(|name| KEYS.map(|key| rights.allows(verb, name, key)));
        [Verb::Read, Verb::Write].map(of_verb).concat().concat()
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(atoll_dice::cases(2000)) })]

        #[test]
        fn meeting_is_and_and_joining_is_or(a in rights(), b in rights()) {
            let both = || answers(&a).into_iter().zip(answers(&b));
            prop_assert_eq!(answers(&a.meet(&b)), Vec::from_iter(both().map(|(a, b)| a && b)));
            prop_assert_eq!(answers(&a.clone().join(b.clone())), Vec::from_iter(both().map(|(a, b)| a || b)));
        }

        #[test]
        fn who_lacks_nothing_may_do_all_that_the_other_may(most in rights(), given in rights()) {
            let is_within = answers(&most).into_iter().zip(answers(&given)).all(|(most, given)| most || !given);
            prop_assert!(most.lacks(&given).is_some() || is_within);
            prop_assert!(most.lacks(&most.meet(&given)).is_none());
        }
    }
}
