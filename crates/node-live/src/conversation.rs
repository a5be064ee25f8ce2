//! What is said on one connection: about one text by y-websocket, about many by Hocuspocus.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use atoll_core::permission::Verb;
use atoll_core::text;
use atoll_core::{CollectionName, Key};

use super::close::{Close, Code};
use super::credentials::Credentials;
use super::cursors;
use super::message::{Heard, Said};
use super::outbox::{Told, Waiting};
use super::room::{Event, Pending};
use super::rooms::{Rooms, Seat};
use atoll_node_data::memory::Reservation;
use atoll_node_data::yjs::footprint;
use atoll_node_data::yjs::lib0::Reader;
use atoll_node_data::yjs::shape;
use atoll_node_data::yjs::updates::{self, Checked};
use atoll_node_data::{Data, Text};

const TEXTS_MAX: usize = 256;
/// What one connection may have waiting in rooms: so many messages, each of so many bytes. Then it is not read.
const WINDOW: u32 = 64;
const BYTES_A_PERMIT: usize = 16 << 10;
/// With a session id of Hocuspocus behind the key.
const NAME_BYTES_MAX: usize = 1100;

pub(super) struct Conversation {
    credentials: Credentials,
    /// Says when rights may have changed.
    pub(super) user_changes: tokio::sync::watch::Receiver<()>,
    rooms: Arc<Rooms>,
    collection: CollectionName,
    /// Whether messages name their text.
    is_hocuspocus: bool,
    sessions: BTreeMap<u64, Session>,
    /// The session of each name; none for a text that was refused, until its client begins anew.
    names: BTreeMap<Arc<str>, Option<u64>>,
    window: Arc<Semaphore>,
    pub(super) waiting: Waiting,
    /// To be sent.
    pub(super) replies: Vec<Bytes>,
    /// Why the last text was refused.
    pub(super) refusal: Option<Close>,
    pub(super) has_spoken: bool,
    /// The memory of the current message, if that is long.
    pub(super) upload: Option<Reservation>,
}

struct Session {
    name: Option<Arc<str>>,
    /// For whoever has opened it.
    text: Text,
    /// What its client was told, or may assume.
    may_write: bool,
    seat: Seat,
    /// Acknowledgements that wait until the client's difference is durable. Hocuspocus counts all that it typed offline as
    /// one change, and would take the first acknowledgement for that.
    held: Option<usize>,
}

impl Session {
    fn check(&self) -> Result<(), Close> {
        if self.text.data.bounds()?.is_some() {
            self.text.check(Verb::Read)?;
            self.may_write
                .then(|| self.text.check(Verb::Write))
                .transpose()?;
        }
        Ok(())
    }
}

/// A text's key by its name.
pub(super) fn key(name: &str) -> Result<Key, Close> {
    let key = Key::new(name.to_owned().into())
        .ok()
        .filter(|_| !name.starts_with(text::VERSION_KEYS));
    key.ok_or_else(|| Code::Malformed.because("a text name must be 1 to 1,024 bytes of UTF-8"))
}

impl Conversation {
    /// With a key it is one of y-websocket, where the node speaks first.
    pub(super) async fn begin(
        credentials: Credentials,
        rooms: Arc<Rooms>,
        collection: CollectionName,
        key: Option<Key>,
    ) -> Result<Conversation, Close> {
        // Hocuspocus says later who it is.
        if !credentials.data().access().is_closed() {
            credentials.data().check_has_texts(&collection).await?;
        }
        let mut conversation = Conversation {
            user_changes: credentials.data().user_changes(),
            credentials,
            rooms,
            collection,
            is_hocuspocus: key.is_none(),
            sessions: BTreeMap::new(),
            names: BTreeMap::new(),
            window: Arc::new(Semaphore::new(WINDOW as usize)),
            waiting: Waiting::new(),
            replies: Vec::new(),
            refusal: None,
            has_spoken: false,
            upload: None,
        };
        if let Some(key) = key {
            let data = conversation.credentials.sign_in("").await?;
            let joined = conversation.join(None, key, data).await;
            joined.map_err(|close| conversation.credentials.open_failure(close))?;
        }
        Ok(conversation)
    }

    pub(super) fn has_texts(&self) -> bool {
        !self.sessions.is_empty()
    }

    /// Whether long messages are taken of it.
    pub(super) fn is_known(&self) -> bool {
        self.has_texts() || !self.credentials.data().access().is_closed()
    }

    /// Ends the texts for which a right is gone.
    pub(super) fn check_rights(&mut self) -> Result<(), Close> {
        let lost = |(id, session): (&u64, &Session)| Some((*id, session.check().err()?));
        for (id, why) in Vec::from_iter(self.sessions.iter().filter_map(lost)) {
            self.tell(id, Told::Removed(Box::new(why)))?;
        }
        Ok(())
    }

