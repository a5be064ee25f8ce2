//! A data directory with a damaged table file.
//!
//! The engine notes the damage in a file, since it may not show again at the next start. The node can then set all files
//! aside, into a folder of the directory, and start empty. Every step survives a crash.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use crate::format::{self, DAMAGED_PREFIX};

/// Holds the name of the damaged file.
const NOTE: &str = "DAMAGED";
const MOVING: &str = "moving";
const REMOVING: &str = "removing";
const KEPT: &str = "kept";

/// Who else has the data of a damaged directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spare {
    /// The region's other nodes have all of it.
    Nodes,
    /// Other regions have all but its last entries.
    Regions,
}

/// Files that were set aside, and are not dealt with yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAside {
    /// Where they are.
    pub folder: PathBuf,
    /// Who else has their data.
    pub spare: Spare,
}

impl Spare {
    fn prefix(self) -> String {
        match self {
            Spare::Nodes => format!("{DAMAGED_PREFIX}node-"),
            Spare::Regions => format!("{DAMAGED_PREFIX}region-"),
        }
    }
}

/// Notes a damaged table or blob file. That of a checkpoint is a link to the directory's own.
pub(crate) fn note(file: &Path) -> Option<()> {
    file.extension()
        .filter(|end| *end == "sst" || *end == "blob")?;
    note_in(file, file.file_name()?.to_str()?)
}

/// Notes what is damaged in the data directory at or above `path`, unless something is already.
pub(crate) fn note_in(path: &Path, what: &str) -> Option<()> {
    let directory = path
        .ancestors()
        .find(|above| above.join(format::FILE).exists())?;
    if noted(directory).is_some() {
        return Some(());
    }
    fs::write(directory.join(NOTE), what).ok()
}

/// The name of the table file that was found damaged.
#[must_use]
pub fn noted(directory: &Path) -> Option<String> {
    fs::read_to_string(directory.join(NOTE))
        .ok()
        .filter(|name| !name.is_empty())
}

/// Decides that the files go aside. They are moved when the directory is opened next, under its lock.
///
/// # Errors
/// When the directory cannot be written.
pub fn set_aside(directory: &Path, spare: Spare) -> io::Result<()> {
    let folders = folders(directory)?;
    if folders.iter().any(|folder| is_in(folder, MOVING)) {
        return Ok(());
    }
    let number = folders
        .iter()
        .filter_map(|folder| number(folder))
        .max()
        .unwrap_or(0)
        + 1;
    fs::create_dir(directory.join(format!("{}{number}.{MOVING}", spare.prefix())))?;
    sync(directory)
}

/// Ends the moves and removals that were begun.
pub(crate) fn settle(directory: &Path) -> io::Result<()> {
    for folder in folders(directory)? {
        if is_in(&folder, REMOVING) {
            fs::remove_dir_all(&folder)?;
        } else if is_in(&folder, MOVING) {
            for entry in fs::read_dir(directory)?.collect::<io::Result<Vec<_>>>()? {
                if !format::is_ignored(&entry.file_name()) {
                    fs::rename(entry.path(), folder.join(entry.file_name()))?;
                }
            }
            sync(&folder)?;
            rename(&folder, "")?;
        }
    }
    Ok(())
}

/// What waits in a directory, oldest first.
///
/// # Errors
/// When the directory cannot be read.
pub fn waiting(directory: &Path) -> io::Result<Vec<SetAside>> {
    let waits = |folder: PathBuf| {
        let name = folder.file_name()?.to_str()?;
        let spare = [Spare::Nodes, Spare::Regions]
            .into_iter()
            .find(|spare| name.starts_with(&spare.prefix()))?;
        folder
            .extension()
            .is_none()
            .then_some(SetAside { folder, spare })
    };
    Ok(folders(directory)?.into_iter().filter_map(waits).collect())
}

impl SetAside {
    /// Removes the files: all that they hold is elsewhere.
    ///
    /// # Errors
    /// When the directory cannot be written.
    pub fn remove(&self) -> io::Result<()> {
        fs::remove_dir_all(rename(&self.folder, REMOVING)?)
    }

    /// Leaves the files to a person.
    ///
    /// # Errors
    /// When the directory cannot be written.
    pub fn keep(&self) -> io::Result<()> {
        rename(&self.folder, KEPT).map(drop)
    }
}

fn folders(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(directory)?
        .map(|entry| Ok(entry?.path()))
        .collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| number(path).is_some());
    paths.sort_by_key(|path| number(path));
    Ok(paths)
}

fn number(folder: &Path) -> Option<u64> {
    folder
        .file_stem()?
        .to_str()?
        .strip_prefix(DAMAGED_PREFIX)?
        .split_once('-')?
        .1
        .parse()
        .ok()
}

fn is_in(folder: &Path, state: &str) -> bool {
    folder.extension().is_some_and(|end| end == state)
}

fn rename(folder: &Path, state: &str) -> io::Result<PathBuf> {
    let to = folder.with_extension(state);
    fs::rename(folder, &to)?;
    sync(&to.join(".."))?;
    Ok(to)
}

fn sync(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_file_that_an_error_names_is_noted() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        fs::write(root.path().join(format::FILE), "")?;
        note(&root.path().join("checkpoints/0/8.blob"));
        assert_eq!(noted(root.path()).as_deref(), Some("8.blob"));
        Ok(())
    }

    #[test]
    fn a_move_that_a_crash_interrupted_is_finished_and_earlier_folders_stay() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let at = |name| root.path().join(name);
        fs::create_dir(at("damaged-node-1.kept"))?;
        for name in [format::FILE, "7.sst"] {
            fs::write(at(name), name)?;
        }
        note(&at("checkpoints/0/7.sst"));
        set_aside(root.path(), Spare::Regions)?;
        fs::rename(at("7.sst"), at("damaged-region-2.moving/7.sst"))?;

        set_aside(root.path(), Spare::Regions)?;
        settle(root.path())?;
        let aside = SetAside {
            folder: at("damaged-region-2"),
            spare: Spare::Regions,
        };
        assert_eq!(waiting(root.path())?, std::slice::from_ref(&aside));
        assert_eq!(noted(&aside.folder).as_deref(), Some("7.sst"));
        assert_eq!(format::examine(root.path()), Ok(format::Standing::Empty));
        aside.remove()?;
        assert_eq!(folders(root.path())?, [at("damaged-node-1.kept")]);
        Ok(())
    }
}
