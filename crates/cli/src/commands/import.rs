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
use crate::transfer::source::Origin;

#[derive(Args, Debug)]
pub(crate) struct ImportCommand {
    /// Collection
    collection: String,
    /// File, or a running Redis as redis://HOST:PORT/DATABASE; default: standard input. An import of a file that was interrupted goes on where it stopped
    file: Option<PathBuf>,
    /// What the file is; default: what it looks like
    #[arg(long, value_enum, value_name = "FORMAT")]
    format: Option<Format>,
    /// Field or column that is the key. Default: key, _id in documents of MongoDB and CouchDB, and in tables key, id or
    /// _id, or else the first column
    #[arg(id = "field", long = "key", value_name = "FIELD")]
    key: Option<OsString>,
    /// How the text is encoded, such as windows-1252; default: what its mark says, or UTF-8
    #[arg(long, value_name = "NAME", value_parser = encoding)]
    encoding: Option<&'static Encoding>,
    /// Make numbers, true and false of the cells of CSV and TSV that are written so; 007 and 1e5 stay text. Default:
    /// every cell is text, as it stands
    #[arg(long)]
    numbers: bool,
    /// The type of a column, such as zip=string: string, number, integer or boolean. Default: that of its declared field
    #[arg(long = "type", value_name = "COLUMN=TYPE", value_parser = column)]
    types: Vec<(String, Column)>,
    /// Leave empty cells out of their Documents. Default: only those of declared fields and of columns with a --type
    #[arg(long)]
    skip_empty: bool,
    /// Begin with this line, or this element of a JSON array, whatever was imported before
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    from_line: Option<u64>,
    /// Keys that are written together: all or none of them
    #[arg(long, value_name = "NUMBER", default_value = "500", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    batch: u16,
    /// Batches on their way at the same time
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
        _ => return Err("write a column, =, and string, number, integer or boolean".to_owned()),
    };
    let column = Column {
        kind: Some(kind),
        is_array: false,
        is_named: true,
    };
    Ok((name.to_owned(), column))
}

fn encoding(name: &str) -> Result<&'static Encoding, String> {
    let found = Encoding::for_label_no_replacement(name.as_bytes());
    found.ok_or_else(|| "write the name that browsers know it by, such as utf-8, utf-16le, windows-1252 or shift_jis".to_owned())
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
                    Failure::usage("a running Redis has no format, columns or lines")
                        .help("give only the collection and the URL"),
                );
            }
            let imported =
                from_redis::import(&target.client().await?, &self.collection, url).await?;
            return output::show(target.format(), &imported, Imported::told);
        }
        let import = Import {
            collection: self.collection,
            origin: Origin {
                file: self.file.filter(|file| file.as_os_str() != "-"),
                format: self.format,
                key: field,
                encoding: self.encoding,
                cells: Cells {
                    are_numbers_read: self.numbers,
                    are_empty_absent: self.skip_empty,
                    columns: self.types.into_iter().collect(),
                },
            },
            from_line: self.from_line,
            batch_lines: usize::from(self.batch),
            batches_in_flight: usize::from(self.parallel),
            tell: output::note,
        };
        let imported = import.run(&target.client().await?).await?;
        output::show(target.format(), &imported, Imported::told)
    }

    fn describes_file(&self) -> bool {
        self.format.is_some()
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
                Err(Failure::usage("--cert needs its key").help("give --cert-key FILE"))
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
