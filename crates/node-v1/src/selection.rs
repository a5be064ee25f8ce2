//! What listings and lookups have in common: the filter, and the contents of each item.

use std::collections::BTreeMap;

use http::StatusCode;

use atoll_api::http::{QueryItem, QueryPage};
use atoll_core::permission::Verb;
use atoll_core::selector::{self, Dialect, Filter, Projection};
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, VersionVector, types};
use atoll_node_data::{self as data, Filtered, Source};
use atoll_node_http::depth;
use atoll_node_http::problem::Refused;
use atoll_store::lookup::Repeats;
use atoll_store::query::Slots;

use super::query::invalid;
use super::{Answer, V1, condition, page, reply};

/// The memory of a regular expression, which counts as a hundred conditions.
const REGEX_BYTES: usize = 3 << 20;

/// What a page shows of its keys.
pub(super) struct Selection {
    pub(super) values: bool,
    pub(super) etags: bool,
    pub(super) count: bool,
    pub(super) deleted: bool,
    pub(super) fields: Option<Projection>,
}

impl Selection {
    /// Whether whole keys must be read.
    pub(super) fn needs_slots(&self) -> bool {
        self.values || self.etags || self.fields.is_some()
    }

    /// What [`Selection::page`] needs for each further item of a key.
    pub(super) fn repeats(&self) -> Repeats {
        match &self.fields {
            Some(fields) => Repeats::Fields(fields.clone()),
            None if self.values => Repeats::Whole,
            None => Repeats::KeyOnly,
        }
    }

    pub(super) fn check(&self, http: &V1, collection: &CollectionName) -> Result<(), Refused> {
        if self.count && self.needs_slots() {
            return Err(invalid(
                "count cannot be combined with values, fields or etags",
            ));
        }
        if self.fields.is_some() {
            http.data().check_concerned(Verb::Read, collection)?;
            selector::check_type(data::lens(&http.node().catalog(), collection)?.spec)?;
        }
        Ok(())
    }

    pub(super) fn page(
        &self,
        lens: &Lens<'_>,
        keys: Vec<(Key, Slots)>,
        next: Option<String>,
    ) -> QueryPage {
        let mut page = QueryPage::default();
        page.next = next;
        page.count = self.count.then_some(keys.len());
        // A lookup can repeat a key, and only its first item is certain to have all slots.
        let mut etags = BTreeMap::<Key, u128>::new();
        for (key, mut slots) in keys.into_iter().filter(|_| !self.count) {
            let etag: Option<u128> = self.etags.then(|| {
                let etag = etags.entry(key.clone());
                *etag.or_insert_with(|| condition::tag(lens, &slots))
            });
            if self.deleted && !types::is_present(lens, &slots) {
                slots.iter_mut().take(1).for_each(|(_, root)| root.reveal());
                page.deleted.push(key.as_str().to_owned());
            }
            if let Some(fields) = &self.fields {
                fields.apply(&mut slots);
            }
            let with_values = self.values || self.fields.is_some();
            let mut item = QueryItem::from(page::item(lens, &key, &slots, with_values));
            item.etag = etag.map(condition::tag_text);
            page.items.push(item);
        }
        page
    }

    pub(super) async fn filtered_page(
        self,
        http: &V1,
        collection: CollectionName,
        source: Source,
        text: &str,
    ) -> Result<(Answer, VersionVector), Refused> {
        http.data().check_concerned(Verb::Read, &collection)?;
        let catalog = http.node().catalog();
        let spec = data::lens(&catalog, &collection)?.spec;
        let work = http.data().work();
        let filter = work.run_here(|| Filter::parse(text.as_bytes(), Dialect::Filter, spec))?;
        let bytes =
            2 * depth::tree_bytes(text.as_bytes()) + REGEX_BYTES * (filter.conditions / 100);
        let _memory = http.body_share(bytes)?;
        let is_lookup: bool = matches!(source, Source::Lookup(..));
        let show = move |lens: &Lens<'_>, keys: Vec<(Key, Slots)>, filtered: Filtered| {
            let mut page = self.page(lens, keys, filtered.next);
            (page.scanned, page.index) = (Some(filtered.scanned), filtered.index);
            respond(page, is_lookup)
        };
        Ok(http.data().filter(collection, source, filter, show).await?)
    }
}

/// Call this within the read, whose thread and memory then cover the response. A lookup always has a `count`.
pub(super) fn respond(mut page: QueryPage, is_lookup: bool) -> Answer {
    page.count = page.count.or(is_lookup.then_some(page.items.len()));
    reply::json_here(StatusCode::OK, &page)
}
