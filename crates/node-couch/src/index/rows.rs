//! The rows of one index in a scratch engine. A list of blocks in memory counts them, and keeps what they reduce to.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, OnceLock};

use atoll_node_data::memory::Reservation;
use atoll_store::engine::{Batch, Direction, Engine, EngineError, Family, prefix_end};
use atoll_store::revisions::Span;
use serde_json::Value as Json;

use crate::collation::Collation;
use crate::shown::PAGE_BYTES;

/// A block of twice as many rows is split.
const BLOCK_ROWS: usize = if cfg!(test) { 2 } else { 256 };
const FLUSHED_AT_BYTES: u64 = 4 << 20;
const FAMILY: Family = Family::State;
/// Place → row.
const ROWS: u8 = 0;
/// Id → the places of its rows.
const PLACES: u8 = 1;

type Result<T> = std::result::Result<T, EngineError>;
/// What a block reduces to. A block that changes gets a new one.
pub(crate) type Cache = Arc<OnceLock<(String, Option<Reservation>)>>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row {
    /// Its key, its id and its number among the document's rows, as bytes that sort.
    pub(crate) place: Vec<u8>,
    pub(crate) id: String,
    /// JSON, as is the value.
    pub(crate) key: String,
    pub(crate) value: String,
}

pub(crate) struct Page {
    pub(crate) rows: Vec<Row>,
    pub(crate) is_last: bool,
}

/// The next piece of work of a reduction.
pub(crate) enum Stretch {
    /// Of whole blocks within one group.
    Reduced(Vec<String>),
    /// With a cache if they are a whole block.
    Rows(Vec<Row>, Option<Cache>),
}

pub(crate) struct Rows {
    engine: Arc<dyn Engine>,
    /// All its keys begin with it.
    number: u64,
    /// Never empty; the first begins before all rows.
    blocks: Vec<Block>,
    /// The size of the largest row that was ever stored.
    pub(super) row_bytes_max: usize,
}

#[derive(Default)]
struct Block {
    start: Vec<u8>,
    count: usize,
    reduced: Cache,
}

impl Row {
    pub(crate) fn place(collation: Collation, key: &Json, id: &str, number: u32) -> Vec<u8> {
        Row::place_after(collation.bytes(key), id, number)
    }

    /// Completes a `place` that has only the bytes of its key.
    pub(crate) fn place_after(mut place: Vec<u8>, id: &str, number: u32) -> Vec<u8> {
        Collation::Raw.write_text(id, &mut place);
        place.extend(number.to_be_bytes());
        place
    }

    pub(crate) fn bytes(&self) -> usize {
        self.place.len() + self.id.len() + self.key.len() + self.value.len()
    }

    /// The part of its place that is its key.
    pub(crate) fn key_bytes(&self) -> &[u8] {
        &self.place[..self.place.len() - self.id.len() - 1 - size_of::<u32>()]
    }
}

impl Rows {
    pub(crate) fn new(engine: Arc<dyn Engine>, number: u64) -> Rows {
        Rows {
            engine,
            number,
            blocks: vec![Block::default()],
            row_bytes_max: 0,
        }
    }

    /// Gives each of these documents its new rows.
    pub(crate) fn replace(&mut self, documents: &BTreeMap<String, Vec<Row>>) -> Result<()> {
        let (mut batch, mut counted) = (Batch::new(), Vec::new());
        for (id, rows) in documents {
            let key = self.key(PLACES, id.as_bytes());
            let listed = self.engine.get(FAMILY, &key)?.unwrap_or_default();
            let mut old = BTreeSet::from_iter(parts(&listed));
            for row in rows {
                self.row_bytes_max = self.row_bytes_max.max(row.bytes());
                let value = joined([&row.id, &row.key, &row.value].map(String::as_bytes));
                batch.put(FAMILY, &self.key(ROWS, &row.place), &value);
                counted.push((
                    self.block_of(&row.place),
                    isize::from(!old.remove(&*row.place)),
                ));
            }
            for place in old {
                batch.delete(FAMILY, &self.key(ROWS, place));
                counted.push((self.block_of(place), -1));
            }
            if !rows.is_empty() {
                batch.put(FAMILY, &key, &joined(rows.iter().map(|row| &*row.place)));
            } else if !listed.is_empty() {
                batch.delete(FAMILY, &key);
            }
        }
        if batch.is_empty() {
            return Ok(());
        }
        self.engine.writable()?;
        self.engine.commit_owned(batch)?;
        counted.sort_unstable();
        // From the back, so that the blocks still to come keep their numbers.
        for changes in counted.chunk_by(|a, b| a.0 == b.0).rev() {
            self.recount(changes[0].0, changes.iter().map(|change| change.1).sum())?;
        }
        // Write buffers are shared with the node's own engine, which cannot flush these.
        if self.engine.unflushed_bytes()? > FLUSHED_AT_BYTES {
            self.engine.flush()?;
        }
        Ok(())
    }

