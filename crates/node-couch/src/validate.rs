//! Judges revisions before they are written: by each `validate_doc_update`, and design documents by their form.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use atoll_core::revisions::{Rev, keys};
use atoll_functions::design::{self as functions, Role, Source};
use atoll_store::StoreError;
use atoll_store::revisions::Reader;

use super::Result;
use super::design::{self, Design};
use super::error::Error;
use super::incoming::Incoming;
use super::memory::Growing;
use super::shown::{Extras, Opened, PAGE, PAGE_BYTES, Shown};
use super::write::Outcome;
use atoll_node_data::Database;

const FUNCTION: &str = "validate_doc_update";

/// What a revision was made from.
enum Parent {
    /// It will not be written, whatever a function says.
    Decided(Result<Rev>),
    /// With the JSON of `oldDoc`, and the history of `newDoc`.
    Found { old: String, history: Vec<Rev> },
}

/// Notes which documents are refused.
pub(super) async fn validate(
    database: &Database,
    documents: &[Incoming],
    outcomes: &mut [Outcome],
    held: &mut Growing,
) -> Result<()> {
    for (Incoming { id, edit, .. }, outcome) in documents.iter().zip(&mut *outcomes) {
        if id.starts_with(keys::DESIGN)
            && !edit.is_replicated
            && !edit.is_deleted
            && outcome.is_none()
        {
            let design = Design::parse(&database.data, id, &edit.body.json, &mut 0)?;
            *outcome = Box::pin(design.check(database)).await.err().map(Err);
        }
    }
    // Local documents are put to no function.
    if documents.iter().all(|one| one.id.starts_with(keys::LOCAL)) {
        return Ok(());
    }
    let needs_no_validators = || {
        documents.iter().all(|one| one.id.starts_with('_'))
            && database
                .data
                .check_is_above_validators("change a validate_doc_update")
                .is_ok()
    };
    let designs = match validators(database).await {
        // A design document that exceeds this node's memory can still be replaced or deleted.
        Err(error) if error.status == 413 && needs_no_validators() => Vec::new(),
        designs => designs?,
    };
    guard(database, &designs, documents, outcomes);
    let function = |design: &Design| {
        design.function(
            Role::Validate,
            &[FUNCTION],
            &[design::user(database), json!({})],
        )
    };
    // Design documents and local ones are not put to it.
    let open = Vec::from_iter(
        (0..documents.len())
            .filter(|&n| outcomes[n].is_none() && !documents[n].id.starts_with('_')),
    );
    let with_function = designs.iter().filter(|_| !open.is_empty());
    let sources: Vec<_> = with_function.map(function).collect::<Result<_>>()?;
    if sources.is_empty() {
        return Ok(());
    }
    Box::pin(judge(database, &sources, documents, &open, outcomes, held)).await
}

/// The design documents that have the function.
pub(super) async fn validators(database: &Database) -> Result<Vec<Design>> {
    let mut designs = Design::all_with(database, FUNCTION).await?;
    designs.retain(|design| design.json[FUNCTION].is_string());
    Ok(designs)
}

/// Whoever is judged by a function does not add, change or delete one.
fn guard(
    database: &Database,
    validators: &[Design],
    documents: &[Incoming],
    outcomes: &mut [Outcome],
) {
    for (Incoming { id, edit, .. }, outcome) in documents
        .iter()
        .zip(outcomes)
        .filter(|(one, _)| one.id.starts_with(keys::DESIGN))
    {
        let has_one = || {
            let (text, mut is_found) = (String::from_utf8_lossy(&edit.body.json), false);
            let visited = super::json::members(&text, "Document", |name, _| {
                is_found |= name == FUNCTION;
                Ok(())
            });
            visited.is_ok() && is_found
        };
        if let Err(refusal) = database
            .data
            .check_is_above_validators("change a validate_doc_update")
            && (validators.iter().any(|design| design.id == *id) || has_one())
        {
            *outcome = Some(Err(Error::from(refusal).for_replicators()));
        }
        if let Err(refusal) = database
            .data
            .check_administers_databases(&database.collection, "change a design document")
        {
            *outcome = Some(Err(Error::from(refusal).for_replicators()));
        }
    }
}

