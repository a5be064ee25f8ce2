//! Validates tokens that an administrator supplies instead of letting the store generate them.

use super::TOKEN_PREFIX;

/// Returns the random part of `token`, which is either `atoll_USER_SECRET` or only `SECRET`.
///
/// Tokens are stored as fast hashes and are not rate-limited like passwords, so a short secret is rejected.
///
/// # Errors
/// Why the token is unusable. The message never quotes the token.
#[doc(hidden)]
pub fn secret_of_token<'a>(user: &str, token: &'a str) -> Result<&'a str, String> {
    let token = token.trim_start_matches('\u{feff}').trim();
    let prefix = format!("{TOKEN_PREFIX}{user}_");
    let secret = token.strip_prefix(&prefix).unwrap_or(token);
    if secret.starts_with(TOKEN_PREFIX) {
        return Err(format!(
            "the token belongs to another user: a token of {user} starts with {prefix}"
        ));
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-+/=".contains(c);
    if !(32..=256).contains(&secret.len()) || !secret.chars().all(is_allowed) {
        return Err("the token's secret must be 32 to 256 ASCII letters, digits and -+/=, such as the output of `openssl rand -hex 32`".to_owned());
    }
    Ok(secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_accepted_with_or_without_its_prefix_and_never_quoted() {
        let secret = "aB3+".repeat(8);
        for given in [
            format!("atoll_ann_{secret}"),
            format!("\u{feff}{secret}\r\n"),
        ] {
            assert_eq!(secret_of_token("ann", &given), Ok(&*secret));
        }
        for given in [
            &format!("atoll_bob_{secret}"),
            &format!("{secret}_x"),
            &secret[1..],
            &secret.repeat(9),
        ] {
            assert!(!secret_of_token("ann", given).unwrap_err().contains("aB3+"));
        }
    }
}
