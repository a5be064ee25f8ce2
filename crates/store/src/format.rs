//! The format of a data directory: which program may touch it.
//!
//! A directory carries a small text file, [`FILE`], written before anything else and read before anything
//! is opened, so that a program can refuse a directory whose other files it could not even parse:
//!
//! ```text
//! atoll store
//! format 1
//! ```
//!
//! The first two lines keep this shape for ever; a later format may add lines below. The number changes when
//! an older program must not open the directory. Whose data it is (store, region, replica) is a record in
//! [`Family::Meta`](crate::engine::Family::Meta), not here.
//!
//! Opening never raises the number, so the last version can be put back. It rises just before the first bytes of a
//! greater level are written: see [`Engine::raise_format`](crate::engine::Engine::raise_format).

use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{self, Write},
    path::Path,
};

use atoll_core::Level;

use crate::error::{EngineError, OpenError};

/// The format of a new directory: every version opens it.
pub const FIRST: u32 = of(Level::FIRST);

/// The newest format that this program knows.
pub const VERSION: u32 = of(Level::NEWEST);

/// Name of the file that says the format.
pub const FILE: &str = "FORMAT";

/// The format of a directory that holds something of this level.
pub(crate) const fn of(level: Level) -> u32 {
    level.0 as u32
}

/// The name prefix of the folders that hold [damaged files](crate::damage).
pub(crate) const DAMAGED_PREFIX: &str = "damaged-";

const MAGIC: &str = "atoll store";
/// Begins the optional third line, which names the format to return to.
const AFTERWARDS: &str = "afterwards ";
const UNFINISHED_FILE: &str = "FORMAT.new";
/// What a file system itself puts at its root.
const NOBODYS: &[&str] = &["lost+found", UNFINISHED_FILE];

/// What a directory was found to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    /// Nobody's: empty.
    Empty,
    /// Ours, in a format that we know.
    Known(u32),
}

/// Looks at a directory and changes nothing.
///
/// # Errors
/// [`OpenError`], named, when the directory is not ours to open.
pub(crate) fn examine(directory: &Path) -> Result<Standing, OpenError> {
    match fs::read_to_string(directory.join(FILE)) {
        Ok(text) => admit(directory, &text),
        Err(error) if error.kind() == io::ErrorKind::NotFound => without_file(directory),
        Err(error) => Err(EngineError::io("read", directory.join(FILE), &error).into()),
    }
}

/// Says in the directory that it has this format, durably.
///
/// # Errors
/// [`EngineError::Io`]; the old file, if there was one, is still there.
pub(crate) fn stamp(directory: &Path, format: u32) -> Result<(), EngineError> {
    replace(directory, &render(format))
}

/// Like [`stamp`], for a temporary state after which the directory has the format `afterwards` again.
pub(crate) fn stamp_temporarily(
    directory: &Path,
    format: u32,
    afterwards: u32,
) -> Result<(), EngineError> {
    replace(
        directory,
        &format!("{}{AFTERWARDS}{afterwards}\n", render(format)),
    )
}

/// The format to return to, if the current one is [temporary](stamp_temporarily).
pub(crate) fn afterwards(directory: &Path) -> Result<Option<u32>, EngineError> {
    let file = directory.join(FILE);
    let text = fs::read_to_string(&file).map_err(|error| EngineError::io("read", &file, &error))?;
    Ok(text
        .lines()
        .find_map(|line| line.strip_prefix(AFTERWARDS)?.parse().ok()))
}

fn replace(directory: &Path, text: &str) -> Result<(), EngineError> {
    let (unfinished, file) = (directory.join(UNFINISHED_FILE), directory.join(FILE));
    let write = || {
        let mut new = File::create(&unfinished)?;
        new.write_all(text.as_bytes())?;
        new.sync_all()?;
        fs::rename(&unfinished, &file)?;
        File::open(directory)?.sync_all()
    };
    write().map_err(|error: io::Error| EngineError::io("write", file.clone(), &error))
}

