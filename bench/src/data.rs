//! Keys and values, the same for every system. A number stands for both.

pub(crate) const VALUE_BYTES: usize = 100;
pub(crate) const KEY_BYTES: usize = 16;

/// Distinct for distinct numbers, and scattered over the key space.
pub(crate) fn key(number: u64) -> String {
    format!("{:016x}", scatter(number))
}

/// A JSON string of random letters; the quotes count.
pub(crate) fn value(number: u64) -> String {
    let words = std::iter::successors(Some(scatter(number)), |word| Some(scatter(*word)));
    let letters = words
        .flat_map(u64::to_le_bytes)
        .map(|byte| char::from(b'a' + byte % 26));
    let mut value = String::with_capacity(VALUE_BYTES);
    value.push('"');
    value.extend(letters.take(VALUE_BYTES - 2));
    value.push('"');
    value
}

/// A JSON object of ten fields, with nine letters each.
pub(crate) fn document(number: u64) -> String {
    let letters = value(number);
    let field = |n: usize| format!(r#""f{n}":"{}""#, &letters[1 + 9 * n..][..9]);
    format!("{{{}}}", Vec::from_iter((0..10).map(field)).join(","))
}

/// One step of SplitMix64, a bijection.
pub(crate) fn scatter(number: u64) -> u64 {
    let x = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_distinct_json_of_the_stated_size() {
        assert_eq!((key(0).len(), value(0).len()), (KEY_BYTES, VALUE_BYTES));
        assert_ne!(value(0), value(1));
        serde_json::from_str::<String>(&value(0)).unwrap();
    }
}
