//! Resolving a document with several live leaves: all but one get a delete.

use atoll_api::http::{Conflict, RawJson};
use atoll_client::Client;
use serde_json::{Value, json};

use super::{Choice, settle_with_record};
use crate::failure::Failure;
use crate::json;
use crate::transfer::leaves;

/// Such a row's kind.
pub(crate) const KIND: &str = "revisions";

/// Writes the choice, and answers with the revisions that are deleted.
pub(crate) async fn resolve(
    client: &Client,
    conflict: &Conflict,
    choice: &Choice,
) -> Result<Vec<String>, Failure> {
    let place = [
        &*conflict.collection,
        conflict.key.split(':').next().unwrap_or_default(),
    ];
    let values = Vec::from_iter(
        conflict
            .versions
            .iter()
            .filter_map(|version| version.value.as_ref()?.value().ok()),
    );
    let mut revs = Vec::from_iter(values.iter().filter_map(|value| value["_rev"].as_str()));
    let id = &values
        .first()
        .filter(|_| revs.len() == conflict.versions.len())
        .ok_or_else(|| {
            Failure::new("cannot resolve the conflict: its ledger row does not list the revisions")
        })?["_id"];
    let (mut documents, mut kept, mut new) = (Vec::new(), None, None::<&RawJson>);
    match choice {
        Choice::Delete => {}
        Choice::Version(wanted) => {
            let index = chosen(conflict, &revs, wanted)?;
            revs.remove(index);
            kept = Some(index);
        }
        Choice::Value(value) => {
            new = Some(value);
            let rev = revs.remove(0);
            let winner =
                leaves::fetch(client, place, &[json!({"id": id, "rev": rev})], false).await?;
            let stubs = winner
                .first()
                .and_then(|winner| winner.value().ok())
                .unwrap_or_default()["_attachments"]
                .take();
            documents.push(replacing(value, id, rev, &stubs)?);
        }
    }
    if Box::pin(settle_with_record(client, conflict, kept, new))
        .await?
        .is_some()
    {
        return Ok(revs.into_iter().map(str::to_owned).collect());
    }
    documents.extend(
        revs.iter()
            .map(|rev| json!({"_id": id, "_rev": rev, "_deleted": true}).to_string()),
    );
    leaves::bulk(
        client,
        place,
        format!(r#"{{"docs":[{}]}}"#, documents.join(",")),
    )
    .await?;
    Ok(revs.into_iter().map(str::to_owned).collect())
}

/// Devices often push two leaves to one region, so a revision may be named, too.
fn chosen(conflict: &Conflict, revs: &[&str], wanted: &str) -> Result<usize, Failure> {
    let is_it = |place: &usize| {
        [
            &*conflict.versions[*place].region,
            &conflict.versions[*place].dot,
            revs[*place],
        ]
        .contains(&wanted)
    };
    match Vec::from_iter((0..revs.len()).filter(is_it))[..] {
        [place] => Ok(place),
        _ => Err(Failure::usage(format!(
            "{wanted} does not identify exactly one leaf revision"
        ))
        .help(format!("pass --take with one of {}", revs.join(", ")))),
    }
}

/// A value as the child of a revision. It keeps that one's attachments, unless it names its own.
fn replacing(value: &RawJson, id: &Value, rev: &str, stubs: &Value) -> Result<String, Failure> {
    let given = json::members(value.get())
        .map_err(|_| Failure::usage("invalid --value: a document must be a JSON object"))?;
    let mut members = vec![
        (r#""_id""#, id.to_string()),
        (r#""_rev""#, json::quoted(rev)),
    ];
    members.extend(
        stubs
            .is_object()
            .then(|| (r#""_attachments""#, stubs.to_string())),
    );
    // The first `_id` and `_rev` count, and the last `_attachments`.
    members.extend(
        given
            .into_iter()
            .map(|(name, value)| (name, value.to_owned())),
    );
    Ok(json::object(members))
}
