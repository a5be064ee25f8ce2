//! `_changes`: one row for each document that has changed, and waiting for more.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use http::HeaderName;
use serde_json::{Value as Json, json};
use tokio::sync::watch;
use tokio::time::Instant;

use atoll_core::revisions::{Position, Sequence};
use atoll_store::revisions::{Changed, Counts, Reader};

use super::call::Call;
use super::error::Error;
use super::filter::Filter;
use super::memory::PageMemory;
use super::out::{self, Out};
use super::params::Params;
use super::shown::{Extras, Opened, PAGE, PAGE_BYTES, Shown};
use super::{Result, server};
use atoll_node_data::{DataError, Database};
use atoll_node_http::Http;

/// The default and the most of `timeout` and `heartbeat`.
const WAIT_MS: usize = 60_000;
const HEARTBEAT_MS_MIN: usize = 50;
/// Beyond so many, a document that regions wrote at once may have two rows.
const TOLD_MAX: usize = 100_000;
const LOSERS_BYTES_MAX: usize = 32 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Normal,
    Longpoll,
    Continuous,
    EventSource,
}

/// How long a feed says nothing before a heartbeat, or else before it ends.
#[derive(Clone, Copy)]
pub(super) struct Silence {
    pub(super) length: Duration,
    pub(super) has_heartbeat: bool,
}

/// What is read of each change.
#[derive(Clone)]
struct Reading {
    since: Sequence,
    is_descending: bool,
    has_all_leaves: bool,
    reads_losers: bool,
    extras: Option<Extras>,
}

/// A change of a document.
pub(super) struct Row {
    pub(super) json: Json,
    pub(super) shown: Option<Shown>,
    /// The first of the other leaves that it names, for a filter.
    losers: Vec<Shown>,
    /// All that it tells of.
    heads: Vec<Position>,
}

struct Page {
    /// With their numbers.
    changes: Vec<(Position, u64)>,
    /// One for each; none where the client is told nothing.
    rows: Vec<Option<Row>>,
    counts: Counts,
    is_last: bool,
}

struct Feed {
    http: Http,
    database: Database,
    kind: Kind,
    reading: Reading,
    filter: Filter,
    memory: PageMemory,
    includes_docs: bool,
    limit: usize,
    seq_interval: usize,
    silence: Silence,
    number: u64,
    /// At most so many changes are left.
    pending: u64,
    /// Heads still to come whose documents this answer has already.
    told: BTreeSet<Position>,
}

impl Row {
    /// In the order of its `changes`.
    pub(super) fn judged(&self) -> impl Iterator<Item = &Shown> {
        self.shown.iter().chain(&self.losers)
    }
}

impl Kind {
    pub(super) fn of(params: &Params) -> Result<Kind> {
        Ok(match params.text("feed") {
            None | Some("normal") => Kind::Normal,
            Some("longpoll") => Kind::Longpoll,
            Some("continuous" | "live") => Kind::Continuous,
            Some("eventsource") => Kind::EventSource,
            Some(_) => {
                return Err(Error::bad_request(
                    "`feed` must be normal, longpoll, continuous or eventsource",
                ));
            }
        })
    }

    pub(super) fn is_list(self) -> bool {
        matches!(self, Kind::Normal | Kind::Longpoll)
    }

    fn heartbeat(self) -> &'static str {
        match self {
            Kind::EventSource => "event: heartbeat\ndata: \n\n",
            Kind::Normal | Kind::Longpoll | Kind::Continuous => "\n",
        }
    }
}

impl Silence {
    pub(super) fn of(params: &Params) -> Result<Silence> {
        let heartbeat = match params.flag("heartbeat", false) {
            Ok(is_wanted) => is_wanted.then_some(WAIT_MS),
            Err(_) => params
                .number("heartbeat")?
                .map(|ms| ms.max(HEARTBEAT_MS_MIN)),
        };
        let ms = heartbeat.or(params.number("timeout")?).unwrap_or(WAIT_MS);
        Ok(Silence {
            length: Duration::from_millis(ms.min(WAIT_MS) as u64),
            has_heartbeat: heartbeat.is_some(),
        })
    }
}

pub(super) fn sequence(http: &Http, since: &str) -> Result<Sequence> {
    Sequence::read(http.data().identity().store, since)
        .map_err(|why| Error::bad_request(format!("`since` {why}; start again with since=0")))
}

