//! Begins and ends a browser's session, for every protocol that has them.

use axum::extract::Request;
use http::{HeaderValue, header};

use atoll_api::access::SignIn;
use atoll_api::http::Reason;
use atoll_node_access::Shown;
use atoll_node_data::Data;

use super::{Http, Refused, body, cookie, json};

/// Of a body that is read before anybody is known.
const BODY_BYTES_MAX: usize = 16 << 10;

/// Signs in by a body of JSON or a form, or else by `Authorization`. Answers with who that is, and with `Set-Cookie`.
pub async fn begin(
    http: &Http,
    request: Request,
    name: &str,
) -> Result<(Data, Option<HeaderValue>), Refused> {
    let (parts, body) = request.into_parts();
    let body = body::read(http, body, BODY_BYTES_MAX).await?;
    let said = (!body.is_empty()).then(|| read(&body)).transpose()?;
    let shown = match (&said, parts.headers.get(header::AUTHORIZATION)) {
        (Some(SignIn { user, password }), _) => Shown::Password { user, password },
        (None, Some(header)) => Shown::Header(header.as_bytes()),
        (None, None) => {
            return Err(Refused::new(
                Reason::Unauthorized,
                r#"send {"user": …, "password": …}, or the header Authorization"#,
            ));
        }
    };
    let data = http
        .data()
        .sign_in_strictly(shown, cookie::arrival(&parts).from)
        .await?;
    let secret = data.begin_session(shown).await?;
    Ok((data, cookie::set(http, &parts, name, Some(&secret))))
}

/// Answers with `Set-Cookie`.
pub async fn end(
    http: &Http,
    request: Request,
    name: &str,
) -> Result<Option<HeaderValue>, Refused> {
    let (parts, _) = request.into_parts();
    Box::pin(http.data().end_session()).await?;
    Ok(cookie::set(http, &parts, name, None))
}

fn read(body: &bytes::Bytes) -> Result<SignIn, Refused> {
    let field = |wanted: &[&str]| {
        let mut pairs = str::from_utf8(body)
            .ok()?
            .trim_end()
            .split('&')
            .filter_map(|pair| pair.split_once('='));
        let (_, value) = pairs.find(|(name, _)| wanted.contains(name))?;
        Some(super::path::decode(&value.replace('+', " "))?.into_owned())
    };
    let form = field(&["name", "user", "username"]).zip(field(&["password"]));
    let text = json::text(body.clone(), 2)
        .ok()
        .filter(|text| text.trim_ascii_start().starts_with(b"{"));
    let said = text
        .and_then(|text| serde_json::from_slice(&text).ok())
        .or(form.map(|(user, password)| SignIn { user, password }));
    // A parser's words could quote the password.
    said.ok_or_else(|| {
        Refused::new(
            Reason::InvalidValue,
            "send user (or name) and password, as JSON or as a form",
        )
    })
}
