//! `GET /v1/conflicts/{id}/question` and `POST /v1/conflicts/settle`.
//!
//! [`question`] reads what stands in a row's place, and [`writes`] makes writes of an answer. Each place is a write of its own,
//! on the condition that its key is as it was read, so one that has changed or is refused keeps no other from being settled.

pub(crate) mod detail;
pub(crate) mod preview;
mod question;
mod record;
mod target;
mod writes;

use std::collections::BTreeMap;

use axum::extract::{Path, Request};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::StatusCode;

use atoll_api::http::{
    LIMIT_MAX, Place, REQUEST_BYTES_MAX, Reason, SettleRequest, Settled, Skipped, VALUE_BYTES_MAX,
};
use atoll_core::permission::Verb;
use atoll_core::resolver::Resolver;
use atoll_core::token::TokenKind;
use atoll_core::{Dot, Level};
use atoll_node_data::Write;
use atoll_node_http::bounds::JSON_DEPTH_MAX;
use atoll_node_http::{Refused, body, json, path};

pub(crate) use self::question::TURNS;
use self::question::{RECORDED, Scope, Standing};
use self::writes::Choice;
use super::conflicts::{self, ConflictQuery};
use super::head::Head;
use super::query::{self, invalid};
use super::{Answer, V1, ledger_row, reply, session};

/// Keys that are written at once, and so share a sync.
const AT_ONCE: usize = 64;
/// For a place whose key keeps changing in other fields.
const ATTEMPTS: usize = 3;
const CHANGED: &str = "the conflict has changed since it was read";

pub(super) async fn get_question(http: V1, Path(id): Path<String>, request: Request) -> Answer {
    let (parts, _) = request.into_parts();
    query::none(&parts.uri)?;
    session::reach(
        &http,
        &Head::read(http.node().identity().store, &parts.headers)?,
    )
    .await?;
    let mut standing: Standing = Standing::read(&http, &id, Scope::Current).await?;
    // The question and the response each copy the text.
    standing.reserve(2 * standing.text_bytes)?;
    reply::json(StatusCode::OK, &standing.question())
}

pub(super) async fn settle(http: V1, request: Request) -> Answer {
    let (parts, body) = request.into_parts();
    let head = Head::read(http.node().identity().store, &parts.headers)?;
    query::none(&parts.uri)?;
    head.media.json_only()?;
    check_unconditional(&head, "conflict resolution")?;
    let body = body::read_json(
        &http,
        &head.media,
        body,
        REQUEST_BYTES_MAX,
        JSON_DEPTH_MAX + 1,
    )
    .await?;
    let mut asked: SettleRequest = json::shape(&body)?;
    let choice = choice(&asked)?;
    session::reach(&http, &head).await?;
    let mut answer = Settled::default();
    let places = match asked.places.take() {
        Some(places) => check_named(&http, &asked, places)?,
        None => open_places(&http, &asked, &mut answer).await?,
    };
    let mut by_key = BTreeMap::<String, Vec<Place>>::new();
    for place in places {
        by_key.entry(place.key.clone()).or_default().push(place);
    }
    let mut like = head.write(Vec::new());
    if http.node().catalog().level >= Level::RESOLVERS {
        let user = http
            .data()
            .standing()
            .ok()
            .and_then(|caller| caller.principal());
        like.request.resolver = Some(Box::new(Resolver {
            user: user.unwrap_or_default(),
            conflict: None,
        }));
    }
    let settling = Settling {
        http: &http,
        asked: &asked,
        choice,
        like,
    };
    let each = Vec::from_iter(
        by_key
            .into_values()
            .map(|places| Box::pin(settling.key(places))),
    );
    let outcomes: Vec<_> = stream::iter(each).buffered(AT_ONCE).try_collect().await?;
    for outcome in outcomes.into_iter().flatten() {
        match outcome {
            Ok((place, _)) if asked.dry_run => answer.places.push(place),
            Ok((_, dot)) => {
                answer.settled += 1;
                answer.dot = dot.as_ref().map(Dot::to_string).or(answer.dot);
            }
            Err(skipped) => answer.skipped.push(skipped),
        }
    }
    answer.session = (answer.settled > 0)
        .then(|| session::token(&http, TokenKind::Session, &http.node().vector()));
    let mut response = reply::json(StatusCode::OK, &answer)?;
    reply::saw(&http, &mut response, &http.node().vector());
    Ok(response)
}

/// For writes that are conditional on a tag in their body.
pub(crate) fn check_unconditional(head: &Head, what: &str) -> Result<(), Refused> {
    if head.if_match.is_some()
        || head.if_none_match.is_some()
        || head.context.is_some()
        || head.expiry.is_some()
        || head.idempotency.is_some()
    {
        let detail = format!(
            "{what} does not accept condition, context, expiry or idempotency headers; remove the header"
        );
        return Err(Refused::new(Reason::InvalidHeader, detail));
    }
    Ok(())
}

