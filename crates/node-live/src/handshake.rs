//! `GET /live/{collection}` and `/live/{collection}/{key}`: makes a WebSocket of a connection.
//!
//! A page cannot see why a handshake failed. So all that has the right form is upgraded, and refused by a close frame.

use std::sync::atomic::Ordering;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use http::header::SEC_WEBSOCKET_PROTOCOL;
use hyper::upgrade::OnUpgrade;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_util::sync::CancellationToken;

use atoll_api::http::Reason;
use atoll_core::{CollectionName, Key};

use super::Live;
use super::close::{Close, Code};
use super::conversation::{self, Conversation};
use super::credentials::Credentials;
use super::socket::Socket;
use atoll_node_data::DataError;
use atoll_node_data::WriteError;
use atoll_node_http::{Http, Refused, Upgrade, other_site, path};

/// A text's key is absent for Hocuspocus.
type Address = (CollectionName, Option<Key>);

/// The route's name in metrics.
pub(crate) fn template(path: &str) -> &'static str {
    if split(path).1.is_empty() {
        "/live/{collection}"
    } else {
        "/live/{collection}/{key}"
    }
}

pub(crate) async fn serve(
    State(live): State<Live>,
    mut request: Request,
) -> Result<Response, Refused> {
    let (Ok(mut response), Some(upgrade)) = (
        create_response_with_body(&request, Body::empty),
        request.extensions_mut().remove::<Upgrade>(),
    ) else {
        let detail = "this endpoint accepts only WebSockets (y-websocket or Hocuspocus); a proxy must forward the Upgrade and Connection headers";
        return Err(Refused::new(Reason::InvalidHeader, detail));
    };
    if live.http.data().is_leaving() {
        return Err(DataError::from(WriteError::Draining).into());
    }
    // A client that names subprotocols gives up unless one is chosen.
    let named = request.headers().get(SEC_WEBSOCKET_PROTOCOL);
    let first: Option<http::HeaderValue> =
        named.and_then(|named| named.to_str().ok()?.split(',').next()?.trim().parse().ok());
    (response.headers_mut()).extend(first.map(|first| (SEC_WEBSOCKET_PROTOCOL, first)));
    let address = address(&live.http, &request);
    let upgrading = hyper::upgrade::on(&mut request);
    let credentials = Credentials::of(&live.http, &mut request.into_parts().0);
    upgrade.go_on(|ending| Box::pin(run(live, upgrading, credentials, address, ending)));
    Ok(response)
}

fn split(path: &str) -> (&str, &str) {
    let rest = path.strip_prefix("/live/").unwrap_or_default();
    rest.split_once('/').unwrap_or((rest, ""))
}

fn address(http: &Http, request: &Request) -> Result<Address, Close> {
    // Browsers ask nobody before they open a WebSocket for a page.
    if other_site::is_of_other_site(request)
        && other_site::allowed_origin(http, request.headers()).is_none()
    {
        return Err(Code::Forbidden.because(other_site::NOT_ALLOWED));
    }
    let (collection, name) = split(request.uri().path());
    let key =
        (!name.is_empty()).then(|| conversation::key(&path::decode(name).unwrap_or_default()));
    Ok((path::collection_name(collection)?, key.transpose()?))
}

async fn run(
    Live { http, rooms }: Live,
    upgrading: OnUpgrade,
    credentials: Credentials,
    address: Result<Address, Close>,
    ending: CancellationToken,
) {
    let Ok(upgraded) = upgrading.await else {
        return;
    };
    let connections = &rooms.connections;
    connections.fetch_add(1, Ordering::Relaxed);
    let mut socket = Socket::new(http.clone(), upgraded).await;
    let conversing = async {
        let (collection, key) = address?;
        let conversation = Box::pin(Conversation::begin(
            credentials,
            rooms.clone(),
            collection,
            key,
        ))
        .await?;
        socket.converse(conversation).await
    };
    let conversing = http.data().time_slices().run(Box::pin(conversing));
    let end = match ending.run_until_cancelled(conversing).await {
        Some(ended) => ended.err().flatten(),
        None => Some(Code::Restart.because(
            "the node is shutting down, or a certificate has changed or expired; reconnect",
        )),
    };
    connections.fetch_sub(1, Ordering::Relaxed);
    Box::pin(socket.close(end)).await;
}