async fn judge(
    database: &Database,
    sources: &[Arc<Source>],
    documents: &[Incoming],
    open: &[usize],
    outcomes: &mut [Outcome],
    held: &mut Growing,
) -> Result<()> {
    let mut open = open.iter().copied().peekable();
    while open.peek().is_some() {
        let (mut numbers, mut calls, mut bytes) = (Vec::new(), Vec::new(), 0);
        while calls.len() < PAGE
            && bytes < PAGE_BYTES
            && let Some(n) = open.next()
        {
            let Incoming { id, edit, .. } = &documents[n];
            let (own, history, is_replicated) =
                (id.clone(), edit.history.clone(), edit.is_replicated);
            match database
                .read(move |reader| Ok(parent(reader, &own, &history, is_replicated)?))
                .await?
            {
                Parent::Decided(outcome) => outcomes[n] = Some(outcome),
                Parent::Found { old, history } => {
                    let call = format!("{},{old}", Shown::proposed(id, edit, &history).text());
                    bytes += call.len();
                    numbers.push(n);
                    calls.push(call);
                }
            }
        }
        for source in sources {
            for (&n, verdict) in numbers
                .iter()
                .zip(design::run(database, source, calls.clone()).await?)
            {
                let refusal = refusal(source, verdict, documents[n].edit.is_replicated);
                if let Some(error) = refusal.as_ref().filter(|_| outcomes[n].is_none()) {
                    // The function chooses the reason, and the response has a copy of it.
                    held.add_beside_worker(2 * error.reason.len())?;
                }
                outcomes[n] = outcomes[n].take().or(refusal.map(Err));
            }
        }
    }
    Ok(())
}

/// A client's edit names a leaf. A replicated revision has the nearest ancestor that is stored here.
fn parent(
    reader: &Reader<'_>,
    id: &str,
    history: &[Rev],
    is_replicated: bool,
) -> Result<Parent, StoreError> {
    let mut found = Parent::Found {
        old: Json::Null.to_string(),
        history: history.to_vec(),
    };
    let Some(opened) = Opened::by_id(reader, id)? else {
        return Ok(found);
    };
    let (head, ancestry) = opened.tree()?;
    let conflict = Ok(Parent::Decided(Err(Error::conflict())));
    match history.first() {
        None if opened.document.winner.is_deleted => return Ok(found),
        Some(rev) if is_replicated && ancestry.contains(rev) => {
            return Ok(Parent::Decided(Ok(rev.clone())));
        }
        Some(rev) if is_replicated || head.leaves().any(|leaf| leaf.rev == *rev) => {}
        _ => return conflict,
    }
    for rev in history {
        if let Some(stored) = opened.find(rev, false)?.first()
            && let Some(shown) = opened.show(stored, &Extras::with_history())?
        {
            found = Parent::Found {
                old: shown.text(),
                history: if is_replicated {
                    history.to_vec()
                } else {
                    ancestry.history(rev).collect()
                },
            };
            break;
        }
    }
    Ok(found)
}

fn refusal(source: &Source, verdict: functions::Outcome, is_replicated: bool) -> Option<Error> {
    Some(
        match verdict.map(|text| serde_json::from_str::<Option<(u16, String)>>(&text)) {
            Ok(Ok(None)) => return None,
            Ok(Ok(Some((401, reason)))) => Error::new(401, "unauthorized", reason),
            Ok(Ok(Some((403, reason)))) => Error::new(403, "forbidden", reason),
            Ok(Ok(Some((_, reason)))) => Error::new(500, "error", reason),
            Ok(Err(unread)) => unread.into(),
            Err(why) if is_replicated => design::failed(source, &why).for_replicators(),
            Err(why) => design::failed(source, &why),
        },
    )
}
