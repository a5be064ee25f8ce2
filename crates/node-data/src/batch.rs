//! Collects chunks and edits, and commits them in entries of a bounded size.

use std::collections::HashMap;

use bytes::Bytes;
use futures_util::FutureExt as _;
use prost::Message as _;

use atoll_core::Key;
use atoll_core::revisions::{Answer, CHUNK_BYTES, Change, Edit, Edits, Upload, keys};

use super::restore::retry::Retry;
use super::{DataError, Database};

type Result<T> = std::result::Result<T, DataError>;

const EDITS_MAX: usize = 250;
const BYTES_MAX: usize = CHUNK_BYTES;

pub struct Batch<'a> {
    database: &'a Database,
    chunks: Vec<(Key, Change)>,
    /// In the order of their first edits, with the caller's number of each edit.
    documents: Vec<(Key, Edits, Vec<usize>)>,
    places: HashMap<Key, usize>,
    edits: usize,
    bytes: usize,
    answers: Vec<(usize, Answer)>,
    is_restore: bool,
}

impl<'a> Batch<'a> {
    pub fn new(database: &'a Database) -> Self {
        Batch {
            database,
            chunks: Vec::new(),
            documents: Vec::new(),
            places: HashMap::new(),
            edits: 0,
            bytes: 0,
            answers: Vec::new(),
            is_restore: false,
        }
    }

    /// Retries after temporary errors, and reports a deleted database for each edit, because a failed restore is repeated whole.
    pub(crate) fn for_restore(database: &'a Database) -> Self {
        Batch {
            is_restore: true,
            ..Batch::new(database)
        }
    }

    pub async fn chunk(
        &mut self,
        id: &str,
        upload: &Upload,
        number: u64,
        data: Bytes,
    ) -> Result<()> {
        let (name, bytes) = (&self.database.name, data.len());
        if bytes == CHUNK_BYTES {
            self.database.room_for_chunks().await;
        }
        let (owner, document) = (name.owner(upload, number), name.document(id).bytes());
        self.bytes += bytes + 2 * owner.as_bytes().len() + document.len();
        self.chunks.extend([
            (keys::chunk(&owner), Change::Chunk(data)),
            (owner, Change::Chunk(document)),
        ]);
        self.commit_if_full().await
    }

    /// The chunks that it names come before it.
    pub async fn edit(&mut self, number: usize, id: String, edit: Edit) -> Result<()> {
        (self.edits, self.bytes) = (self.edits + 1, self.bytes + edit.encoded_len());
        let place = *self
            .places
            .entry(self.database.name.document(&id))
            .or_insert_with_key(|key| {
                self.documents.push((
                    key.clone(),
                    Edits {
                        long_id: (id.len() > keys::SHORT_ID_BYTES).then_some(id),
                        edits: Vec::new(),
                    },
                    Vec::new(),
                ));
                self.documents.len() - 1
            });
        self.documents[place].1.edits.push(edit);
        self.documents[place].2.push(number);
        self.commit_if_full().await
    }

    /// What became of each edit.
    pub async fn finish(mut self) -> Result<Vec<(usize, Answer)>> {
        self.commit().await.map(|()| self.answers)
    }

    async fn commit_if_full(&mut self) -> Result<()> {
        if self.edits < EDITS_MAX && self.bytes < BYTES_MAX {
            Ok(())
        } else {
            self.commit().await
        }
    }

    async fn commit(&mut self) -> Result<()> {
        let Batch {
            chunks: mut changes,
            documents,
            answers,
            is_restore,
            ..
        } = std::mem::replace(self, Batch::new(self.database));
        self.is_restore = is_restore;
        let mut numbers = Vec::new();
        for (key, edits, own) in documents {
            changes.push((key, Change::Edits(edits)));
            numbers.extend(own);
        }
        let new = if changes.is_empty() {
            Vec::new()
        } else if matches!(answers.last(), Some((_, Answer::NoDatabase))) {
            // The rest must not reach a new database of the same name.
            vec![Answer::NoDatabase; numbers.len()]
        } else if is_restore {
            let database: &Database = self.database;
            let attempt = || database.write(changes.clone()).boxed();
            Retry::step(attempt).await?
        } else {
            self.database.write(changes).await?
        };
        if !is_restore && new.contains(&Answer::NoDatabase) {
            return Err(DataError::NoDatabase);
        }
        self.answers = answers;
        self.answers.extend(numbers.into_iter().zip(new));
        Ok(())
    }
}
