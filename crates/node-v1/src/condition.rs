//! ETags and what requests demand with them.
//!
//! A tag names what a reader saw of a key: the fingerprint of its stored versions, mixed with the declared
//! policies, because those decide what is seen. A tag from before a change of policy matches nothing.

use http::HeaderValue;

use atoll_api::http::Reason;
use atoll_core::intent::Precondition;
use atoll_core::view::{self, Lens};
use atoll_core::{CollectionSpec, Policy};
use atoll_store::query::Slots;

use atoll_node_http::problem::Refused;

/// The tag of what `slots` show.
pub(crate) fn tag(lens: &Lens<'_>, slots: &Slots) -> u128 {
    tag_of(lens.spec, view::fingerprint(slots))
}

/// The same of their fingerprint.
pub(crate) fn tag_of(spec: &CollectionSpec, fingerprint: u128) -> u128 {
    fingerprint ^ salt(spec)
}

/// The tag as text: 32 hexadecimal digits.
pub(crate) fn tag_text(tag: u128) -> String {
    String::from_utf8_lossy(&digits(tag)).into_owned()
}

/// The tag as `ETag` has it.
pub(crate) fn tag_header(tag: u128) -> Option<HeaderValue> {
    let mut quoted = [b'"'; 34];
    quoted[1..33].copy_from_slice(&digits(tag));
    HeaderValue::from_bytes(&quoted).ok()
}

/// As `{tag:032x}`, at a fraction of its cost: every read has a tag.
fn digits(tag: u128) -> [u8; 32] {
    const HEX: &[u8; 16] = b"0123456789abcdef";
    let mut digits = [0_u8; 32];
    let (pairs, _) = digits.as_chunks_mut::<2>();
    for (pair, byte) in pairs.iter_mut().zip(tag.to_be_bytes()) {
        pair[0] = HEX[usize::from(byte >> 4)];
        pair[1] = HEX[usize::from(byte & 15)];
    }
    digits
}

/// What a write demands of its key.
pub(crate) fn precondition(
    spec: &CollectionSpec,
    if_match: Option<&str>,
    if_none_match: Option<&str>,
) -> Result<Option<Precondition>, Refused> {
    match (if_match, if_none_match) {
        (None, None) => Ok(None),
        (Some(_), Some(_)) => Err(invalid("specify If-Match or If-None-Match, not both")),
        (None, Some("*")) => Ok(Some(Precondition::Absent)),
        (None, Some(_)) => Err(invalid("on a write, If-None-Match can only be *")),
        (Some("*"), None) => Ok(Some(Precondition::Present)),
        (Some(text), None) => Ok(Some(Precondition::Matches(demanded(text)? ^ salt(spec)))),
    }
}

/// The tag of ours in an `If-Match`, among others that can match nothing here.
fn demanded(if_match: &str) -> Result<u128, Refused> {
    let mut demanded = None;
    for text in if_match.split(',') {
        match (parse(text)?, demanded) {
            (Some(tag), Some(other)) if tag != other => {
                return Err(invalid(
                    "If-Match lists several ETags, but a write accepts only one; send the ETag of the version that the \
                     write is based on",
                ));
            }
            (Some(tag), _) => demanded = Some(tag),
            (None, _) => {}
        }
    }
    demanded.ok_or_else(|| {
        Refused::new(
            Reason::PreconditionFailed,
            "the ETag is not from this store; read the key again, then retry",
        )
    })
}

