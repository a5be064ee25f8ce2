//! Rows of CSV and TSV as JSON objects: a member for each column.
//!
//! Conventions that no option specifies are detected in a sample from the start of the file.

use std::io::BufRead;

use atoll_api::manifest::DataType;

use super::cells::Cells;
use super::columns::{self, Converter};
use super::header;
use super::key::{self, KeyFields};
use super::records::{Record, Records, Warnings};
use super::rows::{self, Cell, Dialect, Quoting, Row, Rows};
use super::source::Origin;
use crate::failure::Failure;
use crate::json;
use crate::wording;

/// Rows still to come.
pub(super) struct Table<R> {
    rows: Rows<R>,
    columns: Vec<Converter>,
    options: Cells,
    /// The quoting of a TSV file, if it was detected and later rows could contradict it.
    detected: Option<Quoting>,
    /// The number of cells in the first row, including blank cells.
    width: usize,
    warnings: Warnings,
}

impl<R: BufRead> Table<R> {
    /// Reads the header. `sample` is a copy of the first lines of `text`.
    pub(super) fn open(
        text: R,
        sample: &str,
        separator: u8,
        origin: &Origin,
        data_type: DataType,
    ) -> Result<Self, Failure> {
        let (options, mut warnings) = (&origin.cells, Warnings::default());
        let dialect = detect_dialect(sample, char::from(separator), options, &mut warnings);
        let (sample, _) = sample_rows(sample, dialect);
        let mut table = Table {
            rows: Rows::new(text, dialect),
            columns: Vec::new(),
            options: options.clone(),
            detected: (separator == b'\t' && options.quoting.is_none()).then_some(dialect.quoting),
            width: sample.first().map_or(0, |row| row.cells.len()),
            warnings,
        };
        let has_header = options.names.is_empty() || options.header_line.is_some();
        let sample = sample.get(usize::from(has_header)..).unwrap_or_default();
        let mut names: Vec<String> = options
            .names
            .iter()
            .map(|name| name.trim().to_owned())
            .collect();
        if has_header {
            let Some(first) = table.rows.read()? else {
                return Ok(table);
            };
            if names.is_empty() {
                names = first.words();
                table.check_header(&first, sample, origin)?;
            }
        }
        header::check_names(&names).map_err(invalid_header)?;
        let keys = match &origin.key {
            Some(wanted) => KeyFields::resolve(wanted, key::DEFAULT_SEPARATOR, &names)
                .map_err(invalid_header)?,
            None => key::default_column(&names),
        };
        table.columns = columns::converters(&names, &keys.names, options, &mut table.warnings)?;
        columns::infer(
            &mut table.columns,
            sample,
            dialect.delimiter,
            options,
            &mut table.warnings,
        );
        // A Register can also store the whole row.
        if names.len() == 2
            && data_type != DataType::Register
            && !super::line::holds_objects(data_type)
        {
            for column in &mut table.columns {
                if !column.is_key && column.name.eq_ignore_ascii_case("value") {
                    column.name.make_ascii_lowercase();
                }
            }
        }
        Ok(table)
    }

    /// Reports the row that is read as the header, unless it is certain. An option can match a record by chance, as `--key id` does `1,Boise,ID`.
    fn check_header(&mut self, first: &Row, below: &[Row], origin: &Origin) -> Result<(), Failure> {
        let (names, columns) = (first.words(), &origin.cells.columns);
        let has = |name: &str| key::find(&names, name).is_some();
        if origin.cells.header_line.is_some() || header::is_certain(&names, below) {
            return Ok(());
        }
        let is_named = origin
            .key
            .iter()
            .any(|key| has(key) || key.split(',').any(has))
            || columns
                .iter()
                .any(|(name, column)| column.is_named && has(name));
        match header::check_plausible(first, below) {
            Ok(()) if is_named => return Ok(()),
            Err(doubt)
                if doubt.is_evident
                    && !is_named
                    && !columns.keys().map(String::as_str).any(has) =>
            {
                return Err(invalid_header(doubt.problem));
            }
            Err(doubt) => {
                self.warnings.add("data", "", || {
                    format!("A record may be missing: {}.", doubt.problem)
                });
            }
            Ok(()) => {}
        }
        self.warnings.add("header", "", || {
            format!("Line {} was read as the header row, and not imported: {:.200}. If it is a record, import again with --columns NAMES.", first.line, key::listed(&names))
        });
        Ok(())
    }

