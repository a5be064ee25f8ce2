//! The functions of CouchDB's design documents, many documents a call. They also have regular expressions.

use std::fmt;

use rquickjs::Function;
use rquickjs::context::intrinsic;

use crate::{Failure, Intrinsics, in_engine, of_user};

/// What a function is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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

/// `arguments` is a JSON array of arrays: the last arguments of all calls, then the first ones of each. The answer is the
/// array of results.
///
/// # Errors
/// Whether the source was a function at all, and the [`Failure`].
pub fn run(role: Role, source: &str, arguments: &str) -> Result<String, (bool, Failure)> {
    let mut is_compiled = false;
    let results =
        in_engine::<(Intrinsics, intrinsic::RegExpCompiler, intrinsic::RegExp), _>(|ctx, _| {
            let call: Function<'_> = ctx.eval(include_str!("design.js"))?;
            let function: Function<'_> = ctx.eval_with_options(
                format!("({}\n)", source.trim_end().trim_end_matches(';')),
                of_user(false),
            )?;
            is_compiled = true;
            call.call((function, role.to_string(), arguments))
        });
    results.map_err(|failure| (is_compiled, failure))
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
