//! Rows of the ledger as people read them.

use atoll_api::http::{Conflict, ConflictVersion, RawJson};
use atoll_core::collection::Regions;
use atoll_core::constraint::Constraint;
use atoll_core::drops::Dropped;
use atoll_core::provenance::Precedence;
use atoll_core::revisions::Stored;
use atoll_core::slot::Partner;
use atoll_core::{CollectionName, Content, Dot, Key, Path, Timestamp, Value, Version};
use atoll_store::revisions::conflicts::{self, Branches};
use atoll_store::violations::Violation;
use atoll_store::{Catalog, query};

use super::shown::Shown;
use atoll_node_data::{Row, Versions, redis_text};

pub(super) fn shown(catalog: &Catalog, row: &Row) -> Conflict {
    match row {
        Row::Versions(versions) => of_versions(catalog, versions),
        Row::Broken(violation) => of_constraint(catalog, violation),
        Row::Branches(branches) => of_branches(catalog, branches),
        Row::Dropped(collection, dropped) => of_drop(catalog, collection, dropped),
        Row::Resolved(row) => row.conflict.clone(),
    }
}

/// Like [`shown`], but the versions of a Redis key also have their text as `value`.
pub(super) fn readable(catalog: &Catalog, row: &Row) -> Conflict {
    let mut conflict = shown(catalog, row);
    if let Row::Versions(row) = row {
        add_text(
            &mut conflict,
            &row.conflict.row.at.path,
            &row.conflict.contents,
        );
    }
    conflict
}

/// `contents` has the order of the versions.
pub(super) fn add_text(conflict: &mut Conflict, path: &Path, contents: &[Option<Content>]) {
    for (version, content) in conflict.versions.iter_mut().zip(contents) {
        if let Some(Content::Value(stored)) = content
            && let Some(text) = redis_text::version_json(path, stored)
        {
            version.value = RawJson::from_string(text).ok();
        }
    }
}

pub(super) fn without_values(catalog: &Catalog, row: &Row) -> Conflict {
    let mut conflict = Conflict {
        base: None,
        ..shown(catalog, row)
    };
    for version in &mut conflict.versions {
        (version.value, version.value_base64) = (None, None);
    }
    conflict
}

fn of_drop(catalog: &Catalog, collection: &CollectionName, dropped: &Dropped) -> Conflict {
    let (regions, deleted) = (&catalog.regions, Some(&Content::Tombstone));
    Conflict {
        id: format!("{:032x}", dropped.row_id().0),
        kind: atoll_node_data::DROP.to_owned(),
        collection: collection.to_string(),
        key: String::new(),
        field: None,
        versions: vec![version(
            regions,
            dropped.dot,
            dropped.time,
            deleted,
            Some(true),
        )],
        policy: "DropWins".to_owned(),
        outcome: "dropped".to_owned(),
        detected: dropped.time.to_string(),
        resolved: Some(dropped.time.to_string()),
        seen_here: None,
        base: None,
        failure: None,
        keys: dropped.discarded.try_into().ok(),
        replaced: false,
    }
}

fn of_branches(
    catalog: &Catalog,
    Branches {
        id,
        collection,
        key,
        detected,
        leaves,
    }: &Branches,
) -> Conflict {
    let leaf = |(rank, (stored, value)): (usize, &(Stored, Value))| {
        version(
            &catalog.regions,
            stored.written.dot(),
            Timestamp(stored.time),
            Some(&Content::Value(value.clone())),
            Some(rank == 0),
        )
    };
    Conflict {
        id: format!("{:032x}", id.0),
        kind: conflicts::KIND.to_owned(),
        collection: collection.to_string(),
        key: key.as_str().to_owned(),
        field: None,
        versions: leaves.iter().enumerate().map(leaf).collect(),
        policy: "Revisions".to_owned(),
        outcome: conflicts::OUTCOME.to_owned(),
        detected: detected.to_string(),
        resolved: None,
        seen_here: None,
        base: None,
        failure: None,
        keys: None,
        replaced: false,
    }
}

