//! Reads the indexed fields of a document, in memory proportional to its text.
//!
//! Index rows are replicated state, so the results must equal those of `serde_json::Value` and its `pointer` method, including
//! which texts are invalid. `IgnoredAny` would skip the checks of depth, number range and Unicode.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::Value as Json;

use crate::path::Path;

/// `serde_json::Value` replaces an object that starts with this key by the JSON inside the key's string.
const RAW_VALUE_KEY: &str = "$serde_json::private::RawValue";

/// The value at each path, with an empty array in place of any array or object. `None` if the text is invalid.
pub(super) fn values<'a>(
    text: &[u8],
    paths: impl Iterator<Item = &'a Path>,
) -> Option<Vec<Option<Json>>> {
    let mut search = Search {
        targets: paths.map(Target::new).collect(),
        embedded: Vec::new(),
    };
    let all = Vec::from_iter(0..search.targets.len());
    search.read(text, &all, 0)?;
    while let Some((text, depth)) = search.embedded.pop() {
        let this = Found::Embedded(search.embedded.len());
        let mut wanted = all.clone();
        wanted.retain(|&target| search.targets[target].found == this);
        search.read(text.as_bytes(), &wanted, depth)?;
    }
    let value = |target: Target| match target.found {
        Found::Value(json) => Some(json),
        Found::Nothing | Found::Embedded(_) => None,
    };
    Some(search.targets.into_iter().map(value).collect())
}

struct Search {
    targets: Vec<Target>,
    /// Unread strings of [`RAW_VALUE_KEY`], and their depths. Each has its own depth limit, so recursion could overflow the stack.
    embedded: Vec<(String, usize)>,
}

impl Search {
    fn read(&mut self, text: &[u8], wanted: &[usize], depth: usize) -> Option<()> {
        let mut parser = serde_json::Deserializer::from_slice(text);
        let seed = Seed {
            search: self,
            wanted,
            depth,
        };
        seed.deserialize(&mut parser).ok()?;
        parser.end().ok()
    }
}

struct Target {
    steps: Vec<Step>,
    found: Found,
}

impl Target {
    fn new(path: &Path) -> Target {
        let step = |segment: Vec<u8>| {
            let key = String::from_utf8_lossy(&segment).into_owned();
            let is_canonical = key == "0" || !key.starts_with(['+', '0']);
            let index = key.parse::<usize>().ok().filter(|_| is_canonical);
            Step { key, index }
        };
        Target {
            steps: path.segments().into_iter().map(step).collect(),
            found: Found::Nothing,
        }
    }
}

/// One segment of a path, as an object key and as an array index.
struct Step {
    key: String,
    index: Option<usize>,
}

#[derive(PartialEq)]
enum Found {
    Nothing,
    Value(Json),
    /// The path continues in this element of [`Search::embedded`].
    Embedded(usize),
}

/// Visits one value.
struct Seed<'a> {
    search: &'a mut Search,
    /// The targets whose first `depth` steps lead to the value.
    wanted: &'a [usize],
    depth: usize,
}

impl Seed<'_> {
    /// Also clears the targets below the value, because the last of duplicate keys wins.
    fn record(&mut self, value: impl Fn() -> Json) {
        for &target in self.wanted {
            let target = &mut self.search.targets[target];
            target.found = if target.steps.len() == self.depth {
                Found::Value(value())
            } else {
                Found::Nothing
            };
        }
    }

    fn child<'b>(
        &'b mut self,
        wanted: &'b mut Vec<usize>,
        is_next: impl Fn(&Step) -> bool,
    ) -> Seed<'b> {
        wanted.clear();
        for &target in self.wanted {
            let step = self.search.targets[target].steps.get(self.depth);
            if step.is_some_and(&is_next) {
                wanted.push(target);
            }
        }
        Seed {
            search: &mut *self.search,
            wanted,
            depth: self.depth + 1,
        }
    }
}

