//! `_find`: walks what the plan names, and answers with the documents that match.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value as Json, json};
use tokio::time::Instant;

use atoll_core::revisions::keys;
use atoll_node_data::memory::{Pool, Reservation};
use atoll_node_data::{DataError, Database};

use super::Projection;
use super::plan::Plan;
use super::query::{NIL, Query};
use crate::Result;
use crate::call::Call;
use crate::collation::{Collation, END};
use crate::error::Error;
use crate::index::{Index, Page, Row};
use crate::memory::{Growing, PageMemory, UNCOUNTED_BYTES};
use crate::out::{self, Out};
use crate::shown::{Opened, PAGE, PAGE_BYTES, Shown};
use crate::walk::{Listed, Walk};

/// Of the documents that are sorted without an index.
const HELD_BYTES_MAX: usize = 16 << 20;
/// With more documents examined for each result, the answer has a warning.
const EXAMINED_MAX: usize = 10;

struct Search {
    database: Database,
    query: Query,
    walk: Walk,
    /// Walked instead of the store.
    index: Option<Arc<Index>>,
    is_sorted: bool,
    examined: usize,
    document_memory: PageMemory,
    /// For the rows of `index`, which include short documents.
    row_memory: PageMemory,
    /// For the documents that are sorted without an index, until they are sent.
    sort_memory: Reservation,
    /// The sort keys and `fields` of the current page, which can repeat one value many times.
    page_memory: Option<Growing>,
}

/// A document that may match.
struct Candidate {
    place: Vec<u8>,
    id: String,
    text: String,
}

/// A document that matches.
struct Found {
    /// In the order of the answer.
    place: Vec<u8>,
    json: String,
}

pub(crate) async fn find(call: Call, body: Body) -> Result<Response> {
    let (began, query) = (Instant::now(), Query::read(&call, body).await?);
    let Plan {
        index,
        stored,
        mut span,
        is_sorted,
        mut warnings,
    } = Plan::of(&call, &query).await?;
    query
        .bookmark
        .iter()
        .filter(|_| is_sorted)
        .for_each(|place| span.pass(place));
    let index = match index.filter(|_| stored.is_none()) {
        Some(listed) => {
            let index = call.indexes.get(&call.database, &listed.definition).await?;
            Box::pin(index.update(query.may_be_stale)).await?;
            Some(index)
        }
        None => None,
    };
    let walk = Walk {
        field: stored,
        span,
        extras: Some(query.extras.clone()),
        is_over: query.limit == 0,
    };
    let mut search = Search {
        document_memory: call.page_memory(Projection::TEXT_COPIES),
        row_memory: call.page_memory(1),
        sort_memory: call.database.data.memory().empty(Pool::Clients),
        database: call.database,
        query,
        walk,
        index,
        is_sorted,
        examined: 0,
        page_memory: None,
    };
    out::streamed(out::JSON, move |mut out| async move {
        out.text("{\"docs\":[\n");
        let last = search.answer(&mut out).await?.or(search.query.bookmark);
        let mut end = json!({"bookmark": last.map_or(NIL.into(), |place| URL_SAFE_NO_PAD.encode(place))});
        if search.query.tells_stats {
            end["execution_stats"] = json!({
                "total_keys_examined": search.examined, "total_docs_examined": search.examined, "total_quorum_docs_examined": 0,
                "results_returned": out.rows, "execution_time_ms": began.elapsed().as_secs_f64() * 1e3,
            });
        }
        if search.examined > EXAMINED_MAX * out.rows.max(1) {
            warnings.push("The number of documents examined is high in proportion to the number of results returned. Consider adding a more specific index to improve this.".into());
        }
        if !warnings.is_empty() {
            end["warning"] = warnings.join("\n").into();
        }
        out.text(format!("\n],{}\n", &end.to_string()[1..]));
        Ok(out)
    })
    .await
}

impl Search {
    /// Returns the place of the last document.
    async fn answer(&mut self, out: &mut Out) -> Result<Option<Vec<u8>>> {
        let (mut skip, mut last) = (0..self.query.skip, None);
        while !self.walk.is_over && out.rows < self.query.limit {
            let wanted = skip.len().saturating_add(self.query.limit - out.rows);
            let found = if self.is_sorted {
                self.next(wanted).await?
            } else {
                self.sorted(wanted).await?
            };
            for Found { place, json } in found {
                if skip.next().is_none() {
                    out.row(",\n").await;
                    out.write(json.as_bytes()).await;
                    last = Some(place);
                }
            }
        }
        Ok(last)
    }

    /// The first of all that match.
    async fn sorted(&mut self, wanted: usize) -> Result<Vec<Found>> {
        let (mut first, mut bytes, is_descending) =
            (BTreeMap::new(), 0_usize, self.query.sort.is_descending);
        while !self.walk.is_over {
            for Found { place, json } in self.next(usize::MAX).await? {
                let is_answered = |last: &Vec<u8>| {
                    if is_descending {
                        place >= *last
                    } else {
                        place <= *last
                    }
                };
                if self.query.bookmark.as_ref().is_some_and(is_answered) {
                    continue;
                }
                bytes += place.len() + json.len();
                first.insert(place, json);
                if first.len() > wanted
                    && let Some((place, json)) = if is_descending {
                        first.pop_first()
                    } else {
                        first.pop_last()
                    }
                {
                    bytes -= place.len() + json.len();
                }
                if bytes > HELD_BYTES_MAX {
                    let reason = format!(
                        "the query exceeds the sort limit of {HELD_BYTES_MAX} bytes; create an index, or lower `limit`"
                    );
                    return Err(Error::too_large(reason));
                }
            }
            let counted: usize = bytes.saturating_sub(UNCOUNTED_BYTES);
            let held = self.sort_memory.resize_or_reject(counted);
            held.map_err(DataError::from)?;
        }
        self.document_memory.release();
        let mut found =
            Vec::from_iter(first.into_iter().map(|(place, json)| Found { place, json }));
        if is_descending {
            found.reverse();
        }
        Ok(found)
    }

