//! JSON that is taken apart one level at a time, so that values keep their text and cost no memory.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer as _, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use atoll_core::lenient;

use super::Result;
use super::error::Error;

/// Of a document, and of a query.
pub(super) const DEPTH_MAX: usize = 66;
/// Of documents in a request, and of ancestors of one.
const ELEMENTS_MAX: usize = 20_000;

#[derive(serde::Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

/// A name with half of a surrogate pair.
fn repaired(name: &str) -> Cow<'static, str> {
    let name = lenient::parse(name.as_bytes()).unwrap_or_default();
    name.as_str().unwrap_or_default().to_owned().into()
}

/// Hands on members, and elements without a name, until it is told to stop.
struct Each<F>(F);

impl<'a, F: FnMut(&str, &'a str) -> bool> Visitor<'a> for Each<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or array")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some((name, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            let name = serde_json::from_str(name.get())
                .map_or_else(|_| repaired(name.get()), |Name(name)| name);
            self.0(&name, value.get())
                .then_some(())
                .ok_or_else(|| A::Error::custom("stopped"))?;
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'a>>(mut self, mut seq: A) -> Result<(), A::Error> {
        while let Some(value) = seq.next_element::<&RawValue>()? {
            self.0("", value.get())
                .then_some(())
                .ok_or_else(|| A::Error::custom("stopped"))?;
        }
        Ok(())
    }
}

fn each<'a>(text: &'a str, mut visit: impl FnMut(&str, &'a str) -> Result<()>) -> Result<()> {
    let (mut parser, mut visited) = (serde_json::Deserializer::from_str(text), Ok(()));
    let parsed = parser.deserialize_any(Each(|name: &str, value| {
        visited = visit(name, value);
        visited.is_ok()
    }));
    visited?;
    Ok(parsed.and_then(|()| parser.end())?)
}

/// Shows the name and the text of each member. `what` names the object for people.
pub(super) fn members<'a>(
    text: &'a str,
    what: &str,
    visit: impl FnMut(&str, &'a str) -> Result<()>,
) -> Result<()> {
    if !text.trim_start().starts_with('{') {
        return Err(Error::bad_request(format!("{what} must be a JSON object")));
    }
    each(text, visit)
}

/// The text of each element.
pub(super) fn elements<'a>(text: &'a str, what: &str) -> Result<Vec<&'a str>> {
    if !text.starts_with('[') {
        return Err(Error::bad_request(format!("{what} must be an array.")));
    }
    let mut all = Vec::new();
    each(text, |_, element| {
        all.push(element);
        (all.len() <= ELEMENTS_MAX).then_some(()).ok_or_else(|| {
            Error::too_large(format!(
                "{what} has more than {ELEMENTS_MAX} elements; send fewer"
            ))
        })
    })?;
    Ok(all)
}

/// Appends a value without its white space: feeds have one document a line.
pub(super) fn compact(out: &mut Vec<u8>, text: &str) {
    if !text.starts_with(['{', '[']) {
        return out.extend_from_slice(text.as_bytes());
    }
    let (mut is_quoted, mut is_escaped) = (false, false);
    out.extend(text.bytes().filter(|&byte| {
        is_quoted ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_quoted || !byte.is_ascii_whitespace()
    }));
}
