//! Reduces the rows of a view, group by group. What a whole block comes to is computed once.

use std::sync::Arc;

use serde_json::Value as Json;

use atoll_core::lenient;
use atoll_functions::Failure;
use atoll_functions::design::{Role, Source};
use atoll_node_data::memory::{Pool, Reservation};
use atoll_store::revisions::Span;

use super::builtin::Builtin;
use super::index::{Index, Row, Stretch};
use super::shown::PAGE_BYTES;
use super::{Result, design, memory};

/// So many results of one group are made one.
const PARTS_MAX: usize = 64;
/// A result up to this size is cached without a reservation.
const SHORT_BYTES: usize = 256;

pub(super) struct Reduction<'a> {
    index: &'a Index,
    reducer: Reducer,
    /// So many elements of an array make a group; with 0, all rows are one.
    level: usize,
    span: Span,
    open: Option<Group>,
}

enum Reducer {
    Builtin(Builtin),
    Function(Arc<Source>),
}

struct Group {
    key: String,
    /// What the places of its rows begin with.
    prefix: Vec<u8>,
    parts: Vec<String>,
}

pub(super) struct Reduced {
    pub(super) key: String,
    pub(super) value: String,
}

impl Group {
    fn bytes(&self) -> usize {
        self.key.len() + self.prefix.len() + self.parts.iter().map(String::len).sum::<usize>()
    }

    /// Combining only when the new parts outweigh the first keeps the work linear for a result that grows.
    fn should_combine(&self) -> bool {
        let mut sizes = self.parts.iter().map(String::len);
        let first = sizes.next().unwrap_or(0);
        self.parts.len() > PARTS_MAX || sizes.sum::<usize>() > first.max(PAGE_BYTES)
    }
}

impl Reduced {
    pub(super) fn bytes(&self) -> usize {
        self.key.len() + self.value.len()
    }
}

impl<'a> Reduction<'a> {
    pub(super) fn new(index: &'a Index, level: usize, span: Span) -> Result<Self> {
        let text = index.definition.reduce.as_deref().unwrap_or_default();
        let reducer = if text.starts_with('_') {
            Reducer::Builtin(Builtin::named(text)?)
        } else {
            Reducer::Function(design::source(Role::Reduce, text, &Json::Null, &[]))
        };
        Ok(Reduction {
            index,
            reducer,
            level,
            span,
            open: None,
        })
    }

    /// The memory of the group that is not complete yet.
    pub(super) fn open_bytes(&self) -> usize {
        self.open.as_ref().map_or(0, Group::bytes)
    }

