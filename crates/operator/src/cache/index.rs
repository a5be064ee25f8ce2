//! What is kept of objects of one kind, found by the store that they are of, without looking at all others.
//!
//! Thousands of stores have tens of thousands of objects, so names are held once, and of an object is here only what its
//! watch keeps of it ([`crate::cache::kept`]).

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A name.
pub(crate) type Name = Arc<str>;

/// An object as its watch tells of it.
#[derive(Debug)]
pub(crate) struct Item<V> {
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// Of which store it is; absent when it is of none.
    pub(crate) store: Option<String>,
    /// What is kept of it.
    pub(crate) value: V,
}

/// Whether a change is news, by what was kept before and what is now.
pub(crate) type IsNews<V> = fn(&V, &V) -> bool;

/// What is kept of objects of one kind. Clones share it.
#[derive(Debug)]
pub(crate) struct ObjectIndex<V>(Arc<Mutex<Contents<V>>>);

#[derive(Debug)]
struct Contents<V> {
    there: Namespaces<V>,
    /// While everything is listed anew, what was listed so far: what was there before counts until the end.
    listed: Option<Namespaces<V>>,
}

/// By namespace.
type Namespaces<V> = HashMap<Name, Partition<V>>;

/// Of one namespace.
#[derive(Debug)]
struct Partition<V> {
    /// By store, in the order of their names. What is of no store is under a name that no store has.
    by_store: HashMap<Name, Vec<(Name, Arc<V>)>>,
    /// The store that each object is of.
    stores: HashMap<Name, Name>,
}

const OF_NONE: &str = "";

impl<V> ObjectIndex<V> {
    /// All is listed anew from now on.
    pub(crate) fn begin(&self) {
        self.contents().listed = Some(HashMap::new());
    }

    /// One that is listed. Answers whether it is news.
    pub(crate) fn list(&self, item: Item<V>, is_news: IsNews<V>) -> bool {
        let mut contents = self.contents();
        let before = contents.there.get(item.namespace.as_str());
        let before = before.and_then(|partition| partition.get(&item.name));
        let is_news = before.is_none_or(|before| is_news(before, &item.value));
        put(contents.listed.get_or_insert_default(), item);
        is_news
    }

    /// All was listed: nothing else is there.
    pub(crate) fn end(&self) {
        let mut contents = self.contents();
        contents.there = contents.listed.take().unwrap_or_default();
    }

    /// One that is new, or changed. Answers whether it is news.
    pub(crate) fn put(&self, item: Item<V>, is_news: IsNews<V>) -> bool {
        let (before, now) = put(&mut self.contents().there, item);
        before.is_none_or(|before| is_news(&before, &now))
    }

    /// One that is gone.
    pub(crate) fn remove(&self, namespace: &str, name: &str) {
        let mut contents = self.contents();
        if let Some(partition) = contents.there.get_mut(namespace) {
            partition.take(name);
            if partition.stores.is_empty() {
                contents.there.remove(namespace);
            }
        }
    }

    /// Those of a store, in the order of their names.
    pub(crate) fn of(&self, namespace: &str, store: &str) -> Vec<(Name, Arc<V>)> {
        let contents = self.contents();
        let partition = contents.there.get(namespace);
        let found = partition.and_then(|partition| partition.by_store.get(store));
        found.cloned().unwrap_or_default()
    }

    /// One by its name.
    pub(crate) fn get(&self, namespace: &str, name: &str) -> Option<Arc<V>> {
        let contents = self.contents();
        let partition = contents.there.get(namespace)?;
        let (store, at) = partition.find(name)?;
        Some(Arc::clone(&partition.by_store.get(store)?.get(at)?.1))
    }

    /// All of them.
    pub(crate) fn all(&self) -> Vec<Arc<V>> {
        let contents = self.contents();
        let partitions = contents.there.values();
        let objects = partitions.flat_map(|partition| partition.by_store.values().flatten());
        objects.map(|(_, value)| Arc::clone(value)).collect()
    }

    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        self.contents()
            .there
            .values()
            .map(|partition| partition.stores.len())
            .sum()
    }

    fn contents(&self) -> MutexGuard<'_, Contents<V>> {
        // A panic while it was held left whole entries.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Takes an object; answers what was kept of it before, and what is now.
fn put<V>(partitions: &mut Namespaces<V>, item: Item<V>) -> (Option<Arc<V>>, Arc<V>) {
    let Item {
        namespace,
        name,
        store,
        value,
    } = item;
    let partition = partitions.entry(namespace.into()).or_default();
    let before = partition.take(&name);
    let (name, value): (Name, _) = (name.into(), Arc::new(value));
    let store = store.as_deref().unwrap_or(OF_NONE);
    let store = match partition.by_store.get_key_value(store) {
        Some((known, _)) => Arc::clone(known),
        None => store.into(),
    };
    partition
        .stores
        .insert(Arc::clone(&name), Arc::clone(&store));
    let objects = partition.by_store.entry(store).or_default();
    let at = objects.partition_point(|(other, _)| *other < name);
    objects.reserve_exact(1);
    objects.insert(at, (name, Arc::clone(&value)));
    (before, value)
}

