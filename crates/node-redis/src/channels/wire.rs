//! Encodes pub/sub messages as ephemeral messages: a header of 8 bytes, the channel, and the payload.
//!
//! Small messages keep the format of version 0.3.0. Others are split into fragments, on a channel that 0.3.0 only relays.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use prost::Message as _;
use tokio::time::Instant;

use atoll_core::VersionVector;
use atoll_core::wire::pb;
use atoll_node_data::EphemeralMessage;
use atoll_node_host::memory::{Backlog, MemoryBudget, Reservation};

use super::{Audience, Delivery, Message};
use crate::notifications;

/// No text has these names.
const WHOLE: &[u8] = b"\0redis";
const FRAGMENTS: &[u8] = b"\0redis/fragments";
/// The largest payload of version 0.3.0.
pub(crate) const WHOLE_BYTES_MAX: usize = 60 << 10;
/// Log entries wait for one fragment on a slow link. Each starts with its index and the number of fragments, of 2 bytes each.
const FRAGMENT_BYTES: usize = 16 << 10;
const FRAGMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// The header holds the channel's length, and above this bit a database's number. Version 0.3.0 takes that for an invalid length,
/// so a small message has a separate copy for the database.
const DATABASE_SHIFT: u32 = 32;
/// Marks a message for one database that is also global.
const ALSO_GLOBAL: u64 = 1 << 31;

pub(super) fn encode(message: &Message, after: &VersionVector) -> Vec<EphemeralMessage> {
    let Audience {
        is_global,
        database,
    } = message.audience;
    let after = Bytes::from(pb::Vector::from(after).encode_to_vec());
    let wrap = |channel: &'static [u8], payload: Vec<u8>| EphemeralMessage {
        channel: Bytes::from_static(channel),
        payload: payload.into(),
        after: after.clone(),
        ..EphemeralMessage::default()
    };
    let body = |route: u64| {
        let header = (route | message.channel.len() as u64).to_be_bytes();
        [&header[..], &message.channel, &message.payload].concat()
    };
    let flag = if is_global { ALSO_GLOBAL } else { 0 };
    let of_database = database.map(|number| ((number as u64) << DATABASE_SHIFT) | flag);
    // Version 0.3.0 would not check the permission for a notification's key.
    if message.payload.len() <= WHOLE_BYTES_MAX
        && notifications::subject(&message.channel, &message.payload).is_none()
    {
        let routes = is_global.then_some(0).into_iter().chain(of_database);
        return routes.map(|route| wrap(WHOLE, body(route))).collect();
    }
    let body = body(of_database.unwrap_or(0));
    let count = u16::try_from(body.len().div_ceil(FRAGMENT_BYTES))
        .expect("a message has about 8 MiB at most");
    (0..count)
        .zip(body.chunks(FRAGMENT_BYTES))
        .map(|(index, part)| {
            wrap(
                FRAGMENTS,
                [&index.to_be_bytes()[..], &count.to_be_bytes()[..], part].concat(),
            )
        })
        .collect()
}

/// Reassembles fragments, which have consecutive numbers.
pub(crate) struct Decoder {
    memory: MemoryBudget,
    by_sender: BTreeMap<u64, Partial>,
}

struct Partial {
    body: Vec<u8>,
    next_number: u64,
    expires: Instant,
    _memory: Reservation,
}

impl Decoder {
    pub(crate) fn new(memory: &MemoryBudget) -> Decoder {
        Decoder {
            memory: memory.clone(),
            by_sender: BTreeMap::new(),
        }
    }

    /// `None` unless this completes a pub/sub message.
    pub(crate) fn decode(&mut self, carrier: &EphemeralMessage) -> Option<Delivery> {
        let (mut body, is_only_copy) = match &carrier.channel[..] {
            WHOLE => (carrier.payload.clone(), false),
            FRAGMENTS => (self.reassemble(carrier)?, true),
            _ => return None,
        };
        let header = body.try_get_u64().ok()?;
        let length = usize::try_from(header % ALSO_GLOBAL)
            .ok()
            .filter(|length| *length <= body.len())?;
        let number = usize::try_from(header >> DATABASE_SHIFT).ok()?;
        let is_also_global = header & ALSO_GLOBAL != 0;
        let audience = Audience {
            is_global: number == 0 || (is_also_global && is_only_copy),
            database: (number > 0).then_some(number),
        };
        Some(Delivery {
            message: Message {
                audience,
                channel: body.split_to(length),
                payload: body,
                pattern: None,
            },
            skips_global: is_also_global && !is_only_copy,
            after: pb::Vector::decode(&carrier.after[..])
                .ok()?
                .try_into()
                .ok()?,
        })
    }

