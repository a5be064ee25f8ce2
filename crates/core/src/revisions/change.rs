//! What clients ask of a collection of type Revisions, which slots that writes, and what they are told.

use bytes::Bytes;
use prost::Message;

use super::body::Body;
use super::database::{Database, Order};
use super::keys::{self, Kind};
use super::rev::Rev;
use crate::entry::{Entry, Operation, SlotWrite};
use crate::extent::Extent;
use crate::ids::{CollectionName, Key};
use crate::intent::{Action, Intent};
use crate::level::Level;
use crate::path::Path;
use crate::piece;
use crate::state::{ReadState, SlotName};
use crate::types;
use crate::version_vector::VersionVector;
use crate::wire::pb;
use crate::writer::Failure;

/// One change of one key. A request names each key once.
#[derive(Clone, PartialEq, prost::Oneof)]
pub enum Change {
    /// Of a database. It has one answer.
    #[prost(enumeration = "Order", tag = "1")]
    Order(i32),
    /// Of a document. Each edit has an answer.
    #[prost(message, tag = "2")]
    Edits(Edits),
    /// A chunk, or the record of its owner. It has no answer.
    #[prost(bytes = "bytes", tag = "3")]
    Chunk(Bytes),
}

#[derive(Clone, PartialEq, Message)]
struct ChangePb {
    #[prost(oneof = "Change", tags = "1, 2, 3")]
    change: Option<Change>,
}

/// Edits of one document, each of which sees those before it.
#[derive(Clone, PartialEq, Message)]
pub struct Edits {
    /// The id, if the key does not have all of it.
    #[prost(string, optional, tag = "1")]
    pub long_id: Option<String>,
    /// In order.
    #[prost(message, repeated, tag = "2")]
    pub edits: Vec<Edit>,
}

/// One revision.
#[derive(Clone, PartialEq, Message)]
pub struct Edit {
    /// CouchDB's `new_edits: false`: it has its name already, and is always taken.
    #[prost(bool, tag = "1")]
    pub is_replicated: bool,
    /// That name and its ancestors; otherwise the leaf that it replaces, if any.
    #[prost(message, repeated, tag = "2")]
    pub history: Vec<Rev>,
    /// Whether it deletes the document.
    #[prost(bool, tag = "3")]
    pub is_deleted: bool,
    /// What it says.
    #[prost(message, required, tag = "4")]
    pub body: Body,
}

/// What became of an edit or order. Apply decides it, and it is never stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// It stands. An order has no revision.
    Done(Rev),
    /// The revision is no leaf, or the document or database exists.
    Conflict,
    /// There is no such local document.
    Missing,
    /// There is no such database.
    NoDatabase,
    /// The chunks of an attachment are gone.
    MissingStub,
}

/// A document without history. Of concurrent ones the latest counts.
#[derive(Clone, PartialEq, Message)]
pub struct Local {
    #[prost(uint64, tag = "1")]
    number: u64,
    /// What it says.
    #[prost(message, required, tag = "2")]
    pub body: Body,
    /// The deletes of its database that its writer knew of; from level 9 on.
    #[prost(message, optional, tag = "3")]
    emptied: Option<pb::Vector>,
}

/// One key, and what its region knows of it.
pub struct Writer<'a, S> {
    /// The slots.
    pub state: &'a S,
    /// The entry that is being made.
    pub entry: &'a Entry,
    /// The key's root.
    pub root: SlotName,
    /// Its database.
    pub database: &'a Database,
    /// Whether that was created, or has documents.
    pub exists: bool,
    /// The document has no head, which spares looking for one.
    pub is_new: bool,
    /// The store's.
    pub level: Level,
}

impl Change {
    fn of(action: &Action) -> Option<Change> {
        ChangePb::decode(action.logged_ops()?.clone()).ok()?.change
    }

    /// As the region's log carries it.
    #[must_use]
    pub fn intent(self, collection: CollectionName, key: Key) -> Intent {
        let action = Action::Ops(ChangePb { change: Some(self) }.encode_to_vec().into());
        Intent::new(collection, key, action)
    }
}

/// Whether an action on a collection of type Revisions only deletes or compacts.
#[must_use]
pub fn makes_room(action: &Action) -> bool {
    match Change::of(action) {
        Some(Change::Order(order)) => order != i32::from(Order::Create),
        Some(Change::Edits(Edits { edits, .. })) => edits
            .iter()
            .all(|edit| edit.is_deleted && edit.body.attachments.is_empty()),
        Some(Change::Chunk(_)) | None => false,
    }
}