    fn recount(&mut self, n: usize, more: isize) -> Result<()> {
        let block = &mut self.blocks[n];
        (block.count, block.reduced) = (block.count.saturating_add_signed(more), Cache::default());
        if block.count == 0 && n > 0 {
            self.blocks.remove(n);
        } else if block.count >= 2 * BLOCK_ROWS {
            let mut blocks = vec![Block {
                start: block.start.clone(),
                ..Block::default()
            }];
            self.scan(&self.span_of(n), |place, _| {
                match blocks.last_mut().filter(|last| last.count < BLOCK_ROWS) {
                    Some(last) => last.count += 1,
                    None => blocks.push(Block {
                        start: place.to_vec(),
                        count: 1,
                        reduced: Cache::default(),
                    }),
                }
                true
            })?;
            self.blocks.splice(n..=n, blocks);
        }
        Ok(())
    }

    pub(crate) fn count(&self, span: &Span) -> Result<usize> {
        let below = |place: &[u8]| {
            let n = self.block_of(place);
            let (mut count, mut part) = (rows_of(&self.blocks[..n]), self.span_of(n));
            part.narrow(place.to_vec(), false);
            let counted = self.scan(&part, |_, _| {
                count += 1;
                true
            });
            counted.map(|()| count)
        };
        let to = span
            .to
            .as_deref()
            .map_or_else(|| Ok(rows_of(&self.blocks)), below)?;
        Ok(to.saturating_sub(below(&span.from)?))
    }

    /// The first rows of a span, which then begins behind them.
    pub(crate) fn read(&self, span: &mut Span, limit: usize) -> Result<Page> {
        let (mut rows, mut bytes, mut is_last) = (Vec::new(), 0, true);
        self.scan(span, |place, value| {
            is_last = rows.len() < limit && bytes < PAGE_BYTES;
            if is_last {
                let mut texts = parts(value).map(|part| String::from_utf8_lossy(part).into_owned());
                let mut text = || texts.next().unwrap_or_default();
                bytes += place.len() + value.len();
                rows.push(Row {
                    place: place.to_vec(),
                    id: text(),
                    key: text(),
                    value: text(),
                });
            }
            is_last
        })?;
        rows.last().inspect(|last| span.pass(&last.place));
        Ok(Page { rows, is_last })
    }

    /// Takes the next stretch off a span. `group` is what the places of the group that is being reduced begin with.
    pub(crate) fn stretch(&self, span: &mut Span, group: Option<&[u8]>) -> Result<Option<Stretch>> {
        let (mut reduced, mut bytes) = (Vec::new(), 0);
        while !is_empty(span) && reduced.len() < BLOCK_ROWS && bytes < PAGE_BYTES {
            let n = match (&span.to, span.is_descending) {
                (_, false) => self.block_of(&span.from),
                (Some(to), true) => self.blocks.partition_point(|block| block.start < *to) - 1,
                (None, true) => self.blocks.len() - 1,
            };
            let (block, cache) = (self.span_of(n), &self.blocks[n].reduced);
            let is_whole = contains(span, &block);
            let is_in_group = group.is_some_and(|group| contains(&Span::of_prefix(group), &block));
            match cache.get().filter(|_| is_whole && is_in_group) {
                Some((value, _)) => {
                    bytes += value.len();
                    reduced.push(value.clone());
                }
                None if !reduced.is_empty() => break,
                None => {
                    let mut part = span.clone();
                    part.narrow(block.from.clone(), true);
                    block
                        .to
                        .clone()
                        .into_iter()
                        .for_each(|to| part.narrow(to, false));
                    let Page { rows, is_last } = self.read(&mut part, usize::MAX)?;
                    match rows.last().filter(|_| !is_last) {
                        Some(last) => span.pass(&last.place),
                        None => leave(span, block),
                    }
                    let cache = (is_whole && is_last).then(|| Arc::clone(cache));
                    return Ok(Some(Stretch::Rows(rows, cache)));
                }
            }
            leave(span, block);
        }
        Ok((!reduced.is_empty()).then_some(Stretch::Reduced(reduced)))
    }

