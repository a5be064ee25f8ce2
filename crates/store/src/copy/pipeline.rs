//! Lets one request cover many chunks, so that a copy needs no round trip for each.
//!
//! A chunk changes only the records before its end. Questions about later records therefore stay valid while it is applied.

use prost::Message as _;

use atoll_core::Level;

use super::{Chunk, Position, Question, ask_noting_huge};
use crate::engine::Read;
use crate::error::StoreError;

/// The least that a question counts against a budget, which thus also bounds the records that are read.
const QUESTION_BYTES_MIN: usize = 16 << 10;

/// Consecutive questions.
pub struct Questions {
    /// The only one that a source of version 0.3.0 considers.
    pub first: Question,
    /// Each starts where the previous one ends.
    pub more: Vec<Question>,
    /// Where the last one ends; `None` at the end of the state.
    pub next: Option<Position>,
}

impl Questions {
    /// The budget within which an empty region asks for everything.
    pub const BYTES_MIN: usize = super::SECTIONS.len() * QUESTION_BYTES_MIN;

    /// At least one question, and more until they take `budget_bytes`. `level` is the checkpoint's.
    /// They also end with the first huge record, because a gated read starts over at each larger one.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn read(
        read: &dyn Read,
        at: Position,
        level: Level,
        budget_bytes: usize,
    ) -> Result<Questions, StoreError> {
        let end = |question: &Question| question.at.after(&question.ranges.last()?.to, level);
        let cost = |question: &Question| question.encoded_len().max(QUESTION_BYTES_MIN);
        let (first, mut has_huge) = ask_noting_huge(read, at)?;
        let (mut more, mut next, mut bytes) = (Vec::new(), end(&first), cost(&first));
        while let Some(at) = next.take_if(|_| bytes < budget_bytes && !has_huge) {
            let question: Question;
            (question, has_huge) = ask_noting_huge(read, at)?;
            next = end(&question);
            bytes += cost(&question);
            more.push(question);
        }
        Ok(Questions { first, more, next })
    }
}

impl Question {
    /// The part of the question that `chunk` leaves open.
    ///
    /// A range that the chunk has split keeps its digest. Digests cover keys, so a match still proves that the rest is equal.
    #[must_use]
    pub fn after(mut self, chunk: &Chunk) -> Option<Question> {
        self.ranges.retain(|range| range.to > chunk.to);
        let is_open = chunk.to > self.at.from && !self.ranges.is_empty();
        self.at.from.clone_from(&chunk.to);
        is_open.then_some(self)
    }
}

impl Chunk {
    /// Where the chunk starts.
    #[must_use]
    pub fn position(&self) -> &Position {
        &self.at
    }
}

impl Position {
    /// Whether this position comes later in the same checkpoint.
    #[must_use]
    pub fn is_after(&self, other: &Position) -> bool {
        self.checkpoint == other.checkpoint
            && (self.section, &self.from) > (other.section, &other.from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Batch, Engine as _, Family, HUGE_VALUE_BYTES, MemoryEngine};

    #[test]
    fn questions_end_with_the_first_huge_record_and_resume_after_it() {
        let (engine, mut batch) = (MemoryEngine::new(), Batch::new());
        let (full, huge) = (super::super::CHUNK.bytes, HUGE_VALUE_BYTES + 1);
        for (key, bytes) in [(b"a", full), (b"b", huge), (b"c", huge), (b"d", 1)] {
            batch.put(Family::State, key, &vec![0; bytes]);
        }
        engine.commit(&batch).unwrap();
        let mut at = Position::default();
        for (more, next) in [(1, "c"), (0, "d")] {
            let questions = Questions::read(&engine, at, Level::NEWEST, usize::MAX).unwrap();
            at = questions.next.unwrap();
            assert_eq!(
                (questions.more.len(), &at.from[..]),
                (more, next.as_bytes())
            );
        }
    }
}
