//! Short writes of several connections that have come at once share one entry. None waits for others that may yet come.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Mutex;

use bytes::Bytes;
use tokio::sync::oneshot;

use atoll_core::types::mixed::{Batch, Call, Protocol};
use atoll_core::{CollectionName, VersionVector};

use crate::client::Client;
use crate::pipeline::Row;
use crate::refusals::Refused;
use crate::{locked, memory};

/// Of what one connection brings.
const CALLS_MAX: usize = 16;
const BYTES_MAX: usize = 8 << 10;
/// So many join one entry.
const GUESTS_MAX: usize = 255;

/// Those who have joined a write that is about to be made.
#[derive(Default)]
pub(crate) struct Sharing(Mutex<HashMap<Alike, Vec<Guest>>>);

/// What all commands of an entry have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Alike {
    proof: Bytes,
    database: CollectionName,
    is_resp3: bool,
}

struct Guest {
    calls: Vec<Call>,
    answer: oneshot::Sender<Part>,
}

struct Part {
    row: Row,
    session: VersionVector,
}

enum Role {
    /// It makes the write.
    Host,
    Guest(oneshot::Receiver<Part>),
    Alone,
}

impl Sharing {
    fn join(&self, alike: Alike, calls: &[Call]) -> Role {
        match locked(&self.0).entry(alike) {
            Entry::Vacant(place) => {
                place.insert(Vec::new());
                Role::Host
            }
            Entry::Occupied(guests) if guests.get().len() == GUESTS_MAX => Role::Alone,
            Entry::Occupied(guests) => {
                let (answer, answered) = oneshot::channel();
                guests.into_mut().push(Guest {
                    calls: calls.to_vec(),
                    answer,
                });
                Role::Guest(answered)
            }
        }
    }
}

impl Client {
    /// Where a home decides, each would wait for the others' homes. The same holds for a lagging session.
    pub(crate) fn may_share(&self, calls: &[Call]) -> bool {
        let bytes = calls.iter().map(|call| memory::bytes_of(&call.arguments));
        calls.len() <= CALLS_MAX
            && calls.iter().any(Call::writes)
            && bytes.sum::<usize>() <= BYTES_MAX
            && self.data.applied().covers_all(&self.remote_session())
            && !calls
                .iter()
                .any(|call| self.data.has_homes_for(self.scope(), call))
    }

    /// Others wait for it, so it is cancelled only with all connections.
    pub(crate) async fn run_shared(&mut self, batch: &Batch) -> Row {
        let alike = Alike {
            proof: self.data.actor().carried(),
            database: batch.scope.database.clone(),
            is_resp3: batch.protocol == Protocol::Resp3,
        };
        let part = match self.redis.sharing.join(alike.clone(), &batch.calls) {
            Role::Alone => return self.run_row(batch).await,
            Role::Host => self.host(&alike, batch.clone()).await,
            Role::Guest(answered) => answered.await.map_err(|_| Refused::Close)?,
        };
        self.session.merge(&part.session);
        part.row
    }

    async fn host(&mut self, alike: &Alike, mut batch: Batch) -> Part {
        // All connections that have something to read go first.
        tokio::task::yield_now().await;
        let guests = locked(&self.redis.sharing.0)
            .remove(alike)
            .unwrap_or_default();
        let mut places = Vec::with_capacity(guests.len());
        for Guest { calls, answer } in guests {
            places.push((batch.calls.len(), answer));
            batch.calls.extend(calls);
        }
        let earlier = std::mem::take(&mut self.session);
        let mut all = self.run_row(&batch).await;
        let session = std::mem::replace(&mut self.session, earlier);
        for (first, answer) in places.into_iter().rev() {
            let row = match &mut all {
                Ok(replies) => Ok(replies.split_off(first.min(replies.len()))),
                Err(refused) => Err(refused.clone()),
            };
            let _ = answer.send(Part {
                row,
                session: session.clone(),
            });
        }
        Part { row: all, session }
    }
}
