//! The records of an import as batches, and how far they came.

use std::collections::HashSet;

use atoll_api::http::{BatchItem, KeyItem};
use atoll_api::manifest::DataType;
use indicatif::ProgressBar;

use super::checkpoint::Reached;
use super::format::Framing;
use super::line;
use super::repeats::Repeats;
use super::shape::{Shape, Taken};
use super::source::{Origin, Source};
use crate::failure::Failure;
use crate::input;
use crate::output;
use crate::progress;
use crate::wording;

/// A batch ends with whichever comes first, this or its number of keys.
const BATCH_BYTES_MAX: usize = 4 << 20;
/// Keys of a column that nobody named as the key, looked at for two of a kind.
const KEYS_COMPARED: usize = 10_000;
const NAMES_TOLD: usize = 10;

/// Records still to come.
pub(crate) struct Reading {
    source: Source,
    data_type: DataType,
    /// All before this was handed out.
    pub(crate) reached: Reached,
    /// What ended the last batch early.
    refused: Option<Failure>,
    /// The keys so far, of a column that was taken for the key because it is the first.
    guessed: Option<HashSet<String>>,
    pub(crate) passed_over: u64,
    /// Whether the collection takes soft-deleted Documents.
    pub(crate) has_soft_deletes: bool,
    names_passed_over: Vec<String>,
    pub(crate) repeats: Repeats,
}

/// Writes that go together, and where the file stands after them.
pub(crate) struct Batch {
    pub(crate) operations: Vec<BatchItem>,
    /// The line or element of each operation.
    pub(crate) numbers: Vec<u64>,
    pub(crate) reached: Reached,
    /// How much of the file was read.
    pub(crate) bytes_read: u64,
}

impl Reading {
    /// Goes on after `earlier`, if the file still begins so; passes over what comes before `from`.
    pub(crate) fn open(
        origin: &Origin,
        data_type: DataType,
        start: &Reached,
        earlier: Option<&Reached>,
        from: Option<u64>,
    ) -> Result<Self, Failure> {
        let mut reading = Reading::begin(origin, data_type, start)?;
        if let Some(earlier) = earlier
            && !reading.goes_on_from(earlier)
        {
            output::note(
                "The interrupted import used another file, key field, store or collection. Starting from the first line.",
            );
            reading = Reading::begin(origin, data_type, start)?;
        }
        if let Some(from) = from {
            reading.pass_until(from)?;
        }
        Ok(reading)
    }

    /// What the file was taken for, in a sentence.
    pub(crate) fn told(&self, origin: &Origin) -> String {
        let name = match &origin.file {
            Some(path) => path.display().to_string(),
            None => "Standard input".to_owned(),
        };
        format!("{name}: detected {}.", self.source.told())
    }

    /// Shows how far it is.
    pub(crate) fn bar(&self) -> ProgressBar {
        let bar = match self.source.bytes_total {
            Some(total) => progress::over_bytes(total),
            None => progress::open_ended(),
        };
        bar.set_message(format!("importing into {}", self.reached.collection));
        bar
    }

    fn begin(origin: &Origin, data_type: DataType, start: &Reached) -> Result<Self, Failure> {
        let source = origin.open(data_type)?;
        let mut reached = start.clone();
        if let Some(shape) = &source.shape {
            reached.key = shape.key();
        }
        let is_guessed = matches!(source.framing, Framing::Table { .. })
            && origin.key.is_none()
            && super::key::usual(std::slice::from_ref(&reached.key)).is_none();
        Ok(Reading {
            source,
            data_type,
            reached,
            refused: None,
            guessed: is_guessed.then(HashSet::new),
            passed_over: 0,
            has_soft_deletes: false,
            names_passed_over: Vec::new(),
            repeats: Repeats::default(),
        })
    }