fn admit(directory: &Path, text: &str) -> Result<Standing, OpenError> {
    match parse(text) {
        Some(found) if found > VERSION => Err(OpenError::NewerFormat {
            directory: directory.into(),
            found,
            known: VERSION,
        }),
        Some(known) => Ok(Standing::Known(known)),
        None => Err(EngineError::Corrupt {
            file: directory.join(FILE),
            detail: format!("expected the lines \"{MAGIC}\" and \"format NUMBER\""),
        }
        .into()),
    }
}

fn without_file(directory: &Path) -> Result<Standing, OpenError> {
    let failed = |error| EngineError::io("list", directory, &error);
    for entry in fs::read_dir(directory).map_err(failed)? {
        let name = entry.map_err(failed)?.file_name();
        if !is_ignored(&name) {
            return Err(OpenError::NotAtoll {
                directory: directory.into(),
                detail: format!("it contains {} but no {FILE} file", name.display()),
            });
        }
    }
    Ok(Standing::Empty)
}

/// Whether a directory that holds only such names is empty.
pub(crate) fn is_ignored(name: &OsStr) -> bool {
    name.to_str()
        .is_some_and(|name| NOBODYS.contains(&name) || name.starts_with(DAMAGED_PREFIX))
}

fn render(version: u32) -> String {
    format!("{MAGIC}\nformat {version}\n")
}

fn parse(text: &str) -> Option<u32> {
    let mut lines = text.lines();
    let magic = lines.next()?;
    let version = lines.next()?.strip_prefix("format ")?.parse().ok()?;
    (magic == MAGIC && version > 0).then_some(version)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed step is a failed test")]

    use super::*;

    fn standing(files: &[(&str, &str)]) -> Result<Standing, OpenError> {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let standing = examine(directory.path());
        let mut left: Vec<_> = fs::read_dir(&directory)
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        left.sort();
        assert_eq!(
            left,
            files.iter().map(|(name, _)| *name).collect::<Vec<_>>(),
            "examining writes nothing"
        );
        standing
    }

    #[test]
    fn the_file_is_pinned() {
        assert_eq!(render(1), "atoll store\nformat 1\n");
    }

    #[test]
    fn a_stamped_directory_is_known() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(examine(directory.path()), Ok(Standing::Empty));
        stamp(directory.path(), VERSION).unwrap();
        assert_eq!(examine(directory.path()), Ok(Standing::Known(VERSION)));
    }

    #[test]
    fn a_newer_format_is_refused_with_both_versions() {
        let error = standing(&[(FILE, "atoll store\nformat 99\nsomething=new\n")]).unwrap_err();
        assert!(
            matches!(
                error,
                OpenError::NewerFormat {
                    found: 99,
                    known: VERSION,
                    ..
                }
            ),
            "{error}"
        );
        assert!(
            error.to_string().contains("data format 99")
                && error.to_string().contains(&format!("up to {VERSION}"))
        );
    }

    #[test]
    fn lines_below_the_format_are_not_our_business() {
        assert_eq!(
            standing(&[(FILE, "atoll store\nformat 1\nnote\n")]),
            Ok(Standing::Known(1))
        );
    }

    #[test]
    fn a_damaged_file_is_named() {
        for text in [
            "",
            "atoll store\n",
            "atoll store\nformat\n",
            "atoll store\nformat 0\n",
            "x\nformat 1\n",
        ] {
            let error = standing(&[(FILE, text)]).unwrap_err();
            assert!(
                matches!(error, OpenError::Engine(EngineError::Corrupt { .. })),
                "{text:?}: {error}"
            );
        }
    }

    #[test]
    fn a_strangers_directory_is_refused() {
        let error = standing(&[("CURRENT", "MANIFEST-000004\n")]).unwrap_err();
        assert!(matches!(error, OpenError::NotAtoll { .. }), "{error}");
    }

    #[test]
    fn the_leftovers_of_a_file_system_or_a_crash_are_nobodys() {
        assert_eq!(
            standing(&[(UNFINISHED_FILE, "ato"), ("lost+found", "")]),
            Ok(Standing::Empty)
        );
    }
}
