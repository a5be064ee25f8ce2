//! `atoll put`: sets a Register or a whole Document.

use std::path::PathBuf;

use atoll_api::http::media_type;
use clap::Args;

use super::conditions::{self, ExpiryArguments, WriteArguments};
use crate::failure::Failure;
use crate::input;
use crate::target::TargetArguments;

const TEXT: &str = "text/plain; charset=utf-8";

#[derive(Args, Debug)]
pub(crate) struct PutCommand {
    /// Collection name
    collection: String,
    /// Key to write
    key: String,
    #[command(flatten)]
    value: ValueArguments,
    #[command(flatten)]
    write: WriteArguments,
    #[command(flatten)]
    expiry: ExpiryArguments,
}

#[derive(Args, Debug)]
pub(super) struct ValueArguments {
    /// Value, parsed as JSON if valid and as text otherwise
    #[arg(required_unless_present = "file", conflicts_with = "file")]
    value: Option<String>,
    /// Read the value from a file, or from standard input with -. Valid JSON is stored as JSON, even in UTF-16 or with
    /// a byte-order mark; other content is stored unchanged
    #[arg(short, long, value_name = "PATH")]
    file: Option<PathBuf>,
    /// Media type of the value
    #[arg(long, value_name = "MEDIA-TYPE")]
    media_type: Option<String>,
}

impl ValueArguments {
    /// Its media type and bytes.
    pub(super) fn read(&self) -> Result<(String, Vec<u8>), Failure> {
        let bytes = match (&self.value, &self.file) {
            (Some(value), _) => value.clone().into_bytes(),
            (None, Some(file)) => input::bytes(file)?,
            (None, None) => {
                return Err(Failure::usage("no value specified: pass a value or --file"));
            }
        };
        Ok(taken(self.media_type.clone(), bytes))
    }
}

impl PutCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let (media_type, bytes) = self.value.read()?;
        let client = self.write.conditional(self.expiry.client(target).await?);
        let receipt = client
            .put(
                &self.collection,
                &self.key,
                &media_type,
                bytes,
                &self.write.options(),
            )
            .await?;
        conditions::show_receipt(target, &receipt)
    }
}

/// What a value is, and its bytes: JSON as UTF-8 without a mark, anything else as it came.
fn taken(media_type: Option<String>, bytes: Vec<u8>) -> (String, Vec<u8>) {
    let is_said = |said: &String| said.split(';').next().map(str::trim) == Some(media_type::JSON);
    if media_type.as_ref().is_none_or(is_said)
        && let Some(json) = json(&bytes)
    {
        return (
            media_type.unwrap_or_else(|| media_type::JSON.to_owned()),
            json.into_bytes(),
        );
    }
    let guessed = || match std::str::from_utf8(&bytes) {
        Ok(_) => TEXT,
        Err(_) => media_type::BYTES,
    };
    (media_type.unwrap_or_else(|| guessed().to_owned()), bytes)
}

fn json(bytes: &[u8]) -> Option<String> {
    let text = input::decoded(bytes).ok()?;
    let is_json = serde_json::from_str::<serde::de::IgnoredAny>(&text).is_ok();
    is_json.then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(bytes: &[u8], media_type: &str, kept: &[u8]) {
        let expected = (media_type.to_owned(), kept.to_vec());
        assert_eq!(taken(None, bytes.to_vec()), expected);
    }

    #[test]
    fn what_reads_as_json_is_json() {
        for json in ["1", "\"a\"", "{\"a\":[1]}", "null", " true "] {
            check(json.as_bytes(), media_type::JSON, json.as_bytes());
        }
        check(b"Hello, world", TEXT, b"Hello, world");
        check(&[0xff, 0], media_type::BYTES, &[0xff, 0]);
    }

    /// Caught: a JSON file with a mark, which was stored as text.
    #[test]
    fn json_is_kept_without_its_mark_and_anything_else_as_it_came() {
        check(b"\xef\xbb\xbf{\"a\":1}", media_type::JSON, b"{\"a\":1}");
        check(b"\xff\xfe7\0", media_type::JSON, b"7");
        check(b"\xef\xbb\xbfHello", TEXT, b"\xef\xbb\xbfHello");
        let said = Some("application/json; charset=utf-8".to_owned());
        let (media_type, bytes) = taken(said.clone(), b"\xef\xbb\xbf1".to_vec());
        assert_eq!((Some(media_type), bytes), (said, b"1".to_vec()));
    }
}
