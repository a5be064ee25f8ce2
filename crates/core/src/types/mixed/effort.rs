//! Bounds the time and memory of a draft, alike on every node. Work has a fixed limit, and memory has the request's [`Allowance`].
//!
//! Outside apply, the same count reserves the node's memory. A command must therefore count memory before allocating it.

use std::cell::Cell;

use super::{Fault, Keyspace, Outcome};
use crate::extent::ENTRY_BYTES_MAX;
use crate::intent::Rejection;
use crate::{Allowance, Level};

/// Reservations grow in these steps. The first is free, so a small draft never reserves.
const STEP_BYTES: usize = 256 << 10;

pub(super) struct Effort<'a> {
    space: &'a dyn Keyspace,
    /// The peak of [`Effort::memory_bytes`], rounded up to a step.
    reserved: Cell<usize>,
    spent: Cell<usize>,
    /// The bytes of the values that the draft would write now.
    held: Cell<usize>,
    limits_held: bool,
    allowance: Allowance,
    /// The memory that lasts as long as the draft, beside `held`.
    kept: Cell<usize>,
    /// The memory that the current command frees when it ends.
    transient: Cell<usize>,
    /// Of the command at hand.
    pub(super) has_written: Cell<bool>,
}

/// In about the bytes that they hold, or that take as long.
impl<'a> Effort<'a> {
    pub(super) const MAX: usize = 256 << 20;
    /// From here on, apply reads a string again instead of keeping it.
    pub(super) const KEPT: usize = 8 << 20;
    const ROW: usize = 32;
    const READ: usize = 128;
    const WRITE: usize = 512;
    pub(super) const KEY: usize = 1024;
    /// The memory of an edit, or of an intent, beside its name and value.
    pub(super) const EDIT: usize = 320;
    /// The memory of a written key in its entry, beside its edits.
    pub(super) const OPERATION: usize = 1400;

    pub(super) fn new(space: &'a dyn Keyspace, level: Level) -> Self {
        Effort {
            limits_held: level >= Level::EXACT_LIMITS,
            allowance: space.allowance(),
            space,
            reserved: Cell::new(STEP_BYTES),
            spent: Cell::new(0),
            held: Cell::new(0),
            kept: Cell::new(0),
            transient: Cell::new(0),
            has_written: Cell::new(false),
        }
    }

    pub(super) fn spent(&self) -> usize {
        self.spent.get()
    }

    pub(super) fn pass(&self, rows: usize) -> Outcome<()> {
        self.spend(rows.saturating_mul(Effort::ROW))
    }

    /// What is read is held a second time in the answer.
    pub(super) fn read(&self, bytes: usize) -> Outcome<()> {
        self.spend(Effort::READ + 2 * bytes)
    }

    /// Fails early if reading this many elements is certain to exceed the limit on work.
    pub(super) fn check_reads(&self, count: usize) -> Outcome<()> {
        if count > Effort::MAX.saturating_sub(self.spent()) / Effort::READ {
            return Err(Effort::exceeded());
        }
        Ok(())
    }

    pub(super) fn write(&self, name_bytes: usize, value_bytes: usize) -> Outcome<()> {
        self.work(Effort::WRITE + name_bytes + value_bytes)?;
        self.keep(Effort::EDIT + name_bytes)
    }

    /// Rejects a draft as soon as its values cannot fit into an entry.
    pub(super) fn hold(&self, bytes: usize) -> Outcome<()> {
        self.held.set(self.held.get() + bytes);
        if !self.limits_held || self.held.get() <= ENTRY_BYTES_MAX {
            return self.reserve();
        }
        Err(Rejection::TooLarge(format!(
            "the write is larger than {ENTRY_BYTES_MAX} bytes; split it"
        ))
        .into())
    }

    pub(super) fn release(&self, bytes: usize) {
        self.held.set(self.held.get().saturating_sub(bytes));
    }

    /// Counts work, and as much memory until the command ends.
    pub(super) fn spend(&self, more: usize) -> Outcome<()> {
        self.work(more)?;
        self.occupy(more)
    }

    /// Counts memory until the command ends.
    pub(super) fn occupy(&self, bytes: usize) -> Outcome<()> {
        self.transient.set(self.transient.get() + bytes);
        self.reserve()
    }

    /// Counts memory until the draft ends.
    pub(super) fn keep(&self, bytes: usize) -> Outcome<()> {
        self.kept.set(self.kept.get() + bytes);
        self.reserve()
    }

    /// Frees the previous command's memory, whose reply a script does not keep.
    pub(super) fn begin_command(&self) {
        self.transient.set(0);
        self.has_written.set(false);
    }

    /// Of what the command has read, only its encoded reply remains.
    pub(super) fn end_command(&self, reply_bytes: usize) -> Outcome<()> {
        self.transient.set(0);
        self.keep(reply_bytes)
    }

    fn reserve(&self) -> Outcome<()> {
        self.check_memory(0)?;
        if self.memory_bytes() > self.reserved.get() {
            let bytes: usize = self.memory_bytes().next_multiple_of(STEP_BYTES);
            self.space.reserve_memory(bytes)?;
            self.reserved.set(bytes);
        }
        Ok(())
    }

    /// Checks that the allowance has room for `more` bytes.
    pub(super) fn check_memory(&self, more: usize) -> Outcome<()> {
        self.allowance
            .check(self.memory_bytes() + more)
            .map_err(Fault::Refused)
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.kept.get() + self.held.get() + self.transient.get()
    }

    pub(super) fn work(&self, more: usize) -> Outcome<()> {
        self.spent.set(self.spent.get().saturating_add(more));
        if self.spent.get() <= Effort::MAX {
            return Ok(());
        }
        Err(Effort::exceeded())
    }

    pub(super) fn exceeded() -> Fault {
        let problem = "one command, transaction or script can read at most about a million elements or 128 MiB; read in parts, with ranges or SCAN";
        Rejection::TooLarge(problem.into()).into()
    }
}
