//! The table of routes: the node's router and the OpenAPI document are both checked against it.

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
const WRITE_REASONS: &[Reason] = &[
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

const SETTINGS: &[Answer] = &[ok(
    "The settings as they are now.",
    Content::Json("RegionSettings"),
)];
const JOB: &[Answer] = &[ok(
    "The job of that name; ask again until it has ended.",
    Content::Json("Job"),
)];
const WRITTEN: &[Answer] = &[ok("The write stands.", Content::Json("Receipt"))];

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
                meaning: "Several values; the policy keeps them all.",
                content: Content::Json("Siblings"),
            },
            Answer {
                status: 304,
                meaning: "Unchanged since the ETag given.",
                content: Content::Nothing,
            },
        ],
        reasons: GET_REASONS,
        ..route(KEY, "getKey", "Reads a key by the collection's policy.")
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
            "Deletes what the caller has seen.",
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
            "Traceparent",
        ],
        answers: &[ok(
            "A page of them is deleted.",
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
            "Lists keys in order, or finds them by a declared field.",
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
            meaning: "The write stands; `Location` and `key` name the new key.",
            content: Content::Json("Receipt"),
        }],
        ..write(
            Method::Post,
            "/v1/collections/{collection}/keys",
            "createKey",
            "Writes a Register or Document under a key that the store chooses.",
            Content::Any,
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        body: Content::Json("PreviewRequest"),
        answers: &[ok(
            "The keys of one stretch that would show something else.",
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
            "Tries a conflict policy, and changes nothing.",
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
        answers: &[ok("All operations stand.", Content::Json("BatchAnswer"))],
        ..write(
            Method::Post,
            "/v1/batch",
            "batch",
            "Makes several changes, all or nothing, visible all at once in every region.",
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
        ],
        answers: &[ok(
            "Changes, one a line; or server-sent events, if they are asked for.",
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
        answers: &[ok("Rows of the ledger.", Content::Json("ConflictList"))],
        reasons: LEDGER_REASONS,
        ..route(
            "/v1/conflicts",
            "listConflicts",
            "Lists conflicts, losers' values included.",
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
        answers: &[ok("What there is to decide.", Content::Json("Question"))],
        reasons: GET_REASONS,
        ..route(
            "/v1/conflicts/{id}/question",
            "getQuestion",
            "Shows all versions in a conflict's place, and their merge.",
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
            "What was written, and what was not.",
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
            "Gives one answer to a page of conflicts.",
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
            "For each collection that has conflicts.",
            Content::Json("Advice"),
        )],
        reasons: LEDGER_REASONS,
        ..route(
            "/v1/advice",
            "getAdvice",
            "Tells which declarations would have prevented the ledger's conflicts.",
        )
    },
    Route {
        matter: Matter::State,
        answered_by: AnsweredBy::Any,
        answers: &[ok("The node's view.", Content::Json("Status"))],
        ..route(
            "/v1/status",
            "status",
            "Shows region, role, vector, leader, peers and clock.",
        )
    },
    Route {
        matter: Matter::State,
        answered_by: AnsweredBy::Any,
        answers: &[ok(
            "All regions, and what is wrong, worst first.",
            Content::Json("Overview"),
        )],
        ..route(
            "/v1/overview",
            "overview",
            "Asks all regions, and says what is wrong with the store and what to do.",
        )
    },
    Route {
        matter: Matter::State,
        answers: &[ok("The links into this region.", Content::Json("LinkList"))],
        reasons: LEADER_REASONS,
        ..route(
            "/v1/links",
            "listLinks",
            "Shows each link's state, lag, queue and round trip.",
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
            "Stops pulling over one link.",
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
            "Pulls over one link again.",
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
            "Shows the region's nodes, and which of them leads.",
        )
    },
    Route {
        answered_by: AnsweredBy::Group,
        method: Method::Post,
        tag: "admin",
        body: Content::Json("NodeAddress"),
        answers: &[ok(
            "The region's nodes: the new one has a vote.",
            Content::Json("NodeList"),
        )],
        reasons: NODE_REASONS,
        ..route(
            "/v1/nodes",
            "addNode",
            "Makes a running, empty node one of the region's, or the successor of one of its name.",
        )
    },
    Route {
        answered_by: AnsweredBy::Group,
        method: Method::Delete,
        tag: "admin",
        answers: &[ok(
            "The region's nodes, without it.",
            Content::Json("NodeList"),
        )],
        reasons: NODE_REASONS,
        ..route(
            "/v1/nodes/{node}",
            "removeNode",
            "Removes a node from the region, by its name or id, also one that is gone.",
        )
    },
    Route {
        matter: Matter::State,
        answers: &[ok("The members.", Content::Json("MemberList"))],
        reasons: LEADER_REASONS,
        ..route(
            "/v1/regions",
            "listRegions",
            "Shows each member's state, vector and lag.",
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
            "Lets a region leave: no more writes, proof that all it wrote is elsewhere, retirement.",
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
            "Lets a region that was leaving stay.",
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
            "Retires a dead region, naming how many entries are lost.",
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
        answers: &[ok(
            "The topology as it is now.",
            Content::Json("TopologyStatus"),
        )],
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
            "Says what declaring a topology would do, and does nothing.",
        )
    },
    Route {
        method: Method::Put,
        tag: "admin",
        body: Content::Json("CollectionList"),
        answers: &[ok(
            "The collections as they are now.",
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
        parameters: &["keepDeclared"],
        answers: &[ok(
            "It is gone here, and goes in the other regions.",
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
            "Replaces all of the region's settings: roll-back window, retention, origins and archive.",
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
        answers: &[ok("What the archive holds.", Content::Json("BackupList"))],
        reasons: BACKUP_REASONS,
        ..route(
            "/v1/admin/backups",
            "listBackups",
            "Lists an archive's backups and the moments that it has.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        parameters: &["partial"],
        body: Content::Json("BackupRequest"),
        answers: JOB,
        reasons: BACKUP_REASONS,
        ..route("/v1/admin/backups", "createBackup", "Makes a named backup.")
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
            "Lists the restores that the leader remembers.",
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
            "Writes keys as they were at a moment, or counts them.",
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
            "Lists the slots that differed between nodes, with their copies.",
        )
    },
    Route {
        method: Method::Post,
        tag: "admin",
        body: Content::Json("ComparisonRequest"),
        answers: &[ok(
            "What was compared, and where to go on.",
            Content::Json("Comparison"),
        )],
        reasons: COMPARISON_REASONS,
        ..route(
            "/v1/admin/comparisons",
            "compare",
            "Compares a part of the store on all nodes now, and has what differs repaired.",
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
        ..route("/healthz", "health", "Says whether the process is alive.")
    },
    Route {
        matter: Matter::Probe,
        answered_by: AnsweredBy::Any,
        answers: &[
            ok("Requests are welcome.", Content::Json("Readiness")),
            Answer {
                status: 503,
                meaning: "Not now.",
                content: Content::Json("Readiness"),
            },
        ],
        ..route("/readyz", "ready", "Says whether requests are welcome.")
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
            "getAccess",
            "getIssuer",
            "getSettings",
            "listBackups",
            "listDifferences",
            "listIssuers",
            "listRestores",
            "listUsers",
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
            "restore",
            "resumeLink",
            "verifyBackups",
        ];
        assert_eq!(ids, expected);
    }
}
