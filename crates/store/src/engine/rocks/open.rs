//! Opening a directory: everything that can refuse it comes before everything that writes to it.

use std::{
    fs::{self, DirBuilder, File, TryLockError},
    os::unix::fs::DirBuilderExt as _,
    path::Path,
    sync::{Mutex, RwLock},
};

use rocksdb::{ReadOptions, WriteOptions};

use super::{
    Database, EngineError, OpenError, RocksEngine, Settings, checkpoint, engine_error, options,
    stage, tail::Tail, wal,
};
use crate::damage;
use crate::format::{self, Standing};

pub(super) fn open(directory: &Path, settings: &Settings) -> Result<RocksEngine, OpenError> {
    // Nobody else on the machine reads what it holds. Who made the directory beforehand has decided for itself.
    let private = DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory);
    private.map_err(|error| EngineError::io("make", directory, &error))?;
    let lock = lock(directory)?;
    damage::settle(directory)
        .map_err(|error| EngineError::io("move the files of", directory, &error))?;
    let (found, wal_truncations) = match format::examine(directory)? {
        Standing::Known(found) => (found, wal::settle(directory)?),
        Standing::Empty => {
            format::stamp(directory, format::FIRST)?;
            (format::FIRST, 0)
        }
    };
    let create = !has_begun(directory)?;
    let database = Database::open_cf_descriptors(
        &options::database(settings, create),
        directory,
        options::families(settings),
    )
    .map_err(|error| open_error(directory, error))?;
    let engine = RocksEngine {
        database,
        gaps: super::gaps::Gaps::default(),
        gate: super::gate::Gate::default(),
        sizes: super::sizes::Sizes::default(),
        directory: directory.into(),
        settings: settings.clone(),
        default_read: ReadOptions::default(),
        logged: WriteOptions::default(),
        unlogged: options::unlogged(),
        tail: Tail::default(),
        flushing: Mutex::new(()),
        format: Mutex::new(found),
        previous: RwLock::new(None),
        checkpointing: Mutex::new(()),
        wal_truncations,
        _lock: lock,
    };
    super::sizes::load(&engine, found)?;
    stage::recover(&engine)?;
    checkpoint::remove_all(directory)?;
    Ok(engine)
}

/// Takes the directory for this process, without a file of our own in it: it may be a stranger's.
///
/// RocksDB takes a lock too, but only once it has begun to write. Where a file system has no such locks, its
/// lock is the one that counts.
fn lock(directory: &Path) -> Result<File, OpenError> {
    let file = File::open(directory).map_err(|error| EngineError::io("open", directory, &error))?;
    match file.try_lock() {
        Err(TryLockError::WouldBlock) => Err(OpenError::Locked {
            directory: directory.into(),
        }),
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
    }
}

/// Whether there is a database already. One that lost the file that names its parts is damaged, not new:
/// RocksDB would make an empty one over it.
fn has_begun(directory: &Path) -> Result<bool, EngineError> {
    let current = directory.join("CURRENT");
    let failed = |error| EngineError::io("read", directory, &error);
    if current.try_exists().map_err(failed)? {
        return Ok(true);
    }
    for entry in fs::read_dir(directory).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path
            .extension()
            .is_some_and(|end| end == "sst" || end == "log")
        {
            let detail = format!("the file is missing, although {} exists", path.display());
            return Err(EngineError::Corrupt {
                file: current,
                detail,
            });
        }
    }
    Ok(false)
}

fn open_error(directory: &Path, error: rocksdb::Error) -> OpenError {
    let said: &str = error.as_ref();
    if said.contains("While lock file") || said.contains("lock hold by current process") {
        return OpenError::Locked {
            directory: directory.into(),
        };
    }
    engine_error(directory, "open", error).into()
}
