//! The functions of CouchDB's design documents. One engine serves many documents, and each has bounds of its own.

use std::fmt;
use std::time::{Duration, Instant};

use rquickjs::Function;
use rquickjs::context::intrinsic;
use serde::{Deserialize, Serialize};

use crate::{Failure, Intrinsics, MEMORY_BYTES, in_engine};

/// What a call may use beyond a merge's bounds, for each byte of its arguments.
const MEMORY_A_BYTE: usize = 24;
const STEPS_A_BYTE: usize = 10;
/// After so long, others get the engine.
pub(crate) const TURN: Duration = Duration::from_millis(250);

type All = (
    Intrinsics,
    intrinsic::RegExpCompiler,
    intrinsic::RegExp,
    intrinsic::Date,
);

/// What a function is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// Its result is a boolean.
    Filter,
    /// Pairs of key and value.
    Map,
    /// Whether there is any such pair.
    Emits,
    /// Any value.
    Reduce,
    /// Null, or a status and a reason.
    Validate,
}

/// A function with all that it may see.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Source {
    /// What it is for.
    pub role: Role,
    /// Its JavaScript, which may have helpers before it.
    pub text: String,
    /// The JSON of its design document, in which `require` finds modules. It is `this`.
    pub design: String,
    /// The JSON of the array of arguments that end every call.
    pub last: String,
}

/// What one call has come to: JSON, or why it has failed.
pub type Outcome = Result<String, Failure>;

/// Calls a function for the first few of `calls`, and for one at least. Each is the JSON of its first arguments, with commas between.
///
/// # Errors
/// If the source is no function.
pub(crate) fn run(source: &Source, calls: &[String]) -> Result<Vec<Outcome>, Failure> {
    let longest = calls.iter().map(String::len).max().unwrap_or(0);
    let memory_bytes = MEMORY_BYTES + MEMORY_A_BYTE * (longest + source.design.len());
    let (began, mut outcomes, mut is_compiled) = (Instant::now(), Vec::new(), false);
    let ended = in_engine::<All, _>(memory_bytes, |ctx, budget| {
        let compile: Function<'_> = ctx.eval(include_str!("design.js"))?;
        let Source { text, design, .. } = source;
        let call: Function<'_> =
            compile.call((source.role.to_string(), text, design, &source.last))?;
        is_compiled = true;
        for arguments in calls {
            budget.renew(
                (STEPS_A_BYTE * arguments.len())
                    .try_into()
                    .unwrap_or(u32::MAX),
            );
            let (result, thrown): (Option<String>, Option<String>) =
                call.call::<_, rquickjs::convert::List<_>>((arguments,))?.0;
            outcomes.push(result.ok_or_else(|| Failure::Thrown(thrown.unwrap_or_default())));
            if began.elapsed() > TURN {
                break;
            }
        }
        Ok(())
    });
    match ended {
        Err(failure) if !is_compiled => return Err(failure),
        // Earlier calls may have used the memory up. The next engine begins with this one.
        Err(Failure::Memory) if !outcomes.is_empty() => {}
        Err(failure) if outcomes.len() < calls.len() => outcomes.push(Err(failure)),
        _ => {}
    }
    Ok(outcomes)
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Role::Filter => "filter",
            Role::Map => "map",
            Role::Emits => "view filter",
            Role::Reduce => "reduce",
            Role::Validate => "validate_doc_update",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mapped(text: &str, documents: &[&str]) -> Result<Vec<Outcome>, Failure> {
        let source = Source {
            role: Role::Map,
            text: text.into(),
            design: r#"{"views": {"lib": {"a": "exports.n = require('./b') + 1", "b": "module.exports = 1"}}}"#.into(),
            last: "[]".into(),
        };
        let calls = Vec::from_iter(documents.iter().map(ToString::to_string));
        let mut outcomes = Vec::new();
        while outcomes.len() < calls.len() {
            outcomes.extend(run(&source, &calls[outcomes.len()..])?);
        }
        Ok(outcomes)
    }

    #[test]
    fn a_function_may_have_helpers_modules_dates_and_all_of_math() {
        for text in [
            "function (doc) { emit(2); }; // the end",
            "function two() { return 2; }\nfunction map(doc) { [1].forEach(function () { emit(two()); }); };",
            "var n = 2; (doc) => emit(n)",
            "function () { emit(require('views/lib/a').n); }",
            "function () { emit(new Date('2024-03-02').getUTCDate() + Math.log(1)); }",
        ] {
            assert_eq!(
                mapped(text, &["{}"]),
                Ok(vec![Ok("[[2,null]]".into())]),
                "{text}"
            );
        }
        assert!(mapped("function (", &["{}"]).is_err() && mapped("2", &["{}"]).is_err());
    }

    #[test]
    fn a_document_that_fails_costs_only_itself() {
        let text = "function (n) { while (n == 1); for (var all = []; n == 2; ) all.push('x'.repeat(1e6)); emit('*'.repeat(n)); }";
        let outcomes = mapped(text, &["0", "1", "2", "-1", "3"]).unwrap();
        let passed = Vec::from_iter(outcomes.iter().map(Result::is_ok));
        assert_eq!(passed, [true, false, false, false, true], "{outcomes:?}");
    }
}
