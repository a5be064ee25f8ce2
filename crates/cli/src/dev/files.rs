//! Manifests from files and directories, with all that is wrong with them.

use std::fs;
use std::path::{Path, PathBuf};

use atoll_api::manifest::{ManifestError, StoreManifest, parse, parse_stores};

use crate::failure::Failure;
use crate::input;
use crate::output;
use crate::wording;

/// The store of who has no manifest yet.
pub(crate) const SAMPLE: &str = include_str!("../../../../manifests/samples/three-regions.yaml");

/// Reads manifests; a directory stands for the YAML and JSON files in it, nothing for the sample.
pub(crate) fn read(paths: &[PathBuf]) -> Result<StoreManifest, Failure> {
    parsed(&texts(paths)?)
}

/// Like [`read`], for manifests that may declare several stores.
pub(crate) fn read_stores(paths: &[PathBuf]) -> Result<Vec<StoreManifest>, Failure> {
    let manifests = parse_stores(&texts(paths)?).map_err(|errors| invalid(&errors))?;
    for warning in manifests.iter().flat_map(StoreManifest::warnings) {
        output::note(&warning);
    }
    Ok(manifests)
}

fn texts(paths: &[PathBuf]) -> Result<Vec<(String, String)>, Failure> {
    if paths.is_empty() {
        return Ok(vec![("the built-in sample".to_owned(), SAMPLE.to_owned())]);
    }
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            for file in listed(path)? {
                files.push(text_of(&file)?);
            }
        } else {
            files.push(text_of(path)?);
        }
    }
    Ok(files)
}

/// What manifests declare; each is a name and a text.
pub(crate) fn parsed(files: &[(String, String)]) -> Result<StoreManifest, Failure> {
    let manifest = parse(files).map_err(|errors| invalid(&errors))?;
    for warning in &manifest.warnings() {
        output::note(warning);
    }
    Ok(manifest)
}

fn invalid(errors: &[ManifestError]) -> Failure {
    let lines: Vec<_> = errors.iter().map(|error| format!("- {error}")).collect();
    let count = wording::counted(errors.len() as u64, "error", "errors");
    Failure::usage(format!("the manifests have {count}\n{}", lines.join("\n")))
}

fn text_of(path: &Path) -> Result<(String, String), Failure> {
    // Files that were joined have marks between them.
    let text = input::text(path)?.replace("\n\u{feff}", "\n");
    Ok((path.display().to_string(), text))
}

fn listed(directory: &Path) -> Result<Vec<PathBuf>, Failure> {
    let unreadable = |error: std::io::Error| {
        Failure::usage(format!("cannot read {}: {error}", directory.display()))
    };
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).map_err(unreadable)? {
        let path = entry.map_err(unreadable)?.path();
        let extension = path.extension().and_then(|extension| extension.to_str());
        if matches!(extension, Some("yaml" | "yml" | "json")) {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
