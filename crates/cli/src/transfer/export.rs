//! Export: page after page, to a file that is called `.part` until it is whole.

use std::ffi::OsString;
use std::fs::{File, OpenOptions};
use std::io::{BufRead as _, BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use atoll_api::http::{KeyItem, ListPage, ListQuery, RawJson, Reason};
use atoll_api::manifest::DataType;
use atoll_client::{Client, ReadOptions};

use super::checkpoint::{Checkpoint, Exporting};
use super::form::Form;
use super::leaves::Database;
use super::{drops, texts};
use crate::failure::Failure;
use crate::output;
use crate::progress;

/// What to export, and where to.
#[derive(Clone, Debug)]
pub(crate) struct Export {
    pub(crate) collection: String,
    /// Absent: standard output.
    pub(crate) file: Option<PathBuf>,
    pub(crate) prefix: Option<String>,
    /// The first key.
    pub(crate) start: Option<String>,
    pub(crate) page_keys: usize,
    /// Also Documents that are soft-deleted.
    pub(crate) with_deleted: bool,
}

/// What an export did.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Exported {
    /// Keys that an earlier export had written.
    pub(crate) kept: u64,
    /// Keys written now.
    pub(crate) written: u64,
    /// Keys of all these that hold several siblings and no value.
    pub(crate) unresolved: u64,
}

impl Export {
    /// Writes every key in order.
    pub(crate) async fn run(&self, client: &Client) -> Result<Exported, Failure> {
        // A collection that is not known is refused by the node.
        let collections = client.status().await?.collections;
        let collection = collections.iter().find(|one| one.name == self.collection);
        // The client omits a collection whose type it does not know.
        let mut unknown = client.unknown_values().into_iter();
        if collection.is_none()
            && let Some(unknown) = unknown.find(|one| one.enum_name == "DataType")
        {
            return Err(Failure::new(format!(
                "cannot export {:?}: the collection does not exist, or has the type {:?}, which this CLI does not know",
                self.collection, unknown.value
            ))
            .help("check the collection name, or upgrade the CLI"));
        }
        let data_type = collection.map(|one| one.data_type);
        let form = self.file.as_deref().map(Form::of).unwrap_or_default();
        if let Some(data_type @ (DataType::Revisions | DataType::Text)) = data_type
            && form.separator.is_some()
        {
            let fault = format!(
                "cannot export a collection of type {} as CSV or TSV",
                data_type.name()
            );
            return Err(Failure::usage(fault).help("use a file name that ends in .ndjson"));
        }
        if self.with_deleted && form.separator.is_some() {
            let fault = "cannot use --deleted with CSV or TSV: these formats cannot mark Documents as soft-deleted";
            return Err(Failure::usage(fault).help("use a file name that ends in .ndjson"));
        }
        let drops_before = drops::list(client, &self.collection).await?;
        let mut sink = match &self.file {
            Some(path) => Sink::open(
                path,
                &self
                    .source(client, drops_before.as_deref().unwrap_or_default())
                    .await?,
            )?,
            None => Sink::default(),
        };
        let rules = collection.and_then(|one| one.rules.as_ref());
        sink.says_never = rules.is_some_and(|rules| rules.definition.expires_after.is_some());
        let bar = progress::open_ended();
        bar.set_message(format!("exporting {}", self.collection));
        bar.set_position(sink.kept);
        let (mut written, resume_at) = (0, sink.resume_at());
        let mut write = |items: &[KeyItem], deleted: &[String]| {
            written += items.len() as u64;
            bar.set_position(sink.kept + written);
            sink.write(items, deleted)
        };
        match data_type {
            Some(DataType::Revisions) => {
                self.databases(client, resume_at, |items| write(items, &[]))
                    .await?;
            }
            data_type => {
                self.keys(client, data_type == Some(DataType::Text), resume_at, write)
                    .await?;
            }
        }
        bar.finish_and_clear();
        drops::check_none_since(client, &self.collection, drops_before.as_deref()).await?;
        let (kept, unresolved) = (sink.kept, sink.unresolved);
        if let Some(path) = &self.file {
            sink.finish(path)?;
        }
        Ok(Exported {
            kept,
            written,
            unresolved,
        })
    }

