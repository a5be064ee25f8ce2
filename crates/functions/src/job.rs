//! The only entry point to the engine: jobs for a worker process, encoded as JSON.

use std::borrow::Cow;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use atoll_isolation::{Callback, Program, Stopped};

use crate::design::{self, Source};
use crate::{Failure, TIME_MAX};

/// Runs an encoded [`Job`].
pub const PROGRAM: Program = Program {
    name: "javascript",
    // The last call of a turn still gets its full time.
    time_max: TIME_MAX.saturating_add(design::TURN),
    run,
};

/// One use of a fresh engine.
#[derive(Serialize, Deserialize)]
pub enum Job<'a> {
    /// Runs the top level of a merge function's source. Returns `()`.
    Check(Cow<'a, str>),
    /// Calls a merge function, given its source and `{versions, bases, at}`. Returns `Option<String>`.
    Merge(Cow<'a, str>, Cow<'a, str>),
    /// Makes the first few calls of a design function, and at least one. Returns a `Vec` of [`design::Outcome`].
    Design(Cow<'a, Source>, Cow<'a, [String]>),
}

impl Job<'_> {
    /// The input of [`PROGRAM`].
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a job consists of strings")
    }

    /// The function's result, given the output of [`PROGRAM`]. `None` if the worker failed for a reason that is specific to this
    /// node. Such a failure must not select the fallback policy, or regions would return different values.
    #[must_use]
    pub fn result<T: DeserializeOwned>(
        output: Result<Vec<u8>, Stopped>,
    ) -> Option<Result<T, Failure>> {
        if output == Err(Stopped::Time) {
            return Some(Err(Failure::Time));
        }
        serde_json::from_slice(&output.ok()?).ok()
    }
}

fn run(input: &[u8], _: &mut Callback<'_>) -> Option<Vec<u8>> {
    let output = match serde_json::from_slice::<Job<'_>>(input).ok()? {
        Job::Check(source) => serde_json::to_vec(&crate::check(&source)),
        Job::Merge(source, arguments) => serde_json::to_vec(&crate::merge(&source, &arguments)),
        Job::Design(source, calls) => serde_json::to_vec(&design::run(&source, &calls)),
    };
    output.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_of_the_worker_is_not_a_failure_of_the_function() {
        let output = run(&Job::Check("1".into()).encode(), &mut |_| None).unwrap();
        assert_eq!(Job::result::<()>(Ok(output)), Some(Err(Failure::NoMerge)));
        assert_eq!(
            Job::result::<()>(Err(Stopped::Time)),
            Some(Err(Failure::Time))
        );
        for stopped in [Stopped::Memory, Stopped::Crashed, Stopped::Aborted] {
            assert_eq!(Job::result::<()>(Err(stopped)), None);
        }
    }
}