fn choice(asked: &SettleRequest) -> Result<Choice, Refused> {
    match (asked.take.as_deref(), &asked.value, asked.delete) {
        (Some("latest"), None, false) => Ok(Choice::Latest),
        (Some("merge"), None, false) => Ok(Choice::Merge),
        (Some(name), None, false) => Ok(Choice::Version(name.to_owned())),
        (None, Some(value), false) if value.get().len() <= VALUE_BYTES_MAX => {
            let value = atoll_core::Value::json(value.get().to_owned());
            // A `Document` is validated only as it is written.
            Ok(if asked.validate && !asked.dry_run {
                Choice::Document(value)
            } else {
                Choice::Value(value)
            })
        }
        (None, Some(_), false) => {
            Err(Refused::new(Reason::TooLarge, "the value is too long").limit(VALUE_BYTES_MAX))
        }
        (None, None, true) => Ok(Choice::Delete),
        _ => Err(invalid("specify exactly one of take, value and delete")),
    }
}

fn check_named(
    http: &V1,
    asked: &SettleRequest,
    places: Vec<Place>,
) -> Result<Vec<Place>, Refused> {
    http.data()
        .check_concerned(Verb::Write, &path::collection_name(&asked.collection)?)?;
    if asked.kind.is_some()
        || asked.field.is_some()
        || asked.since.is_some()
        || asked.limit.is_some()
    {
        return Err(invalid(
            "places cannot be combined with kind, field, since or limit; remove those members",
        ));
    }
    if places.len() > LIMIT_MAX {
        return Err(Refused::new(
            Reason::TooLarge,
            format!("one request can resolve at most {LIMIT_MAX} places"),
        )
        .limit(LIMIT_MAX));
    }
    match places
        .iter()
        .all(|place| !place.tag.is_empty() && conflicts::id(&place.id).is_some())
    {
        true => Ok(places),
        false => Err(invalid(
            "each item of places requires a conflict id and the tag from that conflict's question",
        )),
    }
}

/// Each once, and without a tag.
async fn open_places(
    http: &V1,
    asked: &SettleRequest,
    answer: &mut Settled,
) -> Result<Vec<Place>, Refused> {
    let wanted = conflicts::wanted(&ConflictQuery {
        collection: Some(asked.collection.clone()),
        kind: asked.kind.clone(),
        state: Some("open".to_owned()),
        since: asked.since.clone(),
        limit: asked.limit,
        ..ConflictQuery::default()
    })?;
    let (page, _) = http
        .data()
        .conflicts(wanted, ledger_row::without_values)
        .await?;
    answer.next = page
        .next
        .map(|(detected, id)| conflicts::cursor(detected, id));
    let mut known = std::collections::BTreeSet::new();
    let rows = page.rows.into_iter().filter(|row| {
        asked
            .field
            .as_ref()
            .is_none_or(|field| field == row.field.as_deref().unwrap_or_default())
    });
    let rows = rows.filter(|row| {
        known.insert((
            row.key.clone(),
            row.field.clone(),
            row.keys.map(|_| row.id.clone()),
        ))
    });
    Ok(rows
        .map(|row| Place {
            id: row.id,
            tag: String::new(),
            key: row.key,
            field: row.field,
        })
        .collect())
}

type Outcome = Result<(Place, Option<Dot>), Skipped>;

struct Settling<'a> {
    http: &'a V1,
    asked: &'a SettleRequest,
    choice: Choice,
    like: Write,
}

impl Settling<'_> {
    /// The places of one key, one after the other. What may have been written is no skip, and ends the request.
    async fn key(&self, places: Vec<Place>) -> Result<Vec<Outcome>, Refused> {
        let mut outcomes = Vec::new();
        for mut place in places {
            // Small reads complete without waiting, and a request can name one conflict thousands of times.
            tokio::task::coop::consume_budget().await;
            let mut outcome = Ok(None);
            for _ in 0..ATTEMPTS {
                outcome = Box::pin(self.place(&mut place)).await;
                if !matches!(&outcome, Err(Refused(problem)) if problem.status == 412) {
                    break;
                }
            }
            outcomes.push(match outcome {
                Ok(dot) => Ok((place, dot)),
                Err(refused) if refused.0.status >= 500 => return Err(refused),
                Err(refused) => {
                    let reason = if refused.0.status == 412 {
                        CHANGED.to_owned()
                    } else {
                        refused.0.detail
                    };
                    Err(Skipped {
                        key: place.key,
                        field: place.field,
                        reason,
                    })
                }
            });
        }
        Ok(outcomes)
    }

    async fn place(&self, place: &mut Place) -> Result<Option<Dot>, Refused> {
        let scope = if place.tag.starts_with(RECORDED) {
            Scope::Recorded
        } else {
            Scope::Current
        };
        let standing = Standing::read(self.http, &place.id, scope).await?;
        (place.key, place.field) = (standing.shown.key.clone(), standing.shown.field.clone());
        if standing.shown.collection != self.asked.collection {
            return Err(invalid("the conflict belongs to another collection"));
        }
        let tag = standing
            .tag()
            .filter(|tag| place.tag.is_empty() || *tag == place.tag);
        place.tag = tag.ok_or_else(|| Refused::new(Reason::PreconditionFailed, CHANGED))?;
        let plan = writes::plan(self.http, &standing, &self.choice).await?;
        if self.asked.validate {
            plan.validate(self.http).await?;
        }
        if self.asked.dry_run {
            return Ok(None);
        }
        let record = record::describe(&standing, &record::stored(&standing, &self.choice)?);
        plan.write(self.http, &self.like, record).await
    }
}
