//! Routes and schemas of `/v1/inspect` and of simulated partitions.

use super::reference as of;
use super::route::{Answer, AnsweredBy, Content, Matter, Method, Route};
use super::routes::WRITE_REASONS;
use super::schema::{Shape, any, flag, integer, list, number, text, time};
use crate::http::Reason;

const fn ok(schema: &'static str) -> Answer {
    Answer {
        status: 200,
        meaning: "The result.",
        content: Content::Json(schema),
    }
}

const fn read(path: &'static str, id: &'static str, summary: &'static str) -> Route {
    Route {
        method: Method::Get,
        path,
        id,
        tag: "inspect",
        summary,
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        parameters: &[],
        body: Content::Nothing,
        answers: &[],
        reasons: &[
            Reason::InvalidKey,
            Reason::InvalidValue,
            Reason::InvalidToken,
            Reason::NotFound,
            Reason::UnknownCollection,
            Reason::TypeMismatch,
            Reason::UnsupportedMediaType,
            Reason::IndexBuilding,
            Reason::SessionNotReached,
            Reason::NoLeader,
            Reason::Joining,
        ],
    }
}

pub(super) const SEARCH_CONFLICTS: Route = Route {
    parameters: &[
        "collectionQuery",
        "kind",
        "state",
        "keyQuery",
        "search",
        "detectedFrom",
        "detectedTo",
        "ledgerOrder",
        "since",
        "limit",
        "values",
        "AtollSession",
        "AtollConsistency",
        "AtollTimeout",
    ],
    answers: &[ok("ConflictSearch")],
    ..read(
        "/v1/inspect/conflicts",
        "searchConflicts",
        "Searches the conflict ledger, newest first.",
    )
};

pub(super) const INSPECT_CONFLICT: Route = Route {
    answered_by: AnsweredBy::Leader,
    parameters: &["AtollSession", "AtollTimeout"],
    answers: &[ok("ConflictDetail")],
    ..read(
        "/v1/inspect/conflicts/{id}",
        "inspectConflict",
        "Shows a conflict with its resolution, and the actions that the caller can take.",
    )
};

pub(super) const PREVIEW_RESOLUTIONS: Route = Route {
    parameters: &[
        "collectionQuery",
        "kind",
        "state",
        "keyQuery",
        "search",
        "detectedFrom",
        "detectedTo",
        "ledgerOrder",
        "since",
        "limit",
        "conflictField",
        "conflictIds",
        "take",
        "previewDelete",
        "AtollSession",
        "AtollConsistency",
        "AtollTimeout",
    ],
    answers: &[ok("ResolutionPreview")],
    ..read(
        "/v1/inspect/resolutions",
        "previewResolutions",
        "Shows what one resolution would do to a page of conflicts, including those that a policy decided.",
    )
};

pub(super) const COLLECTIONS: Route = Route {
    parameters: &[
        "collectionQuery",
        "AtollSession",
        "AtollConsistency",
        "AtollTimeout",
    ],
    answers: &[ok("CollectionTable")],
    ..read(
        "/v1/inspect/collections",
        "inspectCollections",
        "Lists collections with their settings, estimated sizes and open conflicts.",
    )
};

pub(super) const KEYS: Route = Route {
    method: Method::Post,
    body: Content::Json("ReadRequest"),
    parameters: &["AtollSession", "AtollConsistency", "AtollTimeout"],
    answers: &[ok("KeySummaries")],
    ..read(
        "/v1/inspect/keys",
        "inspectKeys",
        "Shows the type and length of Redis keys, and which CouchDB documents have conflicts.",
    )
};

pub(super) const ELEMENTS: Route = Route {
    parameters: &[
        "collectionQuery",
        "keyQuery",
        "start",
        "limit",
        "AtollSession",
        "AtollConsistency",
        "AtollTimeout",
    ],
    answers: &[ok("ElementPage")],
    ..read(
        "/v1/inspect/elements",
        "listElements",
        "Lists a page of the elements of a Redis key.",
    )
};

pub(super) const CHANGE_ELEMENT: Route = Route {
    method: Method::Post,
    answered_by: AnsweredBy::Leader,
    body: Content::Json("ElementChange"),
    reasons: WRITE_REASONS,
    parameters: &["AtollSession", "AtollWriteConcern", "AtollTimeout"],
    answers: &[ok("Receipt")],
    ..read(
        "/v1/inspect/elements",
        "changeElement",
        "Sets or removes one element of a Redis key.",
    )
};

pub(super) const COPIES: Route = Route {
    answered_by: AnsweredBy::Leader,
    parameters: &["collectionQuery", "keyQuery"],
    answers: &[ok("KeyCopies")],
    ..read(
        "/v1/inspect/copies",
        "inspectCopies",
        "Reads one key in every region.",
    )
};

pub(super) const DIFF: Route = Route {
    method: Method::Post,
    answered_by: AnsweredBy::Any,
    body: Content::Json("TextPair"),
    answers: &[ok("TextDiff")],
    ..read(
        "/v1/inspect/diff",
        "diffTexts",
        "Compares two texts by word.",
    )
};

pub(super) const NODES: Route = Route {
    matter: Matter::State,
    answered_by: AnsweredBy::Any,
    parameters: &["regionQuery"],
    answers: &[ok("NodeSummaries")],
    ..read(
        "/v1/inspect/nodes",
        "inspectNodes",
        "Shows the version, disk and memory of a region's nodes.",
    )
};

pub(super) const REMOVALS: Route = Route {
    matter: Matter::Administration,
    answered_by: AnsweredBy::Leader,
    parameters: &["limit"],
    answers: &[ok("PendingRemovals")],
    ..read(
        "/v1/inspect/removals",
        "listPendingRemovals",
        "Lists the removals of users, tokens and issuers that some region has not confirmed.",
    )
};

