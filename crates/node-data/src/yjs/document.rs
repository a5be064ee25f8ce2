//! Loads updates into `yrs`. It reads less than Yjs writes, so nothing that editors have is stored from there.

use std::panic::catch_unwind;

use serde_json::Value as Json;
use yrs::updates::decoder::Decode as _;
use yrs::{Doc, OffsetKind, Options, Transact as _, Update};

use atoll_core::lenient;

use super::lib0::{Reader, Write as _};
use super::merged::Merged;
use super::repair::{self, Roots};
use super::run::{HOOK, Run, kind};
use crate::DataError;

/// `yrs` recurses into nested types, and a stack that overflows ends the process. Only what is used of it takes memory.
const STACK_BYTES: usize = 2 << 20;
const STACK_BYTES_A_TYPE: usize = 4 << 10;
/// The content of a type that is a map.
const MAP: u8 = 1;

/// An update in which all that `yrs` would refuse is replaced by the nearest thing that it takes.
pub(crate) struct Readable {
    bytes: bytes::Bytes,
    /// Its maps, arrays and elements; none lies deeper than this.
    types: usize,
}

impl Readable {
    pub(crate) fn of(update: &[u8], roots: Roots) -> Result<Readable, DataError> {
        let updates = [update];
        let mut merged = Merged::of(&updates).map_err(|_| DataError::NotMerged)?;
        repair::structure(&mut merged);
        let in_list = repair::in_lists(&merged, roots);
        let runs = merged.runs.iter().zip(in_list);
        let replacements =
            Vec::from_iter(runs.map(|(run, is_in_list)| replacement(run, is_in_list)));
        let mut merged: Merged<'_> = merged;
        for (run, content) in merged.runs.iter_mut().zip(&replacements) {
            run.content = content.as_deref().unwrap_or(run.content);
        }
        let types = merged.runs.iter().filter(|run| run.kind == kind::TYPE);
        Ok(Readable {
            types: types.count(),
            bytes: merged.encode(),
        })
    }

    pub(crate) fn apply_to(&self, doc: &Doc) -> Option<()> {
        let update = Update::decode_v1(&self.bytes).ok()?;
        doc.transact_mut().apply_update(update).ok()
    }
}

/// Whether `yrs` reads an update as it is. Nodes before level 9 merge by it.
pub(crate) fn reads(update: &[u8]) -> bool {
    catch_unwind(|| Update::decode_v1(update).is_ok()).unwrap_or(false)
}

/// The JSON of a format or an embedded object.
pub(crate) fn json_of<'a>(run: &Run<'a>) -> Option<&'a [u8]> {
    let mut reader = Reader(run.content);
    match run.kind {
        kind::FORMAT => reader.bytes().and_then(|_| reader.bytes()).ok(),
        kind::EMBED => reader.bytes().ok(),
        _ => None,
    }
}

pub(crate) fn is_hook(run: &Run<'_>) -> bool {
    run.kind == kind::TYPE && run.content.first() == Some(&HOOK)
}

fn replacement(run: &Run<'_>, is_in_list: bool) -> Option<Vec<u8>> {
    if is_in_list && run.kind == kind::STRING {
        return Some(repair::split_surrogate_pairs(run.content));
    }
    if is_hook(run) {
        return Some(vec![MAP]);
    }
    let mut json = lenient::parse(json_of(run)?).unwrap_or_default();
    without_long_integers(&mut json);
    let mut content = Vec::new();
    if run.kind == kind::FORMAT {
        content.write_buf(Reader(run.content).bytes().ok()?);
    }
    content.write_string(&json.to_string());
    Some(content)
}

fn without_long_integers(json: &mut Json) {
    match json {
        Json::Number(number) if number.is_u64() && !number.is_i64() => {
            *json = number.as_f64().into();
        }
        Json::Array(all) => all.iter_mut().for_each(without_long_integers),
        Json::Object(all) => all.values_mut().for_each(without_long_integers),
        _ => {}
    }
}

/// Loads an update into a document, on a thread whose stack is deep enough for it.
pub(crate) fn with_document<T: Send>(
    update: &[u8],
    look: impl FnOnce(&Doc) -> T + Send,
) -> Result<T, DataError> {
    with_room_for(update, Roots::Other, None, look)
}

/// The same for one that is to get a `later` update, too.
pub(crate) fn with_room_for<T: Send>(
    update: &[u8],
    roots: Roots,
    later: Option<&Readable>,
    look: impl FnOnce(&Doc) -> T + Send,
) -> Result<T, DataError> {
    let update = Readable::of(update, roots)?;
    let types = update.types + later.map_or(0, |later| later.types);
    let load = || {
        // Cleaning up would delete formats, and no editor would be told.
        let doc = Doc::with_options(Options {
            offset_kind: OffsetKind::Utf16,
            cleanup_formatting: false,
            ..Options::default()
        });
        update.apply_to(&doc).map(|()| look(&doc))
    };
    let thread = std::thread::Builder::new()
        .name("text".into())
        .stack_size(STACK_BYTES + types * STACK_BYTES_A_TYPE);
    std::thread::scope(|scope| thread.spawn_scoped(scope, load).ok()?.join().ok()?)
        .ok_or(DataError::NotMerged)
}
