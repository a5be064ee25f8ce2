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
use crate::failure::Failure;
use crate::input::{self, Stream};

/// What is looked at before the file is read: two lines, unless they are longer.
const BEGINNING_BYTES_MAX: usize = 64 << 10;

/// A file, and what somebody says of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Origin {
    /// Absent: standard input, which cannot be read again.
    pub(crate) file: Option<PathBuf>,
    pub(crate) format: Option<Format>,
    /// The field that is the key.
    pub(crate) key: Option<String>,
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
        let beginning = beginning(&mut text).map_err(|error| unreadable("line 1", &error))?;
        let encoding = text.encoding();
        let framing = Framing::of(&String::from_utf8_lossy(&beginning), self.format);
        let framing = framing.map_err(|fault| {
            Failure::new(fault)
                .help("specify the format with --format; `atoll import --help` lists the supported formats")
        })?;
        let text = Cursor::new(beginning).chain(text);
        let mut source = Source {
            records: self.records(text, framing, data_type)?,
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

    fn records(
        &self,
        text: impl BufRead + Send + 'static,
        framing: Framing,
        data_type: DataType,
    ) -> Result<Box<dyn Records>, Failure> {
        Ok(match framing {
            Framing::Lines => Box::new(Lines::new(text, super::line::bytes_max(data_type))),
            Framing::Printed => Box::new(Elements::new(text, Around::Nothing)),
            Framing::Array => Box::new(Elements::new(text, Around::Array)),
            Framing::Rows => Box::new(Elements::new(text, Around::Member("rows"))),
            Framing::Table { separator } => Box::new(Table::open(
                text,
                separator,
                self.cells.clone(),
                self.key.as_deref(),
            )?),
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
            (_, Shape::Couch { .. }) => "a CouchDB dump".to_owned(),
            (Framing::Array, Shape::Mongo { .. }) => "a mongoexport JSON array".to_owned(),
            (_, Shape::Mongo { .. }) => "mongoexport lines".to_owned(),
            (Framing::Array | Framing::Rows, _) => "a JSON array".to_owned(),
            (Framing::Printed, _) => "JSON objects".to_owned(),
            (Framing::Lines, _) => "NDJSON".to_owned(),
        };
        let packed = if self.is_gzip { ", gzip" } else { "" };
        let key = shape.key();
        format!("{what} ({}{packed}); the key is `{key}`", self.encoding)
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
                data_type,
            };
            let text = input::unmarked(&first.text);
            if !text.trim().is_empty() {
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

/// Takes the first two lines that are not empty off a text, or what fits.
fn beginning(text: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let (mut beginning, mut lines) = (Vec::new(), 0);
    while lines < 2 {
        let known = beginning.len();
        let left = BEGINNING_BYTES_MAX.saturating_sub(known) as u64;
        let read = text.by_ref().take(left).read_until(b'\n', &mut beginning)?;
        if read == 0 {
            break;
        }
        lines += usize::from(!beginning[known..].trim_ascii().is_empty());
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
