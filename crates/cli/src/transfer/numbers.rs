//! Parses numbers that have a regional decimal mark or thousands separators.

/// The character before a number's fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Decimal {
    /// As in 1,234.5
    Point,
    /// As in 1.234,5
    Comma,
}

impl Decimal {
    /// The number in JSON's notation, or `None` if `text` does not follow this convention.
    pub(super) fn parse(self, text: &str) -> Option<String> {
        let (mark, thousands) = match self {
            Decimal::Point => ('.', ','),
            Decimal::Comma => (',', '.'),
        };
        let (sign, digits) = text
            .strip_prefix(['-', '−'])
            .map_or(("", text), |digits| ("-", digits));
        let (whole, point, fraction) = digits
            .split_once(mark)
            .map_or((digits, "", ""), |(whole, fraction)| (whole, ".", fraction));
        // Without a fraction, digits with ordinary spaces are more likely a phone number.
        let space = if point.is_empty() { thousands } else { ' ' };
        let groups: Vec<&str> = whole
            .split([thousands, space, '\u{a0}', '\u{202f}', '\'', '’'])
            .collect();
        let (first, rest) = groups.split_first()?;
        let is_group =
            |group: &&str| group.len() == 3 && group.bytes().all(|byte| byte.is_ascii_digit());
        let is_grouped = (1..=3).contains(&first.len()) && rest.iter().all(is_group);
        let number = format!("{sign}{}{point}{fraction}", groups.concat());
        ((rest.is_empty() || is_grouped) && is_json(&number)).then_some(number)
    }
}

pub(super) fn is_json(text: &str) -> bool {
    serde_json::from_str::<serde_json::Number>(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_separators_must_separate_groups_of_three() {
        for (text, point, comma) in [
            ("12", Some("12"), Some("12")),
            ("1.234", Some("1.234"), Some("1234")),
            ("0,125", None, Some("0.125")),
            ("1,234.50", Some("1234.50"), None),
            ("−1\u{a0}234,5", None, Some("-1234.5")),
            ("31.01.2024", None, None),
            ("555 123 456", None, None),
            ("1,2,3", None, None),
        ] {
            assert_eq!(Decimal::Point.parse(text).as_deref(), point, "{text}");
            assert_eq!(Decimal::Comma.parse(text).as_deref(), comma, "{text}");
        }
    }
}
