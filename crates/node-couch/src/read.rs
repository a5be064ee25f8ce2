//! Reads revisions by name: one document, `open_revs`, `_bulk_get`; and `_revs_diff`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::body::Body;
use axum::response::Response;
use http::header::{ACCEPT, IF_NONE_MATCH};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use atoll_core::revisions::{Rev, keys};

use super::call::{Call, QUERY_BYTES_MAX, REQUEST_BYTES_MAX};
use super::error::Error;
use super::memory::{self, PageMemory};
use super::out::{self, Out};
use super::shown::{Extras, Opened, PAGE, PAGE_BYTES, Shown};
use super::{Result, incoming};
use atoll_node_data::memory::Reservation;
use atoll_node_data::{DataError, Database};

/// The memory of one revision in the list of `open_revs`, and in the set of those that were sent.
const REV_BYTES: usize = 256;

/// A revision, or all leaves.
#[derive(Deserialize)]
struct Wanted {
    #[serde(default)]
    id: String,
    rev: Option<String>,
    atts_since: Option<Vec<String>>,
}

/// Revisions that are read a page at a time.
struct Reading {
    /// Replaces the id of each of `wanted`, if all belong to one document.
    id: Option<String>,
    wanted: Vec<Wanted>,
    extras: Extras,
    latest: bool,
}

pub(super) async fn one(call: Call, id: String) -> Result<Response> {
    let (extras, latest) = (
        Extras::of(&call.params)?,
        call.params.flag("latest", false)?,
    );
    if call.params.text("open_revs").is_some() && !id.starts_with(keys::LOCAL) {
        return Box::pin(open_revs(call, id, extras, latest)).await;
    }
    let rev = call.params.text("rev").map(incoming::rev).transpose()?;
    // Conflicts and the like change while the revision stays, and local documents use revisions again.
    let is_named_by_rev = extras == Extras::default() && !id.starts_with(keys::LOCAL);
    let read = call.database.read(move |reader| {
        let shown = match (Opened::by_id(reader, &id)?, &rev) {
            (None, _) => Shown::local(reader, &id)?,
            (Some(opened), None) if opened.document.winner.is_deleted => {
                return Ok(Err(Error::not_found("deleted")));
            }
            (Some(opened), None) => opened.winner(&extras)?,
            (Some(opened), Some(rev)) => opened
                .find(rev, latest)?
                .first()
                .map_or(Ok(None), |stored| opened.show(stored, &extras))?,
        };
        Ok(shown.ok_or_else(Error::missing))
    });
    let shown = read.await??;
    if !shown.has_any_data() {
        let response = out::tagged(out::whole(200, out::JSON, shown.with_stubs()), shown.rev);
        let known = if is_named_by_rev {
            call.header(IF_NONE_MATCH)
        } else {
            ""
        };
        return Ok(out::unless_known(response, known));
    }
    Box::pin(with_data(call, shown)).await
}

async fn with_data(call: Call, shown: Shown) -> Result<Response> {
    let (rev, boundary) = (
        shown.rev.clone(),
        call.header(ACCEPT)
            .contains("multipart/related")
            .then(incoming::new_id),
    );
    let media_type = boundary.as_ref().map_or(out::JSON.into(), |boundary| {
        format!("multipart/related; boundary=\"{boundary}\"")
    });
    let held: Reservation = memory::hold(&call.database.data, shown.bytes())?;
    let answer = out::streamed(&media_type, |mut out| async move {
        let _held: Reservation = held;
        match boundary {
            Some(boundary) => out.related(&call.database, &shown, &boundary).await?,
            None => out.document(&call.database, &shown).await?,
        }
        Ok(out)
    });
    Ok(out::tagged(answer.await?, rev))
}

