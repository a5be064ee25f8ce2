//! Describes a constraint violation or revision conflict for the write that makes its row disappear.

use atoll_api::merge::Json;
use atoll_core::Value;
use atoll_core::resolver::ResolvedConflict;
use atoll_node_data::{Resolved, Row};
use atoll_node_http::Refused;

use super::detail::inspected;
use super::question::{Standing, body_of};
use super::writes::{Choice, Chosen, choose, json_of};

/// `None` for the rows that stay in the ledger.
pub(super) fn describe(standing: &Standing, chosen: &Chosen) -> Option<ResolvedConflict> {
    let versions = &standing.shown.versions;
    let value_at = |at: usize| {
        let mut result = inspected(None);
        (result.deleted, result.value) =
            (false, versions.get(at).and_then(|one| one.value.clone()));
        result
    };
    let (outcome, result) = match (&standing.row, chosen) {
        (Row::Versions(_) | Row::Dropped(..) | Row::Resolved(_), _) => return None,
        (_, Chosen::Nothing) => ("deleted", inspected(None)),
        (_, Chosen::Version(at)) => ("version-kept", value_at(*at)),
        (Row::Branches(_), Chosen::Value(value)) => ("replaced", inspected(Some(value))),
        // The readers of this row may lack permission for the new Document, so the result is only the reference.
        (Row::Broken(_), Chosen::Value(_)) => ("target-created", value_at(0)),
    };
    let mut conflict = standing.shown.clone();
    outcome.clone_into(&mut conflict.outcome);
    for (at, version) in conflict.versions.iter_mut().enumerate() {
        version.wins = match chosen {
            Chosen::Version(kept) => Some(at == *kept),
            Chosen::Value(_) if matches!(standing.row, Row::Broken(_)) => None,
            Chosen::Value(_) | Chosen::Nothing => Some(false),
        };
    }
    Resolved::describe(&standing.row, conflict, result)
}

/// What a choice stores. As in the versions of a row, a revision is described without its attachments.
pub(super) fn stored(standing: &Standing, choice: &Choice) -> Result<Chosen, Refused> {
    let document = match (&standing.row, choose(standing, choice)?) {
        (Row::Branches(_), Chosen::Value(value)) => json_of(&value)?,
        (_, chosen) => return Ok(chosen),
    };
    if let (Choice::Document(_), Json::Object(members)) = (choice, &document)
        && members.get("_deleted") == Some(&Json::Word("true".to_owned()))
    {
        return Ok(Chosen::Nothing);
    }
    Ok(Chosen::Value(Value::json(body_of(document).to_string())))
}
