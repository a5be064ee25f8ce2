//! Redis' patterns: `*`, `?`, `[a-c]`, `[^a]`, and `\` before any of these.

/// Whether a pattern matches all of a text. It takes at most the product of their lengths in steps.
#[must_use]
pub fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    // Only the last star ever has to take more.
    let mut after_star = None;
    loop {
        if let [b'*', rest @ ..] = pattern {
            (pattern, after_star) = (rest, Some((rest, text)));
            continue;
        }
        let [byte, later @ ..] = text else {
            return pattern.is_empty();
        };
        (pattern, text) = match (take(pattern, *byte), after_star) {
            (Some(rest), _) => (rest, later),
            (None, Some((rest, [_, later @ ..]))) => *after_star.insert((rest, later)),
            (None, _) => return false,
        };
    }
}

/// What all texts that it matches begin with.
#[must_use]
pub fn prefix(pattern: &[u8]) -> &[u8] {
    (pattern.split(|byte| b"*?[\\".contains(byte)).next()).unwrap_or_default()
}

/// The rest of a pattern whose first part matches a byte.
fn take(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    match pattern {
        [] => None,
        [b'?', rest @ ..] => Some(rest),
        [b'[', b'^', class @ ..] => take_class(class, byte, false),
        [b'[', class @ ..] => take_class(class, byte, true),
        [b'\\', wanted, rest @ ..] | [wanted, rest @ ..] => (*wanted == byte).then_some(rest),
    }
}

fn take_class(mut class: &[u8], byte: u8, must_have: bool) -> Option<&[u8]> {
    let mut has = false;
    loop {
        let (a, b, rest) = match class {
            [b']', rest @ ..] | rest @ [] => return (has == must_have).then_some(rest),
            [b'\\', one, rest @ ..] => (one, one, rest),
            [a, b'-', b, rest @ ..] => (a, b, rest),
            [one, rest @ ..] => (one, one, rest),
        };
        has |= (a.min(b)..=a.max(b)).contains(&&byte);
        class = rest;
    }
}
