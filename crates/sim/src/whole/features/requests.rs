//! Translates the model's actions into HTTP requests and Redis commands, and responses back into items.

use atoll_api::http::{header, media_type};
use http::Method;
use serde_json::json;

use super::collection::{Collection, Kind};
use super::defects::Defect;
use super::http::{Request, key_path};
use super::model::{Action, Items};
use super::world::World;

/// A counter has one bit for each item.
pub(super) const COUNTER_BITS: u64 = 48;

/// `None` if only Redis has this write.
pub(super) fn http_write(
    world: &World,
    collection: &Collection,
    key: usize,
    action: &Action,
) -> Option<Request> {
    let (name, key_name) = (collection.name(), format!("k{key}"));
    let path = key_path(&name, &key_name);
    let ops = |ops| match world.one_in(4) {
        true => Request::post(
            "/v1/batch",
            &json!({"operations": [{"collection": name, "key": key_name, "ops": ops}]}),
        ),
        false => Request::post(&format!("{path}/ops"), &ops),
    };
    Some(match *action {
        Action::Write(item) | Action::Create(item) => {
            let (value, creates) = (item_name(key, item), matches!(action, Action::Create(_)));
            let document = json!({"value": value, "seat": world.between(1, 5)});
            let request = match collection.kind {
                Kind::Register => Request::put(&path, &json!(value)),
                Kind::Document if !creates && world.one_in(2) => Request::patch(&path, &document),
                Kind::Document => Request::put(&path, &document),
                Kind::Counter => ops(json!({"increment": 1_u64 << item})),
                Kind::Set => ops(json!({"add": [value]})),
                Kind::Map => ops(json!({"put": {value: "x"}})),
                Kind::RedisString if collection.ttl_ms.is_some() => return None,
                Kind::RedisString => Request::put(&path, &json!({"string": value})),
                Kind::Revisions => Request::put(
                    &format!("/couch/{name}/{key_name}/{value}"),
                    &json!({"number": item}),
                ),
                Kind::Text => text_update(&path, text_insertion(item, &value)),
                Kind::RedisSet | Kind::RedisCounter | Kind::Stock => return None,
            };
            if creates {
                request.header(header::IF_NONE_MATCH, "*")
            } else {
                request
            }
        }
        Action::Touch => {
            Request::patch(&path, &json!({"note": world.unique_id()})).header(header::IF_MATCH, "*")
        }
        Action::Remove(item) if collection.kind == Kind::Set => {
            ops(json!({"remove": [item_name(key, item)]}))
        }
        Action::Delete => Request::delete(&path),
        Action::AdjustStock(amount @ 0..) => ops(json!({"increment": amount})),
        Action::AdjustStock(amount) => ops(json!({"decrement": -amount})),
        Action::Remove(_)
        | Action::Drop
        | Action::Restore { .. }
        | Action::Read(_)
        | Action::ReadStock(_) => return None,
    })
}

pub(super) fn http_read(world: &World, collection: &Collection, key: usize) -> Request {
    let (name, key) = (collection.name(), format!("k{key}"));
    match (collection.kind, world.between(0, 5)) {
        (Kind::Revisions, _) => Request::get(&format!("/couch/{name}/{key}/_all_docs")),
        (Kind::Text, _) => Request::get(&(key_path(&name, &key) + "?text=t")),
        (Kind::Counter | Kind::RedisCounter | Kind::Stock, _) | (_, 2..) => {
            Request::get(&key_path(&name, &key))
        }
        (_, 1) => Request::post(
            "/v1/read",
            &json!({"keys": [{"collection": name, "key": key}]}),
        ),
        (_, 0) => Request::get(&format!(
            "/v1/collections/{name}/keys?values=true&prefix={key}"
        )),
    }
}