    async fn keys(
        &self,
        client: &Client,
        are_texts: bool,
        resume_at: Option<String>,
        mut write: impl FnMut(&[KeyItem], &[String]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut query = ListQuery::default();
        (query.prefix, query.limit) = (self.prefix.clone(), Some(self.page_keys));
        query.start = resume_at.or_else(|| self.start.clone());
        (query.values, query.deleted) = (!are_texts, self.with_deleted);
        loop {
            let listed = client
                .list(&self.collection, &query, &ReadOptions::default())
                .await;
            let ListPage {
                items,
                deleted,
                next,
                ..
            } = match listed {
                Err(error) if query.values && error.reason() == Some(Reason::TooLarge) => {
                    query.start =
                        Box::pin(self.key_by_key(client, query.clone(), &mut write)).await?;
                    if query.start.is_none() {
                        return Ok(());
                    }
                    continue;
                }
                listed => listed?,
            };
            if are_texts {
                for item in items {
                    write(
                        texts::read(client, &self.collection, item.key)
                            .await?
                            .as_slice(),
                        &[],
                    )?;
                }
            } else {
                write(&items, &deleted)?;
            }
            if next.is_none() {
                return Ok(());
            }
            query.start = next;
        }
    }

    /// Writes a page that exceeds the node's memory, without loading its deleted keys. Returns the start of the next page.
    async fn key_by_key(
        &self,
        client: &Client,
        mut query: ListQuery,
        write: &mut impl FnMut(&[KeyItem], &[String]) -> Result<(), Failure>,
    ) -> Result<Option<String>, Failure> {
        let options = ReadOptions::default();
        query.values = false;
        let names: ListPage = client.list(&self.collection, &query, &options).await?;
        query.values = true;
        for KeyItem { key, .. } in names.items {
            (query.start, query.end) = (Some(key.clone()), Some(format!("{key}\0")));
            let listed = client.list(&self.collection, &query, &options).await;
            let page: ListPage = listed.map_err(|error| {
                Failure::from(error).during(format!("cannot export the key {key:?}"))
            })?;
            write(&page.items, &page.deleted)?;
        }
        Ok(names.next)
    }

    /// Documents come in the order of their changes, so a database that was interrupted is written again.
    async fn databases(
        &self,
        client: &Client,
        resume_at: Option<String>,
        mut write: impl FnMut(&[KeyItem]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let (prefix, start) = (
            self.prefix.as_deref().unwrap_or_default(),
            self.start.as_deref().unwrap_or_default(),
        );
        let first = resume_at.as_deref().unwrap_or(start);
        for name in client
            .couch::<Vec<String>>(&[&self.collection, "_all_dbs"], &[], None)
            .await?
        {
            let key = format!("{name}:");
            if !(key.starts_with(prefix) || prefix.starts_with(&key))
                || (*key < *first && !first.starts_with(&key))
            {
                continue;
            }
            let value = RawJson::from_text("{}").ok();
            write(&[KeyItem {
                key,
                value,
                ..KeyItem::default()
            }])?;
            let mut database = Database::new(client, &self.collection, &name);
            while database
                .next(
                    self.page_keys,
                    |key| key.starts_with(prefix) && key >= start,
                    &mut |item| write(&[item]),
                )
                .await?
            {}
        }
        Ok(())
    }

    async fn source(&self, client: &Client, drops: &[String]) -> Result<Exporting, Failure> {
        Ok(Exporting {
            store: client.members().await?.store,
            collection: self.collection.clone(),
            prefix: self.prefix.clone(),
            start: self.start.clone(),
            with_deleted: self.with_deleted,
            drops: drops.to_vec(),
        })
    }
}

/// Where lines go.
#[derive(Default)]
struct Sink {
    /// Whether a key that stays has to say so, as its collection has a default expiry.
    says_never: bool,
    part: Option<(PathBuf, BufWriter<File>)>,
    kept: u64,
    unresolved: u64,
    last_key: Option<String>,
}

impl Sink {
    /// Opens the `.part` beside `path`, cut after its last whole line; one of another `source` begins anew.
    fn open(path: &Path, source: &Exporting) -> Result<Self, Failure> {
        let part = part_of(path);
        let unusable = |error: std::io::Error| {
            Failure::new(format!("cannot write {}: {error}", part.display()))
        };
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .read(true)
            .append(true)
            .open(&part)
            .map_err(unusable)?;
        let checkpoint = Checkpoint::beside(&part);
        if checkpoint.read().map_err(unusable)?.as_ref() != Some(source) {
            if file.metadata().map_err(unusable)?.len() > 0 {
                output::note(&format!(
                    "{} belongs to another export, or predates a drop: starting over.",
                    part.display()
                ));
            }
            file.set_len(0).map_err(unusable)?;
            checkpoint.write(source).map_err(unusable)?;
        }
        let (mut whole_bytes, mut kept, mut unresolved, mut last_key) = (0, 0, 0, None);
        let mut reader = BufReader::new(&file);
        let mut line = Vec::new();
        while reader.read_until(b'\n', &mut line).map_err(unusable)? > 0 {
            let item = line
                .ends_with(b"\n")
                .then(|| serde_json::from_slice::<KeyItem>(&line));
            let Some(Ok(item)) = item else { break };
            whole_bytes += line.len() as u64;
            kept += 1;
            unresolved += u64::from(is_unresolved(&item));
            last_key = Some(item.key);
            line.clear();
        }
        file.set_len(whole_bytes).map_err(unusable)?;
        Ok(Sink {
            says_never: false,
            part: Some((part, BufWriter::new(file))),
            kept,
            unresolved,
            last_key,
        })
    }

    /// The first key after the last one written.
    fn resume_at(&self) -> Option<String> {
        self.last_key.as_ref().map(|key| format!("{key}\0"))
    }

    fn write(&mut self, items: &[KeyItem], deleted: &[String]) -> Result<(), Failure> {
        let mut lines = Vec::new();
        for item in items {
            self.unresolved += u64::from(is_unresolved(item));
            let begin = lines.len();
            serde_json::to_writer(&mut lines, item)
                .map_err(|error| Failure::new(error.to_string()))?;
            // Values are passed on as they were written; JSON has line breaks between its words only.
            for byte in &mut lines[begin..] {
                if matches!(byte, b'\n' | b'\r') {
                    *byte = b' ';
                }
            }
            lines.pop();
            if self.says_never && item.expires_at.is_none() {
                lines.extend_from_slice(br#","expiresAfter":"never""#);
            }
            if deleted.binary_search(&item.key).is_ok() {
                lines.extend_from_slice(br#","deleted":true"#);
            }
            lines.extend_from_slice(b"}\n");
        }
        match &mut self.part {
            Some((_, file)) => {
                file.write_all(&lines)?;
                file.flush()?;
            }
            None => output::bytes(&lines),
        }
        Ok(())
    }

    fn finish(self, path: &Path) -> Result<(), Failure> {
        if let Some((part, file)) = self.part {
            let file = file
                .into_inner()
                .map_err(|error| Failure::new(error.to_string()))?;
            file.sync_all()?;
            Form::of(path).make(&part, path)?;
            Checkpoint::beside(&part).remove()?;
        }
        Ok(())
    }
}

fn part_of(path: &Path) -> PathBuf {
    let mut name = path.file_name().map_or_else(OsString::new, OsString::from);
    name.push(".part");
    path.with_file_name(name)
}

/// Whether nobody chose among its siblings.
fn is_unresolved(item: &KeyItem) -> bool {
    item.value.is_none() && item.value_base64.is_none() && item.siblings.is_some()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::fs;

    use super::*;

    fn source(collection: &str) -> Exporting {
        Exporting {
            store: "aa".to_owned(),
            collection: collection.to_owned(),
            prefix: None,
            start: None,
            with_deleted: false,
            drops: Vec::new(),
        }
    }

    fn item(text: &str) -> KeyItem {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn a_torn_line_is_cut_off_and_the_rest_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("all.ndjson");
        let mut sink = Sink::open(&path, &source("pages")).unwrap();
        let items = [r#"{"key":"a","value":1}"#, r#"{"key":"b","value":2}"#];
        sink.write(&items.map(item), &[]).unwrap();
        drop(sink);
        let part = part_of(&path);
        let torn = fs::read_to_string(&part).unwrap() + "{\"key\":\"c\",\"val";
        fs::write(&part, torn).unwrap();
        let mut sink = Sink::open(&path, &source("pages")).unwrap();
        assert_eq!((sink.kept, sink.resume_at().as_deref()), (2, Some("b\0")));
        sink.write(&[item(r#"{"key":"c","value":3}"#)], &[])
            .unwrap();
        sink.finish(&path).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(
            text,
            "{\"key\":\"a\",\"value\":1}\n{\"key\":\"b\",\"value\":2}\n{\"key\":\"c\",\"value\":3}\n"
        );
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    /// Caught: a file that began with the keys of another collection.
    #[test]
    fn what_another_export_left_is_thrown_away() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("all.ndjson");
        let mut sink = Sink::open(&path, &source("pages")).unwrap();
        sink.write(&[item(r#"{"key":"z","value":1}"#)], &[])
            .unwrap();
        drop(sink);
        let sink = Sink::open(&path, &source("votes")).unwrap();
        assert_eq!((sink.kept, sink.resume_at()), (0, None));
        sink.finish(&path).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "");
    }

    /// Caught: a value that was put as `jq` prints it, and took several lines.
    #[test]
    fn a_key_takes_one_line_however_its_value_was_written() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("all.ndjson");
        let mut sink = Sink::open(&path, &source("pages")).unwrap();
        let pretty = "{\"key\":\"a\",\"value\":{\r\n  \"text\": \"one\\ntwo\"\n}}";
        sink.write(&[item(pretty)], &[]).unwrap();
        sink.finish(&path).unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(text.lines().count(), 1, "{text}");
        let again: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(again["value"]["text"], "one\ntwo");
    }
}
