//! `atoll import`: writes the keys of a file.

use std::ffi::OsString;
use std::path::PathBuf;

use crate::transfer::cells::{Cells, Column};
use atoll_api::manifest::FieldType;
use clap::Args;
use encoding_rs::Encoding;

use crate::certificates::CertificateBesideKey;
use crate::failure::Failure;
use crate::output;
use crate::target::TargetArguments;
use crate::transfer::format::Format;
use crate::transfer::from_redis;
use crate::transfer::import::{Import, Imported};
use crate::transfer::numbers::Decimal;
use crate::transfer::rows::Quoting;
use crate::transfer::source::Origin;

#[derive(Args, Debug)]
pub(crate) struct ImportCommand {
    /// Collection name
    collection: String,
    /// Input file, or a running Redis as redis://HOST:PORT/DATABASE. Default: standard input. An interrupted file
    /// import resumes where it stopped
    file: Option<PathBuf>,
    /// Input format. Default: detected from the content
    #[arg(long, value_enum, ignore_case = true, value_name = "FORMAT")]
    format: Option<Format>,
    /// Field or column to use as the key, or several separated by commas. Default: `key` for JSON;
    /// `_id` for MongoDB and CouchDB documents; `key`,
    /// `id`, `_id` or else the first column for CSV and TSV
    #[arg(id = "field", long = "key", value_name = "FIELD")]
    key: Option<OsString>,
    /// Character that joins the fields of a composite key. Default: /
    #[arg(long, value_name = "CHARACTER", requires = "field")]
    key_separator: Option<char>,
    /// Location of the records in a Firebase export, such as shop/users, or / for the top level
    #[arg(long, value_name = "PATH")]
    path: Option<String>,
    /// Comma-separated column names for a table without a header row. With --header-line, the names replace the header
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    columns: Vec<String>,
    /// Line of the header row. Earlier lines are ignored
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    header_line: Option<u64>,
    /// Character between cells, or `tab`. Default: detected from the content
    #[arg(long, value_name = "CHARACTER", value_parser = delimiter)]
    delimiter: Option<u8>,
    /// How cells are quoted. Default: double for CSV; detected from the content for TSV
    #[arg(long, value_enum, ignore_case = true, value_name = "STYLE")]
    quoting: Option<Quoting>,
    /// Decimal mark in numeric cells. Setting it also allows thousands separators. Default: detected from the content
    #[arg(long, value_enum, ignore_case = true, value_name = "MARK")]
    decimal: Option<Decimal>,
    /// Unquoted cell that represents a missing value. Default: `\N`
    #[arg(long, value_name = "TEXT")]
    null: Option<String>,
    /// Character encoding, such as windows-1252. Default: detected from the byte-order mark, otherwise UTF-8
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    encoding: Option<&'static Encoding>,
    /// Convert CSV and TSV cells that look like numbers or booleans; 007 and 1e5 remain text. Default: cells are
    /// imported as text
    #[arg(long)]
    numbers: bool,
    /// Set a column's type to string, number, integer or boolean, such as zip=string. Default: the type that the
    /// collection declares for the field
    #[arg(long = "type", value_name = "COLUMN=TYPE", value_parser = column)]
    types: Vec<(String, Column)>,
    /// Omit all empty cells from Documents. Default: omit them only for indexed fields and for columns with a --type
    #[arg(long)]
    skip_empty: bool,
    /// Start at this line or JSON array element, regardless of earlier progress
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    from_line: Option<u64>,
    /// Number of keys per atomic batch
    #[arg(long, value_name = "NUMBER", default_value = "500", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    batch: u16,
    /// Number of batches to send concurrently
    #[arg(long, value_name = "NUMBER", default_value = "4", value_parser = clap::value_parser!(u16).range(1..=64))]
    parallel: u16,
    #[command(flatten)]
    certificate: CertificateBesideKey,
}

fn column(text: &str) -> Result<(String, Column), String> {
    let (name, kind) = text.rsplit_once('=').unwrap_or_default();
    let kind = match kind.to_lowercase().as_str() {
        "string" => FieldType::String,
        "number" => FieldType::Number,
        "integer" => FieldType::Integer,
        "boolean" => FieldType::Boolean,
        _ => {
            return Err(
                "expected COLUMN=TYPE, where TYPE is string, number, integer or boolean".to_owned(),
            );
        }
    };
    let column = Column {
        kind: Some(kind),
        is_array: false,
        is_named: true,
    };
    Ok((name.to_owned(), column))
}

