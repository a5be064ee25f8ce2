//! The value of a declared field: null, a boolean, a number or a string, in that order.

use std::cmp::Ordering;
use std::fmt;

use serde_json::{Number, Value as Json};
use twox_hash::XxHash3_128;

use crate::ids::Key;
use crate::path::write_segment;

/// Longer strings sort by so many bytes, and then by their digest.
pub(crate) const SORTED_BYTES: usize = 256;
/// The first byte of a string.
pub(crate) const STRING_TAG: u8 = 5;

/// Equal and ordered as its bytes are: `1` and `1.0` are one value.
#[derive(Debug, Clone)]
pub struct Scalar {
    json: Json,
    bytes: Vec<u8>,
}

impl Scalar {
    /// `None` for an array or an object.
    #[must_use]
    pub fn new(json: Json) -> Option<Scalar> {
        let plain = match &json {
            Json::Null => vec![1],
            Json::Bool(flag) => vec![2 + u8::from(*flag)],
            Json::Number(number) => sortable(number)?,
            Json::String(text) if text.len() <= SORTED_BYTES => {
                [&[STRING_TAG], text.as_bytes()].concat()
            }
            Json::String(text) => [
                &[STRING_TAG],
                &text.as_bytes()[..SORTED_BYTES],
                &XxHash3_128::oneshot(text.as_bytes()).to_be_bytes(),
            ]
            .concat(),
            Json::Array(_) | Json::Object(_) => return None,
        };
        let mut bytes = Vec::with_capacity(plain.len() + 16);
        write_segment(&mut bytes, &plain);
        Some(Scalar {
            json: canonical(json),
            bytes,
        })
    }

    /// From JSON text.
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<Scalar> {
        // A parsed array can take 90 times the memory of its text.
        if text.starts_with(b"[") {
            return None;
        }
        Scalar::new(crate::depth::parse(text).ok()?)
    }

    /// One segment of a path, so no value's bytes begin with another's.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Keeps only [`Scalar::as_bytes`].
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    /// Splits the concatenated bytes of values after the first value.
    pub(crate) fn split_first(values: &[u8]) -> Option<(&[u8], &[u8])> {
        // Within a segment, a zero is followed by 0xFF.
        let end: usize = values.windows(2).position(|pair| pair == [0, 1])?;
        Some(values.split_at(end + 2))
    }

    /// The value.
    #[must_use]
    pub fn json(&self) -> &Json {
        &self.json
    }

    /// The key that it names as a reference.
    #[must_use]
    pub fn as_key(&self) -> Option<Key> {
        self.json.as_str()?.parse().ok()
    }
}

/// The nearest float, and what an integer differs from it.
#[allow(
    clippy::cast_possible_truncation,
    reason = "the float of a 64-bit integer is whole, and within 2^11 of it"
)]
pub(crate) fn sortable(number: &Number) -> Option<Vec<u8>> {
    let float = number.as_f64()? + 0.0; // no negative zero
    let rest = number.as_i128().map_or(0, |whole| whole - float as i128) as i16;
    let bits = if float < 0.0 {
        !float.to_bits()
    } else {
        float.to_bits() | 1 << 63
    };
    Some(
        [
            &[4],
            &bits.to_be_bytes()[..],
            &(rest ^ i16::MIN).to_be_bytes(),
        ]
        .concat(),
    )
}

/// Equal numbers are written alike, whichever came first.
#[allow(
    clippy::cast_possible_truncation,
    reason = "it is whole, and what saturates is no 64-bit integer"
)]
fn canonical(json: Json) -> Json {
    let whole = json
        .as_f64()
        .filter(|float| json.is_f64() && float.fract() == 0.0);
    whole
        .and_then(|float| Number::from_i128(float as i128))
        .map_or(json, Json::Number)
}

impl PartialEq for Scalar {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Scalar {}

impl PartialOrd for Scalar {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Scalar {
    fn cmp(&self, other: &Self) -> Ordering {
        self.bytes.cmp(&other.bytes)
    }
}

/// As JSON.
impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.json.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Scalar {
        Scalar::parse(text.as_bytes()).expect("a scalar")
    }

    #[test]
    fn values_sort_by_type_and_then_by_value() {
        let ascending = r#"null false true -1e300 -9007199254740993 -9007199254740992 -0.5 0 0.5 2 10 9007199254740992
            9007199254740993 18446744073709551615 1e300 "" "10" "2" "a" "a\u0000" "ab" "é""#;
        assert!(
            ascending
                .split_whitespace()
                .map(of)
                .is_sorted_by(|a, b| a < b)
        );
    }

    #[test]
    fn equality_is_exact_and_ignores_spelling() {
        for (a, b) in [
            ("1", "1.0"),
            ("0", "-0.0"),
            ("1000", "1e3"),
            (r#""a""#, r#""\u0061""#),
        ] {
            assert_eq!((of(a), of(a).to_string()), (of(b), of(b).to_string()));
        }
        let long = |end| of(&format!("\"{}{end}\"", "x".repeat(300)));
        assert_ne!(long(1), long(2));
    }
}
