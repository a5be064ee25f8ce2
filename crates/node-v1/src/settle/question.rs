//! What stands in the place of a ledger's row now.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;

use atoll_api::http::{Conflict, Question, RawJson, Reason};
use atoll_api::merge::{self, Json, Merged};
use atoll_core::expiry::{self, Expiry};
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::types::mixed::{Kind, names};
use atoll_core::{CollectionName, Content, Key, Path, Value, depth, types, view};
use atoll_node_data::memory::{MemoryBudget, Pool, Reservation};
use atoll_node_data::{Data, Found, Row, Versions, Wanted, redis_text};
use atoll_node_http::Refused;

use super::target::{self, SlotState, Target};
use crate::query::invalid;
use crate::{V1, conflicts, ledger_row};

/// Starts the tags of [`Scope::Recorded`]. Other tags are hexadecimal.
pub(super) const RECORDED: &str = "r";
/// A conflict with more bytes of values waits for its turn, and reserves memory.
const LARGE_BYTES: usize = 256 << 10;
/// The values are held as read and as shown.
const COPIES: usize = 2;
/// All permits of `large_conflicts`.
pub(crate) const TURNS: u32 = 2;

/// Which versions there are to choose from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Those that are stored now, as long as they disagree.
    Current,
    /// The row's own two, whatever has been written since.
    Recorded,
}

pub(super) struct Standing {
    pub(super) row: Row,
    /// With the versions that stand, if there are several.
    pub(super) shown: Conflict,
    /// Of a row of versions that still disagree.
    pub(super) contest: Option<Contest>,
    /// The size of the versions in `shown`, for a conflict between versions.
    pub(super) text_bytes: usize,
    data: Data,
    memory: Reservation,
    _turn: Option<OwnedSemaphorePermit>,
}

pub(super) struct Contest {
    /// In the order of `shown`.
    pub(super) contents: Vec<Option<Content>>,
    pub(super) scope: Scope,
    pub(super) slot: SlotState,
}

/// An intent that has seen a key, holds only while that is unchanged, and keeps its expiry. It is yet to get its action.
pub(super) fn unchanged(found: &Found<'_>, key: &Key) -> Intent {
    let stays = found
        .lens
        .spec
        .rules
        .expires_after_ms
        .map(|_| Expiry::Never);
    let is_present = types::is_present(found.lens, found.slots);
    Intent {
        precondition: Some(if is_present {
            Precondition::Matches(view::fingerprint(found.slots))
        } else {
            Precondition::Absent
        }),
        context: Some(found.vector.clone()),
        expiry: expiry::of_key(found.slots)
            .map(Expiry::At)
            .or(stays.filter(|_| is_present)),
        ..Intent::new(found.lens.spec.name.clone(), key.clone(), Action::Check)
    }
}

pub(super) async fn read_key<T: Send + 'static>(
    http: &V1,
    collection: &CollectionName,
    key: &Key,
    show: impl Fn(&Found<'_>, &Key) -> T + Send + 'static,
) -> Result<T, Refused> {
    let (mut wanted, asked) = (Wanted::default(), key.clone());
    wanted.siblings = true;
    Ok(http
        .data()
        .read(collection.clone(), key.clone(), wanted, move |found| {
            show(found, &asked)
        })
        .await?)
}

async fn read_row(http: &V1, id: &str) -> Result<Row, Refused> {
    let id =
        conflicts::id(id).ok_or_else(|| invalid("a conflict id must be 32 hexadecimal digits"))?;
    let gone = || {
        Refused::new(
            Reason::NotFound,
            "the conflict does not exist, or has already been resolved",
        )
    };
    http.data().conflict(id).await?.0.ok_or_else(gone)
}

impl Standing {
    pub(super) async fn read(http: &V1, id: &str, scope: Scope) -> Result<Standing, Refused> {
        let row = read_row(http, id).await?;
        let growth: usize = redis_path(&row).map_or(1, |_| redis_text::GROWTH_MAX);
        let mut bytes: usize = row.bytes();
        if bytes <= LARGE_BYTES {
            // A small row can be about a large object.
            let mut standing: Standing = Standing::of(http, row, scope).await?;
            bytes = standing.bytes();
            if bytes <= LARGE_BYTES {
                let current_bytes: usize = standing.measure_text();
                if standing.text_bytes + current_bytes <= COPIES * LARGE_BYTES {
                    standing.add_text();
                    return Ok(standing);
                }
            }
        } else {
            drop(row);
        }
        Box::pin(Standing::read_large(http, id, scope, growth * bytes)).await
    }