impl<'de> DeserializeSeed<'de> for Seed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Seed<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(mut self) -> Result<(), E> {
        self.record(|| Json::Null);
        Ok(())
    }

    fn visit_bool<E: Error>(mut self, value: bool) -> Result<(), E> {
        self.record(|| Json::from(value));
        Ok(())
    }

    fn visit_i64<E: Error>(mut self, value: i64) -> Result<(), E> {
        self.record(|| Json::from(value));
        Ok(())
    }

    fn visit_u64<E: Error>(mut self, value: u64) -> Result<(), E> {
        self.record(|| Json::from(value));
        Ok(())
    }

    fn visit_f64<E: Error>(mut self, value: f64) -> Result<(), E> {
        self.record(|| Json::from(value));
        Ok(())
    }

    fn visit_str<E: Error>(mut self, value: &str) -> Result<(), E> {
        self.record(|| Json::from(value));
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut elements: A) -> Result<(), A::Error> {
        self.record(|| Json::Array(Vec::new()));
        let (mut wanted, mut index) = (Vec::new(), 0_usize);
        loop {
            let element = self.child(&mut wanted, |step| step.index == Some(index));
            if elements.next_element_seed(element)?.is_none() {
                return Ok(());
            }
            index += 1;
        }
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<(), A::Error> {
        let mut next = members.next_key::<String>()?;
        if next.as_deref() == Some(RAW_VALUE_KEY) {
            let (text, position) = (members.next_value::<String>()?, self.search.embedded.len());
            for &target in self.wanted {
                self.search.targets[target].found = Found::Embedded(position);
            }
            self.search.embedded.push((text, self.depth));
            // The parser rejects any further member.
            return Ok(());
        }
        self.record(|| Json::Array(Vec::new()));
        let mut wanted = Vec::new();
        while let Some(key) = next {
            members.next_value_seed(self.child(&mut wanted, |step| step.key == key))?;
            next = members.next_key()?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use atoll_dice::Dice;
    use bytes::Bytes;

    use super::*;
    use crate::field::Field;
    use crate::lenient;
    use crate::level::Level;
    use crate::revisions::Body;
    use crate::scalar::Scalar;

    const KEYS: [&str; 9] = ["a", "a", r"\u0061", "0", "1", "01", "+1", "~1/", ""];

    fn document(dice: &mut Dice, depth: usize) -> String {
        let scalars = [
            "null",
            "true",
            "-0",
            "-7",
            "1.5",
            "18446744073709551615",
            r#""é\n""#,
        ];
        let member = |dice: &mut Dice| {
            let key = if dice.one_in(40) {
                RAW_VALUE_KEY
            } else {
                *dice.pick(&KEYS)
            };
            format!(r#""{key}":{}"#, document(dice, depth - 1))
        };
        match if depth == 0 { 0 } else { dice.below(7) } {
            0 if dice.one_in(20) => String::from(*dice.pick(&["1e999", r#""\ud83d""#, "1 1"])),
            0 => String::from(*dice.pick(&scalars)),
            1 => embed(document(dice, depth - 1)),
            2 | 3 => {
                let elements =
                    Vec::from_iter((0..dice.below(4)).map(|_| document(dice, depth - 1)));
                format!("[{}]", elements.join(","))
            }
            _ => {
                let members = Vec::from_iter((0..dice.below(5)).map(|_| member(dice)));
                format!("{{{}}}", members.join(","))
            }
        }
    }

    fn embed(text: String) -> String {
        format!(r#"{{"{RAW_VALUE_KEY}":{}}}"#, Json::String(text))
    }

    fn assert_same_rows(text: &[u8]) {
        let pointers = " / /a /0 /1 /01 /+1 /~01~1 /a/a /a/0 /a/1 /0/a /1/0 /a/a/a /a/0/a";
        let fields = Vec::from_iter(pointers.split(' ').map(|pointer| Field {
            path: Path::from_pointer(pointer).unwrap_or_else(Path::root),
            ..Field::default()
        }));
        let body = Body {
            json: Bytes::copy_from_slice(text),
            attachments: Vec::new(),
        };
        for (level, whole) in [
            (Level::EIGHTH, serde_json::from_slice::<Json>(text).ok()),
            (Level::EXACT_REVISIONS, lenient::parse(text)),
        ] {
            let (whole, mut expected) = (whole.unwrap_or_default(), Vec::new());
            for (number, field) in (0_u8..).zip(&fields) {
                if let Some(value) = whole.pointer(&field.path.pointer()) {
                    let value = Scalar::new(value.clone());
                    let bytes = value.as_ref().map_or(&[0xFE][..], Scalar::as_bytes);
                    expected.push(Bytes::from([&[number][..], bytes].concat()));
                }
            }
            assert_eq!(body.field_rows(&fields, level), expected, "{:?}", body.json);
        }
    }

    #[test]
    fn rows_equal_those_of_the_fully_parsed_document() {
        for seed in 0..3000 {
            let mut dice = Dice::new(seed);
            let mut text = document(&mut dice, 3).into_bytes();
            assert_same_rows(&text);
            let damaged = dice.index(text.len());
            text[damaged] = *dice.pick(b"\xff\n\"\\,]}0");
            assert_same_rows(&text);
        }
    }

    #[test]
    fn the_depth_limit_applies_outside_the_indexed_fields() {
        for depth in 125..130 {
            let nested = ["[".repeat(depth), "]".repeat(depth)].concat();
            for other in [embed(nested.clone()), nested] {
                assert_same_rows(format!(r#"{{"a":1,"z":{other}}}"#).as_bytes());
            }
        }
    }

    #[test]
    fn an_indexed_array_keeps_no_elements() {
        let found = values(b"[[0],[0]]", [Path::root()].iter());
        assert_eq!(found, Some(vec![Some(Json::Array(Vec::new()))]));
    }
}