    /// What matches of the next page; `wanted` at most.
    async fn next(&mut self, wanted: usize) -> Result<Vec<Found>> {
        self.page_memory = None;
        let (size, mut found) = (
            if self.examined == 0 {
                wanted.min(PAGE)
            } else {
                PAGE
            },
            Vec::new(),
        );
        let (mut names, mut texts) = (Vec::new(), Vec::new());
        for Candidate { place, id, text } in self.candidates(size).await? {
            if !id.starts_with(keys::DESIGN) {
                names.push((place, id));
                texts.push(text);
            }
        }
        let (data, mut paths) = (&self.database.data, self.query.selector.paths());
        paths.extend(self.query.sort.paths.iter().chain(&self.query.fields));
        let projection = Projection::of(data, texts, paths).await?;
        let (mut names, mut examined) = (names.into_iter(), 0);
        let other_bytes: usize = self.document_memory.request_bytes() + projection.reserved_bytes();
        let mut held = Growing::new(data, other_bytes);
        let mut reserved: Result<()> = Ok(());
        projection.map(data, |text, json| {
            if let Some((place, id)) = names
                .next()
                .filter(|_| found.len() < wanted && reserved.is_ok())
            {
                examined += 1;
                let taken = self.take(Candidate { place, id, text }, json, &mut held);
                reserved = taken.transpose().map(|one| found.extend(one));
            }
        });
        reserved?;
        self.page_memory = Some(held);
        self.examined += examined;
        Ok(found)
    }

    async fn candidates(&mut self, size: usize) -> Result<Vec<Candidate>> {
        let Some(index) = &self.index else {
            let candidate = |Listed {
                                 place,
                                 document,
                                 shown,
                             }| {
                Some(Candidate {
                    place,
                    id: document.id().into(),
                    text: shown?.text(),
                })
            };
            return Ok(self
                .walk
                .next(&self.database, size, &mut self.document_memory)
                .await?
                .into_iter()
                .filter_map(candidate)
                .collect());
        };
        let (span, mut page, mut bytes) = (self.walk.span.clone(), Vec::new(), 0);
        self.document_memory.release();
        let (Page { rows, is_last }, _) = index.page(span, size, &mut self.row_memory).await?;
        for Row {
            place, id, value, ..
        } in rows
        {
            if bytes > PAGE_BYTES {
                return Ok(page);
            }
            self.walk.span.pass(&place);
            let text = if value.starts_with('{') {
                Some(value)
            } else {
                self.stored(id.clone(), bytes).await?
            };
            bytes += text.as_ref().map_or(0, String::len);
            page.extend(text.map(|text| Candidate { place, id, text }));
        }
        self.walk.is_over = is_last;
        Ok(page)
    }

    /// A document that its index has not kept. It joins a page of `page_bytes`.
    async fn stored(&mut self, id: String, page_bytes: usize) -> Result<Option<String>> {
        let extras = self.query.extras.clone();
        let read = self.document_memory.read(&self.database, move |reader| {
            let live =
                Opened::by_id(reader, &id)?.filter(|opened| !opened.document.winner.is_deleted);
            let shown: Option<Shown> = live.map_or(Ok(None), |opened| opened.winner(&extras))?;
            let bytes: usize = page_bytes + shown.as_ref().map_or(0, Shown::bytes);
            Ok((shown, bytes))
        });
        Ok(read.await?.map(|shown| shown.text()))
    }

    /// As in CouchDB, a document must have the fields that are sorted by.
    fn take(
        &self,
        Candidate {
            mut place,
            id,
            text,
        }: Candidate,
        json: Option<Json>,
        held: &mut Growing,
    ) -> Option<Result<Found>> {
        let query = &self.query;
        let json = json.filter(|json| query.selector.matches(json))?;
        let key: Vec<&Json> = query
            .sort
            .paths
            .iter()
            .map(|path| path.value(&json))
            .collect::<Option<_>>()?;
        if !self.is_sorted {
            match sort_key(&key, held) {
                Ok(key) => place = Row::place_after(key, &id, 0),
                Err(error) => return Some(Err(error)),
            }
        }
        let json = if query.fields.is_empty() {
            Ok(text)
        } else {
            query.chosen(&json, held)
        };
        Some(json.map(|json| Found { place, json }))
    }
}

/// A key that is cut short exceeds the sort limit, so it is never returned.
fn sort_key(values: &[&Json], held: &mut Growing) -> Result<Vec<u8>> {
    let mut key: Vec<u8> = Collation::Unicode.prefix([]);
    for value in values {
        let before: usize = key.len();
        if before > HELD_BYTES_MAX {
            break;
        }
        Collation::Unicode.write(value, &mut key);
        held.add_to_buffer(key.len() - before)?;
    }
    key.push(END);
    Ok(key)
}
