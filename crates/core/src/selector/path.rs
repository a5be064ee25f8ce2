//! The name of a field, such as `address.city`.

use std::fmt;

use serde_json::Value as Json;

use super::SelectorError;

/// The names from the root down.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FieldPath(pub Vec<String>);

impl FieldPath {
    /// A backslash takes the next character as it is.
    pub fn parse(dotted: &str) -> Result<FieldPath, SelectorError> {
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
            return Err(SelectorError::FieldName(dotted.into()));
        }
        Ok(FieldPath(names))
    }

    /// The ID of a CouchDB document.
    pub fn id() -> FieldPath {
        FieldPath(vec!["_id".into()])
    }

    /// Whether this is [`FieldPath::id`].
    pub fn is_id(&self) -> bool {
        self.0 == ["_id"]
    }

    /// The slot of a Document that has this name.
    pub(super) fn slot(&self) -> crate::Path {
        // No Document is this deep, and each step copies the path.
        let names = self.0.iter().take(128);
        names.fold(crate::Path::root(), |path, name| {
            path.child(name.as_bytes())
        })
    }

    /// The field's value.
    pub fn value<'a>(&self, document: &'a Json) -> Option<&'a Json> {
        self.follow(document).ok()
    }

    /// Where it ends early: the value that has no such member or element.
    pub(super) fn follow<'a>(&self, document: &'a Json) -> Result<&'a Json, &'a Json> {
        self.0.iter().try_fold(document, |value, name| {
            let element = || value.get(name.parse::<usize>().ok()?);
            value.get(name).or_else(element).ok_or(value)
        })
    }
}

impl fmt::Display for FieldPath {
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
