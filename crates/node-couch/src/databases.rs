//! The databases of a collection as a list: `_all_dbs`, `_dbs_info` and `_db_updates`.

use std::time::Duration;

use axum::response::Response;
use serde_json::{Value as Json, json};
use tokio::time::Instant;

use atoll_core::revisions::keys::Name;
use atoll_core::revisions::{Position, Sequence};
use atoll_core::{CollectionName, Dot, VersionVector};
use atoll_node_data::{DataError, Database};
use atoll_node_http::Http;
use atoll_store::revisions::{Span, Totals};

use super::changes::{Kind, Silence};
use super::error::Error;
use super::memory::Growing;
use super::out::{self, Out};
use super::params::Params;
use super::range::Range;
use super::{Result, route, server};

const PAGE: usize = 1000;
/// Of `_dbs_info`, as in CouchDB.
const KEYS_MAX: usize = 100;
/// The memory of a listed name and of a row of `_db_updates`, without the text of the name.
const NAME_BYTES: usize = 128;
const UPDATE_BYTES: usize = 768;
/// A feed looks so often whether the node has applied anything.
const LOOKS_EVERY: Duration = Duration::from_millis(500);

pub(super) struct Databases {
    pub(super) http: Http,
    pub(super) collection: CollectionName,
}

impl Databases {
    /// Their names, or with `describes` what `GET` says of each.
    pub(super) async fn list(self, params: &Params, describes: bool) -> Result<Response> {
        let range = Range::of(params)?;
        let mut held = Growing::new(self.http.data(), 0);
        let names = match &range.keys {
            Some(keys) if keys.len() > KEYS_MAX => {
                return Err(Error::bad_request(format!(
                    "`keys` exceeds the limit of {KEYS_MAX} names"
                )));
            }
            Some(keys) => keys.clone(),
            None => self.names(&range, &mut held).await?,
        };
        out::streamed(out::JSON, |mut out| async move {
            let _held: Growing = held;
            out.text('[');
            for name in names {
                let row = if describes {
                    self.describe(name).await?
                } else {
                    name
                };
                out.row(",").await;
                out.text(row);
            }
            out.text("]\n");
            Ok(out)
        })
        .await
    }

    /// The store has them in another order, since each ends in `:` there.
    async fn names(&self, range: &Range, held: &mut Growing) -> Result<Vec<Json>> {
        let span = range.in_names(|name| name.into());
        let is_in = |name: &str| {
            *span.from <= *name.as_bytes()
                && span.to.as_ref().is_none_or(|to| *name.as_bytes() < **to)
        };
        let mut names = self
            .all(held, NAME_BYTES, |name, totals| {
                (totals.exists() && is_in(name)).then(|| name.to_owned())
            })
            .await?;
        names.sort_by(|a, b| {
            if range.is_descending {
                b.cmp(a)
            } else {
                a.cmp(b)
            }
        });
        Ok(names
            .into_iter()
            .skip(range.skip)
            .take(range.limit)
            .map(Json::from)
            .collect())
    }

    /// With those that were deleted. Reserves `item_bytes` and the name for each result.
    async fn all<T>(
        &self,
        held: &mut Growing,
        item_bytes: usize,
        choose: impl Fn(&str, &Totals) -> Option<T>,
    ) -> Result<Vec<T>> {
        let (mut span, mut chosen) = (Span::default(), Vec::new());
        loop {
            let (page, goes_on) = self
                .http
                .data()
                .databases(self.collection.clone(), &mut span, PAGE)
                .await?;
            for (name, totals) in &page {
                if let Some(item) = choose(name.as_str(), totals) {
                    held.add(item_bytes + name.as_str().len())?;
                    chosen.push(item);
                }
            }
            if !goes_on {
                return Ok(chosen);
            }
        }
    }