    pub(crate) fn expire(&mut self) {
        self.by_sender
            .retain(|_, partial| Instant::now() < partial.expires);
    }

    /// Drops the largest incomplete messages until the others fit into memory, and returns their number.
    pub(crate) fn shed(&mut self) -> u64 {
        let mut dropped: u64 = 0;
        while self.memory.is_over_limit(Backlog::Incomplete, 0)
            && let Some(sender) = self.largest()
        {
            self.by_sender.remove(&sender);
            dropped += 1;
        }
        dropped
    }

    fn largest(&self) -> Option<u64> {
        let largest = self.by_sender.iter().max_by_key(|(_, one)| one.body.len());
        largest.map(|(sender, _)| *sender)
    }

    fn reassemble(&mut self, carrier: &EphemeralMessage) -> Option<Bytes> {
        let mut part = &carrier.payload[..];
        let (index, count) = (part.try_get_u16().ok()?, part.try_get_u16().ok()?);
        let earlier = self.by_sender.remove(&carrier.sender);
        let mut body = match index {
            0 => Vec::new(),
            _ => {
                earlier
                    .filter(|partial| partial.next_number == carrier.number)?
                    .body
            }
        };
        body.extend_from_slice(part);
        if index >= count.saturating_sub(1) {
            return Some(body.into());
        }
        let partial = Partial {
            _memory: self.memory.charge_backlog(Backlog::Incomplete, body.len()),
            body,
            next_number: carrier.number.wrapping_add(1),
            expires: Instant::now() + FRAGMENT_TIMEOUT,
        };
        self.by_sender.insert(carrier.sender, partial);
        None
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::ReplicaId;
    use atoll_node_host::memory::{Plan, Pool};

    use super::*;

    fn message(payload: Vec<u8>) -> Message {
        Message {
            audience: Audience {
                is_global: true,
                database: None,
            },
            channel: "news".into(),
            payload: payload.into(),
            pattern: None,
        }
    }

    #[test]
    fn a_small_message_keeps_its_released_format() {
        let carriers = encode(&message(b"hi".to_vec()), &VersionVector::new());
        assert_eq!(carriers[0].channel, "\0redis");
        assert_eq!(carriers[0].payload, "\0\0\0\0\0\0\0\x04newshi");
    }

    #[test]
    fn a_large_write_displaces_only_the_largest_incomplete_message() {
        let memory = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let mut decoder = Decoder::new(&memory);
        for (sender, bytes) in [(1, 3 << 20), (2, 70_000)] {
            let mut carriers = encode(&message(vec![0; bytes]), &VersionVector::new());
            carriers.pop();
            for (number, carrier) in (0_u64..).zip(carriers) {
                decoder.decode(&EphemeralMessage {
                    sender,
                    number,
                    ..carrier
                });
            }
        }
        assert_eq!(decoder.shed(), 0);
        let _write = memory.charge(Pool::Apply, 336 << 20);
        assert_eq!((decoder.shed(), decoder.largest()), (1, Some(2)));
    }

    #[test]
    fn a_gap_loses_only_its_messages_and_never_joins_two() {
        let after = VersionVector::from_iter([(ReplicaId(3), 9)]);
        let messages = [1, 2, 3].map(|byte| message(vec![byte; 70_000]));
        let carriers = (0_u64..).zip(messages.iter().flat_map(|one| encode(one, &after)));
        let mut decoder = Decoder::new(&MemoryBudget::default());
        let delivered: Vec<Delivery> = carriers
            .filter(|(number, _)| !(2..7).contains(number))
            .filter_map(|(number, carrier)| decoder.decode(&EphemeralMessage { number, ..carrier }))
            .collect();
        assert_eq!(delivered.len(), 1);
        assert_eq!(delivered[0].message.payload, messages[2].payload);
        assert_eq!(delivered[0].after, after);
    }
}
