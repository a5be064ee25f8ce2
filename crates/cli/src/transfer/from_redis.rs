//! Imports the keys of a running Redis, each as it is at one instant, with the time that it has left.

use std::collections::HashMap;
use std::time::Duration;

use redis::{Connection, RedisError};
use serde_json::{Value, json};

use atoll_api::http::{BatchItem, MIXED_VALUE_BYTES_MAX, RawJson, mixed_names};
use atoll_api::manifest::{DataType, Moment};
use atoll_client::Client;

use super::import::{Imported, data_type_of};
use super::sending::{Numbered, Sender};
use crate::failure::Failure;
use crate::output;

const ANSWERS_WITHIN: Duration = Duration::from_secs(30);
const PAGE_KEYS: usize = 100;
const BATCH_BYTES: usize = 4 << 20;
/// The largest key that an export can read back.
const KEY_BYTES_MAX: usize = 255 << 20;
/// Of the keys that are left out, so many are named.
const NAMED_MAX: u64 = 20;
/// At most, for each name and value of a stream entry.
const WORD_FRAMING_BYTES: usize = 5;
const UNIT: &str = "key";

/// A key's write, or why it has none.
type Read = Result<BatchItem, String>;
/// A key's elements as JSON, or why they cannot be imported. `None` if the key is gone.
type Content = Result<Option<Value>, String>;

pub(crate) fn is_url(source: &str) -> bool {
    source
        .split_once("://")
        .is_some_and(|(scheme, _)| ["redis", "rediss"].contains(&&*scheme.to_lowercase()))
}

