//! The table of routes: the node's router and the OpenAPI document are both checked against it.

use super::inspection;
use super::route::{Answer, AnsweredBy, Content, Matter, Method, Route};
use crate::http::Reason;

/// Reasons that any route under `/v1` may answer with.
pub const REASONS_EVERYWHERE: &[Reason] = &[
    Reason::InvalidHeader,
    Reason::Unauthorized,
    Reason::Forbidden,
    Reason::TooManyRequests,
    Reason::MethodNotAllowed,
    Reason::Timeout,
    Reason::TooLarge,
    Reason::Internal,
    Reason::Draining,
    Reason::Overloaded,
    Reason::StorageFailed,
];

const READ_PARAMETERS: &[&str] = &[
    "siblings",
    "deleted",
    "text",
    "map",
    "array",
    "xml",
    "at",
    "versions",
    "AtollSession",
    "AtollConsistency",
    "AtollTimeout",
    "IfNoneMatchRead",
    "Traceparent",
];
const LIST_PARAMETERS: &[&str] = &[
    "deleted",
    "prefix",
    "start",
    "end",
    "limit",
    "values",
    "etags",
    "filter",
    "fields",
    "field",
    "equals",
    "from",
    "to",
    "reverse",
    "count",
    "AtollSession",
    "AtollConsistency",
    "AtollTimeout",
    "Traceparent",
];
const WRITE_PARAMETERS: &[&str] = &[
    "if",
    "AtollSession",
    "AtollContext",
    "AtollWriteConcern",
    "AtollTimeout",
    "AtollExpiresAfter",
    "IdempotencyKey",
    "IfMatch",
    "IfNoneMatch",
    "Traceparent",
];

