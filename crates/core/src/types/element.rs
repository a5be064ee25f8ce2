//! Elements of sets: the text under which one is stored, and how they are listed.
//!
//! Level 1 stored `1` and `1.0` as two elements. From level 2 on a whole number has one text; what level 1 left is shown
//! once, and removed under each spelling.

use std::collections::BTreeSet;

use serde_json::{Number, Value as Json};

use crate::level::Level;
use crate::path::{PATH_BYTES_MAX, read_segment};
use crate::slot::Slot;

/// Most spellings of one element that a remove looks for.
const SPELLINGS_MAX: usize = 81;

/// The text under which an element is stored: object keys sorted, no spaces.
pub(super) fn text(element: &Json, level: Level) -> String {
    match level {
        Level::FIRST => spelled(element, &mut Number::to_string),
        _ => spelled(element, &mut |number| {
            whole(number).unwrap_or_else(|| number.to_string())
        }),
    }
}

/// The texts under which it may be stored. Of an element with many whole numbers: as it is given, and [`text`].
pub(super) fn spellings(element: &Json, level: Level) -> BTreeSet<String> {
    let mut count = 1_usize;
    let given: String = spelled(element, &mut |number| {
        if count <= SPELLINGS_MAX {
            count *= number_spellings(number).len();
        }
        number.to_string()
    });
    if level == Level::FIRST || count == 1 {
        return BTreeSet::from([given]);
    }
    // The few numbers that have several spellings cannot shorten a text from twice the limit to a path that can be stored.
    if count > SPELLINGS_MAX || given.len() > 2 * PATH_BYTES_MAX {
        return BTreeSet::from([given, text(element, level)]);
    }
    // JSON escapes NUL, which can therefore mark the numbers.
    let mut numbers = Vec::<Vec<String>>::new();
    let template: String = spelled(
        element,
        &mut |number| match &mut number_spellings(number)[..] {
            [only] => std::mem::take(only),
            several => {
                numbers.push(several.to_vec());
                "\0".to_owned()
            }
        },
    );
    let fill = |mut choices: usize| {
        let (mut filled, mut numbers) = (String::with_capacity(given.len()), numbers.iter());
        for part in template.split('\0') {
            filled.push_str(part);
            if let Some(spellings) = numbers.next() {
                filled.push_str(&spellings[choices % spellings.len()]);
                choices /= spellings.len();
            }
        }
        filled
    };
    (0..count).map(fill).chain([given.clone()]).collect()
}

/// That of [`text`] comes first.
fn number_spellings(number: &Number) -> Vec<String> {
    let Some(digits) = whole(number) else {
        return vec![number.to_string()];
    };
    if digits == "0" {
        return vec![digits, "0.0".into(), "-0.0".into()];
    }
    let float = number.as_f64().and_then(Number::from_f64);
    let float = float.filter(|float| whole(float).as_ref() == Some(&digits));
    [digits]
        .into_iter()
        .chain(float.map(|float| float.to_string()))
        .collect()
}

/// The digits of a whole number of 64 bits; for a double, those that JavaScript writes.
fn whole(number: &Number) -> Option<String> {
    let Some(float) = number.as_f64().filter(|_| number.is_f64()) else {
        return Some(number.to_string());
    };
    let whole: i128 = float.to_string().parse().ok()?;
    (i128::from(i64::MIN)..=i128::from(u64::MAX))
        .contains(&whole)
        .then(|| whole.to_string())
}

fn spelled(value: &Json, spell: &mut dyn FnMut(&Number) -> String) -> String {
    match value {
        Json::Object(fields) => {
            let mut names: Vec<&String> = fields.keys().collect();
            names.sort_unstable();
            let parts = names
                .into_iter()
                .map(|n| format!("{}:{}", Json::String(n.clone()), spelled(&fields[n], spell)));
            format!("{{{}}}", parts.collect::<Vec<_>>().join(","))
        }
        Json::Array(items) => {
            let items = items.iter().map(|item| spelled(item, spell));
            format!("[{}]", items.collect::<Vec<_>>().join(","))
        }
        Json::Number(number) => spell(number),
        scalar => scalar.to_string(),
    }
}

/// The elements of a set as a JSON array, sorted: null, booleans, numbers, strings, arrays, objects.
pub(super) fn list<'a>(slots: impl Iterator<Item = (&'a [u8], &'a Slot)>, level: Level) -> String {
    let live = slots.filter(|(_, slot)| slot.has_live_sibling());
    let texts = live.filter_map(|(path, _)| String::from_utf8(read_segment(path)?.0).ok());
    format!("[{}]", distinct(texts, level).join(","))
}

/// Stored texts in the order of [`list`], with one spelling of each element.
pub(super) fn distinct(texts: impl Iterator<Item = String>, level: Level) -> Vec<String> {
    let mut sorted: Vec<(ElementOrder, Option<String>, String)> = texts
        .map(|t| (ElementOrder::of(&t), respelled(&t, level), t))
        .collect();
    sorted.sort_by(|a, b| {
        let (one, other) = (a.1.as_ref().unwrap_or(&a.2), b.1.as_ref().unwrap_or(&b.2));
        a.0.total_cmp(&b.0)
            .then_with(|| (one, a.1.is_some()).cmp(&(other, b.1.is_some())))
    });
    sorted.dedup_by(|a, b| a.1.as_ref().unwrap_or(&a.2) == b.1.as_ref().unwrap_or(&b.2));
    sorted.into_iter().map(|(.., text)| text).collect()
}

/// The [`text`] of an element that level 1 stored under another one.
pub(super) fn respelled(stored: &str, level: Level) -> Option<String> {
    let is_float = |pair: &[u8]| pair[0].is_ascii_digit() && matches!(pair[1], b'.' | b'e');
    if level == Level::FIRST
        || stored.starts_with('"')
        || !stored.as_bytes().windows(2).any(is_float)
    {
        return None;
    }
    Some(text(&serde_json::from_str(stored).ok()?, level)).filter(|text| text != stored)
}

/// Where an element sorts: its type, then its number.
struct ElementOrder(u8, f64);

impl ElementOrder {
    fn of(text: &str) -> Self {
        match text.as_bytes().first() {
            Some(b'n') => ElementOrder(0, 0.0),
            Some(b'f' | b't') => ElementOrder(1, 0.0),
            Some(b'"') => ElementOrder(3, 0.0),
            Some(b'[') => ElementOrder(4, 0.0),
            Some(b'{') => ElementOrder(5, 0.0),
            _ => ElementOrder(2, text.parse().unwrap_or_default()),
        }
    }

    fn total_cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0
            .cmp(&other.0)
            .then_with(|| self.1.total_cmp(&other.1))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn spellings_combine_those_of_all_whole_numbers() {
        let expected = ["0", "0.0", "-0.0"].into_iter().flat_map(|zero| {
            ["7", "7.0"].map(|seven| format!(r#"[{zero},"\u0000",1.5,{{"a":{seven}}}]"#))
        });
        let element = json!([0, "\0", 1.5, {"a": 7.0}]);
        assert_eq!(spellings(&element, Level::NEWEST), expected.collect());
    }

    #[test]
    fn an_element_that_cannot_be_stored_is_not_copied_for_each_spelling() {
        let count = |bytes| spellings(&json!([0, 0, 0, 0, "x".repeat(bytes)]), Level::NEWEST).len();
        assert_eq!((count(PATH_BYTES_MAX), count(1 << 20)), (81, 1));
    }
}
