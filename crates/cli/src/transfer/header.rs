//! Checks that the first row of a table names the columns, and is neither data nor a title.
//!
//! `Land,50` can be a header, and `Ann,30` a record, so values beside the key prove nothing.
//! Only evident data is rejected, and the caller reports every uncertain header.

use std::collections::HashSet;

use super::key;
use super::rows::Row;

const ROWS_COMPARED: usize = 20;

/// Rejects empty and repeated names.
pub(super) fn check_names(names: &[String]) -> Result<(), String> {
    let mut seen = HashSet::new();
    for (index, name) in names.iter().enumerate() {
        let column = index + 1;
        if name.is_empty() {
            return Err(format!(
                "column {column} has no name: the first row must name the columns, without a title above"
            ));
        }
        if !seen.insert(name) {
            return Err(format!(
                "two columns are called `{name}`: give column {column} another name"
            ));
        }
    }
    Ok(())
}

/// Why a first row may not be the header.
pub(super) struct Doubt {
    pub(super) problem: String,
    /// The row is a title, its key is like the keys below, or it has a value that names no column.
    pub(super) is_evident: bool,
}

/// Finds a first row that looks like a title, or like the records `below`.
pub(super) fn check_plausible(first: &Row, below: &[Row]) -> Result<(), Doubt> {
    let (names, line) = (first.words(), first.line);
    for row in below.iter().take(ROWS_COMPARED) {
        let words = row.words();
        if words.len() > names.len() && key::usual(&words).is_some() && key::usual(&names).is_none()
        {
            let problem = format!(
                "line {line} looks like a title, and line {} like the header row",
                row.line
            );
            return Err(Doubt {
                problem,
                is_evident: true,
            });
        }
    }
    let has_label = (0..names.len()).any(|index| is_label(&names[index], &column(below, index)));
    let starts_with_key = key::usual(names.get(..1).unwrap_or_default()).is_some();
    let data = Vec::from_iter(
        (0..names.len()).filter(|&index| is_data(&names[index], &column(below, index))),
    );
    match data.first() {
        Some(&index) if !(has_label || starts_with_key || is_series(&names, &data)) => {
            let problem = format!(
                "line {line} looks like data, not a header row: column {} would be named `{:.60}`",
                index + 1,
                names[index]
            );
            let is_evident = index == 0 || data.iter().any(|&other| is_never_a_name(&names[other]));
            Err(Doubt {
                problem,
                is_evident,
            })
        }
        _ => Ok(()),
    }
}

/// Whether a name such as `id` stands above numbers.
pub(super) fn is_certain(names: &[String], below: &[Row]) -> bool {
    let key = key::usual(names);
    let index = names.iter().position(|name| Some(name) == key);
    index.is_some_and(|index| is_label(&names[index], &column(below, index)))
}

/// The first cells of a column that are not empty.
fn column(rows: &[Row], index: usize) -> Vec<&str> {
    let rows = rows.iter().take(ROWS_COMPARED);
    rows.filter_map(|row| row.cells.get(index))
        .map(|cell| cell.text.trim())
        .filter(|text| !text.is_empty())
        .collect()
}

/// Whether a word stands above numbers, dates or numbered IDs.
fn is_label(name: &str, column: &[&str]) -> bool {
    let is_word =
        name.contains(char::is_alphabetic) && !name.contains(char::is_numeric) && name != "\\N";
    is_word && !column.is_empty() && column.iter().all(|cell| cell.contains(char::is_numeric))
}

/// Whether these columns are named by position, or by ascending numbers such as months or sizes.
fn is_series(names: &[String], columns: &[usize]) -> bool {
    let numbers: Option<Vec<f64>> = columns
        .iter()
        .map(|&index| names[index].parse().ok())
        .collect();
    let is_ascending = numbers.is_some_and(|numbers| numbers.is_sorted_by(|a, b| a < b));
    match columns {
        [] | [0] => false,
        [only] => names[*only] == "0",
        [0, ..] => names
            .iter()
            .enumerate()
            .all(|(index, name)| name.parse::<usize>() == Ok(index)),
        _ => is_ascending,
    }
}

fn is_data(name: &str, column: &[&str]) -> bool {
    let is_year = |text: &str| matches!(text.parse::<u16>(), Ok(1900..=2100));
    if is_year(name) {
        // Statistical tables have a column for each year.
        return !column.is_empty() && column.iter().copied().all(is_year);
    }
    let without_digits = |text: &str| text.replace(char::is_numeric, "");
    let is_numbered = name.contains(char::is_numeric)
        && column
            .iter()
            .any(|cell| without_digits(cell) == without_digits(name));
    is_numbered
        || (is_hex_id(name) && column.iter().copied().any(is_hex_id))
        || (is_email(name) && column.iter().copied().any(is_email))
        || name == "\\N"
}

fn is_never_a_name(text: &str) -> bool {
    is_email(text) || is_hex_id(text) || text == "\\N"
}

fn is_hex_id(text: &str) -> bool {
    text.len() >= 16 && text.chars().all(|c| c.is_ascii_hexdigit() || c == '-')
}

fn is_email(text: &str) -> bool {
    text.split_once('@')
        .is_some_and(|(user, host)| !user.is_empty() && host.contains('.'))
}