impl<V> Partition<V> {
    fn find(&self, name: &str) -> Option<(&Name, usize)> {
        let store = self.stores.get(name)?;
        let objects = self.by_store.get(store)?;
        let at = objects.binary_search_by(|(other, _)| (**other).cmp(name));
        Some((store, at.ok()?))
    }

    fn get(&self, name: &str) -> Option<&V> {
        let (store, at) = self.find(name)?;
        let (_, value) = self.by_store.get(store)?.get(at)?;
        Some(value)
    }

    fn take(&mut self, name: &str) -> Option<Arc<V>> {
        let (store, at) = self.find(name)?;
        let store = Arc::clone(store);
        self.stores.remove(name);
        let objects = self.by_store.get_mut(&store)?;
        let (_, value) = objects.remove(at);
        if objects.is_empty() {
            self.by_store.remove(&store);
        }
        Some(value)
    }
}

impl<V> Clone for ObjectIndex<V> {
    fn clone(&self) -> Self {
        ObjectIndex(Arc::clone(&self.0))
    }
}

impl<V> Default for ObjectIndex<V> {
    fn default() -> Self {
        let (there, listed) = (HashMap::new(), None);
        ObjectIndex(Arc::new(Mutex::new(Contents { there, listed })))
    }
}

impl<V> Default for Partition<V> {
    fn default() -> Self {
        let (by_store, stores) = (HashMap::new(), HashMap::new());
        Partition { by_store, stores }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(name: &str, store: &str, value: u32) -> Item<u32> {
        Item {
            namespace: "team".to_owned(),
            name: name.to_owned(),
            store: Some(store.to_owned()),
            value,
        }
    }

    fn put(index: &ObjectIndex<u32>, item: Item<u32>) -> bool {
        index.put(item, |before, now| before != now)
    }

    fn list(index: &ObjectIndex<u32>, item: Item<u32>) -> bool {
        index.list(item, |before, now| before != now)
    }

    fn names(index: &ObjectIndex<u32>, store: &str) -> Vec<String> {
        let found = index.of("team", store).into_iter();
        found.map(|(name, _)| name.to_string()).collect()
    }

    /// Caught: an object that became another store's, found by both.
    #[test]
    fn objects_are_found_by_their_store_alone() {
        let index = ObjectIndex::default();
        index.begin();
        list(&index, item("b", "other", 1));
        list(&index, item("a", "shop", 2));
        index.end();
        put(&index, item("c", "shop", 3));
        assert_eq!(names(&index, "shop"), ["a", "c"]);
        put(&index, item("c", "other", 3));
        index.remove("team", "a");
        assert!(names(&index, "shop").is_empty());
        assert_eq!(names(&index, "other"), ["b", "c"]);
        assert!(index.of("elsewhere", "other").is_empty());
        assert_eq!((index.len(), index.all().len()), (2, 2));
        for name in ["b", "c", "c"] {
            index.remove("team", name);
        }
        assert_eq!(index.len(), 0);
    }

    #[test]
    fn an_object_of_no_store_is_counted_and_found_by_none() {
        let index = ObjectIndex::default();
        let (store, one) = (None, item("a", "", 1));
        put(&index, Item { store, ..one });
        assert_eq!(index.len(), 1);
        assert!(names(&index, "shop").is_empty());
        put(&index, item("a", "shop", 1));
        assert_eq!((index.len(), names(&index, "shop").len()), (1, 1));
    }

    /// Caught: all that is listed anew after a watch was cut, taken for news.
    #[test]
    fn news_is_what_was_not_so_before() {
        let index = ObjectIndex::default();
        for is_first in [true, false] {
            index.begin();
            assert_eq!(list(&index, item("a", "shop", 1)), is_first);
            assert!(list(&index, item("b", "shop", u32::from(is_first))));
            index.end();
        }
        assert!(!put(&index, item("a", "shop", 1)));
        assert!(put(&index, item("a", "shop", 2)));
        assert!(put(&index, item("c", "shop", 2)));
        index.remove("team", "c");
        assert!(put(&index, item("c", "shop", 2)));
    }

    /// Caught: an index emptied when listing begins, so that for a while a store seemed to have nothing.
    #[test]
    fn what_was_there_counts_until_all_is_listed_anew() {
        let index = ObjectIndex::default();
        index.begin();
        list(&index, item("a", "shop", 1));
        list(&index, item("b", "shop", 2));
        index.end();
        index.begin();
        list(&index, item("b", "shop", 3));
        assert_eq!(names(&index, "shop"), ["a", "b"]);
        list(&index, item("d", "shop", 4));
        index.end();
        assert_eq!(names(&index, "shop"), ["b", "d"]);
    }
}