fn of_constraint(catalog: &Catalog, violation: &Violation) -> Conflict {
    let Violation {
        id,
        constraint,
        collection,
        path,
        value,
        holders,
        count,
        detected,
    } = violation;
    let (policy, key) = match constraint {
        Constraint::Unique => ("Unique", holders.first().map(|(key, _)| key.as_str())),
        Constraint::Reference => ("References", value.json().as_str()),
    };
    let holder = |(key, held): &(Key, Version)| ConflictVersion {
        key: Some(key.as_str().to_owned()),
        ..version(
            &catalog.regions,
            held.dot,
            held.written(),
            Some(&held.content),
            None,
        )
    };
    Conflict {
        id: format!("{:032x}", id.0),
        kind: constraint.name().to_owned(),
        collection: collection.to_string(),
        key: key.map_or_else(|| value.to_string(), str::to_owned),
        field: Some(path.pointer()),
        versions: holders.iter().map(holder).collect(),
        policy: policy.to_owned(),
        outcome: "broken".to_owned(),
        detected: detected.to_string(),
        resolved: None,
        seen_here: None,
        base: None,
        failure: None,
        keys: Some(*count),
        replaced: false,
    }
}

fn of_versions(
    catalog: &Catalog,
    Versions {
        conflict,
        contest,
        merged,
        is_replaced,
        shared_bytes: _,
    }: &Versions,
) -> Conflict {
    let query::Conflict {
        id,
        row,
        contents,
        verdict,
        detected,
        resolved,
        seen_here_ms,
    } = conflict;
    let (policy, outcome, winner) = match merged {
        Some(Ok(Some(_))) => ("Custom", "merged", None),
        Some(Err(_)) => ("Custom", "merge-failed", verdict.winner),
        Some(Ok(None)) | None => (verdict.policy, verdict.outcome, verdict.winner),
    };
    let version = |partner: &Partner, precedence: Precedence, content: &Option<Content>| {
        let written = precedence.written.unwrap_or(partner.time);
        let wins = winner.map(|winner| winner == partner.dot);
        version(
            &catalog.regions,
            partner.dot,
            written,
            content.as_ref(),
            wins,
        )
    };
    Conflict {
        id: format!("{:032x}", id.0),
        kind: verdict.kind.to_owned(),
        collection: row.at.collection.to_string(),
        key: row.at.key.as_str().to_owned(),
        field: field(catalog, &row.at.collection, &row.at.path),
        versions: vec![
            version(&row.first, row.precedence.0, &contents[0]),
            version(&row.second, row.precedence.1, &contents[1]),
        ],
        policy: policy.to_owned(),
        outcome: outcome.to_owned(),
        detected: detected.to_string(),
        resolved: resolved.map(|time| time.to_string()),
        seen_here: Some(Timestamp::from_millis(*seen_here_ms).to_string()),
        base: contest
            .as_ref()
            .and_then(|contest| Shown::of(contest.base.as_ref()?).value),
        failure: merged.clone().and_then(Result::err),
        keys: None,
        replaced: *is_replaced,
    }
}

pub(super) fn version(
    regions: &Regions,
    dot: Dot,
    written: Timestamp,
    content: Option<&Content>,
    wins: Option<bool>,
) -> ConflictVersion {
    let shown = match content {
        Some(Content::Value(value)) => Shown::of(value),
        Some(Content::Object | Content::Tombstone) | None => Shown::default(),
    };
    ConflictVersion {
        dot: dot.to_string(),
        region: regions.shown(dot.replica),
        time: written.to_string(),
        value: shown.value,
        value_base64: shown.value_base64,
        media_type: shown.media_type,
        deleted: content == Some(&Content::Tombstone),
        wins,
        key: None,
    }
}

/// The field as people know it.
fn field(catalog: &Catalog, collection: &CollectionName, path: &Path) -> Option<String> {
    if path.is_root() {
        return None;
    }
    Some(catalog.lens(collection)?.spec.data_type.field(path))
}
