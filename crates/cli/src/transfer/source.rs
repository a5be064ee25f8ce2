//! The file of an import: opened, known for what it is, and read record by record.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use atoll_api::manifest::DataType;
use encoding_rs::Encoding;

use super::elements::{Around, Elements};
use super::format::{self, Format, Framing};
use super::records::{Lines, Record, Records, unreadable};
use super::shape::{Known, Shape};
use super::table::Table;
use super::{firebase, key, rows};
use crate::failure::Failure;
use crate::input::{self, NotText, Stream};

/// The size of the sample in which the format is detected.
const BEGINNING_BYTES_MAX: usize = 64 << 10;

/// A file, and what somebody says of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Origin {
    /// Absent: standard input, which cannot be read again.
    pub(crate) file: Option<PathBuf>,
    pub(crate) format: Option<Format>,
    /// The field that is the key.
    pub(crate) key: Option<String>,
    /// Joins the fields of a composite key.
    pub(crate) key_separator: Option<char>,
    /// Where the records are in a Firebase export.
    pub(crate) path: Option<String>,
    pub(crate) encoding: Option<&'static Encoding>,
    /// How the cells of a table are read.
    pub(crate) cells: super::cells::Cells,
}

/// Records still to come.
pub(crate) struct Source {
    records: Box<dyn Records>,
    /// Read already, to see what records are.
    ahead: VecDeque<Record>,
    pub(crate) framing: Framing,
    /// `None`: there are no records.
    pub(crate) shape: Option<Shape>,
    /// Of the file.
    pub(crate) bytes_total: Option<u64>,
    bytes_read: Arc<AtomicU64>,
    encoding: &'static str,
    is_gzip: bool,
}

impl Origin {
    /// Opens it, and reads as far as the first record.
    pub(crate) fn open(&self, data_type: DataType) -> Result<Source, Failure> {
        let bytes_read = Arc::new(AtomicU64::new(0));
        let (bytes, bytes_total): (Box<dyn Read + Send>, _) = match &self.file {
            None => (Box::new(io::stdin()), None),
            Some(path) => {
                let opened = File::open(path).and_then(|file| Ok((file.metadata()?.len(), file)));
                let (total, file) = opened.map_err(|error| {
                    Failure::usage(format!("cannot read {}: {error}", path.display()))
                })?;
                (Box::new(file), Some(total))
            }
        };
        let counted = Counted {
            bytes,
            read: Arc::clone(&bytes_read),
        };
        let Stream { mut text, is_gzip } = input::stream(BufReader::new(counted), self.encoding)?;
        let beginning = beginning(&mut text).map_err(|error| unreadable("the input", &error))?;
        let encoding = text.encoding();
        let sample = String::from_utf8_lossy(&beginning).into_owned();
        let framing = self.framing(&sample)?;
        let text = Cursor::new(beginning).chain(text);
        let mut source = Source {
            records: self.records(text, &sample, framing, data_type)?,
            ahead: VecDeque::new(),
            framing,
            shape: None,
            bytes_total,
            bytes_read,
            encoding,
            is_gzip,
        };
        source.recognise(self, data_type)?;
        Ok(source)
    }

    fn framing(&self, sample: &str) -> Result<Framing, Failure> {
        let mut rest = sample.as_bytes();
        for _ in 1..self.cells.header_line.unwrap_or(1) {
            rows::read_line(&mut rest)?;
            if rest.is_empty() {
                return Err(Failure::usage(
                    "invalid --header-line: the line is not within the first 64 KiB of the input",
                ));
            }
        }
        let format = self.format.or(self.path.as_ref().map(|_| Format::Firebase));
        let framing = match (self.cells.delimiter, format) {
            (Some(separator), None | Some(Format::Csv | Format::Tsv)) => Framing::Table { separator },
            _ => Framing::of(&String::from_utf8_lossy(rest), format).map_err(|fault| {
                Failure::new(fault).help("specify the format with --format, or skip a title above a table with --header-line")
            })?,
        };
        let is_table = matches!(framing, Framing::Table { .. });
        if self.cells.describes_syntax() && !is_table && !sample.trim().is_empty() {
            return Err(Failure::usage(
                "--columns, --header-line, --delimiter, --quoting, --decimal and --null apply only to CSV and TSV",
            ));
        }
        if framing == Framing::Keyed && self.key.is_some() {
            return Err(Failure::usage(
                "--key does not apply to a Firebase export, whose IDs are the keys",
            ));
        }
        if framing != Framing::Keyed && self.path.is_some() {
            return Err(Failure::usage("--path applies only to --format firebase"));
        }
        let is_keyed = matches!(framing, Framing::Lines | Framing::Printed)
            && matches!(format, None | Some(Format::Json))
            && self.key.is_none()
            && firebase::is_export(sample);
        Ok(if is_keyed { Framing::Keyed } else { framing })
    }

