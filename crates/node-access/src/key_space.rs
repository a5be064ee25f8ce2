//! The keys that one permission gives to one subject, or to any subject with a prefix. Pure.

use atoll_api::access::Permission;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeySpace {
    /// The prefix of all keys. Spaces are sorted by this field.
    pub(crate) start: String,
    /// If the subject is unknown, the text that follows the rest of the subject.
    suffix: Option<String>,
    /// The permission's `keys` up to the end of the placeholder. Empty without a placeholder.
    head: String,
}

impl KeySpace {
    pub(crate) fn of_subject(permission: &Permission, subject: &str) -> KeySpace {
        KeySpace {
            start: permission.keys_of(Some(subject)).unwrap_or_default(),
            suffix: None,
            head: permission
                .keys
                .split_once('}')
                .unwrap_or_default()
                .0
                .to_owned(),
        }
    }

    pub(crate) fn of_prefix(permission: &Permission, prefix: &str) -> KeySpace {
        let mut space = KeySpace::of_subject(permission, prefix);
        let (_, suffix) = permission.keys.split_once('}').unwrap_or_default();
        space
            .start
            .truncate(space.start.len().saturating_sub(suffix.len()));
        space.suffix = Some(suffix.to_owned());
        space
    }

    /// Whether both have the subject in the same position and encoding, so that different subjects never share keys.
    pub(crate) fn is_aligned_with(&self, other: &KeySpace) -> bool {
        self.head == other.head
    }

    /// Whether a key can be in both spaces. `later` must not sort before `self`.
    pub(crate) fn intersects(&self, later: &KeySpace) -> bool {
        let Some(rest) = later.start.strip_prefix(self.start.as_str()) else {
            return false;
        };
        let Some(suffix) = &self.suffix else {
            return true;
        };
        let is_hex = self.head.ends_with("Hex");
        let tail = rest.trim_start_matches(|letter: char| match is_hex {
            true => matches!(letter, '0'..='9' | 'a'..='f'),
            false => letter.is_ascii_alphanumeric() || "-._~%".contains(letter),
        });
        let fits = |other: &str| other.starts_with(suffix.as_str()) || suffix.starts_with(other);
        match tail.is_empty() {
            true => later.suffix.as_deref().is_none_or(fits),
            false => tail.len() < rest.len() && fits(tail),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spaces_intersect_if_some_pair_of_subjects_shares_a_key() {
        let templates = [
            "{subject}/",
            "{subject}:",
            "{subject}/a/",
            "{subject}/b/",
            "u/{subject}/",
            "u{subject}/",
            "{subjectHex}/",
            "/{subject}/",
        ];
        let subjects = ["a", "b", "u", "ua", "61"];
        let permissions = templates.map(|keys| Permission {
            collections: Vec::new(),
            keys: keys.to_owned(),
            verbs: Vec::new(),
        });
        for one in &permissions {
            for other in &permissions {
                let [ours, theirs] = [one, other]
                    .map(|it| subjects.map(|subject| it.keys_of(Some(subject)).unwrap()));
                let is_shared = ours
                    .iter()
                    .any(|a| theirs.iter().any(|b| a.starts_with(b) || b.starts_with(a)));
                let mut spaces = [one, other].map(|it| KeySpace::of_prefix(it, ""));
                spaces.sort();
                assert_eq!(spaces[0].intersects(&spaces[1]), is_shared, "{spaces:?}");
            }
        }
    }
}
