//! `/v1/access`: whether the store is closed, its users, their tokens and passwords, and issuers.

use std::collections::BTreeMap;

use axum::extract::{Path, Request};
use bytes::Bytes;
use http::StatusCode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value};

use atoll_api::access::{
    AccessChange, Administration, ExplainRequest, RECORD_BYTES_MAX, StoredIssuer, UserSpec,
};
use atoll_api::compat::{Document, Release};
use atoll_api::http::Reason;
use atoll_node_data::{Receipt, UserChange};
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::{Refused, body, cookie, json, other_site};

use super::compat::{self, Program};
use super::head::Head;
use super::query::{self, invalid};
use super::{Answer, V1, reply, write};

/// A page of them stays within what an answer may have.
const USERS_AT_ONCE: usize = 200;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct ChangeQuery {
    managed_by: Option<String>,
    cascade: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ListQuery {
    start: String,
    limit: Option<usize>,
}

/// A request that changes something.
struct Asked {
    how: UserChange,
    body: Bytes,
    from: Option<std::net::IpAddr>,
    release: Option<Release>,
    cascade: bool,
}

impl Asked {
    async fn of(http: &V1, request: Request) -> Result<Asked, Refused> {
        let (parts, body) = request.into_parts();
        let head = Head::read(http.node().identity().store, &parts.headers)?;
        if head.if_match.is_some()
            || head.if_none_match.is_some()
            || head.context.is_some()
            || head.expiry.is_some()
        {
            return Err(Refused::new(
                Reason::InvalidHeader,
                "requests to /v1/access do not support conditions, contexts or expiry: remove the header",
            ));
        }
        let ChangeQuery {
            managed_by,
            cascade,
        } = query::read(&parts.uri)?;
        if cascade
            && !(parts.method == http::Method::DELETE && parts.uri.path().contains("/tokens/"))
        {
            return Err(invalid(
                "cascade: applies only to the revocation of a token",
            ));
        }
        let body = Bytes::clone(&*body::read(http, body, RECORD_BYTES_MAX).await?);
        let body = match body.is_empty() {
            true => Bytes::from_static(b"{}"),
            false => head
                .media
                .json_only()
                .and_then(|()| body::as_json(&head.media, body, JSON_DEPTH_MAX))?,
        };
        super::session::reach(http, &head).await?;
        let write = head.write(Vec::new());
        let how = UserChange {
            concern: write.concern,
            within: write.within,
            manager: managed_by,
        };
        Ok(Asked {
            how,
            body,
            cascade,
            from: cookie::arrival(&parts).from,
            release: compat::release(&parts.headers),
        })
    }

    /// Decodes `fields`, and adds the parts of the stored document that the sender cannot know.
    fn complete<T: DeserializeOwned, S: Serialize>(
        &self,
        document: Document,
        fields: Map<String, Value>,
        stored: impl FnOnce() -> Result<S, Refused>,
    ) -> Result<T, Refused> {
        let request = Value::Object(fields);
        Program::new(document, self.release, &request).complete(&request.to_string().into(), stored)
    }

    fn shape<T: DeserializeOwned>(&self) -> Result<T, Refused> {
        json::shape(&self.body)
    }
}

/// Changing another user's credentials is administration, which no page of another site does.
fn check_credentials_of(http: &V1, name: &str, request: &Request) -> Result<(), Refused> {
    let data = http.data();
    if other_site::is_of_other_site(request) && !data.access().is_user(data.actor(), name) {
        let detail = "a cross-site browser request can change only the credentials of the authenticated user";
        return Err(Refused::new(Reason::Forbidden, detail));
    }
    Ok(data.check_is_or_grants(name)?)
}

fn done(http: &V1, receipt: &Receipt) -> Answer {
    Ok(write::receipt(http, receipt, ""))
}

fn found(what: &str, shape: Option<impl serde::Serialize>) -> Answer {
    let shape = shape.ok_or_else(|| {
        Refused::new(Reason::NotFound, format!("{what} not found in this region"))
    })?;
    reply::json(StatusCode::OK, &shape)
}

pub(super) async fn get(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    reply::json(StatusCode::OK, &http.data().access_state()?)
}

pub(super) async fn put(http: V1, request: Request) -> Answer {
    let asked = Asked::of(&http, request).await?;
    let AccessChange { closed } = asked.shape()?;
    done(&http, &http.data().close(closed, asked.how).await?)
}

pub(super) async fn list_users(http: V1, request: Request) -> Answer {
    let ListQuery { start, limit } = query::read(request.uri())?;
    reply::json(
        StatusCode::OK,
        &http
            .data()
            .users(&start, query::limit(limit)?.min(USERS_AT_ONCE))?,
    )
}

pub(super) async fn get_user(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    query::none(request.uri())?;
    found("user", http.data().user(&name)?)
}

pub(super) async fn put_user(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    let asked = Asked::of(&http, request).await?;
    // A StoreUser's spec is taken whole. These two are about its object and its Secret.
    let mut fields: Map<String, Value> = asked.shape()?;
    let store = &http.node().config().store.name;
    if fields
        .remove("storeRef")
        .is_some_and(|named| named["name"] != **store)
    {
        return Err(invalid(format!("storeRef.name: this store is {store}")));
    }
    fields.remove("tokenRevision");
    let spec = asked.complete(Document::User, fields, || Ok(http.data().user(&name)?))?;
    let spec = UserSpec::read(spec).map_err(invalid)?;
    done(&http, &http.data().put_user(&name, spec, asked.how).await?)
}

pub(super) async fn remove_user(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    let asked = Asked::of(&http, request).await?;
    done(&http, &http.data().remove_user(&name, asked.how).await?)
}

pub(super) async fn create_token(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    check_credentials_of(&http, &name, &request)?;
    let asked = Asked::of(&http, request).await?;
    let (data, mut fields) = (http.data(), asked.shape::<Map<String, Value>>()?);
    let (receipt, token) = match fields.remove("token") {
        None => data.add_token(&name, asked.shape()?, asked.how).await?,
        Some(Value::String(token)) => {
            let request = json::shape(&Bytes::from(Value::Object(fields).to_string()))?;
            data.import_token(&name, &token, request, asked.how).await?
        }
        Some(_) => {
            return Err(Refused::new(
                Reason::InvalidValue,
                "token: must be a string",
            ));
        }
    };
    let fields = serde_json::json!(token).to_string();
    Ok(write::receipt(
        &http,
        &receipt,
        &format!(",{}", &fields[1..fields.len() - 1]),
    ))
}

pub(super) async fn revoke_token(
    http: V1,
    Path((name, id)): Path<(String, String)>,
    request: Request,
) -> Answer {
    check_credentials_of(&http, &name, &request)?;
    let asked = Asked::of(&http, request).await?;
    let receipt = match asked.cascade {
        true => http.data().revoke_token_tree(&name, &id, asked.how).await?,
        false => http.data().revoke_token(&name, &id, asked.how).await?,
    };
    done(&http, &receipt)
}

pub(super) async fn explain_jwt(http: V1, request: Request) -> Answer {
    let request: ExplainRequest = Asked::of(&http, request).await?.shape()?;
    reply::json(
        StatusCode::OK,
        &http.data().explain_jwt(request.jwt.trim())?,
    )
}

pub(super) async fn put_password(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    check_credentials_of(&http, &name, &request)?;
    let asked = Asked::of(&http, request).await?;
    done(
        &http,
        &Box::pin(
            http.data()
                .put_password(&name, asked.shape()?, asked.from, asked.how),
        )
        .await?,
    )
}

pub(super) async fn replace_cookie_keys(http: V1, request: Request) -> Answer {
    let asked = Asked::of(&http, request).await?;
    done(&http, &http.data().replace_cookie_keys(asked.how).await?)
}

pub(super) async fn list_issuers(http: V1, request: Request) -> Answer {
    query::none(request.uri())?;
    let data = http.data();
    data.check_administers(Administration::Grant)?;
    let _turn = http.0.listing_issuers.acquire().await;
    let list = || data.issuers(|one| to_raw_value(&readable(one, &request)));
    let issuers: Result<Vec<Box<RawValue>>, _> = data.work().run_here(list)?.into_iter().collect();
    let issuers = issuers.map_err(|error| Refused::new(Reason::Internal, error.to_string()))?;
    reply::json(StatusCode::OK, &BTreeMap::from([("issuers", issuers)]))
}

/// The Rust client of 0.3.0 rejects an issuer with unknown fields.
fn readable(mut stored: StoredIssuer, request: &Request) -> StoredIssuer {
    let release = compat::release(request.headers());
    if Program::new(Document::Issuer, release, &Value::Null).is_outdated() {
        stored.issuer = stored.issuer.map(|issuer| issuer.basic().into());
    }
    stored
}

pub(super) async fn get_issuer(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    query::none(request.uri())?;
    let issuer: Option<StoredIssuer> = http.data().issuer(&name)?;
    found("issuer", issuer.map(|one| readable(one, &request)))
}

pub(super) async fn put_issuer(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    let asked = Asked::of(&http, request).await?;
    // As in a manifest, it may say its name.
    let mut fields: Map<String, Value> = asked.shape()?;
    if fields.remove("name").is_some_and(|said| said != *name) {
        return Err(invalid("name: does not match the issuer name in the URL"));
    }
    let issuer = asked.complete(Document::Issuer, fields, || {
        Ok(http.data().issuer(&name)?.and_then(|one| one.issuer))
    })?;
    done(
        &http,
        &Box::pin(http.data().put_issuer(&name, issuer, asked.how)).await?,
    )
}

pub(super) async fn remove_issuer(http: V1, Path(name): Path<String>, request: Request) -> Answer {
    let asked = Asked::of(&http, request).await?;
    done(&http, &http.data().remove_issuer(&name, asked.how).await?)
}
