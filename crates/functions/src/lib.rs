//! Runs the merge functions and [`design`] functions of users: JavaScript without I/O, within bounds.
//!
//! A merge has no clock and no randomness, and each call gets an engine of its own. Nothing is left of earlier calls, neither variables nor garbage nor counted steps,
//! so the result is a function of source and arguments, in every region.

pub mod design;
mod job;

use atoll_pow as _;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use rquickjs::context::{EvalOptions, Intrinsic, intrinsic};
use rquickjs::{CatchResultExt, CaughtError, Context, Ctx, Function, Runtime};
use serde::{Deserialize, Serialize};

pub use self::job::{Job, PROGRAM};

const MEMORY_BYTES: usize = 12 << 20;
const STACK_BYTES: usize = 256 << 10;
/// Calls and jumps.
const STEPS_MAX: u32 = 5_000_000;
/// QuickJS asks whether to go on after so many.
const STEPS_A_POLL: u32 = 10_000;
/// A built-in function counts as one step, however long it takes. The worker is killed after this much CPU time.
const TIME_MAX: Duration = Duration::from_secs(2);
const RESULT_BYTES_MAX: usize = 1 << 20;
const MESSAGE_CHARS_MAX: usize = 200;
/// What error positions call the user's source.
const FILE: &str = "user.js";

type Intrinsics = (intrinsic::Eval, intrinsic::Json, intrinsic::MapSet);

/// Why a function has no result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Failure {
    /// A syntax error, or what it threw; with line and column where they are known.
    #[error("{0}")]
    Thrown(String),
    /// The source lacks the function.
    #[error("the source defines no function merge(base, versions)")]
    NoMerge,
    /// Too many steps.
    #[error("the function took more than {STEPS_MAX} steps")]
    Steps,
    /// Too much memory.
    #[error("the function needed more than {} MiB of memory", MEMORY_BYTES >> 20)]
    Memory,
    /// The only failure that depends on the machine.
    #[error("the function took more than {TIME_MAX:?}")]
    Time,
    /// The result is too long.
    #[error("the function's result is longer than {RESULT_BYTES_MAX} bytes")]
    TooLarge,
}

/// Compiles a source, and runs what stands outside of its functions.
fn check(source: &str) -> Result<(), Failure> {
    with_function(source, |_, _| Ok(()))
}

/// Calls `merge`. `arguments` is the JSON object `{versions, bases, at}`; the answer is JSON, or `None` for `undefined`.
fn merge(source: &str, arguments: &str) -> Result<Option<String>, Failure> {
    let result: Option<String> =
        with_function(source, |call, merge| call.call((merge, arguments)))?;
    match result {
        Some(json) if json.len() > RESULT_BYTES_MAX => Err(Failure::TooLarge),
        result => Ok(result),
    }
}

/// Gives `run` the caller of `sandbox.js`, and the user's function.
fn with_function<T>(
    source: &str,
    run: impl for<'js> FnOnce(Function<'js>, Function<'js>) -> rquickjs::Result<T>,
) -> Result<T, Failure> {
    in_engine::<Intrinsics, _>(MEMORY_BYTES, |ctx, _| {
        let call = ctx.eval(include_str!("sandbox.js"))?;
        ctx.eval_with_options::<(), _>(source, of_user(true))?;
        let merge: Option<Function<'_>> =
            ctx.eval("typeof merge === 'function' ? merge : undefined")?;
        merge.map(|merge| run(call, merge)).transpose()
    })?
    .ok_or(Failure::NoMerge)
}

/// What the call that is under way may still use.
struct Budget {
    steps: Cell<u32>,
    /// The bound that has stopped it.
    stopped: Cell<Option<Failure>>,
}

impl Budget {
    fn renew(&self, more_steps: u32) {
        self.steps.set(STEPS_MAX.saturating_add(more_steps));
    }

    fn is_spent(&self) -> bool {
        let Some(left) = self.steps.get().checked_sub(STEPS_A_POLL) else {
            self.stopped.set(Some(Failure::Steps));
            return true;
        };
        self.steps.set(left);
        false
    }
}

/// Gives `run` a new engine.
fn in_engine<I: Intrinsic, T>(
    memory_bytes: usize,
    run: impl for<'js> FnOnce(&Ctx<'js>, &Budget) -> rquickjs::Result<T>,
) -> Result<T, Failure> {
    let runtime = Runtime::new().map_err(|_| Failure::Memory)?;
    let context = Context::custom::<I>(&runtime).map_err(|_| Failure::Memory)?;
    let budget = Rc::new(Budget {
        steps: STEPS_MAX.into(),
        stopped: None.into(),
    });
    let polled = Rc::clone(&budget);
    runtime.set_memory_limit(memory_bytes);
    runtime.set_max_stack_size(STACK_BYTES);
    runtime.set_interrupt_handler(Some(Box::new(move || polled.is_spent())));
    let result = context.with(|ctx| run(&ctx, &budget).catch(&ctx).map_err(failure));
    budget.stopped.take().map_or(result, Err)
}