/// Whether a reader that has one of the tags in `If-None-Match` already has what `tag` names.
pub(crate) fn is_known(tag: u128, if_none_match: &str) -> Result<bool, Refused> {
    if if_none_match.trim() == "*" {
        return Ok(true);
    }
    for text in if_none_match.split(',') {
        if parse(text)? == Some(tag) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A tag with or without its quotes; `None` when it is a tag, but none of ours.
fn parse(text: &str) -> Result<Option<u128>, Refused> {
    // A proxy that compresses calls it weak, or adds how: "…-gzip". It names what is stored, not the bytes of an answer.
    let text = text.trim();
    let text = text.strip_prefix("W/").unwrap_or(text);
    let quoted = text.strip_prefix('"').and_then(|t| t.strip_suffix('"'));
    let inner = quoted.unwrap_or(text);
    let inner = inner.split_once('-').map_or(inner, |(tag, _)| tag);
    let is_ours = inner.len() == 32 && inner.bytes().all(|b| b.is_ascii_hexdigit());
    if is_ours {
        return Ok(u128::from_str_radix(inner, 16).ok());
    }
    match quoted {
        Some(other) if !other.contains('"') => Ok(None),
        _ => Err(invalid(
            "invalid ETag; send the ETag exactly as received, including the quotes",
        )),
    }
}

fn invalid(detail: &str) -> Refused {
    Refused::new(Reason::InvalidHeader, detail)
}

/// A hash of the policies (FNV-1a), equal in every region that has the same declaration.
fn salt(spec: &CollectionSpec) -> u128 {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    let mut feed = |text: &str| {
        for byte in text.bytes().chain([0]) {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
    };
    feed(spec.policy.name());
    feed(spec.update_delete.name());
    if let Policy::OriginPriority(origins) = &spec.policy {
        for origin in origins {
            feed(origin.as_str());
        }
    }
    let function = spec.rules.merge.as_ref().map_or(0, |source| {
        twox_hash::XxHash3_128::oneshot(source.as_bytes())
    });
    (u128::from(hash) << 64 | u128::from(hash)) ^ function
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;
    use atoll_core::collection::Rules;
    use atoll_core::{DataType, UpdateDelete};

    fn spec(policy: Policy) -> CollectionSpec {
        CollectionSpec {
            name: "pages".parse().unwrap(),
            data_type: DataType::Register,
            policy,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        }
    }

    #[test]
    fn a_tag_sent_back_demands_the_fingerprint_that_it_was_made_of() {
        let spec = spec(Policy::LastWriterWins);
        let tag = 42 ^ salt(&spec);
        for text in [format!("\"{tag:032x}\""), format!("{tag:032x}")] {
            let demanded = precondition(&spec, Some(&text), None).unwrap();
            assert_eq!(demanded, Some(Precondition::Matches(42)));
            assert!(is_known(tag, &text).unwrap());
            assert!(is_known(tag, &format!("\"other\", W/{text}")).unwrap());
            assert!(!is_known(tag ^ 1, &text).unwrap());
        }
    }

    #[test]
    fn a_tag_counts_whatever_a_compressing_proxy_makes_of_it() {
        let spec = spec(Policy::LastWriterWins);
        let tag = 42 ^ salt(&spec);
        for text in [
            format!("\"{tag:032x}-gzip\""),
            format!("\"{tag:032x}--gzip\""),
            format!("W/\"{tag:032x}-br\""),
        ] {
            let demanded = precondition(&spec, Some(&text), None).unwrap();
            assert_eq!(demanded, Some(Precondition::Matches(42)), "{text}");
            assert!(is_known(tag, &text).unwrap(), "{text}");
        }
    }

    #[test]
    fn a_list_demands_the_one_tag_of_this_store() {
        let spec = spec(Policy::LastWriterWins);
        let tag = 42 ^ salt(&spec);
        let (ours, other) = (format!("\"{tag:032x}\""), format!("\"{:032x}\"", tag ^ 1));
        for list in [format!("\"a\", {ours}"), format!("{ours}, W/{ours}")] {
            let demanded = precondition(&spec, Some(&list), None).unwrap();
            assert_eq!(demanded, Some(Precondition::Matches(42)), "{list}");
        }
        let several = format!("{ours}, {other}");
        let refused = precondition(&spec, Some(&several), None).unwrap_err();
        assert!(refused.0.detail.contains("several"), "{refused:?}");
    }

    #[test]
    fn a_change_of_policy_changes_every_tag() {
        let origins = vec!["eu".parse().unwrap()];
        let salts = [
            Policy::LastWriterWins,
            Policy::KeepSiblings,
            Policy::OriginPriority(vec![]),
            Policy::OriginPriority(origins),
        ]
        .map(|policy| salt(&spec(policy)));
        for (i, one) in salts.iter().enumerate() {
            assert!(!salts[..i].contains(one), "policy {i}");
        }
    }

    #[test]
    fn what_cannot_be_demanded_is_refused() {
        let spec = spec(Policy::LastWriterWins);
        let reason = |if_match, if_none_match| {
            let refused = precondition(&spec, if_match, if_none_match).unwrap_err();
            refused.0.reason_word
        };
        assert_eq!(reason(Some("\"abc\""), None), "PreconditionFailed");
        assert_eq!(reason(Some("abc"), None), "InvalidHeader");
        assert_eq!(reason(Some("\"a\", \"b\""), None), "PreconditionFailed");
        assert_eq!(reason(Some("\"a"), None), "InvalidHeader");
        assert_eq!(reason(None, Some("\"abc\"")), "InvalidHeader");
        assert_eq!(reason(Some("*"), Some("*")), "InvalidHeader");
    }
}
