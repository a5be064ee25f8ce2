//! Attribute values made once and shared, so that counting allocates nothing.
//!
//! Bounded by what is declared: regions, links and collections.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use opentelemetry::KeyValue;

#[derive(Default)]
pub(crate) struct Names {
    shared: MadeOnce<String, Arc<str>>,
    links: MadeOnce<String, [KeyValue; 2]>,
}

/// What follows from something, for all that asked for it.
pub(super) type MadeOnce<K, T> = RwLock<BTreeMap<K, T>>;

impl Names {
    /// A name as an attribute's value.
    pub(crate) fn shared(&self, name: &str) -> Arc<str> {
        made_once(&self.shared, name, || Arc::from(name))
    }

    /// The two ends of a link named `source:target`.
    pub(crate) fn link(&self, name: &str) -> [KeyValue; 2] {
        made_once(&self.links, name, || {
            let (from, to) = name.split_once(':').unwrap_or((name, ""));
            [
                KeyValue::new("link.from", from.to_owned()),
                KeyValue::new("link.to", to.to_owned()),
            ]
        })
    }
}

pub(super) fn origin(region: &str) -> KeyValue {
    KeyValue::new("origin", region.to_owned())
}

pub(super) fn made_once<K, Q, T>(made: &MadeOnce<K, T>, of: &Q, make: impl FnOnce() -> T) -> T
where
    K: Borrow<Q> + Ord,
    Q: ToOwned<Owned = K> + Ord + ?Sized,
    T: Clone,
{
    let known = made.read().unwrap_or_else(PoisonError::into_inner);
    if let Some(value) = known.get(of) {
        return value.clone();
    }
    drop(known);
    let mut known = made.write().unwrap_or_else(PoisonError::into_inner);
    known.entry(of.to_owned()).or_insert_with(make).clone()
}
