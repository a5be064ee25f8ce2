//! `_session`, and `userCtx`: who asks, as CouchDB says it.

use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use http::header::SET_COOKIE;
use http::{HeaderValue, Method};
use serde_json::{Value as Json, json};

use atoll_node_data::Data;
use atoll_node_http::{Http, Refused, cookie, session};

use super::error::Error;
use super::{Result, out, route};

/// Whether a path is that of a collection's `_session`.
pub(crate) fn is_at(path: &str) -> bool {
    path.split('/')
        .filter(|segment| !segment.is_empty())
        .skip(2)
        .eq(["_session"])
}

pub(super) async fn answer(http: &Http, mut request: Request) -> Result<Response> {
    let with_cookie = |answer: Json, cookie: Option<HeaderValue>| {
        let mut response = out::json(200, &answer);
        response
            .headers_mut()
            .extend(cookie.map(|cookie| (SET_COOKIE, cookie)));
        response
    };
    match *request.method() {
        Method::GET | Method::HEAD => {
            // A cookie that has ended is none.
            let refused = request.extensions_mut().remove::<Refused>();
            if let Some(refused) =
                refused.filter(|_| request.headers().contains_key(http::header::AUTHORIZATION))
            {
                return Err(refused.into());
            }
            let by = http
                .data()
                .standing()
                .ok()
                .filter(|standing| standing.name.is_some());
            let info = by.map_or(
                json!({}),
                |standing| json!({"authenticated": standing.by.replace("password", "default")}),
            );
            Ok(out::json(
                200,
                &json!({"ok": true, "userCtx": user(http.data()), "info": info}),
            ))
        }
        // Clients that are given a name for a proxy go on without logging in then.
        _ if !http.data().access().is_used() => Err(Error::not_found(
            "the store has no users; continue without logging in",
        )),
        Method::POST => {
            let (data, cookie) = session::begin(http, request, cookie::OF_COUCHDB)
                .await
                .map_err(|refused| match refused.0.status {
                    401 if !http.data().access().is_closed() => Error::not_found(
                        "the user does not exist, and authentication is disabled; continue without logging in",
                    ),
                    _ => refused.into(),
                })?;
            let user = user(&data);
            Ok(with_cookie(
                json!({"ok": true, "name": user["name"], "roles": user["roles"]}),
                cookie,
            ))
        }
        Method::DELETE => {
            let (outcome, cookie) = session::end(http, request, cookie::OF_COUCHDB).await;
            let mut response = match outcome {
                Ok(()) => out::json(200, &json!({"ok": true})),
                // The general message for an unknown outcome is about documents.
                Err(Refused(problem)) if problem.status == 503 => {
                    Error::new(503, "service_unavailable", problem.detail).into_response()
                }
                Err(refused) => Error::from(refused).into_response(),
            };
            response
                .headers_mut()
                .extend(cookie.map(|cookie| (SET_COOKIE, cookie)));
            Ok(response)
        }
        _ => Err(route::not_allowed("DELETE,GET,HEAD,POST")),
    }
}

/// The roles are the users that the caller is, and theirs. In an open store everybody is `_admin`.
pub(super) fn user(data: &Data) -> Json {
    let Ok(standing) = data.standing() else {
        return json!({"name": null, "roles": []});
    };
    let is_admin = standing.administration.is_some() || !data.access().is_closed();
    let roles = is_admin
        .then_some("_admin")
        .into_iter()
        .chain(standing.users.iter().map(String::as_str));
    json!({"name": standing.name, "roles": Json::from_iter(roles)})
}
