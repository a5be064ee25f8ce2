//! Numbers as Redis reads and writes them.

/// The decimal places that `INCRBYFLOAT` keeps.
const PLACES: usize = 17;

/// A whole number in its one spelling: no plus, no leading zero, no space.
#[must_use]
pub fn integer(text: &[u8]) -> Option<i64> {
    matches!(text, [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]).then_some(())?;
    str::from_utf8(text).ok()?.parse().ok()
}

/// Any number, and `inf`; not `nan`, nor digits that are too many for a double.
#[must_use]
pub fn float(text: &[u8]) -> Option<f64> {
    let number: f64 = str::from_utf8(text).ok()?.parse().ok()?;
    let overflows = number.is_infinite() && text.iter().any(u8::is_ascii_digit);
    (!number.is_nan() && !overflows).then_some(number)
}

/// The shortest text that reads as this score.
#[must_use]
pub fn score_text(score: f64) -> String {
    match score.abs() {
        0.0 => "0".to_owned(),
        1e-6..1e19 => score.to_string(),
        ..1e-6 => format!("{score:e}"),
        _ => format!("{score:e}").replace('e', "e+").to_lowercase(),
    }
}

/// A sum in decimals, so that 0.1 and 0.2 are 0.3. `None` unless it is finite.
pub(super) fn decimal_sum(a: &[u8], b: &[u8]) -> Option<String> {
    let rough = Some(float(a)? + float(b)?).filter(|sum| sum.is_finite())?;
    let Some(sum) = scaled(a).zip(scaled(b)).and_then(|(a, b)| a.checked_add(b)) else {
        return Some(rough.to_string());
    };
    let digits = format!("{:0>1$}", sum.unsigned_abs(), PLACES + 1);
    let (whole, places) = digits.split_at(digits.len() - PLACES);
    let text = format!("{}{whole}.{places}", if sum < 0 { "-" } else { "" });
    Some(text.trim_end_matches('0').trim_end_matches('.').to_owned())
}

fn scaled(text: &[u8]) -> Option<i128> {
    let mut text = str::from_utf8(text).ok()?.to_owned();
    if text.contains(['e', 'E']) {
        text = float(text.as_bytes())?.to_string();
    }
    let (whole, places) = text.split_once('.').unwrap_or((&text, ""));
    format!("{whole}{places:0<PLACES$.PLACES$}").parse().ok()
}

/// A number that sorts as the score does.
pub(super) fn score_order(score: f64) -> u64 {
    let bits = (score + 0.0).to_bits();
    if bits >> 63 == 0 {
        bits | 1 << 63
    } else {
        !bits
    }
}

pub(super) fn score_of_order(order: u64) -> f64 {
    f64::from_bits(if order >> 63 == 1 {
        order ^ 1 << 63
    } else {
        !order
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fractions_add_as_people_write_them() {
        for [a, b, sum] in [
            ["0.1", "0.2", "0.3"],
            ["1000.1", "-1000.6", "-0.5"],
            ["5e3", "-5000", "0"],
            ["9007199254740993", "7", "9007199254741000"],
        ] {
            assert_eq!(
                decimal_sum(a.as_bytes(), b.as_bytes()).as_deref(),
                Some(sum)
            );
        }
        assert_eq!(decimal_sum(b"1", b"inf"), None);
    }

    #[test]
    fn scores_keep_their_order_and_come_back() {
        let scores = [
            f64::NEG_INFINITY,
            -1e300,
            -0.1,
            0.0,
            5e-324,
            1.0,
            1e19,
            f64::INFINITY,
        ];
        assert!(scores.map(score_order).is_sorted());
        assert_eq!(scores.map(score_order).map(score_of_order), scores);
        assert_eq!(
            scores.map(|score| float(score_text(score).as_bytes())),
            scores.map(Some)
        );
    }
}
