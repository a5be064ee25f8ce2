//! Records how a command ended, in the error counter and in the command's span.
//!
//! No text of a reply is recorded: messages quote keys, and a script can return any error code.

use atoll_core::types::mixed::{Command, Effect};
use atoll_node_host::telemetry::{Metrics, OperationSpan};

/// The error codes that Atoll itself returns.
const CODES: [&str; 15] = [
    "CROSSSLOT",
    "ERR",
    "EXECABORT",
    "LOADING",
    "MISCONF",
    "NOAUTH",
    "NOPERM",
    "NOPROTO",
    "NOSCRIPT",
    "NOTBUSY",
    "OOM",
    "READONLY",
    "TRYAGAIN",
    "WRONGPASS",
    "WRONGTYPE",
];

/// `reply` is `None` if the command ends by closing the connection.
pub(crate) fn record(
    metrics: &Metrics,
    span: &mut OperationSpan,
    command: &str,
    reply: Option<&[u8]>,
) {
    let Some(code) = error_code(command, reply) else {
        return;
    };
    metrics.redis_error(code);
    match reply {
        Some(_) => span.set_redis_error(code),
        None => span.set_error(code),
    }
}

fn error_code(command: &str, reply: Option<&[u8]>) -> Option<&'static str> {
    match reply {
        Some(reply) => {
            let word = reply
                .strip_prefix(b"-")?
                .split(u8::is_ascii_whitespace)
                .next()?;
            let known = CODES.into_iter().find(|code| code.as_bytes() == word);
            Some(known.unwrap_or("_OTHER"))
        }
        None if command == "quit" => None,
        // Disconnecting is the normal way to cancel a blocking command.
        None if is_blocking(command) => Some("interrupted"),
        None => Some("closed"),
    }
}

fn is_blocking(command: &str) -> bool {
    matches!(command, "wait" | "xread")
        || Command::named(command.as_bytes())
            .is_some_and(|known| matches!(known.effect, Effect::Blocks(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_codes_come_from_a_fixed_set() {
        for (command, reply, code) in [
            ("set", Some("+OK\r\n"), None),
            ("subscribe", Some(""), None),
            ("set", Some("-OOM the disk is full\r\n"), Some("OOM")),
            ("eval", Some("-ERR\r\n"), Some("ERR")),
            ("eval", Some("-ERRSECRET key\r\n"), Some("_OTHER")),
            ("quit", None, None),
            ("blpop", None, Some("interrupted")),
            ("wait", None, Some("interrupted")),
            ("set", None, Some("closed")),
        ] {
            assert_eq!(
                error_code(command, reply.map(str::as_bytes)),
                code,
                "{command} {reply:?}"
            );
        }
    }
}