    async fn describe(&self, key: Json) -> Result<Json> {
        let described = match key.as_str().and_then(Name::new) {
            Some(name) => {
                let (data, collection) = (self.http.data().clone(), self.collection.clone());
                server::description(&Database {
                    data,
                    collection,
                    name,
                })
                .await
            }
            None => Err(DataError::NoDatabase.into()),
        };
        match described {
            // One that is not the caller's is like one that is not there.
            Err(error) if matches!(error.status, 401 | 403 | 404) => {
                Ok(json!({"key": key, "error": "not_found"}))
            }
            info => Ok(json!({"key": key, "info": info?})),
        }
    }

    /// One row for each database that has changed. Only the last row of a round has a new sequence.
    pub(super) async fn updates(self, params: &Params) -> Result<Response> {
        let (kind, silence) = (Kind::of(params)?, Silence::of(params)?);
        if params.text("limit").is_some()
            || params.flag("descending", false)?
            || kind == Kind::EventSource
        {
            return Err(route::absent(
                "`limit`, `descending` and `feed=eventsource` for _db_updates; read the entire feed",
            ));
        }
        let mut since = match params.text("since").unwrap_or_default() {
            "now" => (*self.http.data().applied()).clone(),
            text => {
                let positions = super::changes::sequence(&self.http, text)?;
                positions
                    .positions()
                    .iter()
                    .map(Position::dot)
                    .map(|dot| (dot.replica, dot.seq))
                    .collect()
            }
        };
        out::streamed(out::JSON, move |mut out| async move {
            out.text(if kind.is_list() {
                "{\"results\":[\n"
            } else {
                ""
            });
            let mut last_word = Instant::now();
            loop {
                let before = out.rows;
                self.round(&mut out, &mut since, kind).await?;
                let is_silent = out.rows == before && last_word.elapsed() >= silence.length;
                let is_answered = kind == Kind::Normal || (kind == Kind::Longpoll && out.rows > 0);
                if is_answered
                    || (is_silent && !silence.has_heartbeat)
                    || self.http.stopping().is_cancelled()
                {
                    break;
                }
                out.text(if is_silent { "\n" } else { "" });
                if is_silent || out.rows > before {
                    last_word = Instant::now();
                }
                out.flush().await;
                tokio::time::sleep(LOOKS_EVERY.min(silence.length)).await;
            }
            out.text(format!(
                "{}\"last_seq\":\"{}\"}}\n",
                if kind.is_list() { "\n]," } else { "{" },
                self.seq(&since)
            ));
            Ok(out)
        })
        .await
    }

    async fn round(&self, out: &mut Out, since: &mut VersionVector, kind: Kind) -> Result<()> {
        let applied = self.http.data().applied();
        if since.covers_all(&applied) {
            return Ok(());
        }
        let before = since.clone();
        let mut held = Growing::new(self.http.data(), 0);
        let mut rows = self
            .all(&mut held, UPDATE_BYTES, |name, totals| {
                let is_ordered = !before.covers_all(&totals.database.changed);
                let is_written = totals
                    .counts
                    .last
                    .positions()
                    .iter()
                    .any(|last| !before.covers(last.dot()));
                let happened = match (totals.exists(), is_written) {
                    (false, _) => "deleted",
                    (true, false) if totals.counts.changes == 0 => "created",
                    (true, _) => "updated",
                };
                (is_ordered || is_written)
                    .then(|| json!({"db_name": name, "type": happened, "seq": self.seq(&before)}))
            })
            .await?;
        since.merge(&applied);
        rows.last_mut()
            .into_iter()
            .for_each(|last| last["seq"] = self.seq(since).into());
        for row in rows {
            out.row(if kind.is_list() { ",\n" } else { "" }).await;
            out.text(format!("{row}{}", if kind.is_list() { "" } else { "\n" }));
        }
        Ok(())
    }

    fn seq(&self, vector: &VersionVector) -> String {
        let mut sequence = Sequence::default();
        vector
            .iter()
            .for_each(|(replica, seq)| sequence.set(Position::new(Dot::new(replica, seq), 0)));
        sequence.write(
            self.http.data().identity().store,
            vector.iter().map(|(_, seq)| seq).sum(),
        )
    }
}
