//! HTTP v1: what requests, answers, headers and problems look like.
//!
//! Both ends use these shapes: the node to read and answer, the client to ask. Requests refuse fields
//! they do not know, so that a misspelt one is no silent no-op; answers may grow, so readers of them
//! tolerate more. Dots are text (`<replica>:<sequence>`), times are RFC 3339 in UTC, cursors and tokens
//! are opaque.

mod admin;
mod backups;
pub(crate) mod batch;
mod changes;
mod chores;
mod conflicts;
mod consistency;
mod differences;
mod escrow;
mod expiry;
mod feed;
mod headers;
mod inspection;
mod keys;
mod level;
mod listing;
mod members;
mod nodes;
mod operations;
pub mod oversized;
mod overview;
mod problem;
mod query;
pub(crate) mod raw_json;
mod reason;
mod receipt;
mod recovery;
mod rules;
mod settings;
mod settling;
mod slow_link;
mod status;
mod text;
mod wellbeing;
mod write_concern;

pub use crate::compat::batch::{BatchOperation, BatchRequest};
pub use crate::compat::collections::CollectionList;
pub use crate::compat::listing::{KeyPage, KeyQuery};
pub use admin::{LinkList, LinkRole, LinkState, LinkStatus};
pub use backups::{
    ArchiveContents, ArchiveGap, Backup, BackupList, BackupQuery, BackupRequest, BackupStatus, Job,
    JobList, JobOptions, JobState, RestoreMode, RestoreRequest, Restored,
};
pub use batch::{BatchAnswer, BatchFault, BatchItem, BatchItems, Change};
pub use changes::{ChangeLine, ChangesQuery};
pub use chores::{ChoreStatus, StatusWithChores};
pub use conflicts::{Conflict, ConflictList, ConflictQuery, ConflictVersion};
pub use consistency::{Consistency, UnknownConsistency};
pub use differences::{
    ComparedStatus, Comparison, ComparisonRequest, Difference, DifferenceList, DifferingCopy,
};
pub use escrow::{EscrowStatus, StockStatus};
pub use expiry::{ExpiresAfter, InvalidExpiry};
pub use feed::{FeedEvent, FeedLine, FeedQuery, FeedWrite};
pub use headers::{header, media_type};
pub use inspection::{
    CollectionSummary, CollectionTable, ConflictAction, ConflictDetail, ConflictResolution,
    ConflictSearch, Element, ElementChange, ElementPage, InspectedValue, InspectionFailure,
    KeyCopies, KeyCopy, KeySummaries, KeySummary, LedgerQuery, MemoryStatus, NodeSummaries,
    NodeSummary, Partitions, PendingRemoval, PendingRemovals, PlannedResolution, RedisKey,
    ResolutionPreview, TextDiff, TextPair,
};
pub use keys::{KeyItem, KeyRef, ReadAnswer, ReadItem, ReadQuery, ReadRequest, Sibling, Siblings};
pub use level::LevelStatus;
pub use listing::{DeletedKeys, ListPage, ListQuery};
pub use members::{
    DrainProgress, DrainWait, JoinProgress, MemberList, MemberState, MemberStatus, RemovalReport,
    RemoveQuery, Removed, TopologyDeclaration, TopologyPlan, TopologyRegion, TopologyStatus,
};
pub use nodes::{NodeAddress, NodeList, NodeRole, NodeStatus, NodesChanging};
pub use operations::{Add, Increment, Operations, Remove};
pub use overview::{Explained, Finding, Overview, PendingPod, RegionOverview, fault};
pub use problem::Problem;
pub use query::{QueryItem, QueryPage};
pub use raw_json::RawJson;
pub use reason::{Reason, UnknownReason};
pub use receipt::Receipt;
pub use recovery::{RecoveryPhase, RecoveryStatus};
pub use rules::{
    ConstraintStatus, DefinitionList, FindQuery, FoundPage, MajorityStatus, PreviewItem,
    PreviewPage, PreviewRequest, RulesStatus,
};
pub use settings::{RegionSettings, RetentionStatus};
pub use settling::{Place, Question, SettleRequest, Settled, Skipped};
pub use slow_link::SlowLink;
pub use status::{
    ClockState, ClockStatus, CollectionStatus, Connectivity, ConnectivityState, Convergence,
    Health, PeerStatus, Progress, Readiness, Status, TlsStatus,
};
pub use text::{RootKind, TextQuery, TextVersion, TextVersions};
pub use wellbeing::{ConflictRate, DiskStatus, LogStatus, Recent, WritesStopped};
pub use write_concern::{InvalidTimeout, InvalidWriteConcern, RequestTimeout, WriteConcern};

/// Longest key in bytes, percent-encoding undone.
pub const KEY_BYTES_MAX: usize = 1024;
/// Longest value in bytes, unless configured otherwise.
pub const VALUE_BYTES_MAX: usize = 1 << 20;
/// Longest request in bytes, unless configured otherwise.
pub const REQUEST_BYTES_MAX: usize = 16 << 20;
/// The longest string, field or member of a Mixed key.
pub const MIXED_VALUE_BYTES_MAX: usize = atoll_core::types::mixed::VALUE_BYTES_MAX;

/// How the keys and values of a Mixed collection spell bytes that are no UTF-8.
pub use atoll_core::types::mixed::names as mixed_names;
/// Items of a list when no `limit` is given.
pub const LIMIT_DEFAULT: usize = 100;
/// Most items of a list that may be asked for.
pub const LIMIT_MAX: usize = 10_000;

/// Region name (`eu`, in its second life `eu~2`) → highest sequence.
pub type Vector = std::collections::BTreeMap<String, u64>;
