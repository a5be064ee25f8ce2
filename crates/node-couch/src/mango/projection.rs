//! Parses documents for a query, within the node's memory budget.
//!
//! Parsed JSON can be a hundred times as large as its text, so a large document is first reduced to the fields that the query names.

use serde_json::Value as Json;

use atoll_core::lenient;
use atoll_node_data::memory::{Pool, Reservation};
use atoll_node_data::{Data, DataError};
use atoll_node_http::depth;

use super::Path;
use crate::{Result, json};

/// A text up to this size is parsed whole.
const SHORT_BYTES: usize = 8 << 10;
/// Less memory than this is not reserved.
const UNCOUNTED_BYTES: usize = 1 << 20;
/// This many paths cost about as much as parsing a text, because each path can name the same large value.
const PATHS_PER_PASS: usize = 16;

/// Documents, and the memory to parse one of them at a time.
pub(crate) struct Projection {
    /// Each text, and its reduced form if it is long.
    documents: Vec<(String, Option<String>)>,
    /// How much text the evaluation can process.
    work_bytes: usize,
    memory: Reservation,
}

impl Projection {
    /// Each text is kept whole and in its reduced form.
    pub(crate) const TEXT_COPIES: usize = 2;

    /// Waits for the memory to evaluate `paths` in each text. The caller has reserved [`Projection::TEXT_COPIES`] of the texts.
    pub(crate) async fn of(
        data: &Data,
        texts: Vec<String>,
        paths: Vec<&Path>,
    ) -> Result<Projection> {
        let bytes: usize = texts.iter().map(String::len).sum();
        let repeated_bytes: usize = bytes.saturating_mul(paths.len() / PATHS_PER_PASS);
        let (documents, tree_bytes) = data.work().run_sized(bytes, || {
            let mut paths = Vec::from_iter(paths.iter().map(|path| path.0.as_slice()));
            if bytes > SHORT_BYTES {
                paths.sort_unstable();
            }
            let (mut documents, mut tree_bytes) = (Vec::new(), 0_usize);
            for text in texts {
                let reduced = (text.len() > SHORT_BYTES).then(|| reduce(&text, &paths, 0));
                if let Some(reduced) = &reduced {
                    tree_bytes = tree_bytes.max(depth::tree_bytes(reduced.as_bytes()));
                }
                documents.push((text, reduced));
            }
            (documents, tree_bytes.saturating_sub(UNCOUNTED_BYTES))
        });
        // Long evaluations take turns, so that they do not starve other threads.
        let turn_bytes: usize = (repeated_bytes.saturating_sub(UNCOUNTED_BYTES))
            .min(data.memory().capacity(Pool::Reads) / 4);
        let reserved_bytes: usize = tree_bytes.max(turn_bytes);
        let tree = data.memory().admit(Pool::Reads, reserved_bytes).await;
        Ok(Projection {
            documents,
            work_bytes: bytes.saturating_add(repeated_bytes),
            memory: tree.map_err(DataError::from)?,
        })
    }

    pub(crate) fn reserved_bytes(&self) -> usize {
        self.memory.bytes()
    }

    /// Calls `visit` in order with each document's whole text and its parsed fields.
    pub(crate) fn map<T>(
        self,
        data: &Data,
        mut visit: impl FnMut(String, Option<Json>) -> T,
    ) -> Vec<T> {
        let visited = self.documents.into_iter().map(|(text, reduced)| {
            let json = lenient::parse(reduced.as_ref().unwrap_or(&text).as_bytes());
            visit(text, json)
        });
        data.work().run_sized(self.work_bytes, || visited.collect())
    }
}

/// Removes the members of objects that none of `paths` leads to or through.
///
/// The paths are sorted, and their first `level` names lead to `text`.
fn reduce(text: &str, paths: &[&[String]], level: usize) -> String {
    if text.len() <= SHORT_BYTES || paths.first().is_some_and(|path| path.len() == level) {
        return text.to_owned();
    }
    let mut kept = Vec::new();
    let visited = json::members(text, "Document", |name, value| {
        let rest = &paths[paths.partition_point(|path| path[level].as_str() < name)..];
        let below = &rest[..rest.partition_point(|path| path[level] == name)];
        if !below.is_empty() {
            kept.push(format!(
                "{}:{}",
                Json::from(name),
                reduce(value, below, level + 1)
            ));
        }
        Ok(())
    });
    match visited {
        Ok(()) => format!("{{{}}}", kept.join(",")),
        // It is not an object.
        Err(_) => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_named_fields_of_a_large_document_remain() {
        let long = vec![0; SHORT_BYTES];
        let text = json!({"a": {"b": 1, "c": long}, "d": long, "e": 2}).to_string();
        let reduced = |names: &[&str]| {
            let path = Vec::from_iter(names.iter().copied().map(String::from));
            reduce(&text, &[path.as_slice()], 0)
        };
        assert_eq!(reduced(&["a", "b"]), r#"{"a":{"b":1}}"#);
        assert_eq!(reduced(&["a", "absent"]), r#"{"a":{}}"#);
        assert_eq!(reduced(&["d", "7"]), json!({"d": long}).to_string());
        assert_eq!(reduced(&[]), text);
    }
}
