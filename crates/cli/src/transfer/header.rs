//! Checks that the first row of a table names the columns, and is neither data nor a title.

use std::collections::HashSet;

use super::key;
use super::rows::Row;

const ROWS_COMPARED: usize = 20;
/// Words with which the name of a column often ends.
const COMMON_NAMES: &str = "address category city code country customer date description email firstname id key label lastname name \
    number phone product sku slug status text title type url user username uuid value";
const MISSING_MARKERS: [&str; 7] = ["n/a", "na", "nan", "nil", "none", "null", "unknown"];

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

/// Accepts a first row only if something shows that it names the columns of the rows `below`.
pub(super) fn check_plausible(first: &Row, below: &[Row]) -> Result<(), String> {
    let (names, line) = (first.words(), first.line);
    let rows: Vec<Vec<String>> = below.iter().take(ROWS_COMPARED).map(Row::words).collect();
    for (words, row) in rows.iter().zip(below) {
        if words.len() > names.len() && key::usual(words).is_some() && key::usual(&names).is_none()
        {
            return Err(format!(
                "line {line} looks like a title, and line {} like the header row",
                row.line
            ));
        }
    }
    let (mut has_evidence, mut common_names) = (false, 0_usize);
    for (index, name) in names.iter().enumerate() {
        let cells = rows.iter().filter_map(|words| words.get(index));
        let column = Vec::from_iter(cells.map(String::as_str).filter(|cell| !is_missing(cell)));
        let is_key = key::usual(std::slice::from_ref(name)).is_some();
        // `ID` is also the code of a country and of a state.
        let is_code =
            |cell: &&str| cell.len() == name.len() && cell.chars().all(char::is_alphabetic);
        let is_among_codes =
            is_key && name.len() == 2 && !column.is_empty() && column.iter().all(is_code);
        let is_label = (is_key && !is_among_codes) || differs_in_type(name, &column);
        let is_common = is_common_name(name) && !column.iter().copied().any(is_common_name);
        if index == 0 && (is_label || (is_common && !is_among_codes)) {
            return Ok(());
        }
        if !is_label && is_data(name, &column) {
            return Err(format!(
                "line {line} looks like data, not a header row: column {} would be named `{name:.60}`",
                index + 1
            ));
        }
        has_evidence |= is_label;
        common_names += usize::from(is_common);
    }
    check_names(&names)?;
    if has_evidence || common_names > 1 {
        return Ok(());
    }
    Err(format!(
        "line {line} could be the header or the first record ({:.200}): if it is the header, pass --header-line {line}",
        key::listed(&names)
    ))
}

fn is_missing(cell: &str) -> bool {
    !cell.contains(char::is_alphanumeric)
        || cell == "\\N"
        || MISSING_MARKERS.contains(&cell.to_lowercase().as_str())
}

/// Words are not split at spaces in general, because `Kansas City` is a value.
fn is_common_name(name: &str) -> bool {
    let lowercase = name.to_lowercase();
    let last = lowercase.rsplit('_').next().unwrap_or_default();
    COMMON_NAMES.split(' ').any(|word| word == last)
        || name.ends_with("Id")
        || [" id", " name", " code"]
            .into_iter()
            .any(|end| last.ends_with(end))
}

/// Whether a word stands above numbers, dates, email addresses or booleans.
fn differs_in_type(name: &str, column: &[&str]) -> bool {
    let is_typed = |cell: &str| {
        cell.matches(char::is_numeric).count() > cell.matches(char::is_alphabetic).count()
            || cell.contains('@')
            || matches!(cell.to_lowercase().as_str(), "true" | "false")
    };
    let is_word = !(is_missing(name) || is_typed(name) || name.contains(char::is_numeric));
    is_word && !column.is_empty() && column.iter().copied().all(is_typed)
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