    /// Reads the conflict again in its turn, so that a waiting request holds no values.
    async fn read_large(
        http: &V1,
        id: &str,
        scope: Scope,
        expected_bytes: usize,
    ) -> Result<Standing, Refused> {
        let budget: &MemoryBudget = http.data().memory();
        // Otherwise, two conflicts of one request could deny each other the memory.
        let runs_alone: bool = COPIES * expected_bytes > budget.capacity(Pool::Clients) / 2;
        let turn = Arc::clone(&http.0.large_conflicts)
            .acquire_many_owned(if runs_alone { TURNS } else { 1 })
            .await;
        let row: Row = read_row(http, id).await?;
        let mut memory: Reservation = budget.admit_now(Pool::Clients, COPIES * row.bytes())?;
        let mut standing: Standing = Standing::of(http, row, scope).await?;
        let current_bytes: usize = standing.measure_text();
        memory.resize_or_reject(COPIES * standing.bytes() + current_bytes + standing.text_bytes)?;
        standing.add_text();
        Ok(Standing {
            memory,
            _turn: turn.ok(),
            ..standing
        })
    }

    /// Reads the current versions without a second turn, which would deadlock. This read reserves the `copies` of their text.
    pub(super) async fn reread(
        &mut self,
        http: &V1,
        id: &str,
        copies: usize,
    ) -> Result<Standing, Refused> {
        let row = read_row(http, id).await?;
        let mut standing: Standing = Standing::of(http, row, Scope::Current).await?;
        let current_bytes: usize = standing.measure_text();
        // The response has the current value of this read, which has one even if the conflict is resolved.
        let slot: Option<&SlotState> = redis_path(&self.row)
            .and(self.contest.as_ref())
            .map(|it| &it.slot);
        let shown: Option<&Value> = slot.and_then(|slot| slot.current.as_ref());
        let current_bytes: usize = current_bytes.max(shown.map_or(0, |value| value.data.len()));
        self.reserve(copies * (standing.text_bytes + current_bytes))?;
        standing.add_text();
        Ok(standing)
    }

    /// Adds to the reservation, unless `bytes` is small.
    pub(super) fn reserve(&mut self, bytes: usize) -> Result<(), Refused> {
        if bytes > COPIES * LARGE_BYTES {
            self.memory.resize_or_reject(self.memory.bytes() + bytes)?;
        }
        Ok(())
    }

    /// Without the text of Redis values.
    async fn of(http: &V1, row: Row, scope: Scope) -> Result<Standing, Refused> {
        let (mut shown, mut contest) = (ledger_row::shown(&http.node().catalog(), &row), None);
        if let Row::Versions(versions) = &row {
            contest = Box::pin(contest_of(http, versions, scope, &mut shown)).await?;
        }
        Ok(Standing {
            row,
            shown,
            contest,
            text_bytes: 0,
            data: http.data().clone(),
            memory: http.data().memory().empty(Pool::Clients),
            _turn: None,
        })
    }

    /// Sets `text_bytes`, and returns the size of the current Redis value as text.
    fn measure_text(&mut self) -> usize {
        let contest: Option<&Contest> = self.contest.as_ref();
        let contents: &[Option<Content>] = contents(&self.row, contest);
        let Some(path) = redis_path(&self.row) else {
            self.text_bytes = contents.iter().flatten().map(Content::value_bytes).sum();
            return 0;
        };
        self.data.work().run_sized(self.bytes(), || {
            self.text_bytes = redis_text::versions_bytes(path, contents);
            let current = contest.and_then(|it| it.slot.redis_value.as_deref());
            current.map_or(0, names::json_bytes)
        })
    }

    fn add_text(&mut self) {
        let Some(path) = redis_path(&self.row) else {
            return;
        };
        self.data.work().run_sized(self.bytes(), || {
            let contents: &[Option<Content>] = contents(&self.row, self.contest.as_ref());
            ledger_row::add_text(&mut self.shown, path, contents);
            if let Some(Contest { slot, .. }) = &mut self.contest
                && let Some(value) = slot.redis_value.take()
            {
                (slot.current).get_or_insert_with(|| Value::json(redis_text::json(&value)));
            }
        });
    }

    /// The size of its values. A row and its slot mostly have the same versions, so only the larger one counts.
    pub(super) fn bytes(&self) -> usize {
        let slot_bytes: usize = self.contest.as_ref().map_or(0, |it| it.slot.bytes());
        self.row.bytes().max(slot_bytes)
    }

    /// `None` when nothing is left to settle.
    pub(super) fn tag(&self) -> Option<String> {
        let is_open =
            self.contest.is_some() || matches!(self.row, Row::Broken(_) | Row::Branches(_));
        let dots = Vec::from_iter(self.shown.versions.iter().map(|version| &*version.dot));
        let (mut prefix, mut state) = ("", dots.join(" ").into_bytes());
        if let Some(Contest { scope, slot, .. }) = &self.contest {
            if *scope == Scope::Recorded {
                prefix = RECORDED;
                state.extend(
                    slot.versions
                        .iter()
                        .flat_map(|one| one.dot.to_string().into_bytes()),
                );
            }
            // An increment changes a Redis value without a new version.
            if let Some(current) = &slot.current
                && (*scope == Scope::Recorded || matches!(slot.target, Target::Redis(..)))
            {
                state.extend_from_slice(&current.data);
            }
        }
        is_open.then(|| format!("{prefix}{:032x}", twox_hash::XxHash3_128::oneshot(&state)))
    }