pub(super) async fn changes(mut call: Call, body: Body) -> Result<Response> {
    call.take_params(body).await?;
    let (params, counts) = (&call.params, server::totals(&call.database).await?.counts);
    let kind = Kind::of(params)?;
    let (is_descending, filter) = (params.flag("descending", false)?, Filter::of(&call).await?);
    let resumed =
        Some(call.header(HeaderName::from_static("last-event-id"))).filter(|id| !id.is_empty());
    let since = match resumed
        .or(params.text("since"))
        .filter(|_| !is_descending)
        .unwrap_or_default()
        .trim_matches('"')
    {
        "now" => counts.last,
        text => sequence(&call.http, text)?,
    };
    let included = Extras::if_included(params)?;
    // A feed can stay open indefinitely.
    if !filter.keeps_query() {
        call.retained.replace(None);
    }
    let feed = Feed {
        kind,
        includes_docs: included.is_some(),
        reading: Reading {
            since,
            is_descending,
            has_all_leaves: params.choice("style", &["main_only", "all_docs"])? == "all_docs",
            reads_losers: filter.needs_documents(),
            extras: included.or(filter
                .needs_documents()
                .then(|| Extras::for_functions(false))),
        },
        memory: call.page_memory(filter.page_copies()),
        filter,
        limit: params.number("limit")?.unwrap_or(usize::MAX),
        seq_interval: params.number("seq_interval")?.unwrap_or(1).max(1),
        silence: Silence::of(params)?,
        number: 0,
        pending: counts.changes,
        told: BTreeSet::new(),
        http: call.http,
        database: call.database,
    };
    drop(call.params);
    out::streamed(
        if kind == Kind::EventSource {
            "text/event-stream"
        } else {
            out::JSON
        },
        |out| feed.run(out),
    )
    .await
}

impl Feed {
    async fn run(mut self, mut out: Out) -> Result<Out> {
        let mut changed = self.database.subscribe();
        out.text(if self.kind.is_list() {
            "{\"results\":[\n"
        } else {
            ""
        });
        let (mut last_word, mut has_waited) = (Instant::now(), false);
        loop {
            let before = out.rows;
            match Box::pin(self.send_all(&mut out, &mut last_word)).await {
                // The database was deleted. The client learns that by its next request.
                Err(error) if has_waited && error.name == "not_found" && out.rows == before => {
                    break;
                }
                sent => sent?,
            }
            self.memory.release();
            if out.rows > before {
                last_word = Instant::now();
            }
            let is_answered = self.kind == Kind::Normal
                || (self.kind == Kind::Longpoll && out.rows > 0)
                || (self.reading.is_descending && self.number > 0);
            if is_answered
                || out.rows >= self.limit
                || !self.wait(&mut out, &mut changed, &mut last_word).await
            {
                break;
            }
            has_waited = true;
        }
        if self.kind != Kind::EventSource {
            out.text(format!(
                "{}\"last_seq\":\"{}\",\"pending\":{}}}\n",
                if self.kind.is_list() { "\n]," } else { "{" },
                self.seq(),
                self.pending
            ));
        }
        Ok(out)
    }

    /// `false`: the feed ends.
    async fn wait(
        &self,
        out: &mut Out,
        changed: &mut watch::Receiver<()>,
        last_word: &mut Instant,
    ) -> bool {
        loop {
            out.flush().await;
            tokio::select! {
                biased;
                () = self.http.stopping().cancelled() => return false,
                () = tokio::time::sleep_until(*last_word + self.silence.length) => {}
                woken = changed.changed() => return woken.is_ok(),
            }
            // A node that has lost its region would keep its clients waiting for ever.
            if !self.silence.has_heartbeat
                || !(self.http.data().is_alone()
                    || Box::pin(self.http.data().catch_up()).await.is_ok())
            {
                return false;
            }
            out.text(self.kind.heartbeat());
            *last_word = Instant::now();
        }
    }

