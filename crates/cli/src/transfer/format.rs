//! What a file is, by how it begins: pure.

use csv::ReaderBuilder;

use crate::wording;

/// What a file may be said to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// One JSON object per line
    Ndjson,
    /// One JSON array of objects
    Json,
    /// Comma- or semicolon-separated values with a header row
    Csv,
    /// Tab-separated values with a header row
    Tsv,
    /// Output of mongoexport, with or without --jsonArray
    Mongoexport,
    /// CouchDB's response to _all_docs?include_docs=true
    Couchdb,
    /// DynamoDB JSON, from an export to S3 or from `aws dynamodb scan`
    Dynamodb,
    /// One JSON object of records keyed by ID, as exported by Firebase
    Firebase,
}

/// How the records of a file follow one another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Framing {
    /// One a line.
    Lines,
    /// Each of several lines, as programs print JSON for people.
    Printed,
    /// Elements of one array.
    Array,
    /// Elements of the array `rows` of one object.
    Rows,
    /// Elements of the array `Items` in a DynamoDB response.
    Items,
    /// Members of one object, whose names are the keys.
    Keyed,
    /// Rows below a header.
    Table {
        /// What stands between cells.
        separator: u8,
    },
}

/// What spreadsheets put between cells.
const SEPARATORS: [u8; 3] = *b",;\t";

impl Framing {
    /// Of a file that begins so: with at least two lines, if they are not too long.
    pub(crate) fn of(beginning: &str, format: Option<Format>) -> Result<Self, String> {
        let found = of_json(beginning);
        match format {
            Some(Format::Csv) => {
                let found = match separator(beginning, &SEPARATORS[..2])? {
                    None => any_separator(beginning)?,
                    found => found,
                };
                Ok(Framing::Table {
                    separator: found.unwrap_or(b','),
                })
            }
            Some(Format::Tsv) => Ok(Framing::Table { separator: b'\t' }),
            Some(Format::Ndjson) => Ok(found
                .filter(|found| *found == Framing::Printed)
                .unwrap_or(Framing::Lines)),
            Some(Format::Firebase) => Ok(Framing::Keyed),
            Some(Format::Json | Format::Mongoexport | Format::Couchdb | Format::Dynamodb) => {
                found.ok_or_else(|| "the file is not JSON: expected { or [ at the start".to_owned())
            }
            None => match found {
                Some(found) => Ok(found),
                None if beginning.trim().is_empty() => Ok(Framing::Lines),
                None => match any_separator(beginning)? {
                    Some(separator) => Ok(Framing::Table { separator }),
                    None => Err(format!(
                        "cannot detect the format: line 1 is neither JSON nor a header of several columns: {}",
                        wording::short(beginning.lines().next().unwrap_or_default(), 60)
                    )),
                },
            },
        }
    }

    /// What a record's number counts.
    pub(crate) fn unit(self) -> &'static str {
        match self {
            Framing::Lines | Framing::Table { .. } => "line",
            Framing::Printed | Framing::Array | Framing::Rows | Framing::Items | Framing::Keyed => {
                "element"
            }
        }
    }
}

fn of_json(beginning: &str) -> Option<Framing> {
    let text = beginning.trim_start();
    // A line that exceeds the sample is not pretty-printed.
    let (first_line, _) = text.split_once(['\r', '\n']).unwrap_or_default();
    let first_line = first_line.trim_end();
    let has_cr_endings = !text.contains('\n') && text.contains("}\r{");
    match text.as_bytes().first()? {
        b'[' => Some(Framing::Array),
        b'{' if has_rows(text) => Some(Framing::Rows),
        b'{' if has_items(text) => Some(Framing::Items),
        b'{' if has_cr_endings || first_line.ends_with(['{', '[', ',']) => Some(Framing::Printed),
        b'{' => Some(Framing::Lines),
        _ => None,
    }
}

/// Whether it begins as `{"total_rows":3,"offset":0,"rows":[` does.
fn has_rows(text: &str) -> bool {
    squeezed(text)
        .split_once("\"rows\":[")
        .is_some_and(|(before, _)| {
            before == "{"
                || before.starts_with("{\"total_rows\":")
                || before.starts_with("{\"offset\":")
        })
}

