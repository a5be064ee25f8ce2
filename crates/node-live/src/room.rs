//! One open text on one node: a task that writes its members' updates, tells them all that is committed, and has it folded.
//!
//! It holds no document. One write is under way at a time, and what comes meanwhile is merged into the next one. A fold
//! runs beside them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::time::{Instant, sleep_until};

use atoll_core::intent::Rejection;
use atoll_core::text::{self, Change, FOLDED_AT, Fold, Notice};

use super::close::{Close, Code};
use super::cursors::{self, Cursors, State};
use super::outbox::{Outbox, Told};
use super::rooms::{Rooms, Seat};
use atoll_node_data::memory::{Pool, Reservation};
use atoll_node_data::yjs::shape::Typed;
use atoll_node_data::yjs::updates::{self, Checked, SMALL_BYTES};
use atoll_node_data::yjs::{check_room, check_size, folding};
use atoll_node_data::{Data, DataError, Detach as _, Text};

/// An empty room waits so long for a client that only reconnects.
const LINGERS: Duration = Duration::from_secs(2);
/// Cursors that move faster are told at their last place.
const CURSORS_EVERY: Duration = Duration::from_millis(25);
/// While people type, so that there are versions.
const WHOLE_EVERY: Duration = Duration::from_secs(600);
const TYPED_KEPT: usize = 32;

pub(super) type MemberId = u64;

/// What connections tell a room. A permit is a connection's share of what may wait here.
pub(super) enum Event {
    Join(Outbox, oneshot::Sender<Seat>),
    Leave(MemberId),
    /// The text was read, and has so many bytes.
    Measured(u64),
    Update(Box<Pending>),
    Cursors(MemberId, Vec<State>, OwnedSemaphorePermit),
    AskCursors(MemberId, OwnedSemaphorePermit),
}

/// An update that is not durable yet.
pub(super) struct Pending {
    pub(super) from: MemberId,
    /// For its author.
    pub(super) by: Data,
    pub(super) update: Checked,
    /// Whether it answers the node's state vector.
    pub(super) is_difference: bool,
    pub(super) is_acknowledged: bool,
    pub(super) came: Instant,
    /// The memory of its message, until its write takes that over.
    pub(super) upload: Option<Reservation>,
    pub(super) _permit: OwnedSemaphorePermit,
}

/// A former member whose update did not fit. Deleted content counts until the next whole fold, so that fold decides the close code.
struct Oversized {
    outbox: Outbox,
    /// The update, and those that were queued before it.
    needed_bytes: usize,
    rejection: Rejection,
}

pub(super) struct Room {
    text: Text,
    events: mpsc::UnboundedSender<Event>,
    channel: Bytes,
    members: BTreeMap<MemberId, Outbox>,
    last_member: MemberId,
    left_at: Instant,
    /// About as stored.
    bytes: u64,
    /// The first `writing.0` are under way.
    queue: VecDeque<Box<Pending>>,
    writing: (usize, Option<BoxFuture<'static, Result<(), DataError>>>),
    /// The last write that was one update, which its author need not be told.
    last_written: Option<(MemberId, Bytes)>,
    typed: VecDeque<Typed>,
    folding: Option<BoxFuture<'static, Option<u64>>>,
    oversized: Vec<Oversized>,
    writes_since_fold: usize,
    /// When the first write was made that no whole of this room has.
    unfolded_since: Option<Instant>,
    /// Under way after a delete: whether the text is gone.
    looking: Option<BoxFuture<'static, Result<bool, DataError>>>,
    cursors: Cursors,
    cursors_from: Instant,
}

impl Room {
    pub(super) fn new(text: Text, events: mpsc::UnboundedSender<Event>) -> Room {
        let now = Instant::now();
        Room {
            channel: format!("live/{}/{}", text.collection, text.key.as_str()).into(),
            text,
            events,
            members: BTreeMap::new(),
            last_member: 0,
            left_at: now,
            bytes: 0,
            queue: VecDeque::new(),
            writing: (0, None),
            last_written: None,
            typed: VecDeque::new(),
            folding: None,
            oversized: Vec::new(),
            writes_since_fold: 0,
            unfolded_since: None,
            looking: None,
            cursors: Cursors::default(),
            cursors_from: now,
        }
    }

