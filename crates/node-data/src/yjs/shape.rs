//! Which clocks updates insert and delete.

use super::clocks::Clocks;
use super::decode;
use super::lib0::{Malformed, Write as _};
use super::run::{Run, kind};

#[derive(Debug, Default)]
pub(crate) struct Shape {
    pub(crate) inserted: Clocks,
    pub(crate) deleted: Clocks,
}

/// The first character that an update inserts. Two different ones at one place show that two clients have one id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Typed {
    /// The client and its clock.
    pub place: (u64, u64),
    character: char,
}

impl Typed {
    /// Half of a split surrogate pair is U+FFFD, so neither counts.
    pub(crate) fn of(run: &Run<'_>) -> Option<Typed> {
        let start = run.content.get(..4).unwrap_or(run.content);
        let character = start.utf8_chunks().next()?.valid().chars().next()?;
        let is_whole = character.len_utf16() == 1 && character != char::REPLACEMENT_CHARACTER;
        (run.kind == kind::STRING && is_whole).then_some(Typed {
            place: (run.id.client, run.id.clock),
            character,
        })
    }
}

impl Shape {
    pub(crate) fn of_all<T: AsRef<[u8]>>(updates: &[T]) -> Result<Shape, Malformed> {
        let mut shape = Shape::default();
        for update in updates {
            let add = |run: Run<'_>| shape.inserted.add(run.stretch());
            decode::update(update.as_ref(), &mut shape.deleted, add)?;
        }
        shape.inserted.settle();
        shape.deleted.settle();
        Ok(shape)
    }

    /// Whether it has all that the other one has.
    pub(crate) fn covers(&self, other: &Shape) -> bool {
        self.inserted.covers(&other.inserted) && self.deleted.covers(&other.deleted)
    }

    /// How far it has each client's clocks without a gap, as Yjs writes that.
    pub(crate) fn state_vector(&self) -> Vec<u8> {
        let mut vector = Vec::new();
        let whole = self.inserted.0.iter().filter(|one| one.first.clock == 0);
        vector.write_var(whole.clone().count());
        for one in whole {
            vector.write_var(one.first.client);
            vector.write_var(one.end);
        }
        vector
    }
}

/// Returns the memory to decode the vector.
pub fn check_state_vector(vector: &[u8]) -> Result<usize, Malformed> {
    let mut clients = decode::Count::default();
    decode::state_vector_into(vector, &mut clients)?;
    Ok(clients.0 * super::footprint::CLOCKS.range_bytes)
}
