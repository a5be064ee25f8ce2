//! Merges JSON three ways: what one side has changed is taken, and what both have changed is named. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::value::RawValue;

/// JSON whose numbers stay as they were written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Json {
    /// By name.
    Object(BTreeMap<String, Json>),
    /// In order.
    Array(Vec<Json>),
    /// A string.
    Text(String),
    /// A number, `true`, `false` or `null`, as written.
    Word(String),
}

/// What versions come to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Merged {
    /// `None`: absent. Where both have changed something, it has the later one's.
    pub value: Option<Json>,
    /// Those places, as JSON Pointers.
    pub both_changed: BTreeSet<String>,
}

impl Json {
    /// `None` for what is not JSON.
    #[must_use]
    pub fn parse(text: &str) -> Option<Json> {
        let text = serde_json::from_str::<&RawValue>(text).ok()?.get();
        Some(match text.as_bytes().first()? {
            b'{' => {
                let members = serde_json::from_str::<BTreeMap<String, &RawValue>>(text)
                    .ok()?
                    .into_iter();
                Json::Object(
                    members
                        .map(|(name, raw)| Some((name, Json::parse(raw.get())?)))
                        .collect::<Option<_>>()?,
                )
            }
            b'[' => {
                let items = serde_json::from_str::<Vec<&RawValue>>(text).ok()?;
                Json::Array(
                    items
                        .iter()
                        .map(|raw| Json::parse(raw.get()))
                        .collect::<Option<_>>()?,
                )
            }
            b'"' => Json::Text(serde_json::from_str(text).ok()?),
            _ => Json::Word(text.to_owned()),
        })
    }

    /// `self` at a JSON Pointer within objects that have nothing else.
    #[must_use]
    pub fn at(self, pointer: &str) -> Json {
        let names = Vec::from_iter(
            pointer
                .split('/')
                .skip(1)
                .map(|name| name.replace("~1", "/").replace("~0", "~")),
        );
        names
            .into_iter()
            .rfold(self, |inner, name| Json::Object([(name, inner)].into()))
    }
}

/// The JSON Pointer of a member.
pub(crate) fn below(pointer: &str, name: &str) -> String {
    format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"))
}

/// Merges versions, the latest last. Without a base, every difference counts as changed by both.
#[must_use]
pub fn merge(base: Option<&Json>, versions: &[Json]) -> Merged {
    let mut merged = Merged {
        value: versions.first().cloned(),
        ..Merged::default()
    };
    for later in versions.iter().skip(1) {
        let mut walk = Walk {
            knows_base: base.is_some(),
            both_changed: &mut merged.both_changed,
        };
        merged.value = walk.merge("", base, merged.value.as_ref(), Some(later));
    }
    merged
}

struct Walk<'a> {
    knows_base: bool,
    both_changed: &'a mut BTreeSet<String>,
}

impl Walk<'_> {
    fn merge(
        &mut self,
        at: &str,
        base: Option<&Json>,
        earlier: Option<&Json>,
        later: Option<&Json>,
    ) -> Option<Json> {
        let both = match (base, earlier, later) {
            _ if earlier == later || (self.knows_base && earlier == base) => return later.cloned(),
            _ if self.knows_base && later == base => return earlier.cloned(),
            (None | Some(Json::Object(_)), Some(Json::Object(one)), Some(Json::Object(other))) => {
                let was = |name| {
                    if let Some(Json::Object(members)) = base {
                        members.get(name)
                    } else {
                        None
                    }
                };
                let member = |name| {
                    Some((
                        String::clone(name),
                        self.merge(&below(at, name), was(name), one.get(name), other.get(name))?,
                    ))
                };
                return Some(Json::Object(
                    BTreeSet::from_iter(one.keys().chain(other.keys()))
                        .into_iter()
                        .filter_map(member)
                        .collect(),
                ));
            }
            (Some(Json::Text(base)), Some(Json::Text(one)), Some(Json::Text(other))) => {
                let [base, one, other] =
                    [base, one, other].map(|text| Vec::from_iter(text.split_inclusive('\n')));
                apart(&base, &one, &other).map(|lines| Json::Text(lines.concat()))
            }
            (Some(Json::Array(base)), Some(Json::Array(one)), Some(Json::Array(other))) => {
                apart(base, one, other).map(Json::Array)
            }
            _ => None,
        };
        both.or_else(|| {
            self.both_changed.insert(at.to_owned());
            later.or(earlier).cloned()
        })
    }
}

