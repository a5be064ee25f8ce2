//! Encodes one line of the change feed as JSON.

use std::iter::Enumerate;

use serde::Serialize;

use atoll_api::http::{FeedLine, FeedWrite};
use atoll_core::types::{Steps, WriteEffect, Written};
use atoll_node_data::Change;

use super::page;
use super::shown::Shown;

/// Leaves a line with large writes unfinished, for [`encode_writes`] to continue.
pub(super) fn encode(change: &Change<'_>, out: &mut Vec<u8>) {
    let &Change {
        line,
        filter,
        catalog,
        cursor,
        is_deleted,
        slots,
    } = change;
    let mut shown = FeedLine::default();
    cursor.clone_into(&mut shown.cursor);
    shown.event = filter.snapshot.then_some(line.event);
    shown.collection = line.collection.to_string();
    shown.time = line.time.to_string();
    shown.deleted = is_deleted;
    let lens = catalog.lens(&line.collection);
    if let Some(dot) = line.dot {
        shown.dot = dot.to_string();
        shown.region = catalog.regions.shown(dot.replica);
    }
    if let Some(key) = &line.key {
        key.as_str().clone_into(&mut shown.key);
        if let Some((lens, slots)) = lens.zip(slots) {
            shown.set_item(page::item(&lens, key, slots, true));
        }
    }
    append_json(&shown, out);
    let Some(steps) = line.steps(catalog) else {
        out.push(b'\n');
        return;
    };
    // `writes` is the last field of a `FeedLine`, so it replaces the closing brace.
    out.pop();
    out.extend_from_slice(br#","writes":["#);
    if !line.has_large_writes() {
        encode_writes(&mut steps.enumerate(), usize::MAX, out);
    }
}

/// Appends steps until `out` has `bytes_max` bytes. After the last step, ends the line and returns `true`.
pub(super) fn encode_writes(
    steps: &mut Enumerate<Steps>,
    bytes_max: usize,
    out: &mut Vec<u8>,
) -> bool {
    for (index, written) in steps {
        if index > 0 {
            out.push(b',');
        }
        append_json(&step(written), out);
        if out.len() >= bytes_max {
            return false;
        }
    }
    out.extend_from_slice(b"]}\n");
    true
}

fn append_json(value: &impl Serialize, out: &mut Vec<u8>) {
    let start: usize = out.len();
    serde_json::to_writer(&mut *out, value).expect("a line has only string keys");
    // Values are passed on as they were written. JSON has line breaks only between tokens.
    out.extract_if(start.., |byte: &mut u8| matches!(*byte, b'\n' | b'\r'))
        .for_each(drop);
}

fn step(Written { field, effect }: Written) -> FeedWrite {
    let (op, value) = match effect {
        WriteEffect::Set(value) => ("set", Some(value)),
        WriteEffect::Remove => ("remove", None),
        WriteEffect::AddElement(element) => ("addElement", Some(element)),
        WriteEffect::RemoveElement(element) => ("removeElement", Some(element)),
        WriteEffect::Increment(delta) => ("increment", Some(delta)),
        WriteEffect::Update(update) => ("update", Some(update)),
        WriteEffect::Retract => ("retract", None),
    };
    let Shown {
        value,
        value_base64,
        media_type,
    } = value.as_ref().map(Shown::of).unwrap_or_default();
    let mut step = FeedWrite::default();
    (step.op, step.path) = (op.to_owned(), field);
    (step.value, step.value_base64, step.media_type) = (value, value_base64, media_type);
    step
}