    /// Up to the last change, or to the limit: a shorter page means the end to clients.
    async fn send_all(&mut self, out: &mut Out, last_word: &mut Instant) -> Result<()> {
        while out.rows < self.limit {
            let (reading, wanted) = (
                self.reading.clone(),
                if matches!(self.filter, Filter::None) {
                    PAGE.min(self.limit - out.rows)
                } else {
                    PAGE
                },
            );
            let Page {
                changes,
                mut rows,
                counts,
                is_last,
            } = self
                .memory
                .read(&self.database, move |reader| reading.page(reader, wanted))
                .await?;
            self.filter.apply(&self.database, &mut rows).await?;
            for ((position, number), row) in changes.into_iter().zip(rows) {
                if out.rows >= self.limit {
                    return Ok(());
                }
                self.reading.since.set(position);
                (self.number, self.pending) = (
                    number,
                    if self.reading.is_descending {
                        number - 1
                    } else {
                        counts.changes - number
                    },
                );
                if let Some(row) = row.filter(|_| !self.told.remove(&position)) {
                    let (since, room) = (&self.reading.since, TOLD_MAX - self.told.len());
                    self.told.extend(
                        row.heads
                            .iter()
                            .filter(|head| !since.covers(**head))
                            .take(room),
                    );
                    self.send(out, row).await?;
                }
            }
            if is_last {
                self.pending = 0;
                self.told.clear();
                if !self.reading.is_descending {
                    self.number = counts.changes;
                    counts
                        .last
                        .positions()
                        .iter()
                        .for_each(|last| self.reading.since.raise(*last));
                }
                break;
            }
            // A filter can reject the changes of a large database for minutes.
            if self.silence.has_heartbeat
                && !matches!(self.filter, Filter::None)
                && last_word.elapsed() >= self.silence.length
            {
                out.text(self.kind.heartbeat());
                out.flush().await;
                *last_word = Instant::now();
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    async fn send(
        &self,
        out: &mut Out,
        Row {
            mut json, shown, ..
        }: Row,
    ) -> Result<()> {
        out.row(if self.kind.is_list() { ",\n" } else { "" }).await;
        if out.rows == 1 || out.rows.is_multiple_of(self.seq_interval) {
            json["seq"] = self.seq().into();
        }
        if self.kind == Kind::EventSource {
            out.text(format!("id: {}\ndata: ", self.seq()));
        }
        out.with_document(
            &self.database,
            &json,
            shown.as_ref().filter(|_| self.includes_docs),
        )
        .await?;
        out.text(match self.kind {
            Kind::Normal | Kind::Longpoll => "",
            Kind::Continuous => "\n",
            Kind::EventSource => "\n\n",
        });
        Ok(())
    }

    fn seq(&self) -> String {
        self.reading
            .since
            .write(self.http.data().identity().store, self.number)
    }
}

impl Reading {
    /// The next page, and its size in bytes.
    fn page(&self, reader: &Reader<'_>, wanted: usize) -> Result<(Page, usize), DataError> {
        let (changes, mut bytes) = (reader.changes(&self.since, self.is_descending, wanted)?, 0);
        let mut page = Page {
            changes: Vec::new(),
            rows: Vec::new(),
            counts: reader.totals.counts.clone(),
            is_last: changes.len() < wanted,
        };
        for Changed {
            position,
            number,
            document,
        } in changes
        {
            if bytes > PAGE_BYTES {
                page.is_last = false;
                break;
            }
            page.changes.push((position, number));
            let Some(document) = document else {
                page.rows.push(None);
                continue;
            };
            let leaves = if self.has_all_leaves {
                reader.leaves(&document)?
            } else {
                vec![document.winner.clone()]
            };
            let mut json = json!({"seq": null, "id": document.id(), "changes": Json::from_iter(leaves.iter().map(|leaf| json!({"rev": leaf.rev.to_string()})))});
            if document.winner.is_deleted {
                json["deleted"] = true.into();
            }
            bytes += document.id().len();
            let heads = document.summary.changes.clone();
            let opened = Opened::new(reader, document);
            let shown = (self.extras.as_ref()).map_or(Ok(None), |extras| opened.winner(extras))?;
            bytes += 256 * leaves.len() + shown.as_ref().map_or(0, Shown::bytes);
            let mut losers = Vec::new();
            for leaf in leaves.iter().skip(1).filter(|_| self.reads_losers) {
                let Some(loser) = opened
                    .show(leaf, &Extras::default())?
                    .filter(|_| bytes < LOSERS_BYTES_MAX)
                else {
                    break;
                };
                bytes += loser.bytes();
                losers.push(loser);
            }
            page.rows.push(Some(Row {
                json,
                shown,
                losers,
                heads,
            }));
        }
        Ok((page, bytes))
    }
}