    fn scan(&self, span: &Span, mut visit: impl FnMut(&[u8], &[u8]) -> bool) -> Result<()> {
        let (from, prefix_bytes) = (self.key(ROWS, &span.from), size_of::<u64>() + 1);
        let to =
            (span.to.as_ref()).map_or_else(|| self.key(ROWS + 1, &[]), |to| self.key(ROWS, to));
        let direction = if span.is_descending {
            Direction::Backward
        } else {
            Direction::Forward
        };
        self.engine.scan(
            FAMILY,
            Bound::Included(&from),
            Bound::Excluded(&to),
            direction,
            &mut |key, value| {
                if visit(&key[prefix_bytes..], value) {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            },
        )
    }

    fn key(&self, table: u8, rest: &[u8]) -> Vec<u8> {
        [&self.number.to_be_bytes()[..], &[table], rest].concat()
    }

    fn block_of(&self, place: &[u8]) -> usize {
        self.blocks.partition_point(|block| *block.start <= *place) - 1
    }

    fn span_of(&self, n: usize) -> Span {
        Span {
            from: self.blocks[n].start.clone(),
            to: self.blocks.get(n + 1).map(|next| next.start.clone()),
            is_descending: false,
        }
    }
}

impl Drop for Rows {
    fn drop(&mut self) {
        let (mut batch, from) = (Batch::new(), self.number.to_be_bytes());
        batch.delete_range(FAMILY, &from, &prefix_end(&from).unwrap_or_default());
        // No other index gets this number, and the next start removes what stays.
        let _ = self.engine.commit(&batch);
    }
}

fn rows_of(blocks: &[Block]) -> usize {
    blocks.iter().map(|block| block.count).sum()
}

fn is_empty(span: &Span) -> bool {
    span.to.as_ref().is_some_and(|to| *to <= span.from)
}

fn contains(outer: &Span, inner: &Span) -> bool {
    let reaches = |to: &Vec<u8>| inner.to.as_ref().is_some_and(|own| own <= to);
    outer.from <= inner.from && outer.to.as_ref().is_none_or(reaches)
}

/// Makes a span begin behind a block.
fn leave(span: &mut Span, block: Span) {
    match block.to {
        _ if span.is_descending => span.narrow(block.from, false),
        Some(to) => span.narrow(to, true),
        None => span.narrow(Vec::new(), false),
    }
}

/// Each part behind its length.
fn joined<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Vec<u8> {
    let mut out = Vec::new();
    for part in parts {
        out.extend(u32::try_from(part.len()).unwrap_or(u32::MAX).to_le_bytes());
        out.extend_from_slice(part);
    }
    out
}

fn parts(mut joined: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = joined.split_first_chunk()?;
        let part;
        (part, joined) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        Some(part)
    })
}

#[cfg(test)]
mod tests {
    use atoll_store::engine::MemoryEngine;
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;

    use super::*;

    fn rows(id: &str, keys: &[u8]) -> Vec<Row> {
        let row = |(number, key): (u32, &u8)| Row {
            place: Row::place(Collation::Unicode, &(key / 4).into(), id, number),
            id: id.into(),
            key: (key / 4).to_string(),
            value: key.to_string(),
        };
        (0..).zip(keys).map(row).collect()
    }

    fn sum<'a>(values: impl IntoIterator<Item = &'a String>) -> u32 {
        values
            .into_iter()
            .map(|value| value.parse::<u32>().unwrap())
            .sum()
    }

    fn sum_by_blocks(stored: &Rows, mut span: Span) -> u32 {
        let next = || stored.stretch(&mut span, Some(&[])).unwrap();
        let part = |stretch| match stretch {
            Stretch::Reduced(values) => sum(&values),
            Stretch::Rows(rows, cache) => {
                let part = sum(rows.iter().map(|row| &row.value));
                cache.inspect(|cache| drop(cache.set((part.to_string(), None))));
                part
            }
        };
        std::iter::from_fn(next).map(part).sum()
    }

    proptest! {
        #[test]
        fn rows_counts_and_sums_are_those_of_a_sorted_list(
            steps in vec((btree_map("[a-h]", vec(0..40_u8, 0..5), 0..5), 0..5_u8, 3..12_u8, any::<bool>()), 1..12),
        ) {
            let (mut stored, mut model) = (Rows::new(Arc::new(MemoryEngine::new()), 1), BTreeMap::new());
            for (documents, from, to, is_descending) in steps {
                let new = documents.iter().map(|(id, keys)| (id.clone(), rows(id, keys))).collect();
                stored.replace(&new).unwrap();
                model.extend(new);
                let [from, to] = [from, to].map(|key| Collation::Unicode.bytes(&key.into()));
                let mut expected = Vec::from_iter(model.values().flatten().filter(|row| (&from..&to).contains(&&row.place)).cloned());
                expected.sort_by(|a, b| if is_descending { b.place.cmp(&a.place) } else { a.place.cmp(&b.place) });
                let span = Span { from, to: Some(to), is_descending };
                prop_assert_eq!(stored.count(&span).unwrap(), expected.len());
                prop_assert_eq!(sum_by_blocks(&stored, span.clone()), sum(expected.iter().map(|row| &row.value)));
                prop_assert_eq!(sum_by_blocks(&stored, Span::default()), sum(model.values().flatten().map(|row| &row.value)));
                prop_assert_eq!(stored.read(&mut span.clone(), 99).unwrap().rows, expected);
            }
        }
    }
}
