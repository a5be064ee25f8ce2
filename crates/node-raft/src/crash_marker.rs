//! Detects a node that keeps dying at one position of its log.
//!
//! A file names the commands of a long apply while it runs, so a start that finds the file knows where the process died. The file
//! is only a diagnostic: it is not synced, and I/O errors are ignored.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

const FILE: &str = "APPLYING";
/// Fewer deaths at one position can be coincidence.
const LOOP_CRASHES: u64 = 3;

/// The marker file of one data directory.
pub struct CrashMarker {
    file: PathBuf,
    /// Where the previous process died, until apply has passed that position.
    previous: Mutex<Option<Crashes>>,
}

/// Consecutive deaths while applying the commands from index `first` to `last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Crashes {
    pub first: u64,
    pub last: u64,
    pub count: u64,
}

impl CrashMarker {
    pub fn open(directory: &Path) -> CrashMarker {
        let file = directory.join(FILE);
        let previous = fs::read_to_string(&file).ok().and_then(|text| {
            let mut numbers = text
                .split_whitespace()
                .map_while(|word| word.parse::<u64>().ok());
            Some(Crashes {
                first: numbers.next()?,
                last: numbers.next()?,
                count: numbers.next()?,
            })
        });
        CrashMarker {
            file,
            previous: Mutex::new(previous),
        }
    }

    /// Where the node keeps dying, if it does.
    pub fn crash_loop(&self) -> Option<Crashes> {
        self.previous()
            .filter(|crashes| crashes.count >= LOOP_CRASHES)
    }

    /// Runs `apply` for the commands from `first` to `last`. A replay can group them differently, so an overlap counts as the same position.
    pub(crate) fn during<T>(&self, first: u64, last: u64, apply: impl FnOnce() -> T) -> T {
        let previous = *self.previous();
        let here = previous.filter(|crashes| crashes.first <= last && first <= crashes.last);
        let count = here.map_or(1, |crashes| crashes.count.saturating_add(1));
        self.store(Some(Crashes { first, last, count }));
        let applied = apply();
        self.store(previous);
        applied
    }

    /// Forgets the deaths up to an applied index.
    pub(crate) fn passed(&self, index: u64) {
        if self
            .previous()
            .take_if(|crashes| crashes.last <= index)
            .is_some()
        {
            self.store(None);
        }
    }

    fn previous(&self) -> MutexGuard<'_, Option<Crashes>> {
        self.previous.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn store(&self, crashes: Option<Crashes>) {
        let stored = match crashes {
            Some(Crashes { first, last, count }) => {
                fs::write(&self.file, format!("{first} {last} {count}\n"))
            }
            None => fs::remove_file(&self.file),
        };
        if let Err(error) = stored {
            tracing::debug!(%error, "cannot update the crash marker");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_deaths_at_one_position_are_a_crash_loop() {
        let directory = tempfile::tempdir().unwrap();
        let start = || CrashMarker::open(directory.path());
        let die_at = |first, last| {
            let marker = start();
            marker.during(1, 2, || ());
            marker.passed(2);
            let left = marker.during(first, last, || fs::read(&marker.file).unwrap());
            fs::write(&marker.file, left).unwrap();
        };
        for (first, last) in [(3, 3), (5, 5), (9, 9), (7, 9), (8, 9)] {
            assert_eq!(start().crash_loop(), None);
            die_at(first, last);
        }
        assert_eq!(start().crash_loop().map(|crashes| crashes.last), Some(9));
        start().passed(9);
        assert_eq!(start().crash_loop(), None);
    }
}
