//! Begins and ends a browser's session, for every protocol that has them.

use std::sync::{Arc, OnceLock};

use axum::extract::Request;
use http::request::Parts;
use http::{HeaderValue, header};

use atoll_api::access::{SignIn, SsoCallback};
use atoll_api::http::Reason;
use atoll_node_access::Shown;
use atoll_node_data::Data;

use super::{Http, Refused, body, cookie, json};

/// Of a body that is read before anybody is known.
pub const BODY_BYTES_MAX: usize = 20 << 10;

/// A request extension through which a login reports its user to the audit log.
#[derive(Clone, Default)]
pub(crate) struct LoginReport(pub(crate) Arc<OnceLock<Login>>);

pub(crate) struct Login {
    pub(crate) who: Option<String>,
    /// The authentication method, as in metrics.
    pub(crate) by: &'static str,
}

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
    Box::pin(log_in(http, &parts, shown, name)).await
}

/// Like [`begin`], with an authorization code from an identity provider.
pub async fn complete_sso(
    http: &Http,
    request: Request,
    name: &str,
) -> Result<(Data, Option<HeaderValue>), Refused> {
    let (parts, body) = request.into_parts();
    let body = body::read(http, body, BODY_BYTES_MAX).await?;
    let callback: SsoCallback = json::shape(&body)?;
    let redeemed = Box::pin(http.data().access().redeem_sso_code(&callback)).await;
    let token = redeemed.inspect_err(|_| report(&parts, None, "jwt"))?;
    Box::pin(log_in(http, &parts, Shown::Secret(&token), name)).await
}

async fn log_in(
    http: &Http,
    parts: &Parts,
    shown: Shown<'_>,
    name: &str,
) -> Result<(Data, Option<HeaderValue>), Refused> {
    let verified = http
        .data()
        .sign_in_strictly(shown, cookie::arrival(parts).from)
        .await;
    let who = verified
        .as_ref()
        .ok()
        .and_then(|data| data.standing().ok()?.principal());
    report(
        parts,
        who.or_else(|| http.data().access().login_name(shown)),
        shown.by(),
    );
    let data = verified?;
    let secret = data.begin_session(shown).await?;
    Ok((data, cookie::set(http, parts, name, Some(&secret))))
}

fn report(parts: &Parts, who: Option<String>, by: &'static str) {
    if let Some(report) = parts.extensions.get::<LoginReport>() {
        report.0.get_or_init(|| Login { who, by });
    }
}

/// Returns the outcome, and `Set-Cookie`. The browser must forget its cookie even if the logout could not be stored.
pub async fn end(
    http: &Http,
    request: Request,
    name: &str,
) -> (Result<(), Refused>, Option<HeaderValue>) {
    let (parts, _) = request.into_parts();
    let removal = cookie::set(http, &parts, name, None);
    let head = http::Request::from_parts(parts, ());
    let shown = super::authorize::credentials(http, &head);
    // A node with incomplete state may not know a stored session.
    let unverified = head
        .extensions()
        .get::<Refused>()
        .filter(|refused| refused.0.status >= 500);
    let outcome = match unverified {
        Some(refused) if shown.and_then(Shown::signed_cookie).is_none() => Err(refused.clone()),
        _ => Box::pin(http.data().end_session(shown))
            .await
            .map_err(Refused::from),
    };
    (outcome, removal)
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
