//! Any bytes as text, for keys and for JSON. UTF-8 stays as it is; every other byte becomes the private character U+F700 + byte.

use std::borrow::Cow;

use bytes::Bytes;
use serde_json::Value as Json;

use super::Outcome;
use crate::Key;

const FIRST: u32 = 0xF700;
/// Stands for no byte: a key cannot be empty.
const NOTHING: &str = "\u{F77F}";

fn is_escape(letter: char) -> bool {
    ('\u{F77F}'..='\u{F7FF}').contains(&letter)
}

/// The length of [`text`] as a JSON string, without allocating.
#[must_use]
pub fn json_bytes(bytes: &[u8]) -> usize {
    let letter_bytes = |letter: char| -> usize {
        match letter {
            '"' | '\\' | '\n' | '\r' | '\t' | '\u{8}' | '\u{C}' => 2,
            '\0'..' ' => 6,
            _ if is_escape(letter) => 3 * letter.len_utf8(),
            _ => letter.len_utf8(),
        }
    };
    let chunks = bytes.utf8_chunks().map(|chunk| {
        chunk.valid().chars().map(letter_bytes).sum::<usize>() + 3 * chunk.invalid().len()
    });
    2 + chunks.sum::<usize>()
}

/// The text that stands for these bytes.
#[must_use]
pub fn text(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = str::from_utf8(bytes)
        && (text.is_ascii() || !text.contains(is_escape))
    {
        return text.into();
    }
    let escaped = |byte: &u8| char::from_u32(FIRST + u32::from(*byte));
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match is_escape(letter) {
                true => text.extend(letter.to_string().as_bytes().iter().filter_map(escaped)),
                false => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().filter_map(escaped));
    }
    text.into()
}

/// The bytes that a text stands for.
#[must_use]
pub fn bytes(text: &str) -> Bytes {
    let mut bytes = Vec::with_capacity(text.len());
    for letter in text.chars() {
        match is_escape(letter) {
            true => bytes.extend(
                u8::try_from(u32::from(letter) - FIRST)
                    .ok()
                    .filter(|byte| !byte.is_ascii()),
            ),
            false => bytes.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    bytes.into()
}

/// Changes the encoding of every string and member name. `None` if `recode` fails for one.
pub fn convert(json: Json, recode: &dyn Fn(&str) -> Option<String>) -> Option<Json> {
    match json {
        Json::String(text) => recode(&text).map(Json::String),
        Json::Array(all) => all
            .into_iter()
            .map(|one| convert(one, recode))
            .collect::<Option<_>>()
            .map(Json::Array),
        Json::Object(all) => all
            .into_iter()
            .map(|(name, one)| recode(&name).zip(convert(one, recode)))
            .collect::<Option<_>>()
            .map(Json::Object),
        other => Some(other),
    }
}

/// The beginning of a client's word, for a message.
#[must_use]
pub fn quoted(word: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(&word[..word.len().min(128)])
}

/// The key of a name.
///
/// # Errors
/// When it is too long.
pub fn key(name: &Bytes) -> Outcome<Key> {
    let stored = match text(name) {
        Cow::Borrowed("") => NOTHING.into(),
        Cow::Borrowed(_) => name.clone(),
        Cow::Owned(text) => text.into(),
    };
    Key::new(stored).map_err(|_| "ERR key is too large: the limit is 1,024 bytes, and a non-UTF-8 byte counts as three; use a hash of the key".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_comes_back() {
        let all = Vec::from_iter(0..=255);
        for name in [
            b"",
            &all[..],
            "Zoë".as_bytes(),
            NOTHING.as_bytes(),
            "\u{F7FF}".as_bytes(),
            b"\xEF\x9F",
        ] {
            assert_eq!(
                bytes(key(&Bytes::copy_from_slice(name)).unwrap().as_str()),
                name
            );
        }
        assert_eq!(text("Zoë".as_bytes()), "Zoë");
    }
}