async fn open_revs(call: Call, id: String, mut extras: Extras, latest: bool) -> Result<Response> {
    let revs: Vec<String> = match call.params.text("open_revs").unwrap_or_default() {
        "all" => {
            let key = call.database.name.document(&id);
            let leaves = call
                .database
                .read(move |reader| {
                    Ok(Vec::from_iter(
                        reader.tree(&key)?.leaves().map(|leaf| leaf.rev.to_string()),
                    ))
                })
                .await?;
            Some(leaves)
                .filter(|leaves| !leaves.is_empty())
                .ok_or_else(Error::missing)?
        }
        list => serde_json::from_str(list).map_err(|_| Error::bad_request("Invalid rev format"))?,
    };
    let held: Reservation = memory::hold(&call.database.data, revs.len() * REV_BYTES)?;
    let mut memory: PageMemory = call.page_memory(1);
    let wanted = revs
        .into_iter()
        .map(|rev| {
            incoming::rev(&rev).map(|_| Wanted {
                id: String::new(),
                rev: Some(rev),
                atts_since: None,
            })
        })
        .collect::<Result<_>>()?;
    let boundary = call
        .header(ACCEPT)
        .contains("multipart/mixed")
        .then(incoming::new_id);
    let media_type = boundary.as_ref().map_or(out::JSON.into(), |boundary| {
        format!("multipart/mixed; boundary=\"{boundary}\"")
    });
    extras.attachments |= boundary.is_some();
    let reading = Arc::new(Reading {
        id: Some(id),
        wanted,
        extras,
        latest,
    });
    out::streamed(&media_type, |mut out| async move {
        let _held: Reservation = held;
        out.text(
            boundary
                .as_ref()
                .map_or("[".into(), |boundary| format!("--{boundary}")),
        );
        let (mut done, mut sent) = (0, BTreeSet::new());
        while done < reading.wanted.len() {
            for mut found in reading.page(&call.database, done, &mut memory).await? {
                if found.is_empty() {
                    out.open_rev(
                        &call.database,
                        Err(json!({"missing": reading.wanted[done].rev})),
                        boundary.as_deref(),
                    )
                    .await?;
                }
                found.retain(|shown| !latest || sent.insert(shown.rev.clone()));
                for shown in found {
                    out.open_rev(&call.database, Ok(shown), boundary.as_deref())
                        .await?;
                }
                done += 1;
            }
        }
        out.text(boundary.map_or("]\n", |_| "--"));
        Ok(out)
    })
    .await
}

