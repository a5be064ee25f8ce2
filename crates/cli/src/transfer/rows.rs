//! Splits delimited text into rows and cells.
//!
//! The `csv` crate accepts misplaced quotes and does not report which cells were quoted. An import needs both facts: a stray
//! quote would merge rows, and only an unquoted cell can be a null marker.

use std::io::{self, BufRead};

use super::records::{RECORD_BYTES_MAX, endless, unreadable, whole};
use crate::failure::Failure;

/// The remaining rows of a table.
pub(super) struct Rows<R> {
    text: R,
    dialect: Dialect,
    lines_read: u64,
}

/// The syntax of a table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dialect {
    /// An ASCII character.
    pub(super) delimiter: char,
    pub(super) quoting: Quoting,
    /// Whether a space after a delimiter belongs to the delimiter.
    pub(super) skips_space: bool,
    /// Earlier lines are ignored.
    pub(super) first_line: u64,
}

/// How a cell can contain a delimiter or a line break.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Quoting {
    /// Cells can be enclosed in double quotes, as in spreadsheets
    Double,
    /// Each line is a row, and quotes are ordinary text
    None,
    /// Backslash escapes, as in the text format of PostgreSQL's COPY
    Backslash,
}

pub(super) struct Row {
    /// The line in which the row starts, from 1.
    pub(super) line: u64,
    pub(super) cells: Vec<Cell>,
    /// The row as it appears in the file.
    pub(super) raw: String,
}

#[derive(Default)]
pub(super) struct Cell {
    pub(super) text: String,
    /// Whether quotes or escapes were removed.
    pub(super) is_quoted: bool,
}

impl<R: BufRead> Rows<R> {
    pub(super) fn new(text: R, dialect: Dialect) -> Self {
        Rows {
            text,
            dialect,
            lines_read: 0,
        }
    }

    /// The next row that has content.
    pub(super) fn read(&mut self) -> Result<Option<Row>, Failure> {
        loop {
            let (line, mut raw) = (self.lines_read + 1, String::new());
            if !self.append_line(&mut raw, line)? {
                return Ok(None);
            }
            let is_excel_hint = line == 1
                && raw
                    .trim_end_matches(['\r', '\n', self.dialect.delimiter])
                    .eq_ignore_ascii_case("sep=");
            let is_copy_end = self.dialect.quoting == Quoting::Backslash && raw.trim_end() == "\\.";
            if line < self.dialect.first_line || is_excel_hint || is_copy_end {
                continue;
            }
            let cells = self.split(&mut raw, line)?;
            let row = Row { line, cells, raw };
            if row.width() > 0 {
                return Ok(Some(row));
            }
        }
    }

    fn split(&mut self, raw: &mut String, line: u64) -> Result<Vec<Cell>, Failure> {
        let Dialect {
            delimiter,
            quoting,
            skips_space,
            ..
        } = self.dialect;
        let (mut cells, mut at) = (Vec::new(), 0_usize);
        loop {
            let quoted = if quoting == Quoting::Double && raw[at..].starts_with('"') {
                Some(self.quoted(raw, &mut at, line)?)
            } else {
                None
            };
            let end = raw[at..]
                .find([delimiter, '\r', '\n'])
                .map_or(raw.len(), |length| at + length);
            let rest = &raw[at..end];
            let (text, is_quoted) = match quoted {
                Some(text) if rest.trim().is_empty() => (text, true),
                Some(_) => return Err(misquoted(line, "text after a closing quote")),
                None if quoting == Quoting::Backslash && rest != "\\N" && rest.contains('\\') => (
                    unescape(rest).ok_or_else(|| misquoted(line, "an unknown backslash escape"))?,
                    true,
                ),
                None => (rest.to_owned(), false),
            };
            cells.push(Cell { text, is_quoted });
            if !raw[end..].starts_with(delimiter) {
                return Ok(cells);
            }
            at = end + 1;
            at += usize::from(skips_space && raw[at..].starts_with(' '));
        }
    }

    /// Reads from the opening quote at `at` to the closing quote, which can be in a later line.
    fn quoted(&mut self, raw: &mut String, at: &mut usize, line: u64) -> Result<String, Failure> {
        *at += 1;
        let start = *at;
        loop {
            if let Some(length) = raw[*at..].find('"') {
                *at += length + 1;
                if !raw[*at..].starts_with('"') {
                    return Ok(raw[start..*at - 1].replace("\"\"", "\""));
                }
                *at += 1;
            } else {
                *at = raw.len();
                if !self.append_line(raw, line)? {
                    return Err(misquoted(line, "an unclosed quote"));
                }
            }
        }
    }

    /// Extends the row that starts in `line`. Returns `false` at the end of the input.
    fn append_line(&mut self, raw: &mut String, line: u64) -> Result<bool, Failure> {
        let place = format!("line {line}");
        let bytes = read_line(&mut self.text).map_err(|error| unreadable(&place, &error))?;
        if raw.len() + bytes.len() > RECORD_BYTES_MAX {
            return Err(endless(&place));
        }
        let text = whole(bytes, &place)?;
        raw.push_str(&text);
        self.lines_read += 1;
        Ok(!text.is_empty())
    }
}

impl Row {
    /// The number of cells, without blank cells at the end.
    pub(super) fn width(&self) -> usize {
        let last = self
            .cells
            .iter()
            .rposition(|cell| !cell.text.trim().is_empty());
        last.map_or(0, |last| last + 1)
    }

    /// The trimmed cells, without blank cells at the end.
    pub(super) fn words(&self) -> Vec<String> {
        let cells = self.cells.iter().take(self.width());
        cells.map(|cell| cell.text.trim().to_owned()).collect()
    }
}

/// One line, including its LF, CRLF or CR. Stops early once the line exceeds the size limit of a record.
pub(super) fn read_line(text: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    while line.len() <= RECORD_BYTES_MAX && !line.ends_with(b"\n") {
        let buffer = text.fill_buf()?;
        if buffer.is_empty() || (line.ends_with(b"\r") && !buffer.starts_with(b"\n")) {
            break;
        }
        let end = buffer.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
        let length = end.map_or(buffer.len(), |end| end + 1);
        line.extend_from_slice(&buffer[..length]);
        text.consume(length);
    }
    Ok(line)
}

/// Decodes the escapes that `COPY TO` writes. Returns `None` for any other escape.
pub(super) fn unescape(cell: &str) -> Option<String> {
    let (mut text, mut characters) = (String::new(), cell.chars());
    while let Some(character) = characters.next() {
        text.push(match character {
            '\\' => match characters.next()? {
                '\\' => '\\',
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'v' => '\u{b}',
                _ => return None,
            },
            other => other,
        });
    }
    Some(text)
}

fn misquoted(line: u64, problem: &str) -> Failure {
    Failure::new(format!("line {line} has {problem}"))
        .help("correct the cell, or pass --quoting none if quotes and backslashes are ordinary text in this file")
}
