//! JSON as JavaScript writes and reads it. It may have half of a surrogate pair, or a number beyond all doubles, which
//! `serde_json` refuses.

use serde_json::Value as Json;

/// Reads half a pair as U+FFFD, and such a number as the greatest double. `None` if it is no JSON, or is nested 128 levels deep.
#[must_use]
pub fn parse(text: &[u8]) -> Option<Json> {
    crate::depth::parse(text)
        .or_else(|_| crate::depth::parse(&repaired(text)))
        .ok()
}

/// Replaces what only JavaScript reads, as [`parse`] describes.
pub(crate) fn repaired(mut rest: &[u8]) -> Vec<u8> {
    let (mut out, mut is_quoted) = (Vec::with_capacity(rest.len()), false);
    while let Some(&first) = rest.first() {
        let (length, instead): (usize, Option<&[u8]>) = match first {
            b'\\' => match (unit(rest), rest.get(6..).and_then(unit)) {
                (Some(0xD800..=0xDBFF), Some(0xDC00..=0xDFFF)) => (12, None),
                (Some(0xD800..=0xDFFF), _) => (6, Some(br"\ufffd")),
                _ => (rest.len().min(2), None),
            },
            b'0'..=b'9' if !is_quoted => {
                let is_of_number = |byte: &&u8| byte.is_ascii_digit() || b".eE+-".contains(byte);
                let length = rest.iter().take_while(is_of_number).count();
                let number = str::from_utf8(&rest[..length]).unwrap_or_default();
                let is_beyond = number.parse().is_ok_and(f64::is_infinite);
                (length, is_beyond.then_some(b"1.7976931348623157e308"))
            }
            _ => (1, None),
        };
        is_quoted ^= first == b'"';
        out.extend_from_slice(instead.unwrap_or(&rest[..length]));
        rest = &rest[length..];
    }
    out
}

/// The code unit of the escape that a text begins with.
fn unit(text: &[u8]) -> Option<u16> {
    let digits = text.strip_prefix(br"\u")?.get(..4)?;
    u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_javascript_alone_reads_is_changed() {
        let text = br#"["\ud83d", "\ude00\ud83d\ude00", "\\ud83d\" 1e999", -1e999, 1.5]"#;
        let expected = json!([
            "\u{fffd}",
            "\u{fffd}\u{1f600}",
            "\\ud83d\" 1e999",
            f64::MIN,
            1.5
        ]);
        assert_eq!(parse(text), Some(expected));
        assert_eq!(parse(br#"["\ud83d\"#), None);
    }
}
