//! Converts the cells of each column to JSON. A column never gets mixed types without a warning.

use atoll_api::manifest::FieldType;

use super::cells::{Cells, Column};
use super::key;
use super::numbers::{self, Decimal};
use super::records::Warnings;
use super::rows::{Cell, Row};
use crate::failure::Failure;
use crate::json;

/// The conversion of one column.
#[derive(Default)]
pub(super) struct Converter {
    pub(super) name: String,
    pub(super) is_key: bool,
    declared: Option<Column>,
    /// `None` accepts only JSON's notation.
    decimal: Option<Decimal>,
    /// Whether `1.234` could mean 1234.
    is_point_ambiguous: bool,
    /// Whether the column consists of PostgreSQL's `t` and `f`.
    has_letter_booleans: bool,
    /// Whether the first rows have only numbers, some of them in JSON's notation. Otherwise `1,2` can be a list.
    has_only_numbers: bool,
    has_text: bool,
    has_converted: bool,
}

/// Matches `--type` options and indexed fields with the header.
pub(super) fn converters(
    names: &[String],
    keys: &[String],
    options: &Cells,
    warnings: &mut Warnings,
) -> Result<Vec<Converter>, Failure> {
    let converter = |name: &String| Converter {
        name: name.clone(),
        is_key: keys.contains(name),
        declared: options.columns.get(name).copied(),
        decimal: options.decimal,
        ..Converter::default()
    };
    let mut columns: Vec<Converter> = names.iter().map(converter).collect();
    for (wanted, declared) in &options.columns {
        let name = key::find(names, wanted);
        match columns.iter_mut().find(|column| Some(&column.name) == name) {
            Some(column) if declared.is_named => column.declared = Some(*declared),
            Some(column) if column.name != *wanted => warnings.add("case", wanted, || {
                format!("Column `{}` is not indexed: its letter case differs from the indexed field `{wanted}`. Rename the column, for example with --header-line 1 --columns NAMES.", column.name)
            }),
            None if declared.is_named => {
                return Err(Failure::usage(format!("invalid --type: column `{wanted}` does not exist")));
            }
            Some(_) | None => {}
        }
    }
    Ok(columns)
}

/// Detects decimal commas and PostgreSQL's booleans in the first rows.
pub(super) fn infer(
    columns: &mut [Converter],
    sample: &[Row],
    delimiter: char,
    options: &Cells,
    warnings: &mut Warnings,
) {
    let (mut candidates, mut has_commas) = (Vec::new(), false);
    for (index, column) in columns.iter_mut().enumerate() {
        let cells = sample.iter().filter_map(|row| row.cells.get(index));
        let words: Vec<&str> = cells
            .filter(|cell| !options.is_null(cell))
            .map(|cell| cell.text.trim())
            .filter(|word| !word.is_empty())
            .collect();
        let count = |letter: &str| {
            words
                .iter()
                .filter(|word| word.eq_ignore_ascii_case(letter))
                .count()
        };
        let (trues, falses) = (count("t"), count("f"));
        column.has_letter_booleans = trues > 0 && falses > 0 && trues + falses == words.len();
        column.has_only_numbers =
            words.iter().copied().all(is_regional) && words.iter().copied().any(numbers::is_json);
        let is_numeric = match column.declared.and_then(|declared| declared.kind) {
            Some(kind) => matches!(kind, FieldType::Number | FieldType::Integer),
            None => options.are_numbers_read && !column.is_key,
        };
        let fits = |decimal: Decimal| words.iter().all(|word| decimal.parse(word).is_some());
        // Programs that write decimal commas use another delimiter.
        if is_numeric && options.decimal.is_none() && delimiter != ',' && fits(Decimal::Comma) {
            has_commas |= !fits(Decimal::Point) && words.iter().any(|word| word.contains(','));
            candidates.push(column);
        }
    }
    for column in candidates {
        column.is_point_ambiguous = !has_commas && delimiter == ';';
        if has_commas {
            column.decimal = Some(Decimal::Comma);
            warnings.add("decimal", &column.name, || {
                format!("Column `{}` was read with decimal commas. Use --decimal or --type to override.", column.name)
            });
        }
    }
}

