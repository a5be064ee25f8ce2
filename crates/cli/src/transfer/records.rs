//! The records of a file, one after the other: as much memory as the largest of them takes.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Read as _};

use crate::failure::Failure;
use crate::input::NotText;

/// More than any store takes; so an end that is missing does not fill the memory.
pub(crate) const RECORD_BYTES_MAX: usize = 64 << 20;

/// One record as JSON text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    /// Which line or element, from 1.
    pub(crate) number: u64,
    /// Empty lines are records without text.
    pub(crate) text: String,
}

/// Where records come from.
pub(crate) trait Records: Send {
    /// The next one.
    fn next(&mut self) -> Result<Option<Record>, Failure>;

    /// What may have been misread so far.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }
}

/// The first warning for each topic and column.
#[derive(Default)]
pub(super) struct Warnings(BTreeMap<(&'static str, String), String>);

impl Warnings {
    pub(super) fn add(
        &mut self,
        topic: &'static str,
        column: &str,
        message: impl FnOnce() -> String,
    ) {
        self.0
            .entry((topic, column.to_owned()))
            .or_insert_with(message);
    }

    pub(super) fn messages(&self) -> Vec<String> {
        self.0.values().cloned().collect()
    }
}

/// One record a line.
pub(crate) struct Lines<R> {
    text: R,
    number: u64,
    bytes_max: usize,
}

impl<R: BufRead> Lines<R> {
    pub(crate) fn new(text: R, bytes_max: usize) -> Self {
        Lines {
            text,
            number: 0,
            bytes_max,
        }
    }
}

impl<R: BufRead + Send> Records for Lines<R> {
    fn next(&mut self) -> Result<Option<Record>, Failure> {
        let mut line = Vec::new();
        let mut bounded = (&mut self.text).take(self.bytes_max as u64);
        let number = self.number + 1;
        let place = || format!("line {number}");
        let read = bounded.read_until(b'\n', &mut line);
        match read.map_err(|error| unreadable(&place(), &error))? {
            0 => return Ok(None),
            length if length >= self.bytes_max => {
                return Err(longer_than(self.bytes_max, &place()));
            }
            _ => {}
        }
        self.number = number;
        let text = whole(line, &place())?;
        Ok(Some(Record { number, text }))
    }
}

/// Text that was decoded already.
pub(crate) fn whole(bytes: Vec<u8>, place: &str) -> Result<String, Failure> {
    String::from_utf8(bytes).map_err(|_| Failure::new(format!("{place} is not UTF-8")))
}

/// A record that does not end.
pub(crate) fn endless(place: &str) -> Failure {
    longer_than(RECORD_BYTES_MAX, place)
}

fn longer_than(bytes_max: usize, place: &str) -> Failure {
    Failure::new(format!("{place} is longer than {} MiB", bytes_max >> 20))
        .help("check for a missing quote or bracket")
}

/// What to do when reading fails.
pub(crate) fn unreadable(place: &str, error: &io::Error) -> Failure {
    match NotText::within(error) {
        Some(fault) => Failure::new(fault.to_string()).help(
            "specify the file's encoding, such as --encoding windows-1252 (Western Europe), windows-1250 \
             (Central Europe) or shift_jis, or save the file as UTF-8",
        ),
        None if error.kind() == io::ErrorKind::UnexpectedEof => {
            Failure::new(format!("{place}: the file is truncated")).help("copy or download the file again")
        }
        None => Failure::new(format!("{place} cannot be read: {error}")),
    }
}