    pub(super) async fn run(
        mut self,
        rooms: Arc<Rooms>,
        mut events: mpsc::UnboundedReceiver<Event>,
    ) {
        let node = self.text.data.clone();
        let (mut notices, mut messages) =
            (self.text.subscribe(), node.listen(self.channel.clone()));
        // An empty message asks the other nodes who is there.
        node.announce(self.channel.clone(), Bytes::new());
        loop {
            let wake = self.wake_at();
            tokio::select! {
                Some(event) = events.recv() => self.take(event),
                notice = notices.next() => match notice {
                    Some(notice) => self.notice(notice),
                    None => {
                        notices = self.text.subscribe();
                        self.remove_all(&Code::Restart.because("this node received many changes at once; reconnect to resynchronize"));
                    }
                },
                message = messages.next() => match message {
                    Some(message) => self.hear(&message),
                    None => messages = node.listen(self.channel.clone()),
                },
                written = end_of(&mut self.writing.1) => self.written(written),
                bytes = end_of(&mut self.folding) => self.bytes = bytes.unwrap_or(self.bytes),
                is_deleted = end_of(&mut self.looking) => match is_deleted {
                    Ok(false) => {}
                    Ok(true) => self.remove_all(&Code::Deleted.because(text::Text::DELETED)),
                    Err(error) => self.remove_all(&error.into()),
                },
                () = async { sleep_until(wake.unwrap_or_else(Instant::now)).await }, if wake.is_some() => {}
            }
            let now = Instant::now();
            self.write();
            self.tell_cursors(now);
            let is_over = self.is_idle() && now >= self.left_at + LINGERS;
            self.fold(
                is_over
                    || self
                        .unfolded_since
                        .is_some_and(|since| now >= since + WHOLE_EVERY),
            );
            if is_over && self.folding.is_none() && rooms.close(&self.text, &events) {
                return;
            }
        }
    }

    fn is_idle(&self) -> bool {
        self.members.is_empty() && self.queue.is_empty() && self.folding.is_none()
    }

    fn wake_at(&self) -> Option<Instant> {
        self.cursors
            .has_news()
            .then_some(self.cursors_from)
            .or(self.is_idle().then_some(self.left_at + LINGERS))
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Join(outbox, joined) => {
                self.last_member += 1;
                self.members.insert(self.last_member, outbox);
                let _ = joined.send(Seat::new(self.last_member, self.events.clone()));
            }
            Event::Leave(member) => drop(self.leave(member)),
            Event::Measured(bytes) => self.bytes = bytes,
            Event::Update(pending) if self.members.contains_key(&pending.from) => {
                self.enqueue(pending);
            }
            Event::Cursors(member, states, _permit) if self.members.contains_key(&member) => {
                let now = Instant::now();
                let gone = Vec::from_iter(
                    states
                        .into_iter()
                        .filter_map(|state| self.cursors.hear(Some(member), state, now)),
                );
                self.tell_states(member, cursors::write(&Vec::from_iter(&gone)));
            }
            Event::AskCursors(member, _permit) => {
                let present = cursors::write(&self.cursors.present(Instant::now()));
                self.tell_states(member, present);
            }
            Event::Update(_) | Event::Cursors(..) => {}
        }
    }

    fn enqueue(&mut self, pending: Box<Pending>) {
        let waiting: usize = self.queue.iter().map(|one| one.update.bytes.len()).sum();
        if let Err(rejection) = check_size(self.bytes + waiting as u64, &pending.update) {
            if let Some(outbox) = self.leave(pending.from) {
                self.oversized.push(Oversized {
                    outbox,
                    needed_bytes: waiting + pending.update.bytes.len(),
                    rejection,
                });
            }
            return;
        }
        match self.check_client_id(&pending.update) {
            Ok(()) => self.queue.push_back(pending),
            Err(close) => self.remove(pending.from, &close),
        }
    }

