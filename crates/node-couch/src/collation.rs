//! CouchDB's order of JSON values, and bytes that sort in it.

use std::cmp::Ordering;
use std::sync::LazyLock;

use icu_collator::options::CollatorOptions;
use icu_collator::{Collator, CollatorBorrowed, CollatorPreferences};
use serde_json::{Number, Value as Json};

static ROOT: LazyLock<CollatorBorrowed<'static>> = LazyLock::new(|| {
    Collator::try_new(CollatorPreferences::default(), CollatorOptions::default())
        .expect("the root collation is compiled in")
});

/// Ends a string, an array or an object, and sorts before all that could go on there.
pub(crate) const END: u8 = 0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Collation {
    /// Null, booleans, numbers, strings as in a dictionary, arrays, objects.
    Unicode,
    /// Erlang's: numbers, false, null, true, objects, arrays, strings by code point.
    Raw,
}

impl Collation {
    /// No value's bytes begin with those of another.
    pub(crate) fn bytes(self, value: &Json) -> Vec<u8> {
        let mut out = Vec::new();
        self.write(value, &mut out);
        out
    }

    /// What the bytes of all arrays begin with that begin with these elements.
    pub(crate) fn prefix<'a>(self, elements: impl IntoIterator<Item = &'a Json>) -> Vec<u8> {
        let mut out = vec![self.rank(&Json::Array(Vec::new()))];
        for element in elements {
            self.write(element, &mut out);
        }
        out
    }

    pub(crate) fn compare(self, a: &Json, b: &Json) -> Ordering {
        match (a, b) {
            (Json::String(a), Json::String(b)) if self == Collation::Raw || a == b => a.cmp(b),
            (Json::String(a), Json::String(b)) => ROOT.compare(a, b),
            (Json::Number(a), Json::Number(b)) => number(a).cmp(&number(b)),
            _ => (self.rank(a).cmp(&self.rank(b))).then_with(|| self.bytes(a).cmp(&self.bytes(b))),
        }
    }

    fn rank(self, value: &Json) -> u8 {
        let [unicode, raw] = match value {
            Json::Null => [1, 3],
            Json::Bool(false) => [2, 2],
            Json::Bool(true) => [3, 4],
            Json::Number(_) => [4, 1],
            Json::String(_) => [5, 7],
            Json::Array(_) => [6, 6],
            Json::Object(_) => [7, 5],
        };
        if self == Collation::Raw { raw } else { unicode }
    }

    pub(crate) fn write(self, value: &Json, out: &mut Vec<u8>) {
        out.push(self.rank(value));
        match value {
            Json::Null | Json::Bool(_) => {}
            Json::Number(value) => out.extend(number(value)),
            Json::String(text) => self.write_text(text, out),
            Json::Array(elements) => {
                for element in elements {
                    self.write(element, out);
                }
                out.push(END);
            }
            Json::Object(members) => {
                for (name, member) in members {
                    out.push(END + 1);
                    self.write_text(name, out);
                    self.write(member, out);
                }
                out.push(END);
            }
        }
    }

    pub(crate) fn write_text(self, text: &str, out: &mut Vec<u8>) {
        match self {
            // Neither sort keys have a zero, nor UTF-8 a byte 255.
            Collation::Unicode => ROOT.write_sort_key_to(text, out).unwrap_or_default(),
            Collation::Raw => out.extend(text.bytes().map(|byte| byte + 1)),
        }
        out.push(END);
    }
}

/// The nearest double, and how far a long integer is from it.
#[allow(clippy::cast_possible_truncation, reason = "that double is whole")]
fn number(value: &Number) -> [u8; 10] {
    // Adding zero makes -0 the same as 0.
    let double = value.as_f64().unwrap_or_default() + 0.0;
    let bits = double.to_bits();
    let sorted = if double < 0.0 { !bits } else { bits | 1 << 63 };
    let rest = value.as_i128().map_or(0, |whole| whole - double as i128);
    let mut bytes = [0; 10];
    bytes[..8].copy_from_slice(&sorted.to_be_bytes());
    bytes[8..].copy_from_slice(&u16::try_from(rest + 0x8000).unwrap_or(0).to_be_bytes());
    bytes
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn assert_ascending(collation: Collation, values: &str) {
        let values: Vec<Json> = serde_json::from_str(values).unwrap();
        for (i, a) in values.iter().enumerate() {
            for (j, b) in values.iter().enumerate() {
                assert_eq!(collation.compare(a, b), i.cmp(&j), "{a} {b}");
                assert_eq!(collation.bytes(a).cmp(&collation.bytes(b)), i.cmp(&j));
            }
        }
    }

    #[test]
    fn values_sort_by_type_and_words_as_in_a_dictionary() {
        assert_ascending(
            Collation::Unicode,
            r#"[null, false, true, -1e300, -2, -0.5, 0, 1.5, 9007199254740992, 9007199254740993, 18446744073709551615, 1e20,
                "", " ", "_", "~", "1", "10", "2", "a", "A", "aa", "Banana", "e", "Éclair", "f", "z", "я", "中",
                [], [null], ["a"], ["a", 1], ["a", {}], ["b"], {}, {"a": 1}, {"a": 1, "b": 0}, {"B": 0}]"#,
        );
        assert_ascending(
            Collation::Raw,
            r#"[7, false, null, true, {}, [], "", "\u0000", "B", "a"]"#,
        );
    }

    #[test]
    fn other_spellings_of_one_value_are_equal() {
        for pair in ["[0, -0.0]", "[3, 3.0]", r#"["é", "e\u0301"]"#] {
            let [a, b]: [Json; 2] = serde_json::from_str(pair).unwrap();
            assert_eq!(Collation::Unicode.bytes(&a), Collation::Unicode.bytes(&b));
            assert!(Collation::Unicode.compare(&a, &b).is_eq());
        }
    }

    proptest! {
        #[test]
        fn bytes_sort_as_strings_compare(a in "[aAé \u{0}\u{301}\u{fff0}\u{ffff}😀]{0,4}|.{0,4}", b in "[aAé \u{0}\u{301}\u{fff0}\u{ffff}😀]{0,4}") {
            let (a, b) = (Json::from(a), Json::from(b));
            for collation in [Collation::Unicode, Collation::Raw] {
                let (left, right) = (collation.bytes(&a), collation.bytes(&b));
                prop_assert_eq!(left.cmp(&right), collation.compare(&a, &b));
                prop_assert!(left == right || !left.starts_with(&right));
            }
        }
    }
}
