//! JSON's nesting and parsed size, measured before anything is parsed, and without recursion.
//!
//! A [`serde_json::Value`] parses the string of a member named [`EMBEDDING`] as JSON, with a new depth limit. Such strings count too.

use std::borrow::Cow;

use serde::de::{DeserializeOwned, Error as _};

/// The size of a [`serde_json::Value`]. Allowances depend on this number, so it is the same in every build.
const VALUE_BYTES: usize = 72;
/// What an element of a Mixed key takes until it is a write.
const ELEMENT_BYTES: usize = 512;
/// The deepest elements are the entries of an appended stream.
const ELEMENT_DEPTH_MAX: usize = 4;
pub(crate) const EMBEDDING: &str = "$serde_json::private::RawValue";
/// The levels that an embedded text adds. The parser keeps a copy of each enclosing text, so only a few may nest.
const EMBEDDING_DEPTH: usize = 32;
/// Far beyond the limit of requests, and small enough for any thread's stack.
const PARSED_DEPTH_MAX: usize = 512;

/// Like [`serde_json::from_slice`], for untrusted text and a type that contains a [`serde_json::Value`].
///
/// # Errors
/// Also if embedded texts would overflow the stack.
pub fn parse<T: DeserializeOwned>(json: &[u8]) -> serde_json::Result<T> {
    // An embedded text cannot embed another without escapes.
    if json.contains(&b'\\')
        && any_mark(json, |mark| {
            mark.is_embedded && mark.depth > PARSED_DEPTH_MAX
        })
    {
        return Err(serde_json::Error::custom("recursion limit exceeded"));
    }
    serde_json::from_slice(json)
}

/// Whether objects and lists are nested deeper than `depth_max`.
pub fn is_deeper_than(depth_max: usize, json: &[u8]) -> bool {
    // Without a limit, nothing would stop the scan of embedded texts.
    depth_max < usize::MAX && any_mark(json, |mark| mark.depth > depth_max)
}

/// Estimates the memory of a text when it is parsed into a [`serde_json::Value`].
pub fn tree_bytes(json: &[u8]) -> usize {
    parsed_bytes(json, VALUE_BYTES, VALUE_BYTES)
}

/// The number of values for which the parsed text has room.
pub(crate) fn tree_values(json: &[u8]) -> usize {
    (tree_bytes(json) - json.len()) / VALUE_BYTES
}

/// Estimates the memory to parse a Mixed key's PUT or append, and to turn its elements into writes.
pub fn elements_bytes(json: &[u8]) -> usize {
    parsed_bytes(json, ELEMENT_BYTES, 2 * VALUE_BYTES)
}

fn parsed_bytes(json: &[u8], element_bytes: usize, nested_bytes: usize) -> usize {
    let mut total: usize = json.len();
    any_mark(json, |mark| {
        total += match mark.byte {
            b',' if mark.depth <= ELEMENT_DEPTH_MAX => element_bytes,
            b',' => nested_bytes,
            b':' => VALUE_BYTES,
            // The smallest allocation has room for four values.
            _ => 4 * VALUE_BYTES,
        };
        mark.is_embedded && mark.depth > PARSED_DEPTH_MAX
    });
    total
}

/// An opening bracket or a separator.
struct Mark {
    byte: u8,
    depth: usize,
    is_embedded: bool,
}

fn any_mark(json: &[u8], mut test: impl FnMut(Mark) -> bool) -> bool {
    let (mut first, mut embedded) = (Some((Cow::Borrowed(json), 0_usize)), Vec::new());
    while let Some((text, outer)) = first.take().or_else(|| embedded.pop()) {
        let (mut bytes, mut depth, is_embedded) = (text.iter(), outer, outer > 0);
        let (mut string, mut name): (&[u8], &[u8]) = (&[], &[]);
        while let Some(&byte) = bytes.next() {
            match byte {
                b'"' => {
                    let start: usize = text.len() - bytes.len() - 1;
                    skip_string(&mut bytes);
                    string = &text[start..text.len() - bytes.len()];
                    if is_embedding(std::mem::take(&mut name))
                        && let Ok(inner) =
                            serde_json::from_slice::<String>(&crate::lenient::repaired(string))
                    {
                        embedded.push((Cow::Owned(inner.into_bytes()), depth + EMBEDDING_DEPTH));
                    }
                }
                b'{' | b'[' | b',' | b':' => {
                    depth += usize::from(matches!(byte, b'{' | b'['));
                    name = if byte == b':' { string } else { &[] };
                    if test(Mark {
                        byte,
                        depth,
                        is_embedded,
                    }) {
                        return true;
                    }
                }
                b'}' | b']' => depth = depth.saturating_sub(1).max(outer),
                _ => {}
            }
        }
    }
    false
}

/// `name` has its quotes, and may have escapes.
fn is_embedding(name: &[u8]) -> bool {
    name.len() > EMBEDDING.len()
        && matches!(name[1], b'$' | b'\\')
        && serde_json::from_slice::<String>(name).is_ok_and(|name| name == EMBEDDING)
}

fn skip_string(bytes: &mut std::slice::Iter<'_, u8>) {
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => return,
            b'\\' => {
                bytes.next();
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_values_cost_more_than_text_of_the_same_length() {
        assert_eq!(tree_bytes(br#""0,0,[""#), 7);
        assert!(tree_bytes(b"[0,0,0]") > 3 * size_of::<serde_json::Value>());
    }

    #[test]
    fn embedded_texts_count_and_cannot_overflow_the_stack() {
        let embed = |text: String, name: &str, depth: usize| {
            let escaped = text.replace('\\', r"\u005c").replace('"', r"\u0022");
            format!(
                r#"{}{{"{name}" : "{escaped}"}}{}"#,
                "[".repeat(depth),
                "]".repeat(depth)
            )
        };
        for name in [EMBEDDING, r"\u0024serde_json::private::RawValue"] {
            let deep = (0..200).fold("1".to_owned(), |text, _| embed(text, name, 120));
            let deep = embed(deep, name, 0);
            assert!(is_deeper_than(64, deep.as_bytes()));
            assert!(parse::<serde_json::Value>(deep.as_bytes()).is_err());
            let plain = embed(deep, "other", 0);
            assert!(!is_deeper_than(1, plain.as_bytes()));
            assert!(parse::<serde_json::Value>(plain.as_bytes()).is_ok());

            let list = format!("{:?}", [0; 100]);
            let shallow = embed(list.clone(), name, 0);
            assert!(!is_deeper_than(64, shallow.as_bytes()));
            assert!(tree_bytes(shallow.as_bytes()) > tree_bytes(list.as_bytes()));
            let half_pair = format!(r#"{{"{name}": "[\"\ud83d\",{list}]"}}"#);
            assert!(tree_bytes(half_pair.as_bytes()) > tree_bytes(list.as_bytes()));
        }
    }

    #[test]
    fn nesting_is_counted_outside_strings_only() {
        for (json, depth) in [
            ("1", 0),
            ("{}", 1),
            (r#"{"a":[1,{"b":2}],"c":[]}"#, 3),
            (r#"["[[[[", "\"[[[", "\\"]"#, 1),
            ("", 0),
        ] {
            assert!(!is_deeper_than(depth, json.as_bytes()), "{json}");
            assert!(
                depth == 0 || is_deeper_than(depth - 1, json.as_bytes()),
                "{json}"
            );
        }
        let deep = "[".repeat(1_000_000);
        assert!(is_deeper_than(64, deep.as_bytes()));
    }
}
