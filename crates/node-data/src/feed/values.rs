//! Reads the current values for the lines of a chunk, a few at a time, so that a slow reader holds little memory.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::permission::Verb;
use atoll_core::view::Lens;
use atoll_core::{Key, VersionVector, expiry, types};
use atoll_store::engine::Read;
use atoll_store::query::{self, Slots};
use atoll_store::{Catalog, StoreError};

use super::{Chunk, Line, RECENT_BYTES};
use crate::read::slots_of;
use crate::{ChangeFilter, Cursor, Data, DataError, FEW_ITEMS};

/// The last line of a group may exceed this.
const GROUP_BYTES: usize = 1 << 20;

/// A complete line, for a protocol to encode.
pub struct Change<'a> {
    pub line: &'a Line,
    pub filter: &'a ChangeFilter,
    pub catalog: &'a Catalog,
    /// Where a consumer resumes after it has applied this line.
    pub cursor: &'a str,
    pub is_deleted: bool,
    /// The key's current state, if the reader asked for values and the key exists.
    pub slots: Option<&'a Slots>,
}

/// Appends a line to a response.
pub(crate) type Encode = fn(&Change<'_>, &mut Vec<u8>);

/// Lines whose values are read from one state.
pub(crate) struct Group {
    data: Data,
    filter: Arc<ChangeFilter>,
    catalog: Arc<Catalog>,
    lines: Vec<Line>,
    has_large_entries: bool,
    encode: Encode,
}

pub(crate) struct Encoded {
    pub(crate) bytes: Bytes,
    /// How many of the group's lines are done; at least one.
    pub(crate) lines: usize,
    /// The state that the values are from.
    pub(crate) applied: VersionVector,
}

struct Values {
    /// For the first lines of the group.
    slots: Vec<Slots>,
    applied: VersionVector,
}

impl Group {
    /// The lines of a chunk from `start` on.
    pub(crate) fn new(
        data: &Data,
        filter: &Arc<ChangeFilter>,
        chunk: &Chunk,
        start: usize,
        encode: Encode,
    ) -> Arc<Group> {
        Arc::new(Group {
            data: data.clone(),
            filter: Arc::clone(filter),
            catalog: Arc::clone(&chunk.catalog),
            lines: chunk.lines[start..]
                .iter()
                .take(FEW_ITEMS)
                .cloned()
                .collect(),
            has_large_entries: chunk.entry_bytes > RECENT_BYTES,
            encode,
        })
    }

    pub(crate) async fn complete(self: Arc<Self>) -> Result<Encoded, DataError> {
        if !self.filter.values && !self.has_large_entries {
            return self.write(Values {
                slots: vec![Slots::new(); self.lines.len()],
                applied: VersionVector::new(),
            });
        }
        let (data, mut merges) = (self.data.clone(), false);
        for line in &self.lines {
            if let Some((lens, key)) = self.key_to_read(line) {
                data.check_right(Verb::Read, &line.collection, key.as_str())?;
                merges |= lens.spec.rules.merge.is_some();
            }
        }
        let items = if self.has_large_entries {
            usize::MAX
        } else {
            self.lines.len()
        };
        let reader = Arc::clone(&self);
        let read = move |state: &dyn Read| reader.read(state);
        if !merges {
            return Ok(data
                .read_items(items, read, move |values| self.write(values))
                .await?
                .0);
        }
        let (mut values, _) = data.read_items(items, read, Ok).await?;
        let mut loaded = Vec::new();
        for (line, slots) in self.lines.iter().zip(&mut values.slots) {
            loaded.extend(self.key_to_read(line).map(|(lens, key)| (lens, key, slots)));
        }
        let mut memory = data.hold_keys(&loaded)?;
        Box::pin(data.merge_keys(&mut loaded, &mut memory)).await?;
        data.run(move |_| self.write(values)).await
    }

    /// A change can arrive before its collection is declared in this region.
    fn key_to_read<'a>(&'a self, line: &'a Line) -> Option<(Lens<'a>, &'a Key)> {
        let has_value = self.filter.snapshot || (self.filter.values && !line.deletes_key);
        let key = line.key.as_ref().filter(|_| has_value)?;
        Some((self.catalog.lens(&line.collection)?, key))
    }

    fn read(&self, state: &dyn Read) -> Result<Values, StoreError> {
        let (mut all, mut bytes) = (Vec::new(), 0);
        for line in &self.lines {
            let mut slots = Slots::new();
            if let Some((lens, key)) = self.key_to_read(line) {
                slots = slots_of(state, &lens, key)?;
                if line.is_maintenance {
                    let kind = self.catalog.kind(&line.collection);
                    slots = kind
                        .shown(state, &line.collection, key, slots)?
                        .unwrap_or_default();
                }
                expiry::hide(&mut slots, || self.expiry_time_ms());
            }
            bytes += query::size_of(&slots);
            all.push(slots);
            if bytes > GROUP_BYTES {
                break;
            }
        }
        Ok(Values {
            slots: all,
            applied: query::applied(state)?.vector,
        })
    }

    /// A key that only an unconfirmed clock hides can reappear without a log entry, so the feed does not report it as deleted.
    fn expiry_time_ms(&self) -> u64 {
        let node = self.data.node();
        let (now_ms, time) = (node.time().expiry_time(), node.host().clock.estimate());
        if time.is_confirmed {
            now_ms
        } else {
            now_ms.min(time.earliest_ms)
        }
    }

    fn write(&self, Values { slots, applied }: Values) -> Result<Encoded, DataError> {
        let (mut out, mut lines) = (Vec::new(), 0);
        for (line, slots) in self.lines.iter().zip(&slots) {
            if out.len() > GROUP_BYTES {
                break;
            }
            lines += 1;
            let exists = self
                .key_to_read(line)
                .map(|(lens, _)| types::is_present(&lens, slots));
            if exists == Some(false) && self.data.is_replaying() {
                return Err(DataError::Lagging);
            }
            if line.is_maintenance && exists != Some(true) {
                continue;
            }
            let mut cursor = Cursor::clone(&line.cursor);
            cursor.seen.merge(&applied);
            let cursor = self.data.cursor_text(cursor, &self.filter, &self.catalog);
            let change = Change {
                line,
                filter: &self.filter,
                catalog: &self.catalog,
                cursor: &cursor,
                is_deleted: exists
                    .map_or(line.deletes_key, |exists| !exists && self.filter.snapshot),
                slots: (exists == Some(true)).then_some(slots),
            };
            (self.encode)(&change, &mut out);
        }
        Ok(Encoded {
            bytes: out.into(),
            lines,
            applied,
        })
    }
}