fn of_user(is_strict: bool) -> EvalOptions {
    let mut options = EvalOptions::default();
    (options.filename, options.strict) = (Some(FILE.into()), is_strict);
    options
}

fn failure(caught: CaughtError<'_>) -> Failure {
    let (message, stack) = match caught {
        CaughtError::Exception(error) => (error.message().unwrap_or_default(), error.stack()),
        // What QuickJS throws when it has no room for an error.
        CaughtError::Value(value) if value.is_null() => return Failure::Memory,
        CaughtError::Value(value) => (
            value.get().unwrap_or_else(|_| {
                format!("the function threw a value of type {}", value.type_name())
            }),
            None,
        ),
        CaughtError::Error(error) => (error.to_string(), None),
    };
    if message == "out of memory" {
        return Failure::Memory;
    }
    let message: String = message.chars().take(MESSAGE_CHARS_MAX).collect();
    Failure::Thrown(match stack.as_deref().and_then(position) {
        Some((line, column)) => format!("line {line}, column {column}: {message}"),
        None => message,
    })
}

/// The innermost place in the user's source.
fn position(stack: &str) -> Option<(u32, u32)> {
    let mut numbers = stack.split_once(FILE)?.1.split([':', ')', '\n']).skip(1);
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ARGUMENTS: &str =
        r#"{"versions": [{"value": 12}, {"value": 15}], "bases": [{"value": 10, "reverts": []}]}"#;

    fn run(body: &str) -> Result<Option<String>, String> {
        merge(
            &format!("function merge(base, versions) {{ {body} }}"),
            ARGUMENTS,
        )
        .map_err(|failure| failure.to_string())
    }

    #[test]
    fn a_function_gets_base_and_versions_and_may_decline() {
        assert_eq!(
            run("return versions.reduce((sum, v) => sum + v.value - base, base)"),
            Ok(Some("17".into()))
        );
        assert_eq!(run("return null"), Ok(Some("null".into())));
        assert_eq!(run(""), Ok(None));
    }

    #[test]
    fn versions_with_different_bases_are_merged_by_pairs() {
        let sum = "const merge = (base, all, at) => at.key === 'k' && all.reduce((n, v) => n + v.value - base, base)";
        let arguments = r#"{"versions": [{"value": 11}, {"value": 12}, {"value": 14}, {"value": 30}], "at": {"key": "k", "path": ""},
            "bases": [{"value": 10, "reverts": []}, null, {"value": 25, "reverts": [[7, {"value": 2}]]}]}"#;
        assert_eq!(merge(sum, arguments), Ok(Some("27".into())));
    }

    /// The C library's `pow` differs from this one in some last bits.
    #[test]
    fn powers_are_the_portable_ones() {
        let powers = run(
            "return Array.from({length: 5000}, (_, n) => `${(1 + n / 1e5) ** (1 + n % 360 / 12)}`).join()",
        );
        let power =
            |n: u32| atoll_pow::pow(1.0 + f64::from(n) / 1e5, 1.0 + f64::from(n % 360) / 12.0);
        let expected = Vec::from_iter((0..5000).map(|n| power(n).to_string())).join(",");
        assert!(powers == Ok(Some(format!("\"{expected}\""))));
    }

    #[test]
    fn nothing_is_left_of_an_earlier_call() {
        for _ in 0..2 {
            assert_eq!(
                run("return Array.prototype.calls = ([].calls ?? 0) + 1"),
                Ok(Some("1".into()))
            );
        }
    }

    #[test]
    fn each_way_to_fail_is_named() {
        for (body, named) in [
            ("for (;;) {}", "steps"),
            ("for (;;) try { for (;;) {} } catch {}", "steps"),
            ("return 'x'.repeat(1e9)", "memory"),
            ("let list; for (;;) list = [list, {}]", "memory"),
            ("return merge()", "stack"),
            ("return Math.random()", "Math.random"),
            ("return Date.now()", "Date"),
            ("throw new Error('no')", "line 1"),
            ("throw 'no'", "no"),
            ("return () => 1", "not JSON"),
            ("return [NaN]", "not JSON"),
            ("return new Set([1])", "not JSON"),
            ("return 2 ** 60", "2^53"),
            ("return 'x'.repeat(2e6)", "longer"),
        ] {
            let result = run(body);
            assert!(
                result.as_ref().is_err_and(|why| why.contains(named)),
                "{body}: {result:?}"
            );
        }
        assert!(
            merge(
                "const merge = () => 1",
                r#"{"versions": [{"value": 9007199254740993}]}"#
            )
            .is_err()
        );
    }

    #[test]
    fn a_source_is_checked_whatever_its_line_ends() {
        assert_eq!(check("\u{feff}const merge =\r\n  () => 1"), Ok(()));
        assert_eq!(check("function marge() {}"), Err(Failure::NoMerge));
        let result = check("function merge() {\r\n  return 1 +;\r\n}");
        assert!(
            matches!(&result, Err(Failure::Thrown(why)) if why.starts_with("line 2, column")),
            "{result:?}"
        );
    }
}
