//! What a node says of itself: `COMMAND` and `CONFIG`.

use std::collections::BTreeMap;
use std::sync::Mutex;

use bytes::Bytes;

use atoll_core::types::mixed::{
    COMMANDS, Call, Command, Effect, Keys, Protocol, Reply, VALUE_BYTES_MAX, glob,
};

use crate::client::Client;
use crate::notifications::setting::{self, KeyspaceEvents};
use crate::refusals::{self, Answer, lower};
use crate::{Redis, locked};

/// The Redis whose answers these are. Clients choose their commands by it.
pub(crate) const VERSION: &str = "7.2.0";

/// What is so here, in the words of Redis' settings.
const FACTS: [(&str, &str); 7] = [
    ("appendfsync", "always"),
    ("appendonly", "yes"),
    ("cluster-enabled", "no"),
    ("maxmemory", "0"),
    ("maxmemory-policy", "noeviction"),
    ("save", ""),
    ("timeout", "0"),
];
/// Settings of how Redis lays out memory. No answer depends on them, there or here.
const LAYOUTS: [(&str, i64); 9] = [
    ("hash-max-listpack-entries", 128),
    ("hash-max-listpack-value", 64),
    ("list-compress-depth", 0),
    ("list-max-listpack-size", -2),
    ("set-max-intset-entries", 512),
    ("set-max-listpack-entries", 128),
    ("set-max-listpack-value", 64),
    ("zset-max-listpack-entries", 128),
    ("zset-max-listpack-value", 64),
];

