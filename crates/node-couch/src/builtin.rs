//! The reduce functions that have names.

use serde::{Deserialize, Serialize};
use serde_json::{Number, Value as Json, json};

use atoll_core::lenient;

use super::Result;
use super::error::Error;
use super::index::Row;

/// As in CouchDB, this is the sum of what has none.
const NO_SUM: &str = "builtin_reduce_error";

#[derive(Debug, Clone, Copy)]
pub(super) enum Builtin {
    Count,
    Sum,
    Stats,
    /// Exact, since equal keys are neighbours.
    Distinct,
}

/// The keys of rows that follow each other.
#[derive(Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Distinct {
    least: Vec<u8>,
    greatest: Vec<u8>,
    count: usize,
}

impl Builtin {
    pub(super) fn named(text: &str) -> Result<Builtin> {
        let all = [
            ("_count", Builtin::Count),
            ("_sum", Builtin::Sum),
            ("_stats", Builtin::Stats),
            ("_approx_count_distinct", Builtin::Distinct),
        ];
        let known = all.into_iter().find(|(name, _)| text.starts_with(name));
        known.map(|(_, builtin)| builtin).ok_or_else(|| {
            Error::new(
                400,
                "invalid_design_doc",
                format!("`{text:.100}` is not a supported reduce function."),
            )
        })
    }

    /// How many times the parsed size of its values [`Builtin::reduce`] can need.
    pub(super) fn expansion(self) -> usize {
        match self {
            Builtin::Count | Builtin::Distinct => 0,
            Builtin::Sum => 2,
            // Each number becomes an object of five members.
            Builtin::Stats => 16,
        }
    }

    /// Of one row at least.
    pub(super) fn reduce(self, rows: &[Row]) -> Result<String> {
        match self {
            Builtin::Count => Ok(rows.len().to_string()),
            Builtin::Sum | Builtin::Stats => self.combine(rows.iter().map(|row| &row.value)),
            Builtin::Distinct => {
                let keys = || rows.iter().map(Row::key_bytes);
                Ok(serde_json::to_string(&Distinct {
                    least: keys().min().unwrap_or_default().into(),
                    greatest: keys().max().unwrap_or_default().into(),
                    count: rows.chunk_by(|a, b| a.key_bytes() == b.key_bytes()).count(),
                })?)
            }
        }
    }

    /// Makes one result of several.
    pub(super) fn combine<'a>(self, parts: impl Iterator<Item = &'a String>) -> Result<String> {
        let mut values = parts.map(|text| lenient::parse(text.as_bytes()).unwrap_or_default());
        let all = match self {
            Builtin::Count | Builtin::Sum => values
                .try_fold(Json::Null, |all, value| sum(all, &value).ok_or(value))
                .unwrap_or_else(no_sum),
            Builtin::Stats => values.try_fold(Json::Null, |all, value| {
                stats(&all, &value).ok_or_else(|| {
                    let reason = format!(
                        "The _stats function requires that map values be numbers or arrays of numbers, not '{:.100}'",
                        value.to_string()
                    );
                    Error::new(500, "invalid_value", reason)
                })
            })?,
            Builtin::Distinct => {
                let mut parts: Vec<Distinct> = values.map(serde_json::from_value).collect::<Result<_, _>>()?;
                parts.sort();
                json!(parts.into_iter().reduce(|a, b| Distinct {
                    count: a.count + b.count - usize::from(a.greatest == b.least),
                    least: a.least,
                    greatest: b.greatest,
                }))
            }
        };
        Ok(all.to_string())
    }

    /// What a client gets for a result.
    pub(super) fn finish(self, result: String) -> Result<String> {
        Ok(match self {
            Builtin::Distinct => serde_json::from_str::<Distinct>(&result)?.count.to_string(),
            _ => result,
        })
    }
}

/// `all` is null at first. Shorter arrays count as filled with zeros, and a number as an array of one.
fn sum(all: Json, value: &Json) -> Option<Json> {
    Some(match (all, value) {
        (Json::Null, Json::Number(_)) => value.clone(),
        (Json::Number(a), Json::Number(b)) => exact(&a, b, i64::checked_add, |a, b| a + b),
        (Json::Null, Json::Array(_)) => sum(json!([]), value)?,
        (Json::Null, Json::Object(_)) => sum(json!({}), value)?,
        (Json::Number(a), Json::Array(_)) => sum(json!([a]), value)?,
        (all @ Json::Array(_), Json::Number(b)) => sum(all, &json!([b]))?,
        (Json::Array(mut all), Json::Array(elements)) => {
            all.resize(all.len().max(elements.len()), Json::Null);
            for (own, element) in all.iter_mut().zip(elements) {
                *own = sum(own.take(), element).filter(Json::is_number)?;
            }
            all.into()
        }
        (Json::Object(mut all), Json::Object(members)) => {
            for (name, member) in members {
                let own = all.entry(name).or_insert(Json::Null);
                *own = sum(own.take(), member)?;
            }
            all.into()
        }
        _ => return None,
    })
}

