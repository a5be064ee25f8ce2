//! `GET /v1/changes?values=true`: each change with what its key holds when the line is sent.

use std::collections::VecDeque;

use bytes::Bytes;

use atoll_api::http::{ChangeLine, KeyItem};
use atoll_core::view::Lens;
use atoll_core::{Key, types};
use atoll_store::query::{self, Slots};

use super::page;
use atoll_node_data::{Data, DataError};
use atoll_node_http::path;
use atoll_node_http::problem::Refused;

/// A reader that is slow holds no more values than this.
const KEYS_AT_ONCE: usize = 16;
/// Keys whose values exceed this together are read one by one.
const BYTES_AT_ONCE: usize = 1 << 20;

/// Changes whose values are still to be read.
pub(super) struct Values {
    data: Data,
    waiting: VecDeque<ChangeLine>,
}

impl Values {
    pub(super) fn new(data: Data) -> Values {
        let waiting = VecDeque::new();
        Values { data, waiting }
    }

    pub(super) fn add(&mut self, lines: &[u8]) {
        let changes = serde_json::Deserializer::from_slice(lines).into_iter::<ChangeLine>();
        self.waiting
            .extend(changes.map(|change| change.expect("`changes::line` wrote it")));
    }

    /// Some more lines; `None` when no change waits.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Refused> {
        if self.waiting.is_empty() {
            return Ok(None);
        }
        match self.take(KEYS_AT_ONCE, BYTES_AT_ONCE).await? {
            None => self.take(1, usize::MAX).await,
            lines => Ok(lines),
        }
    }

    /// The lines of the next `count` changes; `None` if their values exceed `bytes_max`.
    async fn take(&mut self, count: usize, bytes_max: usize) -> Result<Option<Bytes>, Refused> {
        let changes = Vec::from_iter(self.waiting.iter().take(count).cloned());
        let (mut keys, mut are_read) = (Vec::new(), Vec::new());
        for change in &changes {
            // A change may arrive before its collection is declared here.
            let collection = path::collection_name(&change.collection)?;
            let is_read = !change.deleted && self.data.check_collection(&collection).is_ok();
            if is_read {
                keys.push((collection, path::key_in_body(change.key.clone())?));
            }
            are_read.push(is_read);
        }
        let (items, _) = match self.data.read_many(keys, bytes_max, held).await {
            Err(DataError::AnswerTooLarge { .. }) => return Ok(None),
            read => read?,
        };
        self.waiting.drain(..changes.len());
        let (mut items, mut lines) = (items.into_iter(), Vec::new());
        for (change, is_read) in changes.iter().zip(are_read) {
            let item = if is_read {
                items.next().flatten()
            } else {
                None
            };
            write(change, item, &mut lines);
        }
        Ok(Some(lines.into()))
    }
}

fn held(lens: &Lens<'_>, key: &Key, slots: &Slots) -> (Option<KeyItem>, usize) {
    let item = types::is_present(lens, slots).then(|| page::item(lens, key, slots, true));
    (item, query::size_of(slots))
}

/// One object of the members of both, on one line.
fn write(change: &ChangeLine, item: Option<KeyItem>, out: &mut Vec<u8>) {
    const WRITTEN: &str = "a Vec grows, and a line is text";
    const NO_KEY: &[u8] = br#"{"key":"""#;
    serde_json::to_writer(&mut *out, change).expect(WRITTEN);
    if let Some(mut item) = item {
        item.key.clear();
        let item = serde_json::to_vec(&item).expect(WRITTEN);
        out.pop();
        // Values are passed on as they were written; JSON has line breaks between its words only.
        let members = item[NO_KEY.len()..].iter();
        out.extend(members.filter(|byte| !matches!(byte, b'\n' | b'\r')));
    }
    out.push(b'\n');
}