/// [`LAYOUTS`], as they were last set.
pub(crate) struct Settings(Mutex<BTreeMap<&'static str, i64>>);

impl Default for Settings {
    fn default() -> Settings {
        Settings(Mutex::new(LAYOUTS.into()))
    }
}

/// To what is the same for every client.
pub(crate) fn answer(redis: &Redis, call: &Call) -> Answer<Reply> {
    let subcommand = call.arguments.first().map(|word| lower(word));
    let rest = call.arguments.get(1..).unwrap_or_default();
    Ok(match (call.command.name, subcommand.as_deref(), rest) {
        ("ping", None, _) => Reply::Status("PONG".into()),
        ("ping" | "echo", _, []) => call.arguments[0].clone().into(),
        ("role", ..) => Reply::Array(vec![
            "master".into(),
            Reply::Integer(0),
            Reply::Array(Vec::new()),
        ]),
        ("function", Some("flush"), mode) => {
            refusals::check_flush_mode(mode).map(|()| Reply::OK)?
        }
        ("function", Some("list"), _) => Reply::Array(Vec::new()),
        ("function", ..) => {
            return Err(
                "ERR unknown subcommand: Redis functions are not supported; use EVAL".into(),
            );
        }
        ("command", None | Some("info"), []) => Reply::array(COMMANDS.iter().map(described)),
        ("command", Some("count"), []) => COMMANDS.len().into(),
        ("command", Some("list"), []) => Reply::array(COMMANDS.iter().map(|command| command.name)),
        ("command", Some("getkeys"), [_, ..]) => {
            Reply::array(refusals::call(rest.to_vec())?.keys().cloned())
        }
        // Without DOCS, redis-cli shows the help that it has itself.
        ("command", ..) => return Err(refusals::subcommand(call, "COUNT, GETKEYS, INFO, LIST")),
        ("config", Some("get"), [_, ..]) => get_settings(redis, rest),
        ("config", Some("resetstat"), []) => {
            redis.statistics.reset();
            Reply::OK
        }
        ("config", ..) => return Err(refusals::subcommand(call, "GET, SET, RESETSTAT")),
        _ => return Err(call.command.wrong_arity().into()),
    })
}

/// Whether a node command changes nothing, and can have a far larger reply than request.
pub(crate) fn is_report(command: &Command) -> bool {
    matches!(command.name, "command" | "info" | "pubsub")
}

/// The encoded reply to `COMMAND INFO` with names. One [`Reply`] for all names would take several times the memory.
pub(crate) fn command_info(names: &[Bytes], protocol: Protocol) -> Bytes {
    let mut known = BTreeMap::<Option<&str>, Bytes>::new();
    let mut out: Vec<u8> = format!("*{}\r\n", names.len()).into_bytes();
    for name in names {
        let command: Option<&Command> = Command::named(name);
        let encoded: &Bytes = known
            .entry(command.map(|one| one.name))
            .or_insert_with(|| command.map_or(Reply::Nil, described).encoded(protocol));
        out.extend_from_slice(encoded);
    }
    out.into()
}

fn described(command: &Command) -> Reply {
    let flags: &[&str] = match command.effect {
        Effect::Reads if command.keys == Keys::Streams => &["readonly", "blocking"],
        Effect::Reads => &["readonly"],
        Effect::Writes => &["write"],
        Effect::Blocks(_) => &["write", "blocking"],
        Effect::Script | Effect::Node => &[],
    };
    let moves = matches!(
        command.keys,
        Keys::Counted(_) | Keys::TargetAndCounted | Keys::Sorted | Keys::Streams
    );
    let flags = flags.iter().copied().chain(moves.then_some("movablekeys"));
    let first_last_and_step = match command.keys {
        Keys::First(0) | Keys::Counted(_) | Keys::Streams | Keys::Database => [0, 0, 0],
        Keys::First(count) => [1, count as i64, 1],
        Keys::Second => [2, 2, 1],
        Keys::From(first) => [first as i64 + 1, -1, 1],
        Keys::AllButLast => [1, -2, 1],
        Keys::Pairs => [1, -1, 2],
        Keys::TargetAndCounted | Keys::Sorted => [1, 1, 1],
    };
    let mut all = vec![
        command.name.into(),
        Reply::Integer(command.arity.into()),
        Reply::Set(flags.map(|flag| Reply::Status(flag.into())).collect()),
    ];
    all.extend(first_last_and_step.map(Reply::Integer));
    // Categories, tips, key specifications and subcommands.
    all.resize(10, Reply::Set(Vec::new()));
    Reply::Array(all)
}

fn get_settings(redis: &Redis, patterns: &[Bytes]) -> Reply {
    let mut all = BTreeMap::from(FACTS.map(|(name, value)| (name.to_owned(), value.to_owned())));
    all.insert("databases".into(), redis.databases.len().to_string());
    all.insert(
        "maxclients".into(),
        redis.data.connections_max().to_string(),
    );
    all.insert(
        setting::NAME.into(),
        redis.notifications.enabled().to_string(),
    );
    all.insert("proto-max-bulk-len".into(), VALUE_BYTES_MAX.to_string());
    for (name, value) in locked(&redis.settings.0).iter() {
        all.extend(
            [(*name).to_owned(), name.replace("listpack", "ziplist")]
                .map(|name| (name, value.to_string())),
        );
    }
    let patterns = Vec::from_iter(patterns.iter().map(|pattern| lower(pattern)));
    all.retain(|name, _| {
        patterns
            .iter()
            .any(|pattern| glob::matches(pattern.as_bytes(), name.as_bytes()))
    });
    Reply::Map(
        all.into_iter()
            .flat_map(|(name, value)| [name.into(), value.into()])
            .collect(),
    )
}

pub(crate) fn set_settings(client: &Client, pairs: &[Bytes]) -> Answer<()> {
    let (redis, mut events) = (&client.redis, None);
    let mut layouts = locked(&redis.settings.0).clone();
    for [name, value] in pairs.as_chunks().0 {
        let name = lower(name).replace("ziplist", "listpack");
        match layouts.get_mut(&*name) {
            Some(layout) => *layout = refusals::integer(value)?,
            None if name == setting::NAME => {
                let parsed = String::from_utf8_lossy(value).parse::<KeyspaceEvents>();
                events = Some(parsed.map_err(|why| format!("ERR CONFIG SET failed: {why}"))?);
            }
            None if FACTS.contains(&(&name, &lower(value))) => {}
            None => return Err(format!("ERR CONFIG SET failed (possibly related to argument '{name}') - configure the store in its GeoStore manifest; keys are never evicted").into()),
        }
    }
    if let Some(events) = events {
        redis.notifications.set(client, events)?;
    }
    *locked(&redis.settings.0) = layouts;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_info_describes_repeated_and_unknown_names() {
        let names: [Bytes; 4] = ["get", "absent", "set", "GET"].map(Bytes::from);
        let expected = Reply::array(names.iter().map(|name| Command::named(name).map(described)));
        for protocol in [Protocol::Resp2, Protocol::Resp3] {
            assert_eq!(command_info(&names, protocol), expected.encoded(protocol));
        }
    }
}