    /// Clients give a connection up on which they hear nothing.
    pub(super) fn say_nothing(&mut self) {
        let name = self
            .sessions
            .values()
            .next()
            .map(|session| session.name.as_deref());
        self.replies
            .extend(name.map(|name| Said::Cursors(cursors::NONE).write(name)));
    }

    pub(super) async fn hear(&mut self, message: &Bytes) -> Result<(), Close> {
        self.has_spoken = true;
        let mut reader = Reader(message);
        let name = if self.is_hocuspocus {
            Some(reader.text()?)
        } else {
            None
        };
        let heard = Heard::read(&mut reader)?;
        reader.end()?;
        let Some(name) = name else {
            return self.answer(1, message, heard).await;
        };
        let answered = match (self.names.get(name).copied(), heard) {
            (_, Heard::Leave) => {
                self.names
                    .remove(name)
                    .flatten()
                    .and_then(|id| self.sessions.remove(&id));
                Ok(())
            }
            (Some(Some(id)), heard) => self.answer(id, message, heard).await,
            (None, heard) | (Some(None), heard @ Heard::Token(_)) => {
                Box::pin(self.open(name, message, heard)).await
            }
            (Some(None), _) => Ok(()),
        };
        answered.or_else(|close| self.refuse(name, close))
    }

    /// Takes what a room says.
    pub(super) fn tell(&mut self, id: u64, told: Told) -> Result<(), Close> {
        let Some(session) = self.sessions.get_mut(&id) else {
            return Ok(());
        };
        let told = session
            .check()
            .map_or_else(|why| Told::Removed(Box::new(why)), |()| told);
        let Session { name, held, .. } = session;
        match (told, name.clone()) {
            (Told::Update(update), name) => self
                .replies
                .push(Said::Update(&update).write(name.as_deref())),
            (Told::Cursors(states), name) => self
                .replies
                .push(Said::Cursors(&states).write(name.as_deref())),
            (
                Told::Durable {
                    is_difference: false,
                },
                _,
            ) if held.is_some() => *held = held.map(|count| count + 1),
            (Told::Durable { .. }, name) => {
                self.replies.extend(std::iter::repeat_n(
                    Said::Durable.write(name.as_deref()),
                    1 + held.take().unwrap_or(0),
                ));
            }
            (Told::Removed(close), Some(name)) => return self.refuse(&name, *close),
            (Told::Removed(close), None) => return Err(*close),
        }
        Ok(())
    }

    /// Ends one text of Hocuspocus, or the connection.
    fn refuse(&mut self, name: &str, close: Close) -> Result<(), Close> {
        if !close.is_of_one_text() {
            return Err(close);
        }
        self.names
            .insert(name.into(), None)
            .flatten()
            .and_then(|id| self.sessions.remove(&id));
        self.replies.extend(
            [Said::Denied(&close.reason), Said::Left(&close.reason)]
                .map(|said| said.write(Some(name))),
        );
        self.refusal = Some(close);
        Ok(())
    }

    async fn open(&mut self, name: &str, message: &Bytes, heard: Heard<'_>) -> Result<(), Close> {
        if self.names.len() >= TEXTS_MAX {
            return Err(Code::Malformed.because("a connection can open at most 256 texts"));
        }
        let key = key(name
            .split_once('\0')
            .filter(|_| name.len() <= NAME_BYTES_MAX)
            .map_or(name, |(key, _)| key))?;
        let token = if let Heard::Token(token) = heard {
            token
        } else {
            ""
        };
        let data = self.credentials.sign_in(token).await?;
        let joined = self.join(Some(name.into()), key, data).await;
        let id = joined.map_err(|close| self.credentials.open_failure(close))?;
        self.answer(id, message, heard).await
    }

    /// Joins before it reads, so that no update falls between the two.
    async fn join(&mut self, name: Option<Arc<str>>, key: Key, data: Data) -> Result<u64, Close> {
        data.catch_up().await?;
        data.check_has_texts(&self.collection).await?;
        let text = Text {
            data,
            collection: self.collection.clone(),
            key,
        };
        let outbox = self.waiting.outbox();
        let id = outbox.session;
        let seat = self.rooms.join(&text.for_all_readers()?, outbox).await?;
        let speaks_first = name.is_none();
        let read = text.read(move |reader| {
            let vector = if speaks_first {
                Some(updates::state_vector(&footprint::load(
                    reader,
                    footprint::CLOCKS,
                )?)?)
            } else {
                None
            };
            Ok((reader.text.is_deleted(), reader.text.bytes(), vector))
        });
        let ((is_deleted, bytes, vector), _) = read.await?;
        if is_deleted {
            return Err(Code::Deleted.because(text::Text::DELETED));
        }
        seat.send(Event::Measured(bytes));
        seat.send(Event::AskCursors(seat.id, self.permit(0).await?));
        self.replies
            .extend(vector.map(|vector| Said::StateVector(&vector).write(None)));
        self.names.extend(name.clone().map(|name| (name, Some(id))));
        self.sessions.insert(
            id,
            Session {
                name,
                may_write: text.check(Verb::Write).is_ok(),
                text,
                seat,
                held: None,
            },
        );
        self.refusal = None;
        Ok(id)
    }