    /// Reports a TSV row that another quoting convention would read differently.
    fn check_quoting(&mut self, row: &Row) -> Result<(), String> {
        let is_ambiguous = match self.detected {
            None => return Ok(()),
            Some(Quoting::Double) => {
                row.cells.iter().any(|cell| cell.text.contains('\t'))
                    && row
                        .raw
                        .split(['\r', '\n'])
                        .any(|line| line.split('\t').count() == self.width)
            }
            Some(Quoting::None | Quoting::Backslash) => row.cells.len() < self.width,
        };
        if is_ambiguous {
            return Err("the quoting is ambiguous: pass --quoting double if quotes enclose cells, --quoting none if quotes are ordinary text, or --quoting backslash for PostgreSQL's COPY".to_owned());
        }
        if self.detected == Some(Quoting::Backslash) {
            return Ok(());
        }
        for Cell { text, is_quoted } in &row.cells {
            if *is_quoted {
                self.warnings.add("quotes", "", || {
                    format!("Line {}: the quotes around a cell were removed. To keep quotes, pass --quoting none.", row.line)
                });
            } else if text.contains('\\') && rows::unescape(text).is_some() {
                self.warnings.add("escapes", "", || {
                    format!("Line {}: backslashes were kept as text. For PostgreSQL's COPY, pass --quoting backslash.", row.line)
                });
            }
        }
        Ok(())
    }

    /// A row as an object. Cells that are missing at its end are empty: spreadsheets leave them out.
    fn object(&mut self, row: &Row) -> Result<String, String> {
        self.check_quoting(row)?;
        if row.width() > self.columns.len() {
            return Err(format!(
                "the row has {}, but the header has {}: quote any text that contains the delimiter, or skip lines above the header with --header-line",
                wording::counted(row.cells.len() as u64, "cell", "cells"),
                wording::counted(self.columns.len() as u64, "column", "columns"),
            ));
        }
        let (mut members, empty) = (Vec::new(), Cell::default());
        for (index, column) in self.columns.iter_mut().enumerate() {
            let cell = row.cells.get(index).unwrap_or(&empty);
            if column.is_key && is_footer(&cell.text) {
                self.warnings.add("total", "", || {
                    format!(
                        "Line {} looks like a totals row or footer, and was imported as the key `{}`.",
                        row.line, cell.text
                    )
                });
            }
            if let Some(value) = column.json(cell, row.line, &self.options, &mut self.warnings)? {
                members.push((json::quoted(&column.name), value));
            }
        }
        Ok(json::object(members))
    }
}

impl<R: BufRead + Send> Records for Table<R> {
    fn next(&mut self) -> Result<Option<Record>, Failure> {
        let Some(row) = self.rows.read()? else {
            return Ok(None);
        };
        let number = row.line;
        let text = self
            .object(&row)
            .map_err(|fault| Failure::new(format!("line {number}: {fault}")))?;
        Ok(Some(Record { number, text }))
    }

    fn warnings(&self) -> Vec<String> {
        self.warnings.messages()
    }
}

/// A spreadsheet's totals, the end marker of PostgreSQL's COPY, or psql's row count.
fn is_footer(key: &str) -> bool {
    key.eq_ignore_ascii_case("total")
        || matches!(key, "\\." | "(1 row)")
        || (key.starts_with('(') && key.ends_with(" rows)"))
}