pub(super) async fn bulk(mut call: Call, body: Body) -> Result<Response> {
    call.take_params(body).await?;
    let wanted = serde_json::from_str(
        call.params
            .text("docs")
            .ok_or_else(|| Error::bad_request("Missing JSON list of 'docs'."))?,
    )?;
    let reading = Arc::new(Reading {
        id: None,
        wanted,
        extras: Extras::of(&call.params)?,
        latest: call.params.flag("latest", false)?,
    });
    let mut memory: PageMemory = call.page_memory(1);
    out::streamed(out::JSON, |mut out| async move {
        out.text(r#"{"results":["#);
        while out.rows < reading.wanted.len() {
            for found in reading.page(&call.database, out.rows, &mut memory).await? {
                let Wanted { id, rev, .. } = &reading.wanted[out.rows];
                out.row(",").await;
                out.text(format!(r#"{{"id":{},"docs":["#, json!(id)));
                if found.is_empty() {
                    let error = rev.as_deref().and_then(|rev| incoming::rev(rev).err()).unwrap_or_else(Error::missing);
                    out.text(json!({"error": {"id": id, "rev": rev.as_deref().unwrap_or("undefined"), "error": error.name, "reason": error.reason}}));
                }
                for (n, shown) in found.iter().enumerate() {
                    out.text(if n == 0 { "" } else { "," });
                    out.ok(&call.database, shown).await?;
                }
                out.text("]}");
            }
        }
        out.text("]}\n");
        Ok(out)
    }).await
}

/// `_revs_diff`, or with `is_short` its older form `_missing_revs`.
pub(super) async fn revs_diff(call: Call, body: Body, is_short: bool) -> Result<Response> {
    let parse = |text: &str| {
        let asked: BTreeMap<String, Vec<String>> = serde_json::from_str(text)?;
        asked
            .into_iter()
            .map(|(id, revs)| {
                Ok((
                    id,
                    revs.iter()
                        .map(|rev| incoming::rev(rev))
                        .collect::<Result<Vec<_>>>()?,
                ))
            })
            .collect::<Result<Vec<_>>>()
    };
    let (_share, asked) = call.parse(body, QUERY_BYTES_MAX, parse).await?;
    let read = call.database.read(move |reader| {
        // As a tree, the response would take 50 times the memory of the request.
        let mut answer = String::from(if is_short {
            r#"{"missing_revs":{"#
        } else {
            "{"
        });
        for (id, revs) in &asked {
            let (opened, mut missing, mut ancestors) = (
                Opened::by_id(reader, id)?,
                Vec::from_iter(revs),
                Vec::<&Rev>::new(),
            );
            if let Some(opened) = &opened {
                missing.retain(|rev| **rev != opened.document.winner.rev);
                if let Some(newest) = missing.iter().map(|rev| rev.generation).max() {
                    let (head, ancestry) = opened.tree()?;
                    missing.retain(|rev| !ancestry.contains(rev));
                    ancestors.extend(
                        head.leaves()
                            .map(|leaf| &leaf.rev)
                            .filter(|leaf| leaf.generation < newest)
                            .take(PAGE),
                    );
                }
            }
            if missing.is_empty() {
                continue;
            }
            if !answer.ends_with('{') {
                answer.push(',');
            }
            answer.push_str(&json!(id).to_string());
            if is_short {
                push_revs(&mut answer, ":", &missing);
                continue;
            }
            push_revs(&mut answer, r#":{"missing":"#, &missing);
            if !ancestors.is_empty() {
                push_revs(&mut answer, r#","possible_ancestors":"#, &ancestors);
            }
            answer.push('}');
        }
        answer.push_str(if is_short { "}}\n" } else { "}\n" });
        Ok(answer)
    });
    Ok(out::whole(200, out::JSON, read.await?))
}

/// Appends `label` and a JSON array.
fn push_revs(text: &mut String, label: &str, revs: &[&Rev]) {
    text.push_str(label);
    text.push('[');
    for (n, rev) in revs.iter().enumerate() {
        text.push_str(if n == 0 { "" } else { "," });
        text.push_str(&Json::from(rev.to_string()).to_string());
    }
    text.push(']');
}

impl Reading {
    /// What is found for each of the next few.
    async fn page(
        self: &Arc<Self>,
        database: &Database,
        from: usize,
        memory: &mut PageMemory,
    ) -> Result<Vec<Vec<Shown>>> {
        let reading = Arc::clone(self);
        let read = memory.read(database, move |reader| {
            let (mut page, mut bytes, mut opened) = (Vec::new(), 0, None::<Opened<'_>>);
            for wanted in reading.wanted[from..].iter().take(PAGE) {
                let id = reading.id.as_ref().unwrap_or(&wanted.id);
                if opened.as_ref().is_none_or(|last| last.document.id() != id) {
                    opened = Opened::by_id(reader, id)?;
                }
                page.push(opened.as_ref().map_or(Ok(Vec::new()), |opened| {
                    reading.show(opened, wanted, &mut bytes)
                })?);
                if bytes > PAGE_BYTES {
                    break;
                }
            }
            Ok((page, bytes))
        });
        Ok(read.await?)
    }

    fn show(
        &self,
        opened: &Opened<'_>,
        wanted: &Wanted,
        bytes: &mut usize,
    ) -> Result<Vec<Shown>, DataError> {
        let own = wanted
            .atts_since
            .as_ref()
            .map(|revs| self.extras.since(revs));
        let stored = match wanted.rev.as_deref().map(Rev::parse) {
            None => opened.tree()?.0.leaves().collect(),
            Some(None) => Vec::new(),
            Some(Some(rev)) => opened.find(&rev, self.latest)?,
        };
        let mut found = Vec::new();
        for stored in stored {
            found.extend(
                opened
                    .show(stored, own.as_ref().unwrap_or(&self.extras))?
                    .inspect(|shown| *bytes += shown.bytes()),
            );
            if *bytes > REQUEST_BYTES_MAX {
                return Err(DataError::AnswerTooLarge {
                    limit: REQUEST_BYTES_MAX,
                });
            }
        }
        Ok(found)
    }
}

impl Out {
    async fn ok(&mut self, database: &Database, shown: &Shown) -> Result<()> {
        self.text(r#"{"ok":"#);
        self.document(database, shown).await?;
        self.text('}');
        Ok(())
    }

    /// An element of a list, or with a `boundary` a part.
    async fn open_rev(
        &mut self,
        database: &Database,
        found: Result<Shown, Json>,
        boundary: Option<&str>,
    ) -> Result<()> {
        self.row(boundary.map_or(",", |_| "")).await;
        match (found, boundary) {
            (Ok(shown), None) => self.ok(database, &shown).await?,
            (Err(missing), None) => self.text(missing),
            (Err(missing), Some(_)) => self.text(format!(
                "\r\nContent-Type: application/json; error=\"true\"\r\n\r\n{missing}"
            )),
            (Ok(shown), Some(_)) if shown.has_any_data() => {
                let inner = incoming::new_id();
                self.text(format!(
                    "\r\nContent-Type: multipart/related; boundary=\"{inner}\"\r\n\r\n"
                ));
                self.related(database, &shown, &inner).await?;
            }
            (Ok(shown), Some(_)) => {
                self.text("\r\nContent-Type: application/json\r\n\r\n");
                self.without_data(&shown).await;
            }
        }
        self.text(
            boundary
                .map(|boundary| format!("\r\n--{boundary}"))
                .unwrap_or_default(),
        );
        Ok(())
    }
}
