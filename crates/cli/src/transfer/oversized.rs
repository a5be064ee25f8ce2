//! Finds exported keys that exceed a limit of their type, usually after concurrent writes. No sequence of writes in one region recreates them.

use atoll_api::http::{KeyItem, REQUEST_BYTES_MAX, VALUE_BYTES_MAX};
use atoll_api::manifest::DataType;

use super::line;
use super::split::split;

/// The limit that a key exceeds.
pub(super) fn exceeded_limit(data_type: DataType, item: &KeyItem) -> Option<&'static str> {
    const COUNTER: &str = "a counter exceeds 64 bits";
    let value = item.value.as_ref();
    match data_type {
        DataType::Counter => value?.get().parse::<i64>().is_err().then_some(COUNTER),
        DataType::Map
            if item
                .field_types
                .values()
                .any(|kind| *kind == DataType::Counter) =>
        {
            let fields = value?.value().ok()?;
            item.field_types
                .iter()
                .any(|(name, kind)| *kind == DataType::Counter && !fields[name.as_str()].is_i64())
                .then_some(COUNTER)
        }
        DataType::Text => {
            let bytes = item.value_base64.as_ref()?.trim_end_matches('=').len() * 3 / 4;
            (bytes > REQUEST_BYTES_MAX).then_some("the text exceeds 16 MiB")
        }
        DataType::Document if value?.get().len() > VALUE_BYTES_MAX => {
            let write = line::operation("", data_type, item.clone()).ok()?;
            split(&write, data_type, &[], usize::MAX)
                .is_none()
                .then_some("one field exceeds 1 MiB")
        }
        DataType::Register
        | DataType::Document
        | DataType::Set
        | DataType::Map
        | DataType::Revisions
        | DataType::Mixed => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_counters_beyond_64_bits_are_reported() {
        for (sum, is_reported) in [(i64::MAX.to_string(), false), (u64::MAX.to_string(), true)] {
            let map = format!(r#"{{"n":{sum}}},"fieldTypes":{{"n":"Counter"}}"#);
            for (data_type, value) in [(DataType::Counter, sum), (DataType::Map, map)] {
                let item: KeyItem =
                    serde_json::from_str(&format!(r#"{{"key":"k","value":{value}}}"#))
                        .expect("an item");
                assert_eq!(exceeded_limit(data_type, &item).is_some(), is_reported);
            }
        }
    }
}
