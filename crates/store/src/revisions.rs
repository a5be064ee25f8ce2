//! Reads a collection of type Revisions by its [index](crate::records::revisions).

mod changes;
pub mod conflicts;
mod trees;
pub mod winners;

use std::ops::Bound;

use bytes::Bytes;

use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{Body, Head, Local, Stored, Tree};
use atoll_core::state::SlotName;
use atoll_core::{CollectionName, Key, Timestamp, piece};

pub use self::changes::Changed;
pub use self::trees::first_key;
use crate::engine::{Direction, Family, Read, flow};
use crate::error::StoreError;
use crate::records::index::end_of;
use crate::records::revisions::{self, Table};
pub use crate::records::revisions::{Counts, Summary, Totals};
use crate::transaction::Transaction;

/// A stretch of an index, and the direction in which it is read.
#[derive(Debug, Clone, Default)]
pub struct Span {
    /// The least key.
    pub from: Vec<u8>,
    /// The first key behind it; `None`: to the end.
    pub to: Option<Vec<u8>>,
    /// The greatest first.
    pub is_descending: bool,
}

/// One database in one snapshot.
pub struct Reader<'a> {
    read: &'a dyn Read,
    collection: &'a CollectionName,
    /// Which one.
    pub name: Name,
    /// How it stands.
    pub totals: Totals,
}

/// A document that has a leaf.
#[derive(Debug, Clone)]
pub struct Document {
    /// In its collection.
    pub key: Key,
    /// It may be a delete.
    pub winner: Stored,
    /// The rest of its record.
    pub summary: Summary,
}

impl Span {
    /// All that begins so.
    #[must_use]
    pub fn of_prefix(prefix: &[u8]) -> Span {
        Span {
            from: prefix.to_vec(),
            to: crate::engine::prefix_end(prefix),
            is_descending: false,
        }
    }

    /// Leaves out a key, and all that is read before it.
    pub fn pass(&mut self, key: &[u8]) {
        self.narrow(
            if self.is_descending {
                key.to_vec()
            } else {
                [key, &[0]].concat()
            },
            !self.is_descending,
        );
    }

    /// Adds a lower bound, which is included, or an upper one, which is not.
    pub fn narrow(&mut self, bound: Vec<u8>, is_lower: bool) {
        if is_lower {
            self.from = bound.max(std::mem::take(&mut self.from));
        } else {
            self.to = self.to.take().into_iter().chain([bound]).min();
        }
    }

    /// Its first records below `prefix`, without that.
    fn read(
        &self,
        read: &dyn Read,
        prefix: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Bytes)>, StoreError> {
        self.read_in(read, Family::Meta, prefix, limit)
    }

    /// Whether a key lies within it.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        self.from.as_slice() <= key && self.to.as_deref().is_none_or(|to| key < to)
    }

    pub(crate) fn read_in(
        &self,
        read: &dyn Read,
        family: Family,
        prefix: &[u8],
        limit: usize,
    ) -> Result<Vec<(Vec<u8>, Bytes)>, StoreError> {
        let (from, to) = (
            [prefix, &self.from].concat(),
            self.to
                .as_ref()
                .map_or_else(|| end_of(prefix), |to| [prefix, to].concat()),
        );
        let (mut rows, direction) = (
            Vec::new(),
            if self.is_descending {
                Direction::Backward
            } else {
                Direction::Forward
            },
        );
        if from < to && limit > 0 {
            read.scan(
                family,
                Bound::Included(&from),
                Bound::Excluded(&to),
                direction,
                &mut |key, value| {
                    rows.push((key[prefix.len()..].to_vec(), Bytes::copy_from_slice(value)));
                    flow(rows.len() < limit)
                },
            )?;
        }
        Ok(rows)
    }
}

impl Document {
    fn decode(key: Key, record: Bytes) -> Result<Option<Document>, StoreError> {
        let mut summary: Summary = revisions::decode(record)?;
        Ok(summary.winner.take().map(|winner| Document {
            key,
            winner,
            summary,
        }))
    }

    /// As clients know it.
    #[must_use]
    pub fn id(&self) -> &str {
        self.summary
            .long_id
            .as_deref()
            .unwrap_or(keys::short_id(&self.key))
    }
}

/// A row of an index: its place for [`Span::pass`], and what it stands for, unless that is gone.
pub type Row<T> = (Vec<u8>, Option<T>);

impl<'a> Reader<'a> {
    /// `None` if there is no such database.
    ///
    /// # Errors
    /// When the state cannot be read, and [`StoreError::Indexing`].
    pub fn open(
        read: &'a dyn Read,
        collection: &'a CollectionName,
        name: Name,
    ) -> Result<Option<Self>, StoreError> {
        check_indexed(read, collection)?;
        let totals = read
            .get(
                Family::Meta,
                &Table::Databases.key(collection, &[name.key().as_bytes()]),
            )?
            .map(Totals::decode)
            .transpose()?;
        Ok(totals.filter(Totals::exists).map(|totals| Reader {
            read,
            collection,
            name,
            totals,
        }))
    }