    /// The places of the versions, the latest last.
    pub(super) fn by_time(&self) -> Vec<usize> {
        let mut places = Vec::from_iter(0..self.shown.versions.len());
        places.sort_by_key(|at| {
            (
                &self.shown.versions[*at].time,
                &self.shown.versions[*at].dot,
            )
        });
        places
    }

    /// Where all versions are JSON, and the node has the memory to parse them.
    pub(super) fn merged(&self) -> Option<Merged> {
        self.data.work().run_sized(self.row.bytes(), || {
            let values = self
                .shown
                .versions
                .iter()
                .filter_map(|one| one.value.as_ref());
            let tree_bytes: usize = values
                .chain(self.shown.base.as_ref())
                .map(|raw| depth::tree_bytes(raw.get().as_bytes()))
                .sum();
            if tree_bytes > self.data.memory().plan().request_bytes_max() / 4 {
                return None;
            }
            self.merge_versions()
        })
    }

    fn merge_versions(&self) -> Option<Merged> {
        let json = |raw: Option<&RawJson>| {
            let json = Json::parse(raw?.get())?;
            Some(if matches!(self.row, Row::Branches(_)) {
                body_of(json)
            } else {
                json
            })
        };
        let versions = self
            .by_time()
            .into_iter()
            .map(|at| json(self.shown.versions[at].value.as_ref()));
        let versions = versions
            .collect::<Option<Vec<_>>>()
            .filter(|_| self.shown.keys.is_none())?;
        Some(merge::merge(
            json(self.shown.base.as_ref()).as_ref(),
            &versions,
        ))
    }

    pub(super) fn question(&self) -> Question {
        (self.data.work()).run_sized(self.text_bytes, || self.question_here())
    }

    fn question_here(&self) -> Question {
        let tag = self.tag();
        let Merged {
            value,
            both_changed,
        } = tag.as_ref().and_then(|_| self.merged()).unwrap_or_default();
        Question {
            suggestion: value.and_then(|value| RawJson::from_string(value.to_string()).ok()),
            both_changed: both_changed.into_iter().collect(),
            conflict: self.shown.clone(),
            tag,
        }
    }
}

/// The slot of a row that is about a Redis element.
fn redis_path(row: &Row) -> Option<&Path> {
    let Row::Versions(row) = row else {
        return None;
    };
    let path: &Path = &row.conflict.row.at.path;
    Kind::of(path).map(|_| path)
}

/// The contents of the versions that are shown.
fn contents<'a>(row: &'a Row, contest: Option<&'a Contest>) -> &'a [Option<Content>] {
    match (row, contest) {
        (_, Some(contest)) => &contest.contents,
        (Row::Versions(row), None) => &row.conflict.contents,
        (_, None) => &[],
    }
}

/// A revision without `_id`, `_rev` and their like.
pub(super) fn body_of(mut document: Json) -> Json {
    if let Json::Object(members) = &mut document {
        members.retain(|name, _| !name.starts_with('_'));
    }
    document
}

async fn contest_of(
    http: &V1,
    versions: &Versions,
    scope: Scope,
    shown: &mut Conflict,
) -> Result<Option<Contest>, Refused> {
    let (row, catalog) = (&versions.conflict.row, http.node().catalog());
    if !catalog.collections.contains_key(&row.at.collection) {
        return Ok(None);
    }
    let mut slot = target::read(http, &row.at).await?;
    if let Some(Ok(Some(merged))) = &versions.merged {
        slot.current = Some(merged.clone());
    }
    if scope == Scope::Recorded {
        let contents = versions.conflict.contents.to_vec();
        return Ok(Some(Contest {
            contents,
            scope,
            slot,
        }));
    }
    let own = [row.first.dot, row.second.dot];
    // A later conflict in the same place is not this row's.
    let is_obsolete = slot.is_hidden
        || slot
            .versions
            .iter()
            .all(|version| !own.contains(&version.dot));
    if slot.versions.len() < 2 || (shown.resolved.is_some() && is_obsolete) {
        return Ok(None);
    }
    let (of_row, mut contents) = (std::mem::take(&mut shown.versions), Vec::new());
    for version in &slot.versions {
        // The row knows which fields the writer of a Document has named.
        let at = own.iter().position(|dot| *dot == version.dot);
        let content = at
            .and_then(|at| versions.conflict.contents[at].clone())
            .unwrap_or_else(|| version.content.clone());
        let wins = at.and_then(|at| of_row[at].wins);
        let one = ledger_row::version(
            &catalog.regions,
            version.dot,
            version.written(),
            Some(&content),
            wins,
        );
        shown.versions.push(one);
        contents.push(Some(content));
    }
    Ok(Some(Contest {
        contents,
        scope,
        slot,
    }))
}
