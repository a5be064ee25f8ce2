//! The number that a value shows with increments on top, and the increment that yields a given number.
//!
//! A command computes its result as Redis does, and stores the exact decimal difference. One region therefore rounds like
//! Redis, and concurrent differences add up in any order.

use super::{Kind, numbers};
use crate::counter::{Counter, Fraction};

/// Invariant: `units` is less than [`Fraction::SCALE`] in magnitude, and does not have the opposite sign of `whole`.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Decimal {
    whole: i128,
    units: i128,
}

impl Decimal {
    pub(super) fn of(counter: &Counter) -> Decimal {
        Decimal::new(counter.value(), counter.fraction().0)
    }

    /// The text of `base` plus this amount. `None` if `base` is not a number.
    pub(super) fn on_top_of(self, kind: Kind, base: &[u8]) -> Option<String> {
        if self.units == 0 {
            return match (kind, numbers::integer(base)) {
                (_, Some(base)) => Some((i128::from(base) + self.whole).to_string()),
                (_, None) => self.rounded_sum(kind, base),
            };
        }
        match (
            kind,
            Decimal::parse(base).map(|base| base.plus(self).text()),
        ) {
            (Kind::SortedSet, Some(sum)) => numbers::float(sum.as_bytes()).map(numbers::score_text),
            (_, Some(sum)) => Some(sum),
            (_, None) => self.rounded_sum(kind, base),
        }
    }

    /// What to add to this amount so that `base` shows `result`. `None` if a counter cannot hold that exactly.
    pub(super) fn step_to(self, kind: Kind, base: &[u8], result: &[u8]) -> Option<(i64, Fraction)> {
        let target = Decimal::parse(result)?;
        let amount = target.minus(Decimal::parse(base)?);
        let step = amount.minus(self);
        let is_exact = Decimal::parse(amount.on_top_of(kind, base)?.as_bytes())? == target;
        is_exact.then_some((step.whole.try_into().ok()?, Fraction(step.units)))
    }

    fn rounded_sum(self, kind: Kind, base: &[u8]) -> Option<String> {
        let amount = self.text();
        if kind != Kind::SortedSet {
            return numbers::decimal_sum(base, amount.as_bytes());
        }
        Some(numbers::score_text(
            numbers::float(base)? + numbers::float(amount.as_bytes())?,
        ))
    }

    pub(super) fn new(whole: i128, units: i128) -> Decimal {
        let (whole, units) = (
            whole.saturating_add(units / Fraction::SCALE),
            units % Fraction::SCALE,
        );
        let borrowed = if whole.signum() == -units.signum() {
            whole.signum()
        } else {
            0
        };
        Decimal {
            whole: whole - borrowed,
            units: units + borrowed * Fraction::SCALE,
        }
    }

    /// Accepts numbers below 10^30 with at most [`Fraction::PLACES`] decimal places.
    fn parse(text: &[u8]) -> Option<Decimal> {
        let rough = numbers::float(text).filter(|number| number.abs() < 1e30)?;
        let mut text = str::from_utf8(text).ok()?.to_owned();
        if text.contains(['e', 'E']) {
            text = rough.to_string();
        }
        let sign: i128 = if text.starts_with('-') { -1 } else { 1 };
        let digits = text.trim_start_matches(['-', '+']);
        let (whole, places) = digits.split_once('.').unwrap_or((digits, ""));
        let padding = "0".repeat(Fraction::PLACES.checked_sub(places.len())?);
        Some(Decimal {
            whole: sign * format!("0{whole}").parse::<i128>().ok()?,
            units: sign * format!("{places}{padding}").parse::<i128>().ok()?,
        })
    }

    pub(super) fn text(self) -> String {
        let sign = if self.whole < 0 || self.units < 0 {
            "-"
        } else {
            ""
        };
        let (whole, units, width) = (
            self.whole.unsigned_abs(),
            self.units.unsigned_abs(),
            Fraction::PLACES,
        );
        let text = format!("{sign}{whole}.{units:0width$}");
        text.trim_end_matches('0').trim_end_matches('.').to_owned()
    }

    fn plus(self, other: Decimal) -> Decimal {
        Decimal::new(
            self.whole.saturating_add(other.whole),
            self.units + other.units,
        )
    }

    fn minus(self, other: Decimal) -> Decimal {
        Decimal::new(
            self.whole.saturating_sub(other.whole),
            self.units - other.units,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_reach_each_result_exactly() {
        for kind in [Kind::String, Kind::SortedSet] {
            let mut amount = Decimal::default();
            for result in ["0.30000000000000004", "-0.25", "100", "-7.5", "0", "2.5"] {
                let (whole, fraction) = amount.step_to(kind, b"+.5", result.as_bytes()).unwrap();
                amount = amount.plus(Decimal::new(whole.into(), fraction.0));
                assert_eq!(amount.on_top_of(kind, b"+.5").unwrap(), result);
            }
        }
    }

    #[test]
    fn extreme_results_have_no_step() {
        for result in ["inf", "1e+300", "1e+19", "1e-30"] {
            assert_eq!(
                Decimal::default().step_to(Kind::SortedSet, b"0", result.as_bytes()),
                None,
                "{result}"
            );
        }
    }
}