/// Whether the text starts like `{"Items":[{"id":{"S":`, or like a DynamoDB response without items.
fn has_items(text: &str) -> bool {
    let text = squeezed(text);
    let (before, items) = text.split_once("\"Items\":[").unwrap_or_default();
    let (_, value) = items.split_once("\":").unwrap_or_default();
    let is_typed = super::dynamodb::TYPES
        .iter()
        .any(|kind| value.starts_with(&format!("{{\"{kind}\":")));
    let is_empty = items.starts_with(']') && text.contains("\"ScannedCount\":");
    let is_response = before == "{"
        || before.starts_with("{\"Count\":")
        || before.starts_with("{\"ConsumedCapacity\":");
    is_response && (is_typed || is_empty)
}

/// The start of a text without whitespace.
fn squeezed(text: &str) -> String {
    const CHARACTERS_MAX: usize = 400;
    text.chars()
        .filter(|c| !c.is_whitespace())
        .take(CHARACTERS_MAX)
        .collect()
}

/// Pipes are the delimiter only if the header contains no other candidate.
fn any_separator(beginning: &str) -> Result<Option<u8>, String> {
    match separator(beginning, &SEPARATORS)? {
        None => separator(beginning, b"|"),
        found => Ok(found),
    }
}

/// What stands between the cells of a header; `None` when it is one cell.
fn separator(beginning: &str, candidates: &[u8]) -> Result<Option<u8>, String> {
    let cells = |separator: u8| {
        let mut reader = ReaderBuilder::new()
            .delimiter(separator)
            .has_headers(false)
            .flexible(true)
            .from_reader(beginning.as_bytes());
        let mut rows = reader.records().map_while(Result::ok).map(|row| row.len());
        (rows.next().unwrap_or_default(), rows.next())
    };
    let possible = candidates
        .iter()
        .filter(|candidate| cells(**candidate).0 > 1);
    let possible: Vec<u8> = possible.copied().collect();
    if possible.len() < 2 {
        return Ok(possible.first().copied());
    }
    // A name may hold what separates other files: then the first row decides.
    let fits = |candidate: &&u8| matches!(cells(**candidate), (header, Some(row)) if header == row);
    let fitting: Vec<&u8> = possible.iter().filter(fits).collect();
    match fitting.as_slice() {
        [separator] => Ok(Some(**separator)),
        _ => Err(format!(
            "the delimiter in line 1 is ambiguous ({}): choose one with --delimiter",
            possible
                .iter()
                .map(|s| named(*s))
                .collect::<Vec<_>>()
                .join(" or ")
        )),
    }
}

/// A separator in words.
pub(crate) fn named(separator: u8) -> &'static str {
    match separator {
        b';' => "semicolons",
        b'\t' => "tabs",
        b',' => "commas",
        b'|' => "pipes",
        _ => "a custom delimiter",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(beginning: &str, expected: Framing) {
        assert_eq!(Framing::of(beginning, None), Ok(expected), "{beginning}");
    }

    #[test]
    fn a_file_is_known_by_its_beginning() {
        check("{\"key\":\"a\",\"value\":1}\n", Framing::Lines);
        check(
            "\n {\"key\":\"a\",\"value\":{\"rows\":[1]}}\n",
            Framing::Lines,
        );
        check("", Framing::Lines);
        check("{\n  \"key\": \"a\"\n}\n", Framing::Printed);
        check(" [\n{\"_id\":1}]", Framing::Array);
        check(
            "{\"total_rows\":3,\"offset\":0,\"rows\":[\r\n",
            Framing::Rows,
        );
        check("{\n  \"total_rows\": 3,\n  \"rows\": [", Framing::Rows);
        for (text, separator) in [
            ("id,name\n1,a\n", b','),
            ("id;name\n1;a,b\n", b';'),
            ("id\tname\n", b'\t'),
            ("\"a,b\";c\n1;2\n", b';'),
            ("id;price, net\n1;2\n", b';'),
            ("id,\"first;\nsecond\",c\n1,2,3\n", b','),
        ] {
            check(text, Framing::Table { separator });
        }
    }

    #[test]
    fn what_cannot_be_known_is_refused_in_words() {
        let refused = |text| Framing::of(text, None).unwrap_err();
        assert!(refused("hello\n").contains("neither JSON nor a header"));
        assert!(refused("a;b,c\n").contains("ambiguous (commas or semicolons)"));
        let said = Framing::of("hello\n", Some(Format::Csv));
        assert_eq!(said, Ok(Framing::Table { separator: b',' }));
        assert!(Framing::of("a,b\n", Some(Format::Json)).is_err());
    }
}
