//! The nodes' admin HTTP API over [`super::regions`], served on in-memory connections.

use std::io;

use atoll_api::http::{MemberState, Problem, Reason};
use atoll_client::{Dial, Dialing, Duplex};
use atoll_node_access::{Author, Minting, NoAccess};
use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::cluster::Fields as _;
use super::faults::Fault;
use super::regions::{NAMES, Operation};
use super::world::{Shared, World};
use super::{retention, revocation};

/// The time at which users are read. Tokens are created 1 ms earlier, so those with the shortest lifetime have expired.
pub(super) const NOW_MS: u64 = 1000;

impl Dial for Shared {
    fn dial(&self, authority: &str) -> Dialing {
        let index: usize = authority.split(['.', ':']).nth(3).unwrap().parse().unwrap();
        let (shared, (client, server)) = (self.clone(), tokio::io::duplex(1 << 16));
        let service =
            hyper::service::service_fn(move |request| serve(shared.clone(), index, request));
        // The task ends when the client closes the connection.
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(server), service));
        Box::pin(std::future::ready(Ok(Box::new(client) as Box<dyn Duplex>)))
    }
}

async fn serve(
    shared: Shared,
    index: usize,
    request: Request<Incoming>,
) -> io::Result<Response<Full<Bytes>>> {
    let (head, body) = request.into_parts();
    let body: Value =
        serde_json::from_slice(&body.collect().await.map_err(io::Error::other)?.to_bytes())
            .unwrap_or_default();
    let (name, path) = (
        shared.lock().regions.all[index].name.clone(),
        head.uri.path().trim_start_matches("/v1/"),
    );
    if shared.lock().faults.has(Fault::Unreachable, &name) {
        return std::future::pending().await;
    }
    if head.method != Method::GET {
        shared.transit(path).await;
    }
    let world = &mut *shared.lock();
    if !world.regions.all[index].is_running {
        return Err(io::ErrorKind::ConnectionReset.into());
    }
    let result = if head.method == Method::GET {
        read(world, index, path)
    } else {
        world.last_write = Instant::now();
        let result = write(world, index, head.method.as_str(), path, &body);
        world.log.note(format_args!(
            "{name}: {} {path} {body} -> {:?}",
            head.method,
            result.as_ref().map(|done| done["id"].text())
        ));
        if world.faults.has(Fault::LosesResponses, &name) {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        result
    };
    let (code, media_type, body) =
        match result.map_err(|reason| Problem::new(reason, format!("{reason}"))) {
            Ok(body) => (200, "application/json", body),
            Err(problem) => (problem.status, "application/problem+json", json!(problem)),
        };
    Ok(Response::builder()
        .status(code)
        .header("content-type", media_type)
        .body(body.to_string().into())
        .unwrap())
}

fn read(world: &mut World, index: usize, path: &str) -> Result<Value, Reason> {
    // Each reconcile lists the members once.
    if path == "regions" {
        revocation::count_reconcile(world, index);
    }
    let region = &world.regions.all[index];
    Ok(match path {
        "status" => status(world, index),
        "regions" => {
            let members = Vec::from_iter(
                region
                    .members
                    .keys()
                    .map(|other| member(world, index, *other)),
            );
            json!({ "store": "shop", "region": region.name, "replica": region.replica, "revision": 1, "members": members })
        }
        "topology" => region.topology.1.clone(),
        "access" => json!({ "closed": false, "users": region.book.user_count(), "issuers": 0 }),
        "access/users" => json!(region.book.users("", 200, NOW_MS)),
        _ => return Err(Reason::NotFound),
    })
}

fn status(world: &World, index: usize) -> Value {
    let region = &world.regions.all[index];
    let (isolated, rest): (Vec<_>, Vec<_>) = NAMES
        .into_iter()
        .partition(|name| world.faults.is_reported_isolated(name));
    let topology = match isolated.is_empty() {
        true => json!({ "state": "Redundant" }),
        false => {
            json!({ "state": "Partitioned", "sides": Vec::from_iter(isolated.chunks(1).chain([&rest[..]])) })
        }
    };
    let collections = region.collections.values().map(
        |one| json!({ "name": one["name"], "type": one["type"], "rules": { "definition": one } }),
    );
    json!({
        "store": "shop", "region": region.name, "replica": region.replica, "state": region.state(), "role": "Leader",
        "leader": "self", "vector": region.vector, "peers": [], "version": "1.2.3", "topology": topology,
        "collections": Vec::from_iter(collections),
        "clock": { "state": "Good", "offsetSeconds": {}, "maxSkewSeconds": 1 },
        "convergence": { "converged": isolated.is_empty(), "lagSeconds": 0, "lagEntries": 0, "openConflicts": 0 },
        "level": { "now": 10, "rollbackWindow": atoll_api::http::RegionSettings::default().rollback_window },
    })
}

fn member(world: &World, index: usize, other: usize) -> Value {
    let (region, member) = (&world.regions.all[index], &world.regions.all[other]);
    let is_cut = world.faults.has(Fault::OutboundCut, &member.name)
        || world.faults.has(Fault::InboundCut, &region.name);
    json!({
        "name": member.replica, "region": member.name, "replica": member.replica, "state": region.members[&other].1,
        "vector": if is_cut { json!({}) } else { json!(member.vector) }, "lagEntries": 0, "held": 0, "announced": 0,
    })
}

fn write(
    world: &mut World,
    index: usize,
    method: &str,
    path: &str,
    body: &Value,
) -> Result<Value, Reason> {
    let region = &world.regions.all[index];
    if world.faults.has(Fault::RejectsWrites, &region.name) || region.state() != MemberState::Active
    {
        return Err(Reason::NoLeader);
    }
    match (method, &Vec::from_iter(path.split('/'))[..]) {
        ("PUT", ["admin", "collections"]) => {
            let definitions = body["collections"].items().iter();
            if definitions.clone().any(|new| {
                region
                    .collections
                    .get(new["name"].text())
                    .is_some_and(|old| old["type"] != new["type"])
            }) {
                return Err(Reason::TypeMismatch);
            }
            let names =
                Vec::from_iter(definitions.clone().map(|one| one["name"].text().to_owned()));
            world.regions.all[index].collections =
                names.into_iter().zip(definitions.cloned()).collect();
            Ok(body.clone())
        }
        ("DELETE", ["admin", "collections", name]) => {
            region
                .collections
                .get(*name)
                .ok_or(Reason::UnknownCollection)?;
            retention::check_drop(world, index, name);
            Ok(world
                .regions
                .commit(index, Operation::Drop((*name).to_owned())))
        }
        ("PUT", ["topology"]) => {
            if body["revision"] != region.topology.1["revision"] {
                return Err(Reason::WrongState);
            }
            let revision = body["revision"].as_u64().unwrap() + 1;
            let topology = json!({ "revision": revision, "topology": body["topology"], "regions": body["regions"], "unheard": [] });
            world
                .regions
                .commit(index, Operation::Topology(topology.clone()));
            Ok(topology)
        }
        (_, ["regions", name, "drain"]) => {
            let other = *region
                .members
                .keys()
                .rfind(|other| world.regions.all[**other].name == *name)
                .ok_or(Reason::NotFound)?;
            let state = if method == "POST" {
                MemberState::Draining
            } else {
                MemberState::Active
            };
            world.regions.commit(index, Operation::Member(other, state));
            Ok(member(world, index, other))
        }
        (_, ["access", "users", path @ ..]) => {
            write_user(world, index, method, path, body).map_err(|error| error.reason)
        }
        _ => panic!("the model has no route {method} {path}"),
    }
}

fn write_user(
    world: &mut World,
    index: usize,
    method: &str,
    path: &[&str],
    body: &Value,
) -> Result<Value, NoAccess> {
    if let ("DELETE", [name]) = (method, path) {
        revocation::check_removal(world, name);
    }
    let book = &world.regions.all[index].book;
    let author = Author {
        name: "operator",
        manager: Some("operator"),
        drawn: world.dice.draw(),
    };
    let edits = match (method, path) {
        ("PUT", [name]) => {
            book.put_user(name, serde_json::from_value(body.clone()).unwrap(), author)?
        }
        ("DELETE", [name]) => book.remove_user(name, author)?,
        ("DELETE", [name, "tokens", id]) => book.revoke_token(name, id)?,
        ("POST", [name, "tokens"]) => {
            let mut request = body.clone();
            let secret = request
                .as_object_mut()
                .unwrap()
                .remove("token")
                .unwrap_or_else(|| json!(format!("{:032x}", author.drawn)));
            let minting = Minting {
                request: serde_json::from_value(request).unwrap(),
                secret: [0; 32],
                now_ms: NOW_MS - 1,
                until_ms: None,
                rests_on: None,
                created_by: Vec::new(),
            };
            let (edits, token) = book.import_token(name, secret.text(), minting)?;
            world.regions.commit(index, Operation::Access(edits));
            return Ok(json!(token));
        }
        _ => panic!("the model has no route {method} {path:?}"),
    };
    Ok(world.regions.commit(index, Operation::Access(edits)))
}
