//! Replies and JSON as Lua's values, and back.

use bytes::Bytes;
use mlua::{IntoLua, Lua, Result, Table, Value};
use serde_json::Value as Json;

use atoll_core::types::mixed::{Reply, VALUE_BYTES_MAX, numbers};

use crate::memory::REQUEST_BYTES_MAX;

const DEPTH_MAX: usize = 64;
/// A small table can name another one many times.
const REPLY_BYTES_MAX: usize = 64 << 20;
/// Parsed JSON takes many times its text.
const JSON_BYTES_MAX: usize = 2 << 20;

/// The arguments of `redis.call`.
pub(super) fn words(values: &[Value]) -> std::result::Result<Vec<Bytes>, &'static str> {
    values
        .first()
        .ok_or("ERR Please specify at least one argument for this redis lib call")?;
    let mut bytes = 0;
    let word = |value: &Value| {
        let word = match (value, number(value)) {
            (Value::String(text), _) => Bytes::copy_from_slice(&text.as_bytes()),
            (_, Some(number)) => numbers::score_text(number).into(),
            _ => return Err("ERR Lua redis lib command arguments must be strings or integers"),
        };
        bytes += word.len();
        (word.len() <= VALUE_BYTES_MAX && bytes <= REQUEST_BYTES_MAX)
            .then_some(word)
            .ok_or(
                "ERR the command is too large: the limit is 16 MiB per command and 8 MiB per value",
            )
    };
    values.iter().map(word).collect()
}

fn number(value: &Value) -> Option<f64> {
    value
        .as_number()
        .or(value.as_integer().map(|whole| whole as f64))
}

/// `is_resp3`: after `redis.setresp(3)`.
pub(super) fn of_reply(lua: &Lua, reply: Reply, is_resp3: bool) -> Result<Value> {
    let each = |all: Vec<Reply>| all.into_iter().map(move |one| Converted(one, is_resp3));
    match reply {
        Reply::Nil | Reply::NilArray => Ok(if is_resp3 {
            Value::Nil
        } else {
            Value::Boolean(false)
        }),
        Reply::Status(text) => tagged(lua, "ok", &*text),
        Reply::Error(text) => tagged(lua, "err", &*text),
        Reply::Integer(number) => Ok(Value::Number(number as f64)),
        Reply::Boolean(is) => Ok(Value::Boolean(is)),
        Reply::Double(score) if is_resp3 => tagged(lua, "double", score),
        Reply::Double(score) => numbers::score_text(score).into_lua(lua),
        Reply::Bulk(bytes) => lua.create_string(bytes).map(Value::String),
        Reply::Set(all) if is_resp3 => tagged(
            lua,
            "set",
            lua.create_table_from(each(all).map(|one| (one, true)))?,
        ),
        Reply::Map(all) | Reply::Keyed(all) if is_resp3 => {
            let mut all = each(all);
            tagged(
                lua,
                "map",
                lua.create_table_from(std::iter::from_fn(|| all.next().zip(all.next())))?,
            )
        }
        Reply::Pairs(all) if is_resp3 => of_reply(lua, in_pairs(&all), true),
        Reply::Keyed(all) => of_reply(lua, in_pairs(&all), false),
        Reply::Array(all)
        | Reply::Set(all)
        | Reply::Map(all)
        | Reply::Pairs(all)
        | Reply::Push(all) => lua.create_sequence_from(each(all)).map(Value::Table),
    }
}

fn in_pairs(all: &[Reply]) -> Reply {
    Reply::array(all.chunks(2).map(|pair| Reply::Array(pair.to_vec())))
}

/// Made one at a time: the engine lends only so many values at once.
struct Converted(Reply, bool);

impl IntoLua for Converted {
    fn into_lua(self, lua: &Lua) -> Result<Value> {
        of_reply(lua, self.0, self.1)
    }
}

fn tagged(lua: &Lua, tag: &str, value: impl IntoLua) -> Result<Value> {
    lua.create_table_from([(tag, value)]).map(Value::Table)
}

pub(super) fn of_json_text(lua: &Lua, text: &[u8]) -> Result<Value> {
    if text.len() > JSON_BYTES_MAX {
        return Err(mlua::Error::runtime("cjson.decode accepts at most 2 MiB"));
    }
    Decoded(atoll_core::depth::parse(text).map_err(mlua::Error::runtime)?).into_lua(lua)
}

struct Decoded(Json);

impl IntoLua for Decoded {
    fn into_lua(self, lua: &Lua) -> Result<Value> {
        match self.0 {
            Json::Null => Ok(Value::NULL),
            Json::Bool(is) => Ok(Value::Boolean(is)),
            Json::Number(number) => number.as_f64().into_lua(lua),
            Json::String(text) => text.into_lua(lua),
            Json::Array(all) => lua
                .create_sequence_from(all.into_iter().map(Decoded))
                .map(Value::Table),
            Json::Object(all) => lua
                .create_table_from(all.into_iter().map(|(name, one)| (name, Decoded(one))))
                .map(Value::Table),
        }
    }
}

/// Of what a script returns.
pub(super) fn reply(value: &Value, is_resp3: bool) -> Result<Reply> {
    Replying { is_resp3, bytes: 0 }.value(value, 0)
}

struct Replying {
    is_resp3: bool,
    bytes: usize,
}

impl Replying {
    #[allow(
        clippy::cast_possible_truncation,
        reason = "Redis drops a number's fraction"
    )]
    fn value(&mut self, value: &Value, depth: usize) -> Result<Reply> {
        self.bytes +=
            size_of::<Reply>() + value.as_string().map_or(0, |text| text.as_bytes().len());
        if self.bytes > REPLY_BYTES_MAX {
            return Err(mlua::Error::runtime("the reply is over 64 MiB"));
        }
        Ok(match value {
            _ if depth > DEPTH_MAX => Reply::Error("ERR reached lua stack limit".into()),
            Value::Boolean(is) if self.is_resp3 => Reply::Boolean(*is),
            Value::Boolean(true) => Reply::Integer(1),
            Value::String(text) => Bytes::copy_from_slice(&text.as_bytes()).into(),
            Value::Table(table) => self.table(table, depth + 1)?,
            other => number(other)
                .map(|number| Reply::Integer(number as i64))
                .into(),
        })
    }

    fn table(&mut self, table: &Table, depth: usize) -> Result<Reply> {
        for (tag, make) in [("err", Reply::Error as fn(_) -> _), ("ok", Reply::Status)] {
            if let Value::String(text) = table.raw_get(tag)? {
                self.bytes += text.as_bytes().len();
                return Ok(make(text.to_string_lossy().into()));
            }
        }
        if let Some(score) = number(&table.raw_get("double")?) {
            return Ok(Reply::Double(score));
        }
        for (tag, width, make) in [("map", 2, Reply::Map as fn(_) -> _), ("set", 1, Reply::Set)] {
            if let Value::Table(inner) = table.raw_get(tag)? {
                let mut all = Vec::new();
                for pair in inner.pairs::<Value, Value>() {
                    for one in &<[Value; 2]>::from(pair?)[..width] {
                        all.push(self.value(one, depth)?);
                    }
                }
                return Ok(make(all));
            }
        }
        table
            .sequence_values()
            .map(|one| self.value(&one?, depth))
            .collect::<Result<_>>()
            .map(Reply::Array)
    }
}

pub(super) fn first_line(error: &mlua::Error) -> String {
    error
        .to_string()
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned()
}
