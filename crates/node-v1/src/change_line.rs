//! Encodes one line of the change feed as JSON.

use atoll_api::http::{FeedLine, FeedWrite};
use atoll_core::types::{self, WriteEffect, Written};
use atoll_node_data::Change;

use super::page;
use super::shown::Shown;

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
        if let Some((lens, operation)) = lens.zip(line.operation.as_deref()) {
            let steps = types::describe(lens.spec.data_type, operation, dot);
            shown.writes = Some(steps.into_iter().map(step).collect());
        }
    }
    if let Some(key) = &line.key {
        key.as_str().clone_into(&mut shown.key);
        if let Some((lens, slots)) = lens.zip(slots) {
            shown.set_item(page::item(&lens, key, slots, true));
        }
    }
    let mut json = serde_json::to_vec(&shown).expect("a line has only string keys");
    // Values are passed on as they were written. JSON has line breaks only between tokens.
    json.retain(|byte| !matches!(byte, b'\n' | b'\r'));
    out.append(&mut json);
    out.push(b'\n');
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