fn detect_dialect(
    sample: &str,
    delimiter: char,
    options: &Cells,
    warnings: &mut Warnings,
) -> Dialect {
    let mut dialect = Dialect {
        delimiter,
        quoting: Quoting::None,
        skips_space: false,
        first_line: options.header_line.unwrap_or(1),
    };
    let (lines, _) = sample_rows(sample, dialect);
    let first = lines
        .first()
        .map(|row| row.cells.as_slice())
        .unwrap_or_default();
    dialect.skips_space = options.delimiter.is_none()
        && first.len() > 1
        && first[1..].iter().all(|cell| cell.text.starts_with(' '));
    if dialect.skips_space {
        warnings.add("space", "", || {
            "The space after each delimiter was removed. Use --delimiter to keep it.".to_owned()
        });
    }
    dialect.quoting = options.quoting.unwrap_or(Quoting::Double);
    let is_rectangular = lines
        .iter()
        .all(|row| row.cells.len() == first.len() || row.raw.trim_end() == "\\.");
    if delimiter != '\t' || options.quoting.is_some() || !is_rectangular {
        return dialect;
    }
    let is_valid = |quoting: Quoting| sample_rows(sample, Dialect { quoting, ..dialect }).1;
    let has_copy_marker = lines
        .iter()
        .flat_map(|row| &row.cells)
        .any(|cell| cell.text == "\\N")
        || lines.last().is_some_and(|row| row.raw.trim_end() == "\\.");
    let starts_quoted = first.first().is_some_and(|cell| cell.text.starts_with('"'));
    let (quoting, finding) = if has_copy_marker && !starts_quoted && is_valid(Quoting::Backslash) {
        (
            Quoting::Backslash,
            "The file was read as PostgreSQL's text format, with backslash escapes",
        )
    } else if is_valid(Quoting::Double) {
        return dialect;
    } else {
        (
            Quoting::None,
            "Quotes were read as ordinary text, because some do not enclose a cell",
        )
    };
    warnings.add("dialect", "", || {
        format!("{finding}. Use --quoting to override.")
    });
    Dialect { quoting, ..dialect }
}

/// The rows before the first error, and whether the whole sample is valid.
fn sample_rows(sample: &str, dialect: Dialect) -> (Vec<Row>, bool) {
    let (mut reader, mut rows) = (Rows::new(sample.as_bytes(), dialect), Vec::new());
    loop {
        match reader.read() {
            Ok(Some(row)) => rows.push(row),
            end => return (rows, end.is_ok()),
        }
    }
}

fn invalid_header(problem: String) -> Failure {
    Failure::new(problem).help("name the columns of a file without a header with --columns, or select the header row with --header-line")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    fn read(text: &str, are_numbers_read: bool) -> Result<Vec<(u64, String)>, String> {
        let origin = Origin {
            cells: Cells {
                are_numbers_read,
                ..Cells::default()
            },
            ..Origin::default()
        };
        let mut table = Table::open(text.as_bytes(), text, b';', &origin, DataType::Document)
            .map_err(|failure| failure.to_string())?;
        let mut rows = Vec::new();
        while let Some(row) = table.next().map_err(|failure| failure.to_string())? {
            rows.push((row.number, row.text));
        }
        Ok(rows)
    }

    #[test]
    fn cells_are_text_as_they_stand() {
        let text = "sep=;\n\nid;name;n;\n007;\"a;\"\"b\"\"\nc\";1e5;\n;;\n  \n8;;\n9\n";
        for text in [text.to_owned(), text.replace('\n', "\r\n")] {
            let end = if text.contains('\r') { "\\r\\n" } else { "\\n" };
            let expected = [
                (
                    4,
                    format!(r#"{{"id":"007","name":"a;\"b\"{end}c","n":"1e5"}}"#),
                ),
                (8, r#"{"id":"8","name":"","n":""}"#.to_owned()),
                (9, r#"{"id":"9","name":"","n":""}"#.to_owned()),
            ];
            assert_eq!(read(&text, false).unwrap(), expected);
        }
    }

    #[test]
    fn numbers_are_read_when_asked_for_and_only_where_people_mean_them() {
        let text = "a;b;c;d;e;f;g;h\n007;1e5;1.50;-3;true;+1;TRUE;12345678901234567890123\n";
        let expected = r#"{"a":"007","b":"1e5","c":1.50,"d":-3,"e":true,"f":"+1","g":true,"h":"12345678901234567890123"}"#;
        assert_eq!(read(text, true).unwrap(), [(2, expected.to_owned())]);
    }

    #[test]
    fn tables_that_do_not_fit_are_refused_with_their_line() {
        for (text, words) in [
            ("a;;c\n", "column 2 has no name"),
            ("a;b; a\n", "two columns are called `a`: give column 3"),
            (
                "a;b\r\n1;2\r\n1;2;3\r\n",
                "line 3: the row has 3 cells, but the header has 2 columns",
            ),
            ("a;b\n1;2\n3;\"x\n4;5\n", "line 3 has an unclosed quote"),
        ] {
            let refused = read(text, false).unwrap_err();
            assert!(refused.contains(words), "{text}: {refused}");
        }
    }
}
