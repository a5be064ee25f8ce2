//! The name of a revision.

use std::fmt;

use prost::Message;

const HASH_BYTES_MAX: usize = 200;
/// Clients count in doubles.
const GENERATION_MAX: u64 = 1 << 53;

/// `generation-hash`. The greater one wins.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Message)]
pub struct Rev {
    /// One more than its parent's.
    #[prost(uint64, tag = "1")]
    pub generation: u64,
    /// Any text, even none.
    #[prost(string, tag = "2")]
    pub hash: String,
}

impl Rev {
    /// `None` beyond the limits.
    #[must_use]
    pub fn new(generation: u64, hash: &str) -> Option<Rev> {
        (generation <= GENERATION_MAX && hash.len() <= HASH_BYTES_MAX).then(|| Rev {
            generation,
            hash: hash.to_owned(),
        })
    }

    /// Reads it as clients write it.
    #[must_use]
    pub fn parse(text: &str) -> Option<Rev> {
        let (generation, hash) = text.split_once('-').filter(|_| !text.starts_with('+'))?;
        Rev::new(generation.parse().ok()?, hash)
    }
}

impl fmt::Display for Rev {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.generation, self.hash)
    }
}
