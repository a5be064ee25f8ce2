//! Chooses the rules that consensus enforces in a collection, from those that the regions declare.
//!
//! The choice does not depend on which region leads. Rules are opaque bytes here. A proposal carries only their fingerprint,
//! because its leader has seen a declaration with the bytes.

use bytes::Bytes;
use twox_hash::XxHash3_128;

/// A hash that is stored, and must never change.
pub(crate) fn fingerprint(bytes: &[u8]) -> u64 {
    let [high @ .., _, _, _, _, _, _, _, _] = XxHash3_128::oneshot(bytes).to_be_bytes();
    u64::from_be_bytes(high)
}

/// `wanted` has an item for each voter that declares the collection, which is `None` until that voter declares rules.
pub(super) fn choose(
    current: Option<u64>,
    wanted: &[Option<&Bytes>],
    voters: usize,
) -> Option<u64> {
    let mut declared = wanted.iter().flatten().copied();
    let votes = |rules: &Bytes| wanted.iter().filter(|one| **one == Some(rules)).count();
    // In a tie, the longer encoding is the one with more rules.
    let favourite = declared
        .clone()
        .max_by_key(|rules| (votes(rules), rules.len(), *rules))?;
    let has_majority = 2 * votes(favourite) > voters;
    if !has_majority && declared.any(|rules| Some(fingerprint(rules)) == current) {
        return current;
    }
    // The first region to declare, as after an upgrade, must not decide alone.
    let has_quorum = 2 * wanted.iter().flatten().count() > voters;
    (has_quorum || !wanted.contains(&None)).then(|| fingerprint(favourite))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agreement::Scope;
    use crate::home::{Claims, Declaration};
    use crate::member::Regions;
    use crate::{CollectionName, ReplicaId, Timestamp};

    #[test]
    fn a_handover_waits_while_only_a_minority_has_declared_rules() {
        let name: CollectionName = "seats".parse().expect("a valid name");
        let is_taken = |with_rules: u64| {
            let (mut members, mut claims) = (Regions::default(), Claims::default());
            for id in 1..=3 {
                members.admit(
                    ReplicaId(id),
                    format!("r{id}").parse().expect("a valid name"),
                    Timestamp(id),
                );
                let rules = (id <= with_rules).then(|| (name.clone(), Bytes::from("a")));
                let declaration = Declaration {
                    majority: [name.clone()].into(),
                    rules: rules.into_iter().collect(),
                    ..Declaration::default()
                };
                claims.0.insert(ReplicaId(id), vec![(1, declaration)]);
            }
            let empty = Scope {
                origin: ReplicaId(9),
                voters: [].into(),
                collections: [].into(),
                rules: [].into(),
            };
            empty.next(&members, &claims).collections.contains(&name)
        };
        assert_eq!([0, 1, 2].map(is_taken), [true, false, true]);
    }

    #[test]
    fn rules_change_when_most_voters_want_others_or_none_wants_them() {
        // `-` stands for no rules.
        let rules = |text: &'static str| (text != "-").then(|| Bytes::from(text));
        let hash = |text| rules(text).map(|bytes| fingerprint(&bytes));
        for (current, wanted, voters, chosen) in [
            ("a", "b a a", 3, "a"),
            ("a", "b b a", 3, "b"),
            ("a", "b c a", 3, "a"),
            ("a", "b a", 2, "a"),
            ("a", "b b a", 5, "a"),
            ("a", "b cc d", 3, "cc"),
            ("a", "- - -", 3, "-"),
            ("-", "b - -", 3, "-"),
            ("-", "b cc -", 3, "cc"),
            ("-", "b b -", 3, "b"),
        ] {
            let declared = Vec::from_iter(wanted.split(' ').map(rules));
            let declared = Vec::from_iter(declared.iter().map(Option::as_ref));
            assert_eq!(
                choose(hash(current), &declared, voters),
                hash(chosen),
                "{current}: {wanted}"
            );
        }
    }
}