/// Both changes of a sequence, if something that neither has touched lies between them.
fn apart<T: PartialEq + Clone>(base: &[T], one: &[T], other: &[T]) -> Option<Vec<T>> {
    let in_order = |first: &[T], second: &[T]| {
        let kept_start = base.iter().zip(second).take_while(|(a, b)| a == b).count();
        let kept_end = base
            .iter()
            .rev()
            .zip(first.iter().rev())
            .take_while(|(a, b)| a == b)
            .count();
        let end_of_first = base.len() - kept_end;
        (end_of_first < kept_start)
            .then(|| [&first[..first.len() - kept_end], &second[end_of_first..]].concat())
    };
    in_order(one, other).or_else(|| in_order(other, one))
}

/// Without white space.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        match self {
            Json::Object(members) => {
                let members = members
                    .iter()
                    .map(|(name, value)| format!("{}:{value}", quoted(name)));
                write!(f, "{{{}}}", Vec::from_iter(members).join(","))
            }
            Json::Array(items) => write!(
                f,
                "[{}]",
                Vec::from_iter(items.iter().map(Json::to_string)).join(",")
            ),
            Json::Text(text) => f.write_str(&quoted(text)),
            Json::Word(word) => f.write_str(word),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merged(base: &str, versions: &[&str]) -> String {
        let versions = Vec::from_iter(versions.iter().filter_map(|text| Json::parse(text)));
        let Merged {
            value,
            both_changed,
        } = merge(Json::parse(base).as_ref(), &versions);
        format!(
            "{} {both_changed:?}",
            value.map(|value| value.to_string()).unwrap_or_default()
        )
    }

    #[test]
    fn what_one_side_has_changed_is_taken_in_either_order() {
        for (base, one, other, both) in [
            (
                r#"{"a":1,"b":{"c":1,"d":1}}"#,
                r#"{"b":{"c":2,"d":1}}"#,
                r#"{"a":1,"b":{"c":1,"d":9223372036854775807123}}"#,
                r#"{"b":{"c":2,"d":9223372036854775807123}}"#,
            ),
            (
                r#""a\nb\nc""#,
                r#""A\nb\nc""#,
                r#""a\nb\nC\nD""#,
                r#""A\nb\nC\nD""#,
            ),
            ("[1,2,3]", "[2,3]", "[1,2,3,4.0]", "[2,3,4.0]"),
            (
                r#"{"a":"é"}"#,
                r#"{ "a" : "\u00e9" }"#,
                r#"{"a":null}"#,
                r#"{"a":null}"#,
            ),
        ] {
            assert_eq!(
                [merged(base, &[one, other]), merged(base, &[other, one])],
                [format!("{both} {{}}"), format!("{both} {{}}")]
            );
        }
    }

    #[test]
    fn what_both_have_changed_is_named() {
        assert_eq!(
            merged(r#"{"a/b":1,"c":1}"#, &[r#"{"a/b":2,"c":2}"#, r#"{"c":1}"#]),
            r#"{"a/b":2,"c":2} {"/a~1b"}"#
        );
        assert_eq!(merged("[1]", &["[1,2]", "[1,3]"]), r#"[1,3] {""}"#);
        assert_eq!(
            merged("", &[r#"{"a":1,"b":1}"#, r#"{"a":1}"#]),
            r#"{"a":1,"b":1} {"/b"}"#
        );
        assert_eq!(
            merged(
                r#"{"a":0}"#,
                &[r#"{"a":1}"#, r#"{"a":0,"b":1}"#, r#"{"a":2}"#]
            ),
            r#"{"a":2,"b":1} {"/a"}"#
        );
    }
}
