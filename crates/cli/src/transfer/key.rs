//! Finds the fields that form a record's key. Different field values never produce the same composite key.

use std::fmt;

pub(super) const DEFAULT_SEPARATOR: char = '/';
const USUAL_NAMES: [&str; 3] = ["key", "id", "_id"];

/// The fields of a key, as the file spells them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyFields {
    pub(super) names: Vec<String>,
    separator: char,
}

impl KeyFields {
    pub(super) fn single(name: &str) -> Self {
        KeyFields {
            names: vec![name.to_owned()],
            separator: DEFAULT_SEPARATOR,
        }
    }

    /// Resolves `--key`: one field, or several fields separated by commas.
    pub(super) fn resolve(
        wanted: &str,
        separator: char,
        available: &[String],
    ) -> Result<Self, String> {
        if let Some(name) = find(available, wanted) {
            return Ok(KeyFields::single(name));
        }
        let names = wanted.split(',').map(|part| {
            find(available, part.trim()).cloned().ok_or_else(|| {
                format!(
                    "key field `{part}` not found; available fields: {}",
                    listed(available)
                )
            })
        });
        Ok(KeyFields {
            names: names.collect::<Result<_, _>>()?,
            separator,
        })
    }

    /// Joins the values of the fields.
    pub(super) fn join(
        &self,
        value_of: impl Fn(&str) -> Result<String, String>,
    ) -> Result<String, String> {
        let mut key = String::new();
        for (index, name) in self.names.iter().enumerate() {
            let value = value_of(name)?;
            key.push_str(&value);
            if index + 1 < self.names.len() {
                if value.contains(self.separator) {
                    return Err(format!(
                        "the key field `{name}` contains `{}`, so two records could get the same key: choose another character with --key-separator",
                        self.separator
                    ));
                }
                key.push(self.separator);
            }
        }
        Ok(key)
    }
}

impl fmt::Display for KeyFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names.join(self.separator.to_string().as_str()))
    }
}

/// The name that equals `wanted`, or else the only name that differs in letter case.
pub(super) fn find<'a>(names: &'a [String], wanted: &str) -> Option<&'a String> {
    let lowercase = wanted.to_lowercase();
    let similar: Vec<&String> = names
        .iter()
        .filter(|name| name.to_lowercase() == lowercase)
        .collect();
    let is_unique = similar.len() == 1;
    similar
        .into_iter()
        .find(|name| is_unique || name.as_str() == wanted)
}

/// The field called `key`, `id` or `_id`.
pub(super) fn usual(names: &[String]) -> Option<&String> {
    USUAL_NAMES
        .into_iter()
        .find_map(|wanted| names.iter().find(|name| name.eq_ignore_ascii_case(wanted)))
}

/// The key of a table without `--key`.
pub(super) fn default_column(names: &[String]) -> KeyFields {
    KeyFields::single(usual(names).or(names.first()).map_or("", String::as_str))
}

/// The first names, for a message.
pub(super) fn listed(names: &[String]) -> String {
    const SHOWN: usize = 12;
    let shown = names[..names.len().min(SHOWN)].join(", ");
    match names.len() {
        0 => "nothing".to_owned(),
        count if count > SHOWN => format!("{shown}, …"),
        _ => shown,
    }
}
