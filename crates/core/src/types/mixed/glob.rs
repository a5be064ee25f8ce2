//! Redis' patterns: `*`, `?`, `[a-c]`, `[^a]`, and `\` before any of these.

/// Backtracking needs no memory, but can take the product of both lengths in steps.
const BACKTRACKING_STEPS_MAX: usize = 16 << 10;

/// Whether a pattern matches all of a text. Long ones take at most about a 64th of the product of their lengths in steps.
#[must_use]
pub fn matches(mut pattern: &[u8], mut text: &[u8]) -> bool {
    // Only the last star ever has to take more.
    let mut after_star = None::<(&[u8], &[u8])>;
    let (whole_pattern, whole_text, mut steps) = (pattern, text, 0_usize);
    while steps <= BACKTRACKING_STEPS_MAX {
        if let [b'*', rest @ ..] = pattern {
            (pattern, after_star) = (rest, Some((rest, text)));
            continue;
        }
        let [byte, later @ ..] = text else {
            return pattern.is_empty();
        };
        (pattern, text) = match (take(pattern, *byte), after_star) {
            (Some(rest), _) => (rest, later),
            (None, Some((rest, [_, later @ ..]))) => {
                steps += rest.len();
                *after_star.insert((rest, later))
            }
            (None, _) => return false,
        };
    }
    matches_bit_parallel(whole_pattern, whole_text)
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

fn take_class(class: &[u8], byte: u8, must_have: bool) -> Option<&[u8]> {
    let mut has = false;
    let rest = each_range(class, |low, high| has |= (low..=high).contains(&byte));
    (has == must_have).then_some(rest)
}

/// Visits the inclusive ranges of a class, and returns the rest of the pattern.
fn each_range(mut class: &[u8], mut visit: impl FnMut(u8, u8)) -> &[u8] {
    loop {
        let (a, b, rest) = match class {
            [b']', rest @ ..] | rest @ [] => return rest,
            [b'\\', one, rest @ ..] => (*one, *one, rest),
            [a, b'-', b, rest @ ..] => (*a, *b, rest),
            [one, rest @ ..] => (*one, *one, rest),
        };
        visit(a.min(b), a.max(b));
        class = rest;
    }
}

/// The Shift-And algorithm. Bit `n` of the state says that the first `n` parts, not counting stars, match the text so far.
fn matches_bit_parallel(mut pattern: &[u8], text: &[u8]) -> bool {
    let words: usize = pattern.len().min(text.len()) / 64 + 1;
    // For each byte, the parts that list it. A negated part matches the other bytes.
    let mut listed = vec![0_u64; 256 * words];
    let (mut negated, mut stars) = (vec![0_u64; words], vec![0_u64; words]);
    let mut parts = 0_usize;
    loop {
        let (word, bit) = (parts / 64, 1_u64 << (parts % 64));
        pattern = match pattern {
            [] => break,
            [b'*', rest @ ..] => {
                stars[word] |= bit;
                pattern = rest;
                continue;
            }
            _ if parts == text.len() => return false,
            [b'?', rest @ ..] => {
                negated[word] |= bit;
                rest
            }
            [b'[', b'^', class @ ..] | [b'[', class @ ..] => {
                if pattern.starts_with(b"[^") {
                    negated[word] |= bit;
                }
                let mut members = [false; 256];
                let rest = each_range(class, |low, high| {
                    members[usize::from(low)..=usize::from(high)].fill(true);
                });
                for (row, is_member) in listed.chunks_mut(words).zip(members) {
                    row[word] |= bit * u64::from(is_member);
                }
                rest
            }
            [b'\\', wanted, rest @ ..] | [wanted, rest @ ..] => {
                listed[usize::from(*wanted) * words + word] |= bit;
                rest
            }
        };
        parts += 1;
    }
    let mut state = vec![0_u64; words];
    state[0] = 1;
    for byte in text {
        let (row, mut carry) = (&listed[usize::from(*byte) * words..], 0_u64);
        for (word, bits) in state.iter_mut().enumerate() {
            let advancing: u64 = *bits & (row[word] ^ negated[word]);
            *bits = (advancing << 1) | carry | (*bits & stars[word]);
            carry = advancing >> 63;
        }
    }
    ((state[parts / 64] >> (parts % 64)) & 1) == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_algorithms_agree_on_all_short_patterns() {
        for length in 0..=5_u32 {
            for number in 0..9_usize.pow(length) {
                let symbol = |place: u32| -> u8 { b"ac*?[]^-\\"[number / 9_usize.pow(place) % 9] };
                let pattern: Vec<u8> = (0..length).map(symbol).collect();
                for text in ["", "a", "b", "\\", "ca", "aac"].map(str::as_bytes) {
                    assert_eq!(
                        matches_bit_parallel(&pattern, text),
                        matches(&pattern, text),
                        "{pattern:?} {text:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_long_pattern_matches_after_many_near_misses() {
        let pattern = format!("*{}b*c", "a?[^b]".repeat(100));
        for (end, is_match) in [("bc", true), ("bxc", true), ("bcx", false), ("c", false)] {
            let text = format!("{}{end}", "a".repeat(1000));
            assert_eq!(matches(pattern.as_bytes(), text.as_bytes()), is_match);
        }
    }
}