    /// One document.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn document(&self, key: Key) -> Result<Option<Document>, StoreError> {
        self.read
            .get(
                Family::Meta,
                &Table::Documents.key(self.collection, &[key.as_bytes()]),
            )?
            .map_or(Ok(None), |record| Document::decode(key, record))
    }

    /// All its revisions.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn tree(&self, key: &Key) -> Result<Head, StoreError> {
        Ok(Tree::read(
            &self.state(),
            &SlotName::root(self.collection, key),
            &self.totals.database,
        )?
        .merged)
    }

    /// Its leaves, the winner first.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn leaves(&self, document: &Document) -> Result<Vec<Stored>, StoreError> {
        Ok(if document.summary.has_branches {
            self.tree(&document.key)?.leaves().cloned().collect()
        } else {
            vec![document.winner.clone()]
        })
    }

    /// The body of one of them.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn body(&self, key: &Key, stored: &Stored) -> Result<Option<Body>, StoreError> {
        stored.body(&self.state(), &SlotName::root(self.collection, key))
    }

    /// A local document.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn local(&self, key: &Key) -> Result<Option<Local>, StoreError> {
        Local::read(
            &self.state(),
            &SlotName::root(self.collection, key),
            &self.totals.database,
        )
    }

    /// A chunk, by the key of its owner's record.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn chunk(&self, owner: &Key) -> Result<Option<Bytes>, StoreError> {
        Ok(piece::read(
            &self.state(),
            &SlotName::root(self.collection, &keys::chunk(owner)),
        )?
        .map(|piece| piece.value))
    }

    /// Live documents in order of their ids, or of the declared field with this number.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn list(
        &self,
        field: Option<u8>,
        span: &Span,
        limit: usize,
    ) -> Result<Vec<Row<Document>>, StoreError> {
        let name = self.name.key().as_bytes();
        let prefix = field
            .map_or(Table::Documents, |_| Table::Fields)
            .key(self.collection, &[name, field.as_slice()]);
        let row = |(place, value): (Vec<u8>, Bytes)| {
            let document = match field {
                Some(_) => self.document(revisions::decode_key(&value)?.1)?,
                None => {
                    Document::decode(revisions::decode_key(&[name, &place].concat())?.1, value)?
                }
            };
            Ok((
                place,
                document.filter(|document| !document.winner.is_deleted),
            ))
        };
        span.read(self.read, &prefix, limit)?
            .into_iter()
            .map(row)
            .collect()
    }

    /// The key of the first local document whose id is not less than this one. It may have been deleted.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn first_local(&self, id: &[u8]) -> Result<Option<Key>, StoreError> {
        let id = id.max(keys::LOCAL.as_bytes());
        let from = [self.name.key().as_bytes(), id].concat();
        let all = self.name.document(keys::LOCAL);
        Ok(first_key(self.read, self.collection, &from)?
            .filter(|key| key.as_bytes().starts_with(all.as_bytes())))
    }

    /// See [`Read::keep_memory`].
    ///
    /// # Errors
    /// When the node lacks the memory.
    pub fn keep_memory(&self, bytes: usize) -> Result<(), StoreError> {
        Ok(self.read.keep_memory(bytes)?)
    }

    /// It keeps what it reads, so each read has its own.
    fn state(&self) -> Transaction<'a> {
        Transaction::new(self.read, 0)
    }
}

/// The databases of a collection, with those that were deleted.
///
/// # Errors
/// When the state cannot be read.
pub fn databases(
    read: &dyn Read,
    collection: &CollectionName,
    span: &Span,
    limit: usize,
) -> Result<Vec<(Name, Totals)>, StoreError> {
    check_indexed(read, collection)?;
    let row = |(place, totals): (Vec<u8>, Bytes)| {
        Ok((revisions::decode_key(&place)?.0, Totals::decode(totals)?))
    };
    span.read(read, &Table::Databases.key(collection, &[]), limit)?
        .into_iter()
        .map(row)
        .collect()
}

/// Whether its index is being built.
///
/// # Errors
/// When the state cannot be read.
pub fn is_indexing(read: &dyn Read, collection: &CollectionName) -> Result<bool, StoreError> {
    Ok(read
        .get(Family::Meta, &Table::Building.key(collection, &[]))?
        .is_some())
}

/// Whether [`crate::Upkeep::Revisions`] has something to do.
///
/// # Errors
/// When the state cannot be read.
pub fn needs_upkeep(
    read: &dyn Read,
    collection: &CollectionName,
    now: Timestamp,
) -> Result<bool, StoreError> {
    let has_any = |table: Table, to| {
        Span {
            to,
            ..Span::default()
        }
        .read(read, &table.key(collection, &[]), 1)
        .map(|rows| !rows.is_empty())
    };
    Ok(is_indexing(read, collection)?
        || has_any(Table::Sweeps, None)?
        || has_any(Table::DueChunks, Some(now.millis().to_be_bytes().to_vec()))?)
}

fn check_indexed(read: &dyn Read, collection: &CollectionName) -> Result<(), StoreError> {
    if is_indexing(read, collection)? {
        Err(StoreError::Indexing)
    } else {
        Ok(())
    }
}