/// `None` if only HTTP has this action.
pub(super) fn redis_command(
    world: &World,
    collection: &Collection,
    key: usize,
    action: &Action,
) -> Option<String> {
    let (kind, name) = (collection.kind, format!("{}:k{key}", collection.name()));
    // Redis cannot show siblings.
    if !kind.supports_redis() || collection.keeps_siblings && matches!(action, Action::Read(_)) {
        return None;
    }
    // The keys of a Mixed collection differ in their Redis type.
    let is_hash = kind == Kind::Map || kind == Kind::RedisSet && key == 1;
    let is_sorted = kind == Kind::RedisSet && key == 2;
    let is_set = kind == Kind::Set || kind == Kind::RedisSet && key == 0;
    let is_field = kind == Kind::RedisCounter && key == 1;
    let command = match *action {
        Action::Write(item) if is_field => format!("HINCRBYFLOAT {name} n {}.001", 1_u64 << item),
        Action::Write(item) if has_fractions(kind, key) => {
            format!("INCRBYFLOAT {name} {}.001", 1_u64 << item)
        }
        Action::Write(item) if is_sorted => format!("ZADD {name} 0.5 {}", item_name(key, item)),
        Action::Remove(item) if is_sorted => format!("ZREM {name} {}", item_name(key, item)),
        Action::Read(_) if is_sorted => format!("ZRANGE {name} 0 -1"),
        Action::Read(_) if is_field => format!("HGET {name} n"),
        Action::Write(item) if kind.is_counter() => format!("INCRBY {name} {}", 1_u64 << item),
        Action::Write(item) if is_set => format!("SADD {name} {}", item_name(key, item)),
        Action::Write(item) if is_hash => {
            format!("HSET {name} {} x", item_name(key, item))
        }
        Action::Write(item) => format!("SET {name} {}", item_name(key, item)),
        Action::Create(item) => format!("SET {name} {} NX", item_name(key, item)),
        Action::Remove(item) if is_set => format!("SREM {name} {}", item_name(key, item)),
        Action::Remove(item) => format!("HDEL {name} {}", item_name(key, item)),
        Action::Delete
            if world.one_in(2)
                && (!world.plan.is_ordered(collection)
                    || world.plan.allows(Defect::ScriptOnStaleCopy)) =>
        {
            format!("EVAL \"return redis.call('DEL', KEYS[1])\" 1 {name}")
        }
        Action::Delete => format!("DEL {name}"),
        Action::Read(_) if is_set => format!("SMEMBERS {name}"),
        Action::Read(_) if is_hash => format!("HKEYS {name}"),
        Action::Read(_) => format!("GET {name}"),
        Action::Touch
        | Action::Drop
        | Action::Restore { .. }
        | Action::AdjustStock(_)
        | Action::ReadStock(_) => return None,
    };
    Some(
        match (action, collection.ttl_ms.filter(|_| kind.is_mixed())) {
            (Action::Write(item), ttl_ms) if item.is_multiple_of(3) => as_script(&command, ttl_ms)?,
            (Action::Write(_) | Action::Create(_), Some(ms)) if kind == Kind::RedisString => {
                format!("{command} PX {ms}")
            }
            (Action::Write(_), Some(ms)) => format!("MULTI; {command}; PEXPIRE {name} {ms}; EXEC"),
            _ => command,
        },
    )
}

/// A script that runs a command on one key, and then sets the TTL.
fn as_script(command: &str, ttl_ms: Option<u64>) -> Option<String> {
    let (name, arguments) = command.split_once(' ')?;
    let expire = ttl_ms
        .map(|ms| format!("redis.call('PEXPIRE', KEYS[1], '{ms}')"))
        .unwrap_or_default();
    Some(format!(
        "EVAL \"local reply = redis.call('{name}', KEYS[1], unpack(ARGV)) {expire} return reply\" 1 {arguments}"
    ))
}

/// Whether each increment also adds a thousandth.
fn has_fractions(kind: Kind, key: usize) -> bool {
    kind == Kind::RedisCounter && key < 2
}

/// The decimal places of the first number in a response, if it has at most three.
fn thousandths(body: &str) -> Option<u32> {
    let (_, rest) = body.split_once('.').unwrap_or_default();
    let places = rest.split(|c: char| !c.is_ascii_digit()).next()?;
    format!("{places:0<3}")
        .parse()
        .ok()
        .filter(|_| places.len() <= 3)
}

/// What a successful read has returned. The body of an absent key is empty.
pub(super) fn parse_read(kind: Kind, key: usize, body: &str) -> Action {
    let mut numbers = body.split(|c: char| !c.is_ascii_digit() && c != '-');
    let number: i64 = numbers.find_map(|text| text.parse().ok()).unwrap_or(0);
    match kind {
        Kind::Stock => Action::ReadStock(number),
        // No write has this item, so the model reports the wrong sum.
        _ if has_fractions(kind, key) && thousandths(body) != Some(number.count_ones()) => {
            Action::Read([u64::MAX].into())
        }
        _ if kind.is_counter() => {
            Action::Read((0..64).filter(|bit| number >> bit & 1 == 1).collect())
        }
        _ => Action::Read(items_in(key, body)),
    }
}

fn item_name(key: usize, item: u64) -> String {
    format!("item.{key}.{item}")
}

/// The items of one key that occur anywhere in a response.
pub(super) fn items_in(key: usize, body: &str) -> Items {
    let number = |rest: &str| {
        rest.split(|c: char| !c.is_ascii_digit())
            .next()?
            .parse()
            .ok()
    };
    body.split(&format!("item.{key}."))
        .skip(1)
        .filter_map(number)
        .collect()
}

pub(super) fn text_update(path: &str, update: Vec<u8>) -> Request {
    Request::new(
        Method::POST,
        &format!("{path}/ops"),
        media_type::BYTES,
        update.into(),
    )
}

/// A Yjs update in which a new client inserts a short word into the root `t`.
fn text_insertion(client: u64, word: &str) -> Vec<u8> {
    let [low, high] = [client, client >> 7].map(|part| part.to_le_bytes()[0] | 0x80);
    let length = word.len().to_le_bytes()[0];
    [
        &[1, 1, low, high, 1, 0, 4, 1, 1, b't', length],
        word.as_bytes(),
        &[0],
    ]
    .concat()
}
