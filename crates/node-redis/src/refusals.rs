//! Errors as Redis' clients know them: a code, and then what to do.

use std::borrow::Cow;

use bytes::Bytes;

use atoll_api::http::Reason;
use atoll_core::types::mixed::{Call, Command, Fault, names, numbers};
use atoll_node_data::{DataError, WriteError};

pub(crate) const NEEDS_TLS: &str =
    "-ERR this port requires TLS; use rediss:// instead of redis://, or run redis-cli --tls\r\n";
pub(crate) const SYNTAX: &str = "ERR syntax error";
pub(crate) const SESSION_LAGS: &str =
    "TRYAGAIN this connection's writes have not replicated to this region yet";

/// Commands of Redis that are not served, and the way out.
const LEFT_OUT: [(&str, &str); 11] = [
    (
        "xack xautoclaim xclaim xgroup xpending xreadgroup",
        "consumer groups are not supported; use XREAD, or a list with BLMOVE",
    ),
    (
        "xinfo xsetid",
        "use XLEN and XRANGE; HTTP shows and sets a stream's last ID",
    ),
    (
        "pfadd pfcount pfmerge",
        "HyperLogLog is not supported; use SADD and SCARD (Atoll stores sets on disk)",
    ),
    (
        "geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore",
        "geospatial commands are not supported; use geohashes as the scores of a sorted set",
    ),
    (
        "hexpire hexpireat hexpiretime hgetex hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl",
        "hash field expiry is not supported; use a separate key for each field",
    ),
    (
        "fcall fcall_ro module",
        "functions and modules are not supported; use EVAL",
    ),
    (
        "dump migrate move restore swapdb",
        "use `atoll export` and `atoll import`",
    ),
    (
        "asking cluster failover psync replconf replicaof sentinel slaveof spublish ssubscribe sunsubscribe sync",
        "every node has all keys and channels; connect as to a single server, and declare regions in the GeoStore",
    ),
    (
        "bgrewriteaof bgsave lastsave save waitaof",
        "every write is on disk before it is acknowledged; for backups, use `atoll backup`",
    ),
    ("acl", "declare users as StoreUsers"),
    (
        "debug latency monitor shutdown slowlog",
        "use `atoll status`, /metrics and /v1/changes",
    ),
];

pub(crate) type Answer<T> = Result<T, Refused>;

/// Why a command has no answer of its own.
#[derive(Clone)]
pub(crate) enum Refused {
    /// It has done nothing.
    Error(Cow<'static, str>),
    /// The connection ends. Redis has no other way to say that a write may or may not stand.
    Close,
}

impl From<&'static str> for Refused {
    fn from(error: &'static str) -> Refused {
        Refused::Error(error.into())
    }
}

impl From<String> for Refused {
    fn from(error: String) -> Refused {
        Refused::Error(error.into())
    }
}

impl From<std::io::Error> for Refused {
    fn from(_: std::io::Error) -> Refused {
        Refused::Close
    }
}

impl From<Fault> for Refused {
    fn from(fault: Fault) -> Refused {
        match fault {
            Fault::Error(error) => Refused::Error(error),
            Fault::Refused(rejection) => DataError::from(rejection).into(),
            Fault::Unreadable => Refused::Close,
        }
    }
}

impl From<DataError> for Refused {
    fn from(error: DataError) -> Refused {
        let code = match error.reason() {
            Reason::OutcomeUnknown => return Refused::Close,
            Reason::StorageFailed
                if matches!(error, DataError::Write(_)) && !is_rejection(&error) =>
            {
                return Refused::Close;
            }
            Reason::Unauthorized => "NOAUTH Authentication required.",
            Reason::Forbidden => "NOPERM",
            Reason::WrongState => "READONLY",
            Reason::NoLeader
            | Reason::Joining
            | Reason::Draining
            | Reason::RolledBack
            | Reason::IndexBuilding => "LOADING",
            Reason::Overloaded | Reason::HomeAway | Reason::NotInForce => "TRYAGAIN",
            Reason::SessionNotReached => return SESSION_LAGS.into(),
            Reason::SeveralHomes => "CROSSSLOT",
            Reason::DiskFull => "OOM",
            Reason::ClockSkew => "MISCONF",
            Reason::TypeMismatch => "WRONGTYPE",
            Reason::TooLarge => "ERR too large:",
            _ => "ERR",
        };
        format!("{code} {error}").into()
    }
}

/// Whether the store has judged the commands, and written nothing.
pub(crate) fn is_rejection(error: &DataError) -> bool {
    matches!(error, DataError::Write(WriteError::Rejected(_)))
}

/// The call that these words are. There is at least one.
pub(crate) fn call(mut words: Vec<Bytes>) -> Result<Call, String> {
    let name = words.remove(0);
    match Command::named(&name) {
        Some(command) if command.takes(words.len()) => Ok(Call {
            command,
            arguments: words,
            seed: rand::random(),
        }),
        Some(command) => Err(command.wrong_arity()),
        None => {
            let name = names::quoted(&name);
            let known = LEFT_OUT
                .iter()
                .find(|(all, _)| all.split(' ').any(|one| one.eq_ignore_ascii_case(&name)));
            Err(format!(
                "ERR unknown command '{name}': {}",
                known.map_or(
                    "COMMAND LIST shows the supported commands",
                    |(_, way_out)| { way_out }
                )
            ))
        }
    }
}

/// A word in lower case.
pub(crate) fn lower(word: &[u8]) -> String {
    names::quoted(word).to_ascii_lowercase()
}

pub(crate) fn integer(word: &[u8]) -> Answer<i64> {
    Ok(numbers::integer(word).ok_or("ERR value is not an integer or out of range")?)
}

/// `known` are the subcommands that there are.
pub(crate) fn subcommand(call: &Call, known: &str) -> Refused {
    let (name, word) = (call.command.name, names::quoted(&call.arguments[0]));
    match known.split(", ").any(|one| one.eq_ignore_ascii_case(&word)) {
        true => format!(
            "ERR wrong number of arguments for '{name}|{}' command",
            word.to_lowercase()
        )
        .into(),
        false => format!(
            "ERR unknown subcommand '{word}'. {} supports {known}",
            name.to_uppercase()
        )
        .into(),
    }
}

/// Refuses all but `SYNC` or `ASYNC`, which mean the same here.
pub(crate) fn check_flush_mode(arguments: &[Bytes]) -> Answer<()> {
    match arguments {
        [] => Ok(()),
        [mode] if matches!(&*lower(mode), "sync" | "async") => Ok(()),
        _ => Err(SYNTAX.into()),
    }
}