    async fn answer(&mut self, id: u64, message: &Bytes, heard: Heard<'_>) -> Result<(), Close> {
        let (came, permit) = (Instant::now(), self.permit(message.len()).await?);
        let Some(Session {
            name,
            text,
            may_write,
            seat,
            held,
        }) = self.sessions.get_mut(&id)
        else {
            return Ok(());
        };
        let (name, is_difference) = (name.as_deref(), matches!(heard, Heard::Difference(_)));
        match heard {
            Heard::StateVector(vector) => {
                let check = || shape::check_state_vector(vector);
                let decoded_bytes: usize = text.data.work().run_sized(vector.len(), check)?;
                self.replies.extend(
                    Box::pin(sync(
                        text,
                        name.map(str::to_owned),
                        message.slice_ref(vector),
                        decoded_bytes,
                    ))
                    .await?,
                );
                held.get_or_insert(0);
            }
            Heard::Difference(update) | Heard::Update(update) => {
                let mut update = Checked::admitted(message.slice_ref(update), &text.data).await??;
                if !*may_write {
                    let said = match Box::pin(unless_known(text, update)).await?.is_empty() {
                        true => name.map(|_| Said::Durable),
                        false => Some(Said::NotTaken("this text is read-only for this client")),
                    };
                    self.replies.extend(said.map(|said| said.write(name)));
                    return Ok(());
                }
                if is_difference && !update.inserts && !update.is_empty() {
                    update = Box::pin(unless_known(text, update)).await?;
                }
                let is_acknowledged = name.is_some();
                seat.send(Event::Update(Box::new(Pending {
                    from: seat.id,
                    by: text.data.clone(),
                    update,
                    is_difference,
                    is_acknowledged,
                    came,
                    upload: self.upload.take(),
                    _permit: permit,
                })));
            }
            Heard::Cursors(states) => {
                seat.send(Event::Cursors(seat.id, cursors::read(states)?, permit));
            }
            Heard::AskCursors => seat.send(Event::AskCursors(seat.id, permit)),
            Heard::Token(token) if name.is_some() => {
                // A newer one takes the place of one that is about to expire.
                text.data = self.credentials.sign_in(token).await?;
                text.check(Verb::Read)?;
                *may_write = text.check(Verb::Write).is_ok();
                self.replies.push(
                    Said::Admitted {
                        may_write: *may_write,
                    }
                    .write(name),
                );
            }
            Heard::Token(_) | Heard::Leave | Heard::Stateless => {}
        }
        Ok(())
    }

    async fn permit(&self, bytes: usize) -> Result<OwnedSemaphorePermit, Close> {
        let count = u32::try_from(bytes / BYTES_A_PERMIT)
            .unwrap_or(WINDOW)
            .clamp(1, WINDOW);
        Arc::clone(&self.window)
            .acquire_many_owned(count)
            .await
            .map_err(|error| Code::Failed.because(error.to_string()))
    }
}

/// The answers to a client's state vector. Hocuspocus waits to be asked for its difference each time.
async fn sync(
    text: &Text,
    name: Option<String>,
    vector: Bytes,
    decoded_bytes: usize,
) -> Result<Vec<Bytes>, Close> {
    let read = text.read(move |reader| {
        let updates = footprint::load_beside(reader, footprint::MERGE, decoded_bytes)?;
        let name: Option<&str> = name.as_deref();
        let mut replies =
            vec![Said::Difference(&updates::difference(&updates, &vector)?).write(name)];
        if name.is_some() {
            replies.push(Said::StateVector(&updates::state_vector(&updates)?).write(name));
        }
        Ok(replies)
    });
    Ok(read.await?.0)
}

/// A difference names all that was ever deleted. Mostly that is known, and opening a text then writes nothing.
async fn unless_known(text: &Text, update: Checked) -> Result<Checked, Close> {
    let read = text.read(move |reader| {
        let new: &[Bytes] = std::slice::from_ref(&update.bytes);
        let new_bytes: usize = footprint::needed_bytes(new, footprint::CLOCKS);
        let stored = footprint::load_beside(reader, footprint::CLOCKS, new_bytes)?;
        let is_known = updates::covers(&stored, new);
        Ok(if is_known { Checked::empty() } else { update })
    });
    Ok(read.await?.0)
}
