//! JSON's nesting and parsed size, measured before anything is parsed: one pass, no recursion, no memory.

/// Whether objects and lists are nested deeper than `depth_max`.
pub fn is_deeper_than(depth_max: usize, json: &[u8]) -> bool {
    let mut depth = 0_usize;
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => skip_string(&mut bytes),
            b'{' | b'[' => {
                depth += 1;
                if depth > depth_max {
                    return true;
                }
            }
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    false
}

/// Estimates the memory of a text when it is parsed into a [`serde_json::Value`].
pub fn tree_bytes(json: &[u8]) -> usize {
    const VALUE: usize = size_of::<serde_json::Value>();
    let (mut total, mut bytes) = (json.len(), json.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => skip_string(&mut bytes),
            // The smallest allocation has room for four values.
            b'{' | b'[' => total += 4 * VALUE,
            b',' | b':' => total += VALUE,
            _ => {}
        }
    }
    total
}

fn skip_string(bytes: &mut std::slice::Iter<'_, u8>) {
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => return,
            b'\\' => {
                bytes.next();
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_values_cost_more_than_text_of_the_same_length() {
        assert_eq!(tree_bytes(br#""0,0,[""#), 7);
        assert!(tree_bytes(b"[0,0,0]") > 3 * size_of::<serde_json::Value>());
    }

    #[test]
    fn nesting_is_counted_outside_strings_only() {
        for (json, depth) in [
            ("1", 0),
            ("{}", 1),
            (r#"{"a":[1,{"b":2}],"c":[]}"#, 3),
            (r#"["[[[[", "\"[[[", "\\"]"#, 1),
            ("", 0),
        ] {
            assert!(!is_deeper_than(depth, json.as_bytes()), "{json}");
            assert!(
                depth == 0 || is_deeper_than(depth - 1, json.as_bytes()),
                "{json}"
            );
        }
        let deep = "[".repeat(1_000_000);
        assert!(is_deeper_than(64, deep.as_bytes()));
    }
}
