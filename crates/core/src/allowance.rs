//! The memory that one request may hold in apply, beside its entry and what can spill. See docs/develop/apply-memory.md.
//!
//! Invariant: the allowance is in the Raft log, and bytes are counted from the request and the state alone, so all nodes decide
//! alike. Counting differently needs a new level.

use crate::rejection::Rejection;

/// In MiB. The default, 0, is unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Allowance(pub u32);

impl Allowance {
    /// The least allowance that covers `bytes`.
    #[must_use]
    pub fn covering(bytes: usize) -> Allowance {
        Allowance(
            u32::try_from(bytes.div_ceil(1 << 20))
                .unwrap_or(u32::MAX)
                .max(1),
        )
    }

    /// Checks that a request may hold `bytes` at once.
    ///
    /// # Errors
    /// [`Rejection::NeedsMemory`].
    pub fn check(self, bytes: usize) -> Result<(), Rejection> {
        if self.0 == 0 || bytes <= (self.0 as usize) << 20 {
            Ok(())
        } else {
            Err(Rejection::NeedsMemory(bytes))
        }
    }
}
