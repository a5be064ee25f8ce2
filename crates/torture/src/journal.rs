//! Prints a run's events and violations as they happen, and collects the violations so that the run can continue.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use tokio::time::Instant;

use crate::check::Fault;

#[derive(Debug)]
pub(crate) struct Journal {
    file: File,
    print: fn(&str),
    started: Instant,
    violations: Mutex<Vec<Fault>>,
}

impl Journal {
    pub(crate) fn new(file: &Path, started: Instant, print: fn(&str)) -> io::Result<Journal> {
        Ok(Journal {
            file: File::create(file)?,
            print,
            started,
            violations: Mutex::default(),
        })
    }

    pub(crate) fn note(&self, text: &str) {
        let line = format!("{} {text}", self.timestamp());
        (self.print)(&line);
        self.save(&line);
    }

    pub(crate) fn violation(&self, check: &'static str, what: &str) {
        self.note(&format!("VIOLATION {check}: {what}"));
        let what = format!("{} {what}", self.timestamp());
        self.push(Fault { check, what });
    }

    /// Records an error as a violation.
    pub(crate) fn require<T>(&self, check: &'static str, result: anyhow::Result<T>) -> Option<T> {
        result
            .inspect_err(|error| self.violation(check, &format!("{error:#}")))
            .ok()
    }

    /// Records the violations of a history without printing them, because there can be thousands.
    pub(crate) fn extend(&self, violations: Vec<Fault>) {
        self.note(&format!("the history has {} violations", violations.len()));
        for violation in violations {
            self.save(&format!("VIOLATION {violation}"));
            self.push(violation);
        }
    }

    pub(crate) fn violations(&self) -> Vec<Fault> {
        self.violations
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn push(&self, violation: Fault) {
        self.violations
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(violation);
    }

    /// The result of the run does not depend on the file.
    fn save(&self, line: &str) {
        let _ = (&self.file).write_all(format!("{line}\n").as_bytes());
    }

    /// UTC as in the nodes' logs, and the run's time as in the histories.
    fn timestamp(&self) -> String {
        let now = SystemTime::UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_secs();
        let (hours, minutes, seconds) = (now / 3600 % 24, now / 60 % 60, now % 60);
        format!(
            "[{hours:02}:{minutes:02}:{seconds:02}Z, {} ms]",
            self.started.elapsed().as_millis()
        )
    }
}