impl Converter {
    /// The cell as JSON, or `None` if the field is omitted.
    pub(super) fn json(
        &mut self,
        cell: &Cell,
        line: u64,
        options: &Cells,
        warnings: &mut Warnings,
    ) -> Result<Option<String>, String> {
        let is_null = options.is_null(cell);
        if is_null && options.null.is_none() {
            warnings.add("null", "", || {
                format!("Line {line}: \\N was read as null. Use --null to choose another marker.")
            });
        }
        if is_null || cell.text.is_empty() {
            let is_kept = self.is_key || (self.declared.is_none() && !options.are_empty_absent);
            let text = if is_null && !self.is_key {
                "null"
            } else {
                "\"\""
            };
            return Ok(is_kept.then(|| text.to_owned()));
        }
        let word = cell.text.trim();
        if self.is_point_ambiguous && word.contains('.') && Decimal::Comma.parse(word).is_some() {
            warnings.add("decimal", &self.name, || {
                format!("Line {line}, column `{}`: {word:?} is ambiguous. If the point separates thousands, import again with --decimal comma.", self.name)
            });
        }
        let Column { kind, is_array, .. } = self.declared.unwrap_or_default();
        let text = match kind {
            _ if is_array => serde_json::from_str::<Vec<serde::de::IgnoredAny>>(word)
                .map(|_| word.to_owned())
                .map_err(|_| self.invalid(word, "a JSON array"))?,
            Some(FieldType::Number) => self
                .number(word)
                .ok_or_else(|| self.invalid(word, "a number"))?,
            Some(FieldType::Integer) => {
                let whole = self.number(word).as_deref().unwrap_or(word).parse::<i128>();
                whole
                    .map_err(|_| self.invalid(word, "a whole number"))?
                    .to_string()
            }
            Some(FieldType::Boolean) => match word.to_lowercase().as_str() {
                "true" | "t" | "yes" | "y" | "on" | "1" => "true".to_owned(),
                "false" | "f" | "no" | "n" | "off" | "0" => "false".to_owned(),
                _ => return Err(self.invalid(word, "true or false")),
            },
            None if options.are_numbers_read && !self.is_key => self
                .detect(word, line, warnings)?
                .unwrap_or_else(|| json::quoted(&cell.text)),
            // A key keeps its spelling.
            None if options.are_numbers_read && is_quantity(&cell.text) => cell.text.clone(),
            _ => json::quoted(&cell.text),
        };
        Ok(Some(text))
    }

    /// The number or boolean that `--numbers` finds in a cell.
    fn detect(
        &mut self,
        word: &str,
        line: u64,
        warnings: &mut Warnings,
    ) -> Result<Option<String>, String> {
        let number = self.number(word);
        let has_other_mark = word.contains(',') || self.decimal == Some(Decimal::Comma);
        if number.is_none() && has_other_mark && !self.has_text && is_regional(word) {
            let problem = self.invalid(word, "a number");
            if self.has_only_numbers || self.decimal.is_some() {
                return Err(problem);
            }
            warnings.add("decimal", &self.name, || {
                format!("Line {line}, {problem}. The cell was imported as text.")
            });
        }
        let converted = match (word.to_lowercase().as_str(), self.has_letter_booleans) {
            ("true", _) | ("t", true) => Some("true".to_owned()),
            ("false", _) | ("f", true) => Some("false".to_owned()),
            _ => number.filter(|number| is_quantity(number)),
        };
        let name = &self.name;
        if converted.is_none() && !self.has_text && matches!(word, "t" | "f") {
            warnings.add("boolean", name, || {
                format!("Line {line}, column `{name}`: {word:?} was imported as text. For booleans, pass --type {name}=boolean.")
            });
        }
        self.has_text |= converted.is_none();
        self.has_converted |= converted.is_some();
        if self.has_text && self.has_converted {
            warnings.add("mixed", name, || {
                format!("Column `{name}` has mixed types, starting with `{word:.60}` in line {line}. Choose one type with --type, or name a marker for missing values with --null.")
            });
        }
        Ok(converted)
    }

    fn number(&self, word: &str) -> Option<String> {
        match self.decimal {
            Some(decimal) => decimal.parse(word),
            None => Some(word.replace('−', "-")).filter(|number| numbers::is_json(number)),
        }
    }

    fn invalid(&self, word: &str, expected: &str) -> String {
        let name = &self.name;
        let problem = format!("column `{name}`: \"{word:.100}\" is not {expected}");
        if self.number(word).is_none() && is_regional(word) {
            format!(
                "{problem}: pass --decimal comma for numbers like 1.234,5, --decimal point for 1,234.5, or --type {name}=string"
            )
        } else {
            problem
        }
    }
}

fn is_regional(word: &str) -> bool {
    Decimal::Comma.parse(word).is_some() || Decimal::Point.parse(word).is_some()
}

/// Excludes what is more likely an identifier: `007`, `1e5`, and numbers beyond 64 bits.
fn is_quantity(number: &str) -> bool {
    number.trim() == number
        && json::is_exact(number)
        && (!number.contains(['e', 'E']) || number.contains(['.', '+']))
}
