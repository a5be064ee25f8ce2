//! Who is on a connection. A page cannot give a WebSocket headers, so a token may also come in its address, as a subprotocol,
//! or in a message of Hocuspocus.

use std::net::IpAddr;

use http::header::SEC_WEBSOCKET_PROTOCOL;
use http::request::Parts;

use atoll_node_access::{Deed, Shown, is_jwt};
use atoll_node_data::{Data, DataError};
use atoll_node_http::{Http, Refused, cookie, path};

use super::close::{Close, Code};

/// What a handshake has said.
pub(super) struct Credentials {
    /// For whoever its headers or its certificate name.
    data: Data,
    /// Why its headers do not count.
    refused: Option<Refused>,
    token: Option<String>,
    from: Option<IpAddr>,
    /// Whether the node may have lacked the store's users during the handshake.
    may_be_ignored: bool,
}

impl Credentials {
    pub(super) fn of(http: &Http, request: &mut Parts) -> Credentials {
        let pairs = request
            .uri
            .query()
            .unwrap_or_default()
            .split('&')
            .filter_map(|pair| pair.split_once('='));
        let params =
            pairs.filter_map(|(name, value)| Some((name, path::decode(value)?.into_owned())));
        let offered = request
            .headers
            .get_all(SEC_WEBSOCKET_PROTOCOL)
            .iter()
            .filter_map(|line| line.to_str().ok());
        let protocols = offered
            .flat_map(|line| line.split(','))
            .map(|name| ("", name.trim().to_owned()));
        let is_token = |(name, value): &(&str, String)| {
            *name == "token" || Shown::Secret(value).is_token() || is_jwt(value)
        };
        Credentials {
            token: params
                .chain(protocols)
                .find(is_token)
                .map(|(_, value)| value),
            may_be_ignored: http.data().may_ignore_credentials(),
            refused: request.extensions.remove(),
            from: cookie::arrival(request).from,
            data: http.for_caller(request).data().clone(),
        }
    }

    /// The data for whoever says `token` in a message, or else for whom the handshake has named.
    pub(super) async fn sign_in(&self, token: &str) -> Result<Data, Close> {
        let token = Some(token)
            .filter(|token| !token.is_empty())
            .or(self.token.as_deref());
        match (token, &self.refused) {
            (Some(token), _) => {
                let shown = Shown::Secret(token);
                let signed_in = Box::pin(self.data.sign_in(shown, self.from)).await;
                let deed = Deed {
                    from: self.from,
                    method: "GET",
                    path: "/live".to_owned(),
                    ..Deed::default()
                };
                self.data.audit_login(shown, &signed_in, deed);
                // A client that connects with an expired token must not reconnect forever.
                signed_in
                    .map_err(|error| self.count_failure(shown.by(), Refused::from(error).into()))
            }
            (None, Some(refused)) => Err(self.count_failure("anonymous", refused.clone().into())),
            (None, None) => Ok(self.data.clone()),
        }
    }

    /// Why a text cannot be opened. A client whose credentials may have been ignored is told to reconnect.
    pub(super) fn open_failure(&self, close: Close) -> Close {
        if self.may_be_ignored && matches!(close.code, Code::Unauthorized | Code::Forbidden) {
            return DataError::Lagging.into();
        }
        self.count_failure("anonymous", close)
    }

    /// Counts `close` if it is an authentication failure. The HTTP layer sees only the successful handshake.
    fn count_failure(&self, by: &'static str, close: Close) -> Close {
        if close.code == Code::Unauthorized {
            self.data.metrics().access(by, "unauthorized");
        }
        close
    }

    pub(super) fn data(&self) -> &Data {
        &self.data
    }
}
