//! The setting `notify-keyspace-events`. A client's connections reach different nodes, so nodes gossip the latest value.

use std::fmt::{self, Write as _};
use std::str::FromStr;
use std::sync::Mutex;

use bytes::Bytes;
use prost::Message as _;

use atoll_core::permission::Verb;
use atoll_node_data::{Data, EphemeralMessage};

use crate::client::Client;
use crate::locked;
use crate::refusals::Answer;

pub(crate) const NAME: &str = "notify-keyspace-events";
pub(crate) const CHANNEL: &[u8] = b"\0redis/notify";
/// A letter's position is its bit, which nodes exchange.
const LETTERS: &str = "g$lshzxetdnKEm";
/// What `A` stands for.
const ALL: u32 = (1 << 10) - 1;
/// A node repeats the value if no node has done so for this many ticks.
const REPEAT_TICKS: u32 = 3;

/// A value of Redis' setting `notify-keyspace-events`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct KeyspaceEvents(u32);

/// The value, and the ticks since it was last announced.
pub(crate) struct Setting(Mutex<(ValuePb, u32)>);

/// The greatest value wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
struct ValuePb {
    /// Zero for a node's initial value, which is not announced.
    #[prost(uint64, tag = "1")]
    version: u64,
    #[prost(uint32, tag = "2")]
    bits: u32,
}

impl KeyspaceEvents {
    pub(crate) fn has(self, letter: char) -> bool {
        LETTERS
            .find(letter)
            .is_some_and(|bit| self.0 & (1 << bit) != 0)
    }

    /// Whether events of any of these classes are published.
    pub(crate) fn publishes(self, classes: &str) -> bool {
        (self.has('K') || self.has('E')) && classes.chars().any(|class| self.has(class))
    }
}

impl FromStr for KeyspaceEvents {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut bits = 0;
        for letter in text.chars() {
            bits |= match LETTERS.find(letter) {
                Some(bit) => 1 << bit,
                None if letter == 'A' => ALL,
                None => {
                    return Err(format!(
                        "{letter:?} is not an event class; use the characters A{LETTERS}"
                    ));
                }
            };
        }
        Ok(KeyspaceEvents(bits))
    }
}

impl fmt::Display for KeyspaceEvents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = *self;
        if self.0 & ALL == ALL {
            f.write_char('A')?;
            rest.0 &= !ALL;
        }
        LETTERS
            .chars()
            .filter(|letter| rest.has(*letter))
            .try_for_each(|letter| f.write_char(letter))
    }
}

impl Setting {
    pub(crate) fn new(initial: KeyspaceEvents) -> Setting {
        Setting(Mutex::new((
            ValuePb {
                version: 0,
                bits: initial.0,
            },
            0,
        )))
    }

    pub(crate) fn enabled(&self) -> KeyspaceEvents {
        KeyspaceEvents(locked(&self.0).0.bits)
    }

    /// The setting affects all users, so only an administrator can disable events.
    pub(crate) fn set(&self, client: &Client, events: KeyspaceEvents) -> Answer<()> {
        let (data, current) = (&client.data, locked(&self.0).0);
        if current.bits == events.0 {
            return Ok(());
        }
        if current.bits & !events.0 == 0 {
            data.check_right(Verb::Write, &client.scope().database, "")?;
        } else {
            data.check_is_above_validators("disable keyspace notifications")?;
        }
        let version = data.expiry_time_ms().max(current.version.saturating_add(1));
        let payload = Bytes::from(
            ValuePb {
                version,
                bits: events.0,
            }
            .encode_to_vec(),
        );
        self.receive(&payload);
        // Only a regional message can be flushed.
        let copies = [true, false].map(|is_regional| EphemeralMessage {
            channel: Bytes::from_static(CHANNEL),
            payload: payload.clone(),
            is_regional,
            ..EphemeralMessage::default()
        });
        data.announce_all(copies.into());
        Ok(())
    }

    pub(crate) fn receive(&self, payload: &[u8]) {
        let mut state = locked(&self.0);
        if let Ok(value) = ValuePb::decode(payload)
            && value >= state.0
        {
            *state = (value, 0);
        }
    }

    pub(crate) fn tick(&self, data: &Data) {
        let mut state = locked(&self.0);
        let (value, ticks) = &mut *state;
        *ticks = (*ticks + 1) % REPEAT_TICKS;
        if *ticks == 0 && value.version > 0 {
            data.announce(Bytes::from_static(CHANNEL), value.encode_to_vec().into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_shown_in_the_order_of_redis() {
        for (given, shown) in [("", ""), ("Egx", "gxE"), ("KEA", "AKE"), ("lK$", "$lK")] {
            assert_eq!(given.parse::<KeyspaceEvents>().unwrap().to_string(), shown);
        }
        assert!("Eq".parse::<KeyspaceEvents>().is_err());
    }
}