fn delimiter(text: &str) -> Result<u8, String> {
    match text.to_ascii_lowercase().as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] if !byte.is_ascii_alphanumeric() && !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err("expected `tab`, or one ASCII character such as ; or |".to_owned()),
    }
}

fn encoding(name: &str) -> Result<&'static Encoding, String> {
    let found = Encoding::for_label_no_replacement(name.as_bytes());
    found.ok_or_else(|| "unknown encoding; use a WHATWG encoding label, such as utf-8, utf-16le, windows-1252 or shift_jis".to_owned())
}

impl ImportCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let (field, certificate_key) = self.keys()?;
        let target = &match certificate_key {
            Some(key) => target.with_key(key),
            None => target.clone(),
        };
        if let Some(url) = (self.file.as_ref())
            .and_then(|file| file.to_str())
            .filter(|file| from_redis::is_url(file))
        {
            if field.is_some() || self.describes_file() {
                return Err(
                    Failure::usage("options for file formats, columns and lines do not apply to an import from Redis")
                        .help("pass only the collection and the URL"),
                );
            }
            let imported =
                from_redis::import(&target.client().await?, &self.collection, url).await?;
            return output::show(target.format(), &imported, Imported::told);
        }
        let origin = self.origin()?;
        let import = Import {
            collection: self.collection,
            origin,
            from_line: self.from_line,
            batch_lines: usize::from(self.batch),
            batches_in_flight: usize::from(self.parallel),
            tell: output::note,
        };
        let imported = import.run(&target.client().await?).await?;
        output::show(target.format(), &imported, Imported::told)
    }

    /// The input file and the options for reading it.
    pub(crate) fn origin(&self) -> Result<Origin, Failure> {
        let (key, _) = self.keys()?;
        Ok(Origin {
            file: self.file.clone().filter(|file| file.as_os_str() != "-"),
            format: self.format,
            key,
            key_separator: self.key_separator,
            path: self.path.clone(),
            encoding: self.encoding,
            cells: self.cells(),
        })
    }

    fn cells(&self) -> Cells {
        Cells {
            are_numbers_read: self.numbers,
            are_empty_absent: self.skip_empty,
            columns: self.types.iter().cloned().collect(),
            names: self.columns.clone(),
            header_line: self.header_line,
            delimiter: self.delimiter,
            quoting: self.quoting,
            decimal: self.decimal,
            null: self.null.clone(),
        }
    }

    fn describes_file(&self) -> bool {
        self.format.is_some()
            || self.path.is_some()
            || self.cells().describes_syntax()
            || self.encoding.is_some()
            || self.from_line.is_some()
            || self.numbers
            || self.skip_empty
            || !self.types.is_empty()
    }

    /// What `--key` names: the field that is the key, or, beside `--cert` alone, that certificate's key as everywhere.
    fn keys(&self) -> Result<(Option<String>, Option<PathBuf>), Failure> {
        match (self.certificate.lacks_key(), &self.key) {
            (true, Some(key)) => Ok((None, Some(key.into()))),
            (true, None) => {
                Err(Failure::usage("--cert requires a private key").help("add --cert-key FILE"))
            }
            (false, Some(field)) => Ok((Some(field.to_string_lossy().into_owned()), None)),
            (false, None) => Ok((None, None)),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use clap::Parser as _;

    use super::*;
    use crate::arguments::{Arguments, Command, StoreCommand};

    #[test]
    fn a_key_is_a_field_unless_a_certificate_lacks_its_own() {
        for (flags, field, certificate_key) in [
            (&["--key", "id"][..], Some("id"), None),
            (&["--cert", "a.pem", "--key", "a.key"], None, Some("a.key")),
            (
                &["--cert", "a.pem", "--cert-key", "a.key", "--key", "id"],
                Some("id"),
                None,
            ),
        ] {
            let line = [&["atoll", "import", "countries"], flags].concat();
            let arguments = Arguments::try_parse_from(line).unwrap();
            let Command::OfStore(StoreCommand::Import(import)) = arguments.command else {
                panic!("another command");
            };
            let expected = (field.map(str::to_owned), certificate_key.map(PathBuf::from));
            assert_eq!(import.keys().unwrap(), expected, "{flags:?}");
        }
    }
}
