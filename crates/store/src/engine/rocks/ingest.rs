//! Writes sorted slots directly into table files. Through memtables, they would cause many flushes and compactions, and RocksDB would
//! throttle all writes.

use std::fs;
use std::path::PathBuf;

use rocksdb::{IngestExternalFileOptions, Options, SstFileWriter};

use super::{RocksEngine, options};
use crate::engine::{Batch, Change, EngineError, Family, HugeRecord};

/// Most of a large entry's records are in this family. It has no [gaps](super::gaps), which only commits update.
const FAMILY: Family = Family::State;

/// Table files that are not part of the database yet.
pub(super) struct Tables<'a> {
    engine: &'a RocksEngine,
    options: &'a Options,
    directory: PathBuf,
    files: Vec<PathBuf>,
    /// Of the last file, unless that is complete.
    writer: Option<SstFileWriter<'a>>,
}

impl<'a> Tables<'a> {
    /// `directory` must be new: a file that an interrupted ingestion has left can be a hard link into the database.
    pub(super) fn new(
        engine: &'a RocksEngine,
        options: &'a Options,
        directory: PathBuf,
    ) -> Result<Self, EngineError> {
        fs::create_dir_all(&directory)
            .map_err(|error| EngineError::io("make", &directory, &error))?;
        Ok(Tables {
            engine,
            options,
            directory,
            files: Vec::new(),
            writer: None,
        })
    }

    /// Writes the slots of `part`, whose keys must ascend across all calls, and returns its other changes.
    /// Those include deletes and very long values, because only a flush marks a file with many deletes for compaction, and writes blob files.
    /// They also include the replacements of huge records, because only a commit updates their [sizes](super::sizes).
    pub(super) fn take_slots(&mut self, part: &Batch) -> Result<Batch, EngineError> {
        let mut rest = Batch::new();
        for change in part.changes() {
            if let Change::Put {
                family: FAMILY,
                key,
                value,
            } = change
                && (value.len() as u64) < options::OWN_FILE_BYTES
                && HugeRecord::at(self.engine, FAMILY, key).is_none()
            {
                self.put(key, value)
                    .map_err(|error| self.engine.error("write to", error))?;
            } else {
                rest.add(change);
            }
        }
        Ok(rest)
    }

    /// Adds the files to the database, durably and after all earlier commits. Flush those first.
    pub(super) fn ingest(self) -> Result<(), EngineError> {
        let Tables {
            engine,
            files,
            writer,
            ..
        } = self;
        let failed = |error: rocksdb::Error| engine.error("write to", error);
        if let Some(mut writer) = writer {
            writer.finish().map_err(failed)?;
        }
        if files.is_empty() {
            return Ok(());
        }
        let mut moving = IngestExternalFileOptions::default();
        moving.set_move_files(true);
        engine
            .database
            .ingest_external_file_cf_opts(engine.handle(FAMILY), &moving, files)
            .map_err(failed)
    }

    fn put(&mut self, key: &[u8], value: &[u8]) -> Result<(), rocksdb::Error> {
        let mut writer = match self.writer.take() {
            Some(writer) => writer,
            None => self.open_file()?,
        };
        writer.put(key, value)?;
        if writer.file_size() >= options::FILE_BYTES {
            return writer.finish();
        }
        self.writer = Some(writer);
        Ok(())
    }

    fn open_file(&mut self) -> Result<SstFileWriter<'a>, rocksdb::Error> {
        let file = self.directory.join(self.files.len().to_string());
        let writer = SstFileWriter::create(self.options);
        writer.open(&file)?;
        self.files.push(file);
        Ok(writer)
    }
}