/// Writes all keys that can be written, and fails in the end if there are others.
pub(crate) async fn import(
    client: &Client,
    collection: &str,
    url: &str,
) -> Result<Imported, Failure> {
    if data_type_of(client, collection).await? != DataType::Mixed {
        return Err(Failure::usage(format!(
            "cannot import from Redis: collection {collection} is not of type Mixed; choose a Mixed collection"
        )));
    }
    let mut source = Source::open(url).map_err(|error| failed(&error))?;
    let (sender, mut written, mut left_out) = (
        Sender {
            client,
            unit: UNIT,
            data_type: DataType::Mixed,
            declared: &[],
        },
        0,
        0,
    );
    while let Some(page) = source.next_page().map_err(|error| failed(&error))? {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for read in page {
            let Ok(mut write) = read.inspect_err(|why| {
                if left_out < NAMED_MAX {
                    output::note(why);
                }
            }) else {
                left_out += 1;
                continue;
            };
            let more = write.put.as_ref().map_or(0, |json| json.get().len());
            if bytes > 0 && bytes + more > BATCH_BYTES {
                sender.send(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
            collection.clone_into(&mut write.collection);
            (bytes, written) = (bytes + more, written + 1);
            batch.push(Numbered {
                number: written,
                write,
            });
        }
        if !batch.is_empty() {
            sender.send(batch).await?;
        }
    }
    if left_out > 0 {
        return Err(Failure::new(format!(
            "the import is incomplete: {left_out} skipped, {written} written"
        ))
        .help("recreate the skipped keys from your application"));
    }
    Ok(Imported {
        written,
        skipped: 0,
        passed_over: 0,
        replaced: 0,
        unit: UNIT,
    })
}

/// Without the URL, which may have a password.
fn failed(error: &RedisError) -> Failure {
    Failure::new(format!("cannot read from Redis: {error}")).help("use redis://USER:PASSWORD@HOST:PORT/DATABASE, or rediss:// for TLS; the import is safe to repeat")
}

struct Source {
    redis: Connection,
    cursor: Option<u64>,
}

impl Source {
    fn open(url: &str) -> Result<Source, RedisError> {
        let mut redis = redis::Client::open(url)?.get_connection_with_timeout(ANSWERS_WITHIN)?;
        redis.set_read_timeout(Some(ANSWERS_WITHIN))?;
        if redis::cmd("INFO")
            .arg("cluster")
            .query::<String>(&mut redis)
            .is_ok_and(|info| info.contains("cluster_enabled:1"))
        {
            output::note(
                "This server is one node of a Redis Cluster and has only some of the keys: import from each primary.",
            );
        }
        Ok(Source {
            redis,
            cursor: Some(0),
        })
    }

    fn next_page(&mut self) -> Result<Option<Vec<Read>>, RedisError> {
        let Some(cursor) = self.cursor else {
            return Ok(None);
        };
        let (next, names): (u64, Vec<Vec<u8>>) = redis::cmd("SCAN")
            .arg(cursor)
            .arg("COUNT")
            .arg(PAGE_KEYS)
            .query(&mut self.redis)?;
        self.cursor = Some(next).filter(|next| *next != 0);
        if names.is_empty() {
            return Ok(Some(Vec::new()));
        }
        let (mut kinds, mut contents) = (redis::pipe(), redis::pipe());
        for name in &names {
            kinds.cmd("TYPE").arg(name);
        }
        let kinds: Vec<String> = kinds.query(&mut self.redis)?;
        for (name, kind) in names.iter().zip(&kinds) {
            let (command, arguments): (_, &[&str]) = match &**kind {
                "hash" => ("HGETALL", &[]),
                "set" => ("SMEMBERS", &[]),
                "zset" => ("ZRANGE", &["0", "-1", "WITHSCORES"]),
                "list" => ("LRANGE", &["0", "-1"]),
                "stream" => ("XRANGE", &["-", "+"]),
                _ => ("MGET", &[]),
            };
            contents
                .cmd(command)
                .arg(name)
                .arg(arguments)
                .cmd("PTTL")
                .arg(name);
        }
        let contents: Vec<redis::Value> = contents.query(&mut self.redis)?;
        let mut page = Vec::new();
        for ((name, kind), [content, left_ms]) in
            names.into_iter().zip(kinds).zip(contents.as_chunks().0)
        {
            let content = if kind == "stream" {
                self.stream(&name, content)?
            } else {
                let texts: Vec<Option<Vec<u8>>> = redis::from_redis_value_ref(content)?;
                content_of(&kind, &texts)
            };
            let left_ms: i64 = redis::from_redis_value_ref(left_ms)?;
            let read = content.and_then(|content| write_of(name.clone(), &kind, content, left_ms));
            page.extend(
                read.map_err(|why| format!("Skipped {:?}: {why}.", mixed_names::quoted(&name)))
                    .transpose(),
            );
        }
        Ok(Some(page))
    }

    /// `range` is the reply of `XRANGE`.
    fn stream(&mut self, name: &[u8], range: &redis::Value) -> Result<Content, RedisError> {
        let Some(range) = range.as_sequence() else {
            return Ok(Err("the stream cannot be read".into()));
        };
        let mut entries = Vec::new();
        for entry in range {
            let (id, words): (String, Vec<Option<Vec<u8>>>) = redis::from_redis_value_ref(entry)?;
            if words
                .iter()
                .flatten()
                .map(|word| word.len() + WORD_FRAMING_BYTES)
                .sum::<usize>()
                > MIXED_VALUE_BYTES_MAX
            {
                return Ok(Err("an entry exceeds 8 MiB".into()));
            }
            let fields =
                Value::from_iter(words.iter().flatten().map(|word| mixed_names::text(word)));
            entries.push(json!({ "id": id, "fields": fields }));
        }
        let info: HashMap<String, redis::Value> = match redis::cmd("XINFO")
            .arg("STREAM")
            .arg(name)
            .query(&mut self.redis)
        {
            // The key is gone, or the server lacks the command.
            Err(error) if error.code() == Some("ERR") => HashMap::new(),
            info => info?,
        };
        if matches!(info.get("groups"), Some(redis::Value::Int(1..))) {
            return Ok(Err("consumer groups are not supported".into()));
        }
        let mut stream = json!({ "entries": entries });
        if let Some(id) = info.get("last-generated-id") {
            stream["lastId"] = Value::String(redis::from_redis_value_ref(id)?);
        }
        Ok(Ok(Some(stream)))
    }
}

fn content_of(kind: &str, texts: &[Option<Vec<u8>>]) -> Content {
    if texts
        .iter()
        .flatten()
        .any(|text| text.len() > MIXED_VALUE_BYTES_MAX)
    {
        return Err("a value exceeds 8 MiB".into());
    }
    let texts = Vec::from_iter(texts.iter().flatten().map(|text| mixed_names::text(text)));
    let content = match kind {
        "string" | "none" => json!(texts.first()),
        "set" | "list" => json!(texts),
        "hash" | "zset" => Value::from_iter(
            texts
                .as_chunks()
                .0
                .iter()
                .cloned()
                .map(|[name, value]| (name, value)),
        ),
        other => return Err(format!("type {other:?} is not supported")),
    };
    Ok((!texts.is_empty() && kind != "none").then_some(content))
}

/// `None` for a key that has gone meanwhile.
fn write_of(
    name: Vec<u8>,
    kind: &str,
    content: Option<Value>,
    left_ms: i64,
) -> Result<Option<BatchItem>, String> {
    const GONE: i64 = -2;
    let Some(content) = content.filter(|_| left_ms != GONE) else {
        return Ok(None);
    };
    let json = RawJson::try_from(&json!({ kind: content }))
        .ok()
        .filter(|json| json.get().len() <= KEY_BYTES_MAX);
    let mut write = BatchItem::default();
    write.key = mixed_names::key(&name.into())
        .map_err(|_| "the key name exceeds 1,024 bytes")?
        .to_string();
    write.put = Some(json.ok_or("the content exceeds 255 MiB as JSON")?);
    let now_ms = jiff::Timestamp::now().as_millisecond().unsigned_abs();
    write.expires_at = u64::try_from(left_ms)
        .ok()
        .map(|left| Moment::from_millis(now_ms + left));
    Ok(Some(write))
}
