//! Checks that the first row of a table names the columns, and is neither data nor a title.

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

/// Rejects a first row that resembles the rows `below`, or that precedes a more plausible header.
pub(super) fn check_plausible(first: &Row, below: &[Row]) -> Result<(), String> {
    let names = first.words();
    let rows: Vec<Vec<String>> = below.iter().take(ROWS_COMPARED).map(Row::words).collect();
    for (words, row) in rows.iter().zip(below) {
        if words.len() > names.len() && key::usual(words).is_some() {
            return Err(format!(
                "line {} looks like a title, and line {} like the header row",
                first.line, row.line
            ));
        }
    }
    for (index, name) in names.iter().enumerate() {
        let column: Vec<&str> = rows
            .iter()
            .filter_map(|words| words.get(index))
            .map(String::as_str)
            .collect();
        if is_data(name, &column) {
            return Err(format!(
                "line {} looks like data, not a header row: column {} would be named `{name:.60}`",
                first.line,
                index + 1
            ));
        }
    }
    Ok(())
}

fn is_data(name: &str, column: &[&str]) -> bool {
    let is_year = |text: &str| matches!(text.parse::<u16>(), Ok(1900..=2100));
    if is_year(name) {
        // Statistical tables have a column for each year.
        return column.iter().copied().all(is_year);
    }
    let without_digits = |text: &str| text.replace(char::is_numeric, "");
    let is_numbered = name.contains(char::is_numeric)
        && (!name.contains(char::is_alphabetic)
            || column
                .iter()
                .any(|cell| without_digits(cell) == without_digits(name)));
    let is_hex_id = name.len() >= 16 && name.chars().all(|c| c.is_ascii_hexdigit() || c == '-');
    let is_email = name
        .split_once('@')
        .is_some_and(|(user, host)| !user.is_empty() && host.contains('.'));
    let is_repeated = !name.is_empty() && column.contains(&name);
    is_numbered || is_hex_id || is_email || is_repeated || name == "\\N"
}
