//! `POST /internal/v1/state`, by which regions copy each other's state; no part of what is promised to people.

use axum::extract::Request;

use atoll_api::http::{REQUEST_BYTES_MAX, Reason};

use super::{Answer, V1};
use atoll_node_access::Caller;
use atoll_node_http::body;
use atoll_node_http::problem::Refused;
use atoll_node_region::member_view::visitors::TurnedAway;
use atoll_node_region::state_rpc::NotGiven;

pub(super) async fn give(http: V1, request: Request) -> Answer {
    let shown = request.extensions().get().and_then(Caller::region);
    let request = body::receive(&http, request.into_body(), REQUEST_BYTES_MAX).await?;
    let node = http.node();
    let given = node.state_server().give(&request, shown).await;
    given.map_err(|why| {
        let reason = match why {
            NotGiven::Unreadable => Reason::InvalidValue,
            NotGiven::Foreign => Reason::Forbidden,
            NotGiven::TurnedAway(why) => reason_of(why),
            NotGiven::NotLeading => Reason::NoLeader,
            NotGiven::NotNow(_) => Reason::WrongState,
            NotGiven::Storage(_) => Reason::StorageFailed,
        };
        Refused::new(reason, why.to_string())
            .leader(node.raft().group.leader().map(|(_, leader)| leader.address))
    })
}

pub(super) fn reason_of(why: TurnedAway) -> Reason {
    match why {
        TurnedAway::Foreign | TurnedAway::NoMember => Reason::Forbidden,
        TurnedAway::Paused => Reason::WrongState,
        TurnedAway::NotLeading => Reason::NoLeader,
    }
}