pub(super) const PARTITIONS: Route = Route {
    tag: "admin",
    matter: Matter::Administration,
    answered_by: AnsweredBy::Leader,
    answers: &[ok("Partitions")],
    reasons: &[Reason::NotFound, Reason::NoLeader],
    ..read(
        "/v1/admin/partitions",
        "listPartitions",
        "Lists the simulated partitions that this region takes part in.",
    )
};

pub(super) const PARTITION: Route = Route {
    method: Method::Put,
    path: "/v1/admin/partitions/{name}",
    id: "partitionRegion",
    summary: "Pauses this region's incoming links from or to a region.",
    ..PARTITIONS
};

pub(super) const HEAL: Route = Route {
    method: Method::Delete,
    id: "healRegion",
    summary: "Resumes the links that no other simulated partition needs.",
    ..PARTITION
};

pub(super) fn all() -> Vec<Shape> {
    vec![
        (
            "ConflictSearch",
            vec![("conflicts", list(&of("Conflict"))), ("restricted", flag())],
            vec![("next", text())],
        ),
        (
            "ConflictDetail",
            vec![
                ("question", of("Question")),
                ("actions", list(&of("ConflictAction"))),
            ],
            vec![
                ("replaceTag", text()),
                ("current", of("InspectedValue")),
                ("resolution", of("ConflictResolution")),
            ],
        ),
        (
            "ConflictAction",
            vec![("action", text())],
            vec![("take", text()), ("rejection", of("InspectionFailure"))],
        ),
        (
            "ConflictResolution",
            vec![("by", text()), ("time", time())],
            vec![
                ("region", text()),
                ("user", text()),
                ("result", of("InspectedValue")),
            ],
        ),
        (
            "InspectedValue",
            vec![("deleted", flag())],
            vec![
                ("value", any()),
                ("valueBase64", text()),
                ("mediaType", text()),
            ],
        ),
        (
            "InspectionFailure",
            vec![("reason", text()), ("detail", text())],
            vec![],
        ),
        (
            "ResolutionPreview",
            vec![
                ("items", list(&of("PlannedResolution"))),
                ("skipped", list(&super::settling::skipped())),
                ("superseded", integer()),
                ("restricted", flag()),
            ],
            vec![("next", text())],
        ),
        (
            "PlannedResolution",
            vec![
                ("place", of("Place")),
                ("current", text()),
                ("result", text()),
            ],
            vec![],
        ),
        (
            "CollectionTable",
            vec![
                ("collections", list(&of("CollectionSummary"))),
                ("restricted", flag()),
            ],
            vec![],
        ),
        (
            "CollectionSummary",
            vec![
                ("name", text()),
                ("type", text()),
                ("writes", text()),
                ("homes", list(&text())),
                ("indexes", list(&text())),
                ("referencedBy", list(&text())),
                ("counting", flag()),
            ],
            vec![
                ("policy", text()),
                ("keys", integer()),
                ("bytes", integer()),
                ("countedSecondsAgo", integer()),
                ("openConflicts", integer()),
                ("failure", of("InspectionFailure")),
            ],
        ),
        (
            "KeySummaries",
            vec![("items", list(&of("KeySummary")))],
            vec![],
        ),
        (
            "KeySummary",
            vec![("key", text())],
            vec![("conflict", text()), ("redis", of("RedisKey"))],
        ),
        (
            "RedisKey",
            vec![("type", text()), ("length", integer()), ("tag", text())],
            vec![("expiresAt", time())],
        ),
        (
            "ElementPage",
            vec![
                ("redis", of("RedisKey")),
                ("elements", list(&of("Element"))),
            ],
            vec![("next", text())],
        ),
        (
            "Element",
            vec![("truncated", flag())],
            vec![("name", text()), ("value", text())],
        ),
        (
            "ElementChange",
            vec![
                ("collection", text()),
                ("key", text()),
                ("type", text()),
                ("tag", text()),
            ],
            vec![("name", text()), ("value", text()), ("delete", flag())],
        ),
        (
            "TextPair",
            vec![("before", text()), ("after", text())],
            vec![],
        ),
        (
            "TextDiff",
            vec![("passages", list(&of("TextPair")))],
            vec![],
        ),
        ("KeyCopies", vec![("regions", list(&of("KeyCopy")))], vec![]),
        (
            "KeyCopy",
            vec![("region", text())],
            vec![
                ("item", of("ReadItem")),
                ("summary", of("KeySummary")),
                ("failure", of("InspectionFailure")),
            ],
        ),
        (
            "NodeSummaries",
            vec![("nodes", list(&of("NodeSummary")))],
            vec![],
        ),
        (
            "NodeSummary",
            vec![("name", text()), ("version", text())],
            vec![
                ("leads", flag()),
                ("uptimeSeconds", number()),
                ("disk", of("DiskStatus")),
                ("memory", of("MemoryStatus")),
            ],
        ),
        (
            "MemoryStatus",
            vec![("budgetBytes", integer())],
            vec![("residentBytes", integer()), ("limitBytes", integer())],
        ),
        (
            "PendingRemovals",
            vec![
                ("removals", list(&of("PendingRemoval"))),
                ("total", integer()),
            ],
            vec![],
        ),
        (
            "PendingRemoval",
            vec![
                ("kind", text()),
                ("name", text()),
                ("time", time()),
                ("notYet", list(&text())),
            ],
            vec![],
        ),
        ("Partitions", vec![("regions", list(&text()))], vec![]),
    ]
}