    fn records(
        &self,
        text: impl BufRead + Send + 'static,
        sample: &str,
        framing: Framing,
        data_type: DataType,
    ) -> Result<Box<dyn Records>, Failure> {
        Ok(match framing {
            Framing::Lines => Box::new(Lines::new(text, super::line::bytes_max(data_type))),
            Framing::Printed => Box::new(Elements::new(text, Around::Nothing)),
            Framing::Array => Box::new(Elements::new(text, Around::Array)),
            Framing::Rows => Box::new(Elements::new(text, Around::Member("rows"))),
            Framing::Items => Box::new(Elements::new(text, Around::Member("Items"))),
            Framing::Keyed => Box::new(Elements::keyed(
                text,
                self.path.as_deref().unwrap_or_default(),
            )),
            Framing::Table { separator } => {
                let whole_lines = match sample.rsplit_once(['\r', '\n']) {
                    Some((lines, _)) if sample.len() >= BEGINNING_BYTES_MAX => lines,
                    _ => sample,
                };
                Box::new(Table::open(text, whole_lines, separator, self, data_type)?)
            }
        })
    }
}

impl Source {
    /// The next record; empty lines are records, too.
    pub(crate) fn next(&mut self) -> Result<Option<Record>, Failure> {
        match self.ahead.pop_front() {
            Some(record) => Ok(Some(record)),
            None => self.records.next(),
        }
    }

    /// What may have been misread so far.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.records.warnings()
    }

    /// Makes a record the next one again.
    pub(crate) fn put_back(&mut self, record: Record) {
        self.ahead.push_front(record);
    }

    /// How much of the file was read, packed as it is.
    pub(crate) fn bytes_read(&self) -> u64 {
        self.bytes_read.load(Ordering::Relaxed)
    }

    /// What the file was taken for.
    pub(crate) fn told(&self) -> String {
        let Some(shape) = &self.shape else {
            return "empty input".to_owned();
        };
        let what = match (self.framing, shape) {
            (Framing::Table { separator: b'\t' }, _) => "TSV".to_owned(),
            (Framing::Table { separator }, _) => {
                format!("CSV with {}", format::named(separator))
            }
            (Framing::Keyed, _) => "a JSON object keyed by ID".to_owned(),
            (Framing::Items, _) | (_, Shape::Dynamo { .. }) => "a DynamoDB export".to_owned(),
            (_, Shape::Couch { .. }) => "a CouchDB dump".to_owned(),
            (Framing::Array, Shape::Mongo { .. }) => "a mongoexport JSON array".to_owned(),
            (_, Shape::Mongo { .. }) => "mongoexport lines".to_owned(),
            (Framing::Array | Framing::Rows, _) => "a JSON array".to_owned(),
            (Framing::Printed, _) => "JSON objects".to_owned(),
            (Framing::Lines, _) => "NDJSON".to_owned(),
        };
        let packed = if self.is_gzip { ", gzip" } else { "" };
        let key = if self.framing == Framing::Keyed {
            "the ID".to_owned()
        } else {
            format!("`{}`", shape.key())
        };
        format!("{what} ({}{packed}); the key is {key}", self.encoding)
    }

    fn recognise(&mut self, origin: &Origin, data_type: DataType) -> Result<(), Failure> {
        let mut read = VecDeque::new();
        while let Some(record) = self.records.next()? {
            let is_empty = input::unmarked(&record.text).trim().is_empty();
            read.push_back(record);
            if !is_empty {
                break;
            }
        }
        if let Some(first) = read.back() {
            let known = Known {
                format: origin.format,
                framing: self.framing,
                key: origin.key.as_deref(),
                key_separator: origin.key_separator.unwrap_or(key::DEFAULT_SEPARATOR),
                data_type,
            };
            let text = input::unmarked(&first.text);
            if !text.trim().is_empty() {
                if self.framing == Framing::Keyed && origin.path.is_none() {
                    firebase::check_level(text).map_err(Failure::new)?;
                }
                let place = format!("{} {}", self.framing.unit(), first.number);
                let shape = Shape::of(text, known);
                let shape = shape.map_err(|fault| Failure::new(format!("{place}: {fault}")))?;
                self.shape = Some(shape);
            }
        }
        self.ahead = read;
        Ok(())
    }
}

/// Takes the sample off a text. Two lines suffice for NDJSON, which can arrive slowly through a pipe.
fn beginning(text: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let (mut beginning, mut lines, mut is_ndjson) = (Vec::new(), 0_usize, false);
    while lines < 2 || !is_ndjson {
        let known = beginning.len();
        let left = BEGINNING_BYTES_MAX.saturating_sub(known) as u64;
        match text.by_ref().take(left).read_until(b'\n', &mut beginning) {
            Ok(0) => break,
            Ok(_) => {}
            // The decoder repeats this error when the import reaches the line.
            Err(error) if lines >= 2 && NotText::within(&error).is_some() => break,
            Err(error) => return Err(error),
        }
        let line = beginning[known..].trim_ascii();
        is_ndjson |= lines == 0 && line.starts_with(b"{") && line.ends_with(b"}");
        lines += usize::from(!line.is_empty());
    }
    Ok(beginning)
}

/// Counts what is read.
struct Counted {
    bytes: Box<dyn Read + Send>,
    read: Arc<AtomicU64>,
}

impl Read for Counted {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.bytes.read(into)?;
        self.read.fetch_add(read as u64, Ordering::Relaxed);
        Ok(read)
    }
}