const READ_REASONS: &[Reason] = &[
    Reason::TypeMismatch,
    Reason::IndexBuilding,
    Reason::HomeAway,
    Reason::InvalidKey,
    Reason::InvalidValue,
    Reason::InvalidToken,
    Reason::UnknownCollection,
    Reason::UnsupportedMediaType,
    Reason::SessionNotReached,
    Reason::NoLeader,
    Reason::Joining,
];
const BACKUP_REASONS: &[Reason] = &[
    Reason::InvalidValue,
    Reason::UnsupportedMediaType,
    Reason::UnknownCollection,
    Reason::TypeMismatch,
    Reason::WrongState,
    Reason::ChangeUnderWay,
    Reason::NoLeader,
    Reason::BackupUnusable,
    Reason::BackupUnreachable,
];
const COMPARISON_REASONS: &[Reason] = &[
    Reason::Joining,
    Reason::InvalidValue,
    Reason::UnsupportedMediaType,
    Reason::UnknownCollection,
    Reason::RegionTooOld,
    Reason::WrongState,
    Reason::NoLeader,
];
const CHANGES_REASONS: &[Reason] = &[
    Reason::InvalidKey,
    Reason::InvalidValue,
    Reason::InvalidToken,
    Reason::UnknownCollection,
    Reason::CursorExpired,
    Reason::UnsupportedMediaType,
    Reason::SessionNotReached,
    Reason::NoLeader,
    Reason::Joining,
];
const GET_REASONS: &[Reason] = &[
    Reason::HomeAway,
    Reason::Joining,
    Reason::InvalidKey,
    Reason::InvalidValue,
    Reason::InvalidToken,
    Reason::NotFound,
    Reason::UnknownCollection,
    Reason::SessionNotReached,
    Reason::NoLeader,
];
pub(super) const WRITE_REASONS: &[Reason] = &[
    Reason::InvalidKey,
    Reason::InvalidValue,
    Reason::InvalidToken,
    Reason::UnknownCollection,
    Reason::TypeMismatch,
    Reason::WrongState,
    Reason::PreconditionFailed,
    Reason::IdempotencyKeyReused,
    Reason::UnsupportedMediaType,
    Reason::SessionNotReached,
    Reason::ClockSkew,
    Reason::RolledBack,
    Reason::Joining,
    Reason::NoLeader,
    Reason::OutcomeUnknown,
    Reason::WriteConcernTimeout,
    Reason::DiskFull,
    Reason::NotUnique,
    Reason::MissingReference,
    Reason::StillReferenced,
    Reason::SeveralHomes,
    Reason::RangeUsedUp,
    Reason::BoundReached,
    Reason::RegionTooOld,
    Reason::HomeAway,
    Reason::NotInForce,
    Reason::IndexBuilding,
];
/// Only a delete tells that there was nothing.
const DELETE_REASONS: &[Reason] = &{
    let mut reasons = [Reason::NotFound; WRITE_REASONS.len() + 1];
    reasons.split_at_mut(1).1.copy_from_slice(WRITE_REASONS);
    reasons
};
const ADMIN_REASONS: &[Reason] = &[
    Reason::Joining,
    Reason::RegionTooOld,
    Reason::WrongState,
    Reason::InvalidValue,
    Reason::TypeMismatch,
    Reason::UnsupportedMediaType,
    Reason::NoLeader,
    Reason::OutcomeUnknown,
];
const NODE_REASONS: &[Reason] = &[
    Reason::InvalidValue,
    Reason::NotFound,
    Reason::UnsupportedMediaType,
    Reason::WrongState,
    Reason::ChangeUnderWay,
    Reason::NoLeader,
    Reason::OutcomeUnknown,
];
const LEADER_REASONS: &[Reason] = &[Reason::NoLeader];
const MEMBER_REASONS: &[Reason] = &[
    Reason::InvalidValue,
    Reason::NotFound,
    Reason::WrongState,
    Reason::ChangeUnderWay,
    Reason::CannotLeave,
    Reason::NoLeader,
    Reason::OutcomeUnknown,
];
const REMOVE_REASONS: &[Reason] = &[
    Reason::InvalidValue,
    Reason::NotFound,
    Reason::WrongState,
    Reason::CannotLeave,
    Reason::RegionAlive,
    Reason::LostNotConfirmed,
    Reason::NoLeader,
    Reason::OutcomeUnknown,
];
const TOPOLOGY_REASONS: &[Reason] = &[
    Reason::InvalidValue,
    Reason::UnsupportedMediaType,
    Reason::ChangeUnderWay,
    Reason::HubNotARegion,
    Reason::UnreachableRegion,
    Reason::UnknownRegion,
    Reason::InvalidTopology,
    Reason::OtherStore,
    Reason::ReplicaTwice,
    Reason::WrongState,
    Reason::NoLeader,
    Reason::OutcomeUnknown,
];
const LINK_REASONS: &[Reason] = &[Reason::NotFound, Reason::NoLeader, Reason::OutcomeUnknown];
const LEDGER_REASONS: &[Reason] = &[
    Reason::InvalidValue,
    Reason::InvalidToken,
    Reason::UnknownCollection,
    Reason::SessionNotReached,
    Reason::NoLeader,
];

const fn ok(meaning: &'static str, content: Content) -> Answer {
    Answer {
        status: 200,
        meaning,
        content,
    }
}

const SETTINGS: &[Answer] = &[ok("The current settings.", Content::Json("RegionSettings"))];
const JOB: &[Answer] = &[ok(
    "The job with that name. Repeat the request until the job has finished.",
    Content::Json("Job"),
)];
const WRITTEN: &[Answer] = &[ok("The write is committed.", Content::Json("Receipt"))];

/// What says nothing else is the administrators', and the leader's to answer.
const fn route(path: &'static str, id: &'static str, summary: &'static str) -> Route {
    Route {
        method: Method::Get,
        path,
        id,
        tag: "state",
        summary,
        matter: Matter::Administration,
        answered_by: AnsweredBy::Leader,
        parameters: &[],
        body: Content::Nothing,
        answers: &[],
        reasons: &[],
    }
}