impl Local {
    /// Reads the one that counts.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn read<S: ReadState>(
        state: &S,
        root: &SlotName,
        database: &Database,
    ) -> Result<Option<Local>, S::Error> {
        Ok(piece::heads::<Local, S>(state, root)?
            .into_iter()
            .rfind(|head| database.keeps(head.dot) && head.value.knows_of(database))
            .map(|head| head.value))
    }

    /// A checkpoint that has not seen a delete vouches for documents that are gone.
    fn knows_of(&self, database: &Database) -> bool {
        self.emptied.clone().is_none_or(|known| {
            VersionVector::try_from(known).is_ok_and(|known| known.covers_all(&database.emptied))
        })
    }

    /// `0-N`.
    #[must_use]
    pub fn rev(&self) -> Rev {
        Rev {
            generation: 0,
            hash: self.number.to_string(),
        }
    }
}

impl<S: ReadState> Writer<'_, S> {
    /// Turns an intent into an operation, and adds its answers.
    ///
    /// # Errors
    /// [`Failure`].
    pub fn expand(
        &self,
        action: &Action,
        extent: &Extent,
        answers: &mut Vec<Answer>,
    ) -> Result<Operation, Failure<S::Error>> {
        let writes = match (Change::of(action), keys::parse(&self.root.key)) {
            (Some(Change::Chunk(bytes)), None | Some((_, Kind::Owner))) => {
                self.chunk(&bytes).map_err(Failure::State)?
            }
            (Some(Change::Order(order)), Some((_, Kind::Database))) => self
                .order(
                    order.try_into().map_err(|_| types::only_by_couch())?,
                    answers,
                )
                .map_err(Failure::State)?,
            (Some(Change::Edits(Edits { edits, .. })), _) if !self.exists => {
                answers.extend(edits.iter().map(|_| Answer::NoDatabase));
                Vec::new()
            }
            (Some(Change::Edits(Edits { edits, .. })), Some((_, Kind::Local))) => {
                self.local(edits, answers).map_err(Failure::State)?
            }
            (Some(Change::Edits(edits)), Some((name, Kind::Document))) => {
                self.edit(&name, edits, answers)?
            }
            _ => return Err(types::only_by_couch().into()),
        };
        let operation = self.root.operation(writes);
        extent.write(&operation)?;
        Ok(operation)
    }

    fn chunk(&self, bytes: &Bytes) -> Result<Vec<SlotWrite>, S::Error> {
        Ok(Vec::from_iter(
            self.state
                .slot(&self.root)?
                .is_empty()
                .then(|| piece::put(Path::root(), bytes)),
        ))
    }

    fn order(&self, order: Order, answers: &mut Vec<Answer>) -> Result<Vec<SlotWrite>, S::Error> {
        if self.exists == (order == Order::Create) {
            answers.push(if self.exists {
                Answer::Conflict
            } else {
                Answer::NoDatabase
            });
            return Ok(Vec::new());
        }
        answers.push(Answer::Done(Rev::default()));
        self.database
            .order(self.state, &self.root, self.entry, order)
    }

    fn local(
        &self,
        edits: Vec<Edit>,
        answers: &mut Vec<Answer>,
    ) -> Result<Vec<SlotWrite>, S::Error> {
        let before = Local::read(self.state, &self.root, self.database)?.unwrap_or_default();
        let mut local = before.clone();
        for Edit {
            history,
            is_deleted,
            body,
            is_replicated,
        } in edits
        {
            answers.push(if local.number == 0 && is_deleted {
                Answer::Missing
            } else if history
                .first()
                .map_or(local.number > 0, |rev| *rev != local.rev())
                && !is_replicated
            {
                Answer::Conflict
            } else {
                local = if is_deleted {
                    Local::default()
                } else {
                    Local {
                        number: local.number + 1,
                        body,
                        emptied: (self.level >= Level::EXACT_REVISIONS)
                            .then(|| (&self.database.emptied).into()),
                    }
                };
                Answer::Done(local.rev())
            });
        }
        let seen = piece::heads::<Local, S>(self.state, &self.root)?
            .into_iter()
            .map(|head| head.path);
        Ok(match local.number {
            _ if local == before => Vec::new(),
            0 => seen.map(|path| SlotWrite::Drop { path }).collect(),
            _ => piece::put_head(seen, self.entry.dot.replica, &local),
        })
    }
}