    fn check_client_id(&mut self, update: &Checked) -> Result<(), Close> {
        let Some(first) = update.first else {
            return Ok(());
        };
        if self
            .typed
            .iter()
            .any(|known| known.place == first.place && *known != first)
        {
            return Err(Code::IdTaken.because(
                "another client has already used this client id; give each Y.Doc a unique client id",
            ));
        }
        self.typed.truncate(TYPED_KEPT - 1);
        self.typed.push_front(first);
        Ok(())
    }

    /// Begins the next write.
    fn write(&mut self) {
        let Some(first) = self.queue.front().filter(|_| self.writing.1.is_none()) else {
            return;
        };
        let mut bytes = 0;
        let fitting = self.queue.iter().take(FOLDED_AT).take_while(|pending| {
            bytes += pending.update.bytes.len();
            // A write has one author, whose rights the leader checks.
            bytes <= SMALL_BYTES && pending.by.actor().proof() == first.by.actor().proof()
        });
        let count = fitting.count().max(1);
        let taken = self
            .queue
            .range(..count)
            .filter(|pending| !pending.update.is_empty());
        let (taken, text) = (
            Vec::from_iter(taken.map(|pending| pending.update.bytes.clone())),
            Text {
                data: first.by.clone(),
                ..self.text.clone()
            },
        );
        self.last_written = (count == 1).then(|| (first.from, first.update.bytes.clone()));
        if !taken.is_empty() {
            self.writes_since_fold += 1;
            self.unfolded_since.get_or_insert(first.came);
        }
        let upload = self.queue.front_mut().and_then(|first| first.upload.take());
        let write = async move {
            let update = match &taken[..] {
                [] => return Ok(()),
                [one] => one.clone(),
                several => updates::bundle(several)?,
            };
            text.write(vec![(text.key.clone(), Change::Update(update))], upload)
                .await
        };
        self.writing = (count, Some(Box::pin(write)));
    }

    fn written(&mut self, result: Result<(), DataError>) {
        let done = Vec::from_iter(self.queue.drain(..std::mem::take(&mut self.writing.0)));
        if let Err(close) = result.map_err(Close::from) {
            // What they sent later rests on it. They send all again when they are back.
            self.queue
                .retain(|later| done.iter().all(|failed| failed.from != later.from));
            return done
                .iter()
                .for_each(|failed| self.remove(failed.from, &close));
        }
        for pending in done {
            self.text.data.metrics().live_update(pending.came.elapsed());
            if let Some(outbox) = self
                .members
                .get(&pending.from)
                .filter(|_| pending.is_acknowledged)
            {
                outbox.tell(Told::Durable {
                    is_difference: pending.is_difference,
                });
            }
        }
    }

    fn fold(&mut self, wants_whole: bool) {
        if !self.oversized.is_empty() || (wants_whole && self.unfolded_since.is_some()) {
            self.start_fold(Some(Fold::Whole));
        } else if self.writes_since_fold > FOLDED_AT {
            self.start_fold(None);
        }
    }

    fn start_fold(&mut self, wanted: Option<Fold>) {
        if self.folding.is_none() {
            self.writes_since_fold = 0;
            if wanted.is_some() {
                self.unfolded_since = self.queue.front().map(|_| Instant::now());
            }
            let (text, oversized) = (self.text.clone(), std::mem::take(&mut self.oversized));
            self.folding = Some(Box::pin(async move {
                let folded = folding::fold(&text, wanted).await;
                for one in oversized {
                    let close = retry_close(folded.as_ref().copied(), one.needed_bytes)
                        .unwrap_or_else(|| DataError::from(one.rejection).into());
                    one.outbox.tell(Told::Removed(Box::new(close)));
                }
                folded.ok()
            }));
        }
    }

    fn notice(&mut self, notice: Notice) {
        match notice {
            Notice::Update(update) if update.is_empty() => {}
            Notice::Update(update) => {
                // An outbox counts the update, but not the rest of its entry.
                let update: Bytes = self.charged(update.detached());
                self.bytes += update.len() as u64;
                let author = self
                    .last_written
                    .take_if(|(_, written)| *written == update)
                    .map(|(author, _)| author);
                self.tell_all(author, || Told::Update(update.clone()));
            }
            Notice::Delete => {
                let text = self.text.clone();
                self.looking = Some(Box::pin(async move {
                    Ok(text.read(|reader| Ok(reader.text.is_deleted())).await?.0)
                }));
            }
        }
    }

