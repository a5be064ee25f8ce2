//! Content that decodes, but makes Yjs throw in every editor that loads the text.

use super::decode;
use super::lib0::{Malformed, Reader};
use super::run::{Run, kind};

// The first bytes of values.
const BYTES: u8 = 116;
const ARRAY: u8 = 117;
const OBJECT: u8 = 118;

/// The run must come from [`decode`], which limits the depth of values.
pub(super) fn check(run: &Run<'_>) -> Result<(), Malformed> {
    let reader = &mut Reader(run.content);
    match run.kind {
        kind::VALUES => (0..run.length).try_for_each(|_| check_value(reader, false)),
        kind::DOCUMENT => {
            reader.bytes()?;
            if reader.0.first() != Some(&OBJECT) {
                return Err(Malformed("the options of a subdocument are not an object"));
            }
            check_value(reader, true)
        }
        _ => Ok(()),
    }
}

pub(super) fn is_invalid_subdocument(run: &Run<'_>) -> bool {
    run.kind == kind::DOCUMENT && check(run).is_err()
}

fn check_value(reader: &mut Reader<'_>, is_options: bool) -> Result<(), Malformed> {
    if !matches!(reader.0.first().copied(), Some(ARRAY | OBJECT)) {
        return decode::value(reader, 0);
    }
    let is_object = reader.byte()? == OBJECT;
    for _ in 0..reader.number()? {
        let name = if is_object { reader.text()? } else { "" };
        if is_options && name == "guid" {
            return Err(Malformed("the options of a subdocument replace its guid"));
        }
        if name == "__proto__" && reader.0.first() == Some(&BYTES) {
            return Err(Malformed("an object has a Uint8Array as its __proto__"));
        }
        check_value(reader, false)?;
    }
    Ok(())
}
