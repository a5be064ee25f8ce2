//! The name of a field, such as `address.city`.

use std::fmt;

use serde_json::Value as Json;

use crate::Result;
use crate::error::Error;

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Path(pub(crate) Vec<String>);

impl Path {
    /// A backslash takes the next character as it is.
    pub(crate) fn parse(dotted: &str) -> Result<Path> {
        let (mut names, mut name, mut characters) = (Vec::new(), String::new(), dotted.chars());
        while let Some(character) = characters.next() {
            match character {
                '.' => names.push(std::mem::take(&mut name)),
                '\\' => name.extend(characters.next()),
                other => name.push(other),
            }
        }
        names.push(name);
        if names.iter().any(String::is_empty) {
            return Err(Error::new(
                400,
                "invalid_field_name",
                format!("Invalid field name: {dotted:.100}"),
            ));
        }
        Ok(Path(names))
    }

    pub(crate) fn id() -> Path {
        Path(vec!["_id".into()])
    }

    pub(crate) fn is_id(&self) -> bool {
        self.0 == ["_id"]
    }

    pub(crate) fn value<'a>(&self, document: &'a Json) -> Option<&'a Json> {
        self.follow(document).ok()
    }

    /// Where it ends early: the value that has no such member or element.
    pub(crate) fn follow<'a>(&self, document: &'a Json) -> Result<&'a Json, &'a Json> {
        self.0.iter().try_fold(document, |value, name| {
            let element = || value.get(name.parse::<usize>().ok()?);
            value.get(name).or_else(element).ok_or(value)
        })
    }
}

impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let escaped = |name: &String| {
            let name = name.replace('\\', r"\\").replace('.', r"\.");
            if name.starts_with('$') {
                format!(r"\{name}")
            } else {
                name
            }
        };
        f.write_str(&Vec::from_iter(self.0.iter().map(escaped)).join("."))
    }
}