    /// What another node says of cursors.
    fn hear(&mut self, message: &[u8]) {
        if message.is_empty() {
            return self.cursors.repeat_own();
        }
        for state in cursors::read(message).unwrap_or_default() {
            self.cursors.hear(None, state, Instant::now());
        }
    }

    fn tell_cursors(&mut self, now: Instant) {
        if !self.cursors.has_news() || now < self.cursors_from {
            return;
        }
        self.cursors_from = now + CURSORS_EVERY;
        let news = self.cursors.news();
        for (own, _) in news.iter().filter(|(_, is_own)| *is_own) {
            self.text
                .data
                .announce(self.channel.clone(), cursors::write(&[own]));
        }
        let states = cursors::write(&Vec::from_iter(news.into_iter().map(|(state, _)| state)));
        let states: Bytes = self.charged(states);
        self.tell_all(None, || Told::Cursors(states.clone()));
    }

    fn tell_states(&self, member: MemberId, states: Bytes) {
        if let Some(outbox) = self
            .members
            .get(&member)
            .filter(|outbox| states != cursors::NONE && !outbox.is_full(self.text.data.memory()))
        {
            outbox.tell(Told::Cursors(self.charged(states)));
        }
    }

    /// Counts a message once, until the last member has taken it.
    fn charged(&self, message: Bytes) -> Bytes {
        let memory: Reservation = self.text.data.memory().charge(Pool::Clients, message.len());
        memory.attach(message)
    }

    fn tell_all(&mut self, but: Option<MemberId>, told: impl Fn() -> Told) {
        let mut behind = Vec::new();
        for (member, outbox) in self
            .members
            .iter()
            .filter(|(member, _)| Some(**member) != but)
        {
            if outbox.is_full(self.text.data.memory()) {
                behind.push(*member);
            } else {
                outbox.tell(told());
            }
        }
        for member in behind {
            self.remove(
                member,
                &Code::Busy.because("too much data is queued for this client; reconnect"),
            );
        }
    }

    fn leave(&mut self, member: MemberId) -> Option<Outbox> {
        self.cursors.leave(member);
        self.left_at = Instant::now();
        self.members.remove(&member)
    }

    fn remove(&mut self, member: MemberId, why: &Close) {
        if let Some(outbox) = self.leave(member) {
            outbox.tell(Told::Removed(Box::new(why.clone())));
        }
    }

    fn remove_all(&mut self, why: &Close) {
        while let Some(member) = self.members.keys().next().copied() {
            self.remove(member, why);
        }
    }
}

/// Makes a client reconnect and send its update again, unless the fold shows that the update cannot fit.
fn retry_close(folded: Result<u64, &DataError>, needed_bytes: usize) -> Option<Close> {
    match folded {
        Ok(bytes) => check_room(bytes, needed_bytes).is_ok().then(|| {
            Code::Busy.because("the text was compacted to make room for the update; reconnect")
        }),
        Err(error) => folding::retry_advice(error).map(|advice| Code::Busy.because(advice)),
    }
}

/// Ends when the work does, which is gone then; never while there is none.
async fn end_of<T>(work: &mut Option<BoxFuture<'static, T>>) -> T {
    let Some(under_way) = work else {
        return std::future::pending().await;
    };
    let result = under_way.await;
    *work = None;
    result
}

#[cfg(test)]
mod tests {
    use atoll_node_data::WriteError;
    use atoll_node_data::memory::MemoryError;

    use super::*;

    #[test]
    fn an_update_is_too_large_only_if_no_compaction_can_make_room() {
        let code = |folded: Result<u64, DataError>| {
            retry_close(folded.as_ref().copied(), 2 << 20).map(|close| close.code)
        };
        assert_eq!(code(Ok(15 << 20)), None);
        assert_eq!(code(Err(DataError::NotMerged)), None);
        assert_eq!(code(Ok(14 << 20)), Some(Code::Busy));
        assert_eq!(code(Err(MemoryError::Busy.into())), Some(Code::Busy));
        assert_eq!(code(Err(WriteError::LeaderLost.into())), Some(Code::Busy));
    }
}