    /// What a record's number counts.
    pub(crate) fn unit(&self) -> &'static str {
        self.source.framing.unit()
    }

    /// Passes over what an earlier import had written; `false` when that was something else.
    fn goes_on_from(&mut self, earlier: &Reached) -> bool {
        while self.reached.lines < earlier.lines {
            match self.source.next() {
                Ok(Some(record)) => self.reached.pass(&record),
                Ok(None) | Err(_) => return false,
            }
        }
        self.reached == *earlier
    }

    fn pass_until(&mut self, from: u64) -> Result<(), Failure> {
        while let Some(record) = self.source.next()? {
            if record.number >= from {
                self.source.put_back(record);
                break;
            }
            self.reached.pass(&record);
        }
        Ok(())
    }

    /// The next writes. A record that is refused comes after all that are before it.
    pub(crate) fn batch(&mut self, records_max: usize) -> Result<Option<Batch>, Failure> {
        self.batch_until(records_max, u64::MAX)
    }

    /// Like [`Reading::batch`], but stops after the record with the number `last`.
    pub(crate) fn batch_until(
        &mut self,
        records_max: usize,
        last: u64,
    ) -> Result<Option<Batch>, Failure> {
        if let Some(refused) = self.refused.take() {
            return Err(refused);
        }
        let (mut operations, mut numbers, mut bytes) = (Vec::new(), Vec::new(), 0);
        while operations.len() < records_max && bytes < BATCH_BYTES_MAX {
            let before = self.reached.bytes;
            match self.operation(last) {
                Ok(Some(operation)) => operations.push(operation),
                Ok(None) => break,
                Err(refused) if operations.is_empty() => return Err(refused),
                Err(refused) => {
                    self.refused = Some(refused);
                    break;
                }
            }
            numbers.push(self.reached.lines);
            bytes += usize::try_from(self.reached.bytes - before).unwrap_or(usize::MAX);
        }
        Ok((!operations.is_empty()).then(|| Batch {
            operations,
            numbers,
            reached: self.reached.clone(),
            bytes_read: self.source.bytes_read(),
        }))
    }

    /// The write of the next record that is one.
    fn operation(&mut self, last: u64) -> Result<Option<BatchItem>, Failure> {
        while self.reached.lines < last
            && let Some(record) = self.source.next()?
        {
            let (unit, number) = (self.unit(), record.number);
            let refused = move |fault| Failure::new(format!("{unit} {number}: {fault}"));
            let text = input::unmarked(&record.text);
            let taken = match &self.source.shape {
                Some(shape) if !text.trim().is_empty() => Some(shape.take(text).map_err(refused)?),
                _ => None,
            };
            let operation = match taken {
                Some(Taken::Item(item)) => {
                    let mut operation = self.write(item).map_err(refused)?;
                    if matches!(self.source.shape, Some(Shape::Pairs { .. })) {
                        line::add_state(&mut operation, text, self.has_soft_deletes)
                            .map_err(refused)?;
                    }
                    Some(operation)
                }
                Some(Taken::PassedOver(name)) => {
                    self.pass_over(name);
                    None
                }
                None => None,
            };
            self.reached.pass(&record);
            if operation.is_some() {
                return Ok(operation);
            }
        }
        Ok(None)
    }

    fn write(&mut self, item: KeyItem) -> Result<BatchItem, String> {
        if let Some(keys) = &mut self.guessed
            && keys.len() < KEYS_COMPARED
            && !keys.insert(item.key.clone())
        {
            return Err(format!(
                "duplicate key `{}` would overwrite an earlier row: choose the key column with --key, or confirm this column with --key {}",
                item.key, self.reached.key
            ));
        }
        let operation = line::operation(&self.reached.collection, self.data_type, item)?;
        if !matches!(self.source.shape, Some(Shape::Dynamo { .. })) {
            self.repeats.note(self.data_type, &operation.key);
        } else if self.repeats.is_repeat(&operation.key) {
            return Err(format!(
                "duplicate key `{}` would overwrite an earlier item: name both parts of the table's key with --key PARTITION_KEY,SORT_KEY",
                operation.key
            ));
        }
        Ok(operation)
    }

    /// Excludes the records so far from the summary. Their keys still count as duplicates.
    pub(crate) fn reset_counts(&mut self) {
        self.passed_over = 0;
        self.names_passed_over.clear();
        self.repeats.reset_count();
    }

    fn pass_over(&mut self, name: String) {
        self.passed_over += 1;
        if self.names_passed_over.len() < NAMES_TOLD {
            self.names_passed_over.push(name);
        }
    }

    /// What may have been misread so far.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.source.warnings()
    }

    /// Names what was passed over.
    pub(crate) fn tell_passed_over(&self) {
        if self.passed_over == 0 {
            return;
        }
        let more = if self.passed_over > NAMES_TOLD as u64 {
            ", …"
        } else {
            ""
        };
        output::note(&format!(
            "Skipped {} (design documents or deleted): {}{more}",
            wording::counted(self.passed_over, "document", "documents"),
            self.names_passed_over.join(", ")
        ));
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::fs;

    use tempfile::TempDir;

    use super::*;

    /// A file that is imported as Documents.
    struct Imported {
        directory: TempDir,
        origin: Origin,
    }

    impl Imported {
        fn new(key: Option<&str>) -> Self {
            let directory = tempfile::tempdir().unwrap();
            let origin = Origin {
                file: Some(directory.path().join("file")),
                key: key.map(str::to_owned),
                ..Origin::default()
            };
            Imported { directory, origin }
        }

        /// The first batch of a text, after an earlier import of it.
        fn batch(
            &self,
            text: &str,
            start: &Reached,
            earlier: Option<&Reached>,
        ) -> Result<Batch, Failure> {
            fs::write(self.directory.path().join("file"), text).unwrap();
            let data_type = DataType::Document;
            let mut reading = Reading::open(&self.origin, data_type, start, earlier, None)?;
            let batch = reading.batch(2)?.unwrap();
            reading.batch(2).map(|_| batch)
        }
    }

    /// Caught: another file of the same name, or a store that was made anew, of which the first lines were missing.
    #[test]
    fn an_import_goes_on_with_the_same_file_into_the_same_place_only() {
        let start = Reached::nothing("aa", "pages");
        let ours = "{\"key\":\"a\",\"value\":{}}\n\n\u{feff}{\"key\":\"b\",\"value\":{}}\n{\"key\":\"c\",\"value\":{}}\n";
        for (text, first_line) in [(ours, 1), ("id;n\na;1\nb;2\nc;3\n", 2)] {
            let file = Imported::new(None);
            let earlier = file.batch(text, &start, None).unwrap().reached;
            let begins_at = |text: &str, start: &Reached| {
                file.batch(text, start, Some(&earlier)).unwrap().numbers[0]
            };
            assert_eq!(begins_at(text, &start), 4, "{text}");
            assert_eq!(begins_at(&text.replace('b', "d"), &start), first_line);
            assert_eq!(
                begins_at(text, &Reached::nothing("ab", "pages")),
                first_line
            );
            assert_eq!(
                begins_at(text, &Reached::nothing("aa", "votes")),
                first_line
            );
        }
    }

    /// Caught: a first column that is no key, of which only the last row of each value was left.
    #[test]
    fn a_first_column_with_the_same_value_twice_is_taken_for_the_key_only_when_it_is_named() {
        let cities = "country;city\nCH;Bern\nCH;Chur\n";
        let start = Reached::nothing("aa", "pages");
        let refused = Imported::new(None).batch(cities, &start, None).err();
        let refused = refused.unwrap().to_string();
        assert!(
            refused.contains("line 3: duplicate key `CH` would overwrite an earlier row"),
            "{refused}"
        );
        let named = Imported::new(Some("country")).batch(cities, &start, None);
        assert_eq!(named.unwrap().operations.len(), 2);
    }
}