const fn write(
    method: Method,
    path: &'static str,
    id: &'static str,
    summary: &'static str,
    body: Content,
) -> Route {
    Route {
        method,
        path,
        id,
        tag: "data",
        summary,
        matter: Matter::Data,
        answered_by: AnsweredBy::Write,
        parameters: WRITE_PARAMETERS,
        body,
        answers: WRITTEN,
        reasons: WRITE_REASONS,
    }
}

/// `/v1/collections/{collection}/keys/{key}`
const KEY: &str = "/v1/collections/{collection}/keys/{key}";

/// Every route that people are promised, in the order shown.
pub const ROUTES: &[Route] = &{
    let mut all = [OTHERS[0]; OTHERS.len() + super::access::ROUTES.len()];
    let (others, access) = all.split_at_mut(OTHERS.len());
    others.copy_from_slice(OTHERS);
    access.copy_from_slice(super::access::ROUTES);
    all
};

/// All but those of `/v1/access`.
const OTHERS: &[Route] = &[
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        tag: "data",
        parameters: READ_PARAMETERS,
        answers: &[
            ok("The value itself.", Content::Any),
            Answer {
                status: 300,
                meaning: "Concurrent values (siblings), which the conflict policy preserves.",
                content: Content::Json("Siblings"),
            },
            Answer {
                status: 304,
                meaning: "The key still has the given ETag.",
                content: Content::Nothing,
            },
        ],
        reasons: GET_REASONS,
        ..route(
            KEY,
            "getKey",
            "Reads a key, applying the collection's conflict policy.",
        )
    },
    write(
        Method::Put,
        KEY,
        "putKey",
        "Sets a Register or a whole Document.",
        Content::Any,
    ),
    write(
        Method::Patch,
        KEY,
        "patchKey",
        "Changes the named fields of a Document.",
        Content::MergePatch,
    ),
    Route {
        reasons: DELETE_REASONS,
        ..write(
            Method::Delete,
            KEY,
            "deleteKey",
            "Deletes the versions of a key that the caller has seen.",
            Content::Nothing,
        )
    },
    write(
        Method::Post,
        "/v1/collections/{collection}/keys/{key}/ops",
        "operateOnKey",
        "Applies typed operations to a Counter, a Set or a Map; restores or purges a Document; updates or restores a Text.",
        Content::Json("Operations"),
    ),
    Route {
        parameters: &[
            "prefix",
            "start",
            "limit",
            "AtollSession",
            "AtollWriteConcern",
            "AtollTimeout",
            "IdempotencyKey",
            "Traceparent",
        ],
        answers: &[ok(
            "One page of keys was deleted.",
            Content::Json("DeletedKeys"),
        )],
        ..write(
            Method::Delete,
            "/v1/collections/{collection}/keys",
            "deleteKeys",
            "Deletes the keys that begin with a prefix, a page at a time.",
            Content::Nothing,
        )
    },
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        tag: "data",
        parameters: LIST_PARAMETERS,
        answers: &[ok("A page, from one snapshot.", Content::Json("KeyPage"))],
        reasons: READ_REASONS,
        ..route(
            "/v1/collections/{collection}/keys",
            "listKeys",
            "Lists keys in order, or queries a secondary index.",
        )
    },
    Route {
        parameters: &[
            "AtollSession",
            "AtollWriteConcern",
            "AtollTimeout",
            "IdempotencyKey",
            "Traceparent",
        ],
        answers: &[Answer {
            status: 201,
            meaning: "The write is committed. `Location` and `key` contain the new key.",
            content: Content::Json("Receipt"),
        }],
        ..write(
            Method::Post,
            "/v1/collections/{collection}/keys",
            "createKey",
            "Creates a Register or Document with a generated key.",
            Content::Any,
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        body: Content::Json("PreviewRequest"),
        answers: &[ok(
            "The keys in the scanned range whose values would change.",
            Content::Json("PreviewPage"),
        )],
        reasons: &[
            Reason::InvalidValue,
            Reason::UnknownCollection,
            Reason::UnsupportedMediaType,
            Reason::NoLeader,
        ],
        ..route(
            "/v1/collections/{collection}/preview",
            "previewPolicy",
            "Previews a conflict policy without applying it.",
        )
    },
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        method: Method::Post,
        tag: "data",
        parameters: &[
            "AtollSession",
            "AtollConsistency",
            "AtollTimeout",
            "Traceparent",
        ],
        body: Content::Json("ReadRequest"),
        answers: &[ok(
            "The keys, from one snapshot.",
            Content::Json("ReadAnswer"),
        )],
        reasons: READ_REASONS,
        ..route(
            "/v1/read",
            "readKeys",
            "Reads several keys from one snapshot.",
        )
    },
    Route {
        // Without `if`, which each operation has for itself.
        parameters: WRITE_PARAMETERS.split_at(1).1,
        answers: &[ok(
            "All operations are committed.",
            Content::Json("BatchAnswer"),
        )],
        ..write(
            Method::Post,
            "/v1/batch",
            "batch",
            "Applies a batch of writes atomically. In each region, the writes become visible together.",
            Content::Json("BatchRequest"),
        )
    },
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        tag: "data",
        parameters: &[
            "sinceChanges",
            "collectionQuery",
            "prefix",
            "values",
            "limit",
            "follow",
            "LastEventId",
            "AtollSession",
            "AtollConsistency",
            "AtollTimeout",
            "snapshot",
            "writes",
        ],
        answers: &[ok(
            "One change per line, or server-sent events if requested.",
            Content::Lines("ChangeLine"),
        )],
        reasons: CHANGES_REASONS,
        ..route(
            "/v1/changes",
            "changes",
            "Streams every change in arrival order.",
        )
    },
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        tag: "conflicts",
        parameters: &[
            "collectionQuery",
            "kind",
            "state",
            "followConflicts",
            "conflictValues",
            "since",
            "limit",
            "AtollSession",
            "AtollConsistency",
            "AtollTimeout",
        ],
        answers: &[ok(
            "Rows of the conflict ledger.",
            Content::Json("ConflictList"),
        )],
        reasons: LEDGER_REASONS,
        ..route(
            "/v1/conflicts",
            "listConflicts",
            "Lists conflicts, including the losing values.",
        )
    },
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        tag: "conflicts",
        parameters: &["AtollSession", "AtollConsistency", "AtollTimeout"],
        answers: &[ok("The row.", Content::Json("Conflict"))],
        reasons: GET_REASONS,
        ..route("/v1/conflicts/{id}", "getConflict", "Shows one conflict.")
    },
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        tag: "conflicts",
        parameters: &["AtollSession", "AtollConsistency", "AtollTimeout"],
        answers: &[ok(
            "The versions to choose from.",
            Content::Json("Question"),
        )],
        reasons: GET_REASONS,
        ..route(
            "/v1/conflicts/{id}/question",
            "getQuestion",
            "Shows all versions of the conflicting value, and their merge.",
        )
    },
    Route {
        method: Method::Post,
        matter: Matter::Data,
        answered_by: AnsweredBy::Leader,
        tag: "conflicts",
        parameters: &["AtollSession", "AtollWriteConcern", "AtollTimeout"],
        body: Content::Json("SettleRequest"),
        answers: &[ok(
            "Which resolutions were written and which were not.",
            Content::Json("Settled"),
        )],
        reasons: &[
            Reason::InvalidValue,
            Reason::UnknownCollection,
            Reason::NoLeader,
            Reason::OutcomeUnknown,
            Reason::WriteConcernTimeout,
        ],
        ..route(
            "/v1/conflicts/settle",
            "settleConflicts",
            "Applies one resolution to a page of conflicts.",
        )
    },
    Route {
        matter: Matter::Data,
        answered_by: AnsweredBy::Consistency,
        tag: "conflicts",
        parameters: &[
            "collectionQuery",
            "since",
            "AtollSession",
            "AtollConsistency",
            "AtollTimeout",
        ],
        answers: &[ok(
            "Advice for each collection that has conflicts.",
            Content::Json("Advice"),
        )],
        reasons: LEDGER_REASONS,
        ..route(
            "/v1/advice",
            "getAdvice",
            "Suggests collection settings that would have prevented the recorded conflicts.",
        )
    },
    inspection::SEARCH_CONFLICTS,
    inspection::INSPECT_CONFLICT,
    inspection::PREVIEW_RESOLUTIONS,
    inspection::COLLECTIONS,
    inspection::KEYS,
    inspection::ELEMENTS,
    inspection::CHANGE_ELEMENT,
    inspection::COPIES,
    inspection::DIFF,
    inspection::NODES,
    inspection::REMOVALS,
    inspection::PARTITIONS,
    inspection::PARTITION,
    inspection::HEAL,
    Route {
        matter: Matter::State,
        answered_by: AnsweredBy::Any,
        answers: &[ok("The node's status.", Content::Json("Status"))],
        ..route(
            "/v1/status",
            "status",
            "Shows the node's region, role, version vector, leader, peers and clock.",
        )
    },
    Route {
        matter: Matter::State,
        answered_by: AnsweredBy::Any,
        parameters: &["waitForSlowLinks"],
        answers: &[ok(
            "All regions, and findings in order of severity.",
            Content::Json("Overview"),
        )],
        ..route(
            "/v1/overview",
            "overview",
            "Queries all regions, and reports problems with suggested fixes.",
        )
    },
    Route {
        matter: Matter::State,
        answers: &[ok("The links into this region.", Content::Json("LinkList"))],
        reasons: LEADER_REASONS,
        ..route(
            "/v1/links",
            "listLinks",
            "Shows each link's state, lag, backlog and round-trip time.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        answers: &[ok("The link, paused.", Content::Json("LinkStatus"))],
        reasons: LINK_REASONS,
        ..route(
            "/v1/links/{name}/pause",
            "pauseLink",
            "Pauses replication over a link.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        answers: &[ok(
            "The link, no longer paused.",
            Content::Json("LinkStatus"),
        )],
        reasons: LINK_REASONS,
        ..route(
            "/v1/links/{name}/resume",
            "resumeLink",
            "Resumes replication over a link.",
        )
    },
    Route {
        matter: Matter::State,
        answered_by: AnsweredBy::Group,
        answers: &[ok("The region's nodes.", Content::Json("NodeList"))],
        reasons: LEADER_REASONS,
        ..route(
            "/v1/nodes",
            "listNodes",
            "Shows the region's nodes and leader.",
        )
    },
    Route {
        answered_by: AnsweredBy::Group,
        method: Method::Post,
        tag: "admin",
        body: Content::Json("NodeAddress"),
        answers: &[ok(
            "The region's nodes, including the new voter.",
            Content::Json("NodeList"),
        )],
        reasons: NODE_REASONS,
        ..route(
            "/v1/nodes",
            "addNode",
            "Adds a running, empty node to the region, or replaces the node with the same name.",
        )
    },
    Route {
        answered_by: AnsweredBy::Group,
        method: Method::Delete,
        tag: "admin",
        answers: &[ok(
            "The region's remaining nodes.",
            Content::Json("NodeList"),
        )],
        reasons: NODE_REASONS,
        ..route(
            "/v1/nodes/{node}",
            "removeNode",
            "Removes a node from the region by name or ID, even if the node is unreachable.",
        )
    },
    Route {
        matter: Matter::State,
        answers: &[ok("The members.", Content::Json("MemberList"))],
        reasons: LEADER_REASONS,
        ..route(
            "/v1/regions",
            "listRegions",
            "Shows each member region's state, version vector and lag.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        answers: &[ok("The region, draining.", Content::Json("MemberStatus"))],
        reasons: MEMBER_REASONS,
        ..route(
            "/v1/regions/{name}/drain",
            "drainRegion",
            "Drains a region: stops writes, verifies that all its writes are replicated, and retires it.",
        )
    },
    Route {
        method: Method::Delete,
        tag: "admin",
        answers: &[ok("The region, active.", Content::Json("MemberStatus"))],
        reasons: MEMBER_REASONS,
        ..route(
            "/v1/regions/{name}/drain",
            "cancelDrain",
            "Cancels the drain of a region.",
        )
    },
    Route {
        method: Method::Delete,
        tag: "admin",
        parameters: &["force", "lost"],
        answers: &[ok("The region was removed.", Content::Json("Removed"))],
        reasons: REMOVE_REASONS,
        ..route(
            "/v1/regions/{name}",
            "removeRegion",
            "Force-removes a permanently lost region, confirming the number of lost log entries.",
        )
    },
    Route {
        matter: Matter::State,
        answers: &[ok("The topology.", Content::Json("TopologyStatus"))],
        reasons: LEADER_REASONS,
        ..route(
            "/v1/topology",
            "getTopology",
            "Shows the declared topology.",
        )
    },
    Route {
        method: Method::Put,
        tag: "admin",
        body: Content::Json("TopologyDeclaration"),
        answers: &[ok("The current topology.", Content::Json("TopologyStatus"))],
        reasons: TOPOLOGY_REASONS,
        ..route("/v1/topology", "putTopology", "Declares the topology.")
    },
    Route {
        matter: Matter::State,
        method: Method::Post,
        tag: "admin",
        body: Content::Json("TopologyDeclaration"),
        answers: &[ok("The steps.", Content::Json("TopologyPlan"))],
        reasons: TOPOLOGY_REASONS,
        ..route(
            "/v1/topology/plan",
            "planTopology",
            "Shows the steps of a topology change without applying it (dry run).",
        )
    },
    Route {
        method: Method::Put,
        tag: "admin",
        body: Content::Json("CollectionList"),
        answers: &[ok(
            "The current collections.",
            Content::Json("CollectionList"),
        )],
        reasons: ADMIN_REASONS,
        ..route(
            "/v1/admin/collections",
            "putCollections",
            "Declares the store's collections and their policies.",
        )
    },
    Route {
        tag: "admin",
        matter: Matter::Administration,
        answered_by: AnsweredBy::Leader,
        parameters: &["keepDeclared", "AtollTimeout", "IdempotencyKey"],
        answers: &[ok(
            "The collection is dropped in this region, or by cross-region consensus if it uses that. The other regions follow asynchronously.",
            Content::Json("Receipt"),
        )],
        ..write(
            Method::Delete,
            "/v1/admin/collections/{collection}",
            "dropCollection",
            "Drops a collection with all its keys, in all regions.",
            Content::Nothing,
        )
    },
    Route {
        method: Method::Put,
        tag: "admin",
        answered_by: AnsweredBy::Any,
        body: Content::Json("RegionSettings"),
        answers: SETTINGS,
        reasons: ADMIN_REASONS,
        ..route(
            "/v1/admin/settings",
            "putSettings",
            "Replaces all of the region's settings: rollback window, retention, browser origins and backup archive.",
        )
    },
    Route {
        method: Method::Patch,
        tag: "admin",
        answered_by: AnsweredBy::Any,
        body: Content::MergePatch,
        answers: SETTINGS,
        reasons: ADMIN_REASONS,
        ..route(
            "/v1/admin/settings",
            "patchSettings",
            "Changes some of the region's settings.",
        )
    },
    Route {
        method: Method::Get,
        tag: "admin",
        answered_by: AnsweredBy::Any,
        answers: SETTINGS,
        reasons: ADMIN_REASONS,
        ..route(
            "/v1/admin/settings",
            "getSettings",
            "Shows the region's settings.",
        )
    },
    Route {
        method: Method::Get,
        tag: "admin",
        parameters: &["archive"],
        answers: &[ok(
            "The contents of the archive.",
            Content::Json("BackupList"),
        )],
        reasons: BACKUP_REASONS,
        ..route(
            "/v1/admin/backups",
            "listBackups",
            "Lists an archive's backups and restorable points in time.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        parameters: &["partial"],
        body: Content::Json("BackupRequest"),
        answers: JOB,
        reasons: BACKUP_REASONS,
        ..route(
            "/v1/admin/backups",
            "createBackup",
            "Creates a named backup.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        body: Content::Json("BackupRequest"),
        answers: JOB,
        reasons: BACKUP_REASONS,
        ..route(
            "/v1/admin/backups/verify",
            "verifyBackups",
            "Reads and checks every object of an archive.",
        )
    },
    Route {
        method: Method::Get,
        tag: "admin",
        answers: &[ok("The jobs.", Content::Json("JobList"))],
        reasons: BACKUP_REASONS,
        ..route(
            "/v1/admin/restores",
            "listRestores",
            "Lists the restores known to the current leader.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        parameters: &["partial", "once"],
        body: Content::Json("RestoreRequest"),
        answers: JOB,
        reasons: BACKUP_REASONS,
        ..route(
            "/v1/admin/restores",
            "restore",
            "Restores keys to a point in time, or counts the affected keys.",
        )
    },
    Route {
        method: Method::Get,
        tag: "admin",
        answers: &[ok("The differences.", Content::Json("DifferenceList"))],
        reasons: COMPARISON_REASONS,
        ..route(
            "/v1/admin/differences",
            "listDifferences",
            "Lists the records that anti-entropy repair found to differ between nodes, with each copy.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        body: Content::Json("ComparisonRequest"),
        answers: &[ok(
            "The result, and the position from which to continue.",
            Content::Json("Comparison"),
        )],
        reasons: COMPARISON_REASONS,
        ..route(
            "/v1/admin/comparisons",
            "compare",
            "Runs anti-entropy repair now on one part of the store, across all nodes.",
        )
    },
    Route {
        matter: Matter::State,
        answered_by: AnsweredBy::Any,
        answers: &[ok("This document.", Content::AnyJson)],
        ..route("/v1/openapi.json", "openapi", "Describes HTTP v1.")
    },
    Route {
        matter: Matter::Probe,
        answered_by: AnsweredBy::Any,
        answers: &[ok("The process is alive.", Content::Json("Health"))],
        ..route("/healthz", "health", "Liveness probe.")
    },
    Route {
        matter: Matter::Probe,
        answered_by: AnsweredBy::Any,
        answers: &[
            ok(
                "The node is ready to serve requests.",
                Content::Json("Readiness"),
            ),
            Answer {
                status: 503,
                meaning: "The node is not ready.",
                content: Content::Json("Readiness"),
            },
        ],
        ..route("/readyz", "ready", "Readiness probe.")
    },
    Route {
        matter: Matter::State,
        answered_by: AnsweredBy::Any,
        answers: &[ok("The metrics.", Content::Metrics)],
        reasons: &[Reason::NotFound],
        ..route("/metrics", "metrics", "Shows metrics for Prometheus.")
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_that_changes_the_store_is_the_administrators() {
        let administration = |route: &&Route| route.matter == Matter::Administration;
        let mut ids: Vec<&str> = ROUTES.iter().filter(administration).map(|r| r.id).collect();
        ids.sort_unstable();
        let expected = [
            "addNode",
            "cancelDrain",
            "compare",
            "createBackup",
            "drainRegion",
            "dropCollection",
            "explainJwt",
            "getAccess",
            "getIssuer",
            "getSettings",
            "healRegion",
            "listBackups",
            "listDifferences",
            "listIssuers",
            "listPartitions",
            "listPendingRemovals",
            "listRestores",
            "listUsers",
            "partitionRegion",
            "patchSettings",
            "pauseLink",
            "previewPolicy",
            "putAccess",
            "putCollections",
            "putIssuer",
            "putSettings",
            "putTopology",
            "putUser",
            "removeIssuer",
            "removeNode",
            "removeRegion",
            "removeUser",
            "replaceCookieKeys",
            "restore",
            "resumeLink",
            "verifyBackups",
        ];
        assert_eq!(ids, expected);
    }
}