    /// The groups that the next step completes; `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<Reduced>>> {
        let data = &self.index.database.data;
        let earlier: Reservation = memory::hold(data, self.open_bytes())?;
        let (mut span, prefix) = (
            self.span.clone(),
            self.open.as_ref().map(|open| open.prefix.clone()),
        );
        let read = self
            .index
            .read(move |rows| Ok((rows.stretch(&mut span, prefix.as_deref())?, span)));
        let (stretch, mut complete);
        ((stretch, self.span), complete) = (read.await?, Vec::<Group>::new());
        match stretch {
            None if self.open.is_none() => return Ok(None),
            None => complete.extend(self.open.take()),
            Some(Stretch::Reduced(parts)) => {
                if let Some(open) = &mut self.open {
                    open.parts.extend(parts);
                }
            }
            Some(Stretch::Rows(rows, cache)) => {
                let _rows = memory::hold(data, rows.iter().map(Row::bytes).sum())?;
                let (mut groups, mut runs, mut rest) = (Vec::new(), Vec::new(), &rows[..]);
                while let Some(first) = rest.first() {
                    let (run, bytes) = (rest, memory::tree_bytes([&first.key]));
                    let group = memory::compute(data, bytes, || self.group(first)).await?;
                    let length = run
                        .partition_point(|row| row.place.starts_with(&group.prefix))
                        .max(1);
                    rest = &run[length..];
                    runs.push(&run[..length]);
                    groups.push(group);
                }
                let results = self.reduce(&runs).await?;
                if let (Some(cache), [result]) = (cache, &results[..]) {
                    let mut held = data.memory().empty(Pool::Caches);
                    if held.try_resize(result.len().saturating_sub(SHORT_BYTES)) {
                        cache.get_or_init(|| (result.clone(), Some(held)));
                    }
                }
                for (group, result) in groups.into_iter().zip(results) {
                    complete.extend(self.open.take_if(|open| open.prefix != group.prefix));
                    self.open.get_or_insert(group).parts.push(result);
                }
            }
        }
        drop(earlier);
        let complete_bytes: usize = complete.iter().map(Group::bytes).sum();
        let _groups: Reservation = memory::hold(data, complete_bytes + self.open_bytes())?;
        if let Some(mut open) = self.open.take_if(|open| open.should_combine()) {
            open.parts = vec![self.combine(open.parts).await?];
            self.open = Some(open);
        }
        let mut reduced = Vec::new();
        for Group { key, parts, .. } in complete {
            let value = match (self.combine(parts).await?, &self.reducer) {
                (value, Reducer::Builtin(builtin)) => builtin.finish(value)?,
                (value, Reducer::Function(_)) => value,
            };
            reduced.push(Reduced { key, value });
        }
        Ok(Some(reduced))
    }

    fn group(&self, row: &Row) -> Group {
        let (key, prefix) = match lenient::parse(row.key.as_bytes()).unwrap_or_default() {
            _ if self.level == 0 => (Json::Null, Vec::new()),
            Json::Array(mut elements) if elements.len() >= self.level => {
                elements.truncate(self.level);
                let prefix = self.index.definition.collation.prefix(&elements);
                (elements.into(), prefix)
            }
            key => (key, row.key_bytes().to_vec()),
        };
        Group {
            key: key.to_string(),
            prefix,
            parts: Vec::new(),
        }
    }

    async fn reduce(&self, runs: &[&[Row]]) -> Result<Vec<String>> {
        match &self.reducer {
            Reducer::Builtin(builtin) => {
                let sizes = runs
                    .iter()
                    .copied()
                    .flatten()
                    .map(|row| memory::tree_bytes([&row.value]));
                let (sum, most) = sizes.fold((0_usize, 0_usize), |(sum, most), bytes| {
                    (sum + bytes, most.max(bytes))
                });
                // A sum of objects can have the members of all values.
                let bytes = builtin.expansion() * most + (sum - most);
                let reduce = || {
                    runs.iter()
                        .map(|rows| builtin.reduce(rows))
                        .collect::<Result<Vec<_>>>()
                };
                memory::compute(&self.index.database.data, bytes, reduce).await?
            }
            Reducer::Function(source) => {
                let call = |rows: &&[Row]| {
                    let keys = rows
                        .iter()
                        .map(|row| format!("[{},{}]", row.key, Json::from(&*row.id)));
                    let values = rows.iter().map(|row| &*row.value);
                    format!(
                        "[{}],[{}],false",
                        Vec::from_iter(keys).join(","),
                        Vec::from_iter(values).join(",")
                    )
                };
                self.call(source, runs.iter().map(call).collect()).await
            }
        }
    }

    async fn combine(&self, mut parts: Vec<String>) -> Result<String> {
        match &self.reducer {
            _ if parts.len() == 1 => Ok(parts.remove(0)),
            Reducer::Builtin(builtin) => {
                let (data, bytes) = (&self.index.database.data, 2 * memory::tree_bytes(&parts));
                memory::compute(data, bytes, || builtin.combine(parts.iter())).await?
            }
            Reducer::Function(source) => {
                let call = format!("null,[{}],true", parts.join(","));
                Ok(self.call(source, vec![call]).await?.remove(0))
            }
        }
    }

    /// As in CouchDB, a function that throws gives null.
    async fn call(&self, source: &Arc<Source>, calls: Vec<String>) -> Result<Vec<String>> {
        let outcomes = design::run(&self.index.database, source, calls).await?;
        let result = |outcome| match outcome {
            Ok(result) => Ok(result),
            Err(Failure::Thrown(_)) => Ok(Json::Null.to_string()),
            Err(why) => Err(design::failed(source, &why)),
        };
        outcomes.into_iter().map(result).collect()
    }
}