fn no_sum(value: Json) -> Json {
    if value["error"] == NO_SUM {
        return value;
    }
    let reason = "The _sum function requires that map values be numbers, arrays of numbers, or objects of these";
    json!({"error": NO_SUM, "reason": reason, "caused_by": value})
}

/// `all` is null at first. A value may be a result already.
fn stats(all: &Json, value: &Json) -> Option<Json> {
    match (all, value) {
        (_, Json::Number(n)) => {
            let square = exact(n, n, i64::checked_mul, |a, b| a * b);
            stats(
                all,
                &json!({"sum": n, "count": 1, "min": n, "max": n, "sumsqr": square}),
            )
        }
        (Json::Null, Json::Array(elements)) => elements.iter().map(|one| stats(all, one)).collect(),
        (Json::Array(all), Json::Array(elements)) if all.len() == elements.len() => all
            .iter()
            .zip(elements)
            .map(|(own, one)| stats(own, one))
            .collect(),
        (Json::Null | Json::Object(_), Json::Object(_)) => {
            let member = |name: &'static str| {
                let (own, other) = (&all[name], &value[name]);
                let is_less = other.as_f64()? < own.as_f64().unwrap_or_default();
                let merged = match name {
                    "min" | "max" if own.is_null() || is_less == (name == "min") => other.clone(),
                    "min" | "max" => own.clone(),
                    _ => sum(own.clone(), other)?,
                };
                Some((name, merged))
            };
            ["sum", "count", "min", "max", "sumsqr"]
                .map(member)
                .into_iter()
                .collect()
        }
        _ => None,
    }
}

/// In whole numbers as long as that is possible.
fn exact(
    a: &Number,
    b: &Number,
    whole: fn(i64, i64) -> Option<i64>,
    double: fn(f64, f64) -> f64,
) -> Json {
    let result = a.as_i64().zip(b.as_i64()).and_then(|(a, b)| whole(a, b));
    let [a, b] = [a, b].map(|number| number.as_f64().unwrap_or_default());
    result.map_or_else(|| double(a, b).clamp(f64::MIN, f64::MAX).into(), Json::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collation::Collation;

    /// The same, wherever the rows are split.
    fn reduced(name: &str, values: &Json) -> Result<Json> {
        let row = |value: &Json| Row {
            place: Row::place(Collation::Unicode, value, "id", 0),
            id: "id".into(),
            key: value.to_string(),
            value: value.to_string(),
        };
        let (builtin, rows) = (
            Builtin::named(name)?,
            Vec::from_iter(values.as_array().unwrap().iter().map(row)),
        );
        let whole: Json = builtin.finish(builtin.reduce(&rows)?)?.parse()?;
        for at in 1..rows.len() {
            let parts = [builtin.reduce(&rows[at..])?, builtin.reduce(&rows[..at])?];
            assert_eq!(
                builtin
                    .finish(builtin.combine(parts.iter())?)?
                    .parse::<Json>()?,
                whole,
                "{values}"
            );
        }
        Ok(whole)
    }

    #[test]
    fn results_do_not_depend_on_blocks() {
        let of_two = |a: i64, b: i64| json!({"sum": a + b, "count": 2, "min": a, "max": b, "sumsqr": a * a + b * b});
        for (name, values, expected) in [
            ("_count", json!(["a", null, 7]), json!(3)),
            ("_sum", json!([1, 2.5, [1, 2]]), json!([4.5, 2])),
            (
                "_sum",
                json!([{"a": 1}, {"b": {"c": [1]}}, {"a": 2}]),
                json!({"a": 3, "b": {"c": [1]}}),
            ),
            ("_sum", json!([1, "x", 2]), no_sum("x".into())),
            ("_stats", json!([-1, 3]), of_two(-1, 3)),
            (
                "_stats",
                json!([[1, 5], [2, 4]]),
                json!([of_two(1, 2), of_two(4, 5)]),
            ),
            (
                "_approx_count_distinct",
                json!([1, 1, 2, 2, 2, "a"]),
                json!(3),
            ),
        ] {
            assert_eq!(reduced(name, &values).unwrap(), expected);
        }
        assert!(
            reduced("_stats", &json!([1, "x"])).is_err()
                && reduced("_median", &json!([1])).is_err()
        );
    }
}
