//! Manifests (`atoll.dev/v1alpha1`): GeoStore and Collection, as written and as declared.
//!
//! Two shapes of one thing. *Specs* ([`GeoStoreSpec`], [`CollectionSpec`]) are what people write: every
//! field optional that has a default, tolerant of fields that a newer version added. *Declarations*
//! ([`StoreManifest`]) are what [`parse()`] makes of them: checked, defaults filled in, impossible to get
//! wrong afterwards. The order of work in `parse`:
//!
//! text → documents → specs (`decode`: every unknown field, wrong type and bad value at once) →
//! declarations (`regions`, `topology`, `collections`: what only makes sense together)

mod access;
mod archive_restore;
mod archive_url;
mod backup;
mod byte_size;
mod collection;
mod collection_rules;
mod collections;
#[cfg(feature = "k8s")]
pub mod conditions;
#[cfg(feature = "k8s")]
mod crds;
mod declare_rules;
mod declared;
mod decode;
mod definition;
mod endpoint;
mod error;
mod field;
mod geostore;
mod in_core;
#[cfg(feature = "k8s")]
mod jobs;
#[cfg(all(test, feature = "k8s"))]
#[allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
mod kstatus;
mod moment;
mod names;
mod node;
mod node_error;
mod object;
mod origin;
mod parse;
mod redis;
mod regions;
#[cfg(feature = "k8s")]
mod replication_link;
#[cfg(feature = "k8s")]
mod rules;
mod schedule;
#[cfg(feature = "k8s")]
mod schema;
mod share;
#[cfg(feature = "k8s")]
mod status;
mod template;
pub(crate) mod text;
mod time_span;
mod tls;
mod topology;
mod users;

pub use crate::compat::collections::{CollectionSettings, FieldSpec};
pub use access::{
    AccessSpec, DeclaredUser, IssuerSpec, SsoSpec, StoreUserSpec, Tenant, TokenSecretRef,
    UserFault, UserPlace, UserStoreRef,
};
#[cfg(feature = "k8s")]
pub use access::{StoreUser, StoreUserStatus};
pub use archive_restore::ArchiveRestore;
pub use archive_url::{ArchiveService, ArchiveUrl, InvalidArchiveUrl};
pub use backup::{BackupPolicy, BackupSettings, BackupSpec, RestoreFromSpec, WhenEmpty};
pub use byte_size::{ByteSize, InvalidByteSize};
#[cfg(feature = "k8s")]
pub use collection::Collection;
pub use collection::{
    CollectionDeletionPolicy, CollectionSpec, ConflictsSpec, DataType, DatabaseAdmins,
    DeletedContent, Policy, StoreRef, UpdateDelete,
};
pub use collection_rules::{
    Deletes, HomeBy, HomeSpec, IdKind, IdsSpec, MergeEngine, MergeSpec, PolicyKind, RangeSpec,
    ResolutionSpec, WhenAway, WritesAt, WritesSpec,
};
pub use collections::declare_collections;
#[cfg(feature = "k8s")]
pub use crds::crds;
pub use declare_rules::Names;
pub use declared::{
    ConflictRetention, DeclaredCollection, DeclaredConflicts, DeclaredPolicy, DeclaredRegion,
    LogRetention, Objectives, StoreManifest, Topology,
};
pub use decode::DecodeFault;
pub(crate) use decode::strictly;
pub use definition::CollectionDefinition;
pub use endpoint::{Endpoint, InvalidEndpoint};
pub use error::{Fault, ManifestError, Place};
pub use field::{FieldDefinition, FieldType};
#[cfg(feature = "k8s")]
pub use geostore::GeoStore;
pub use geostore::{
    ConflictRetentionSpec, DeletionPolicy, GeoStoreSpec, InvalidReplicas, LinkSpec, Location,
    ObjectivesSpec, OtlpSpec, RegionSpec, Replicas, RetentionSpec, Role, TelemetrySpec,
    TopologyKind, TopologySpec, UpdateStrategySpec,
};
#[cfg(feature = "k8s")]
pub use jobs::{JobStatus, StoreBackup, StoreBackupSpec, StoreRestore, StoreRestoreSpec};
pub use moment::{InvalidMoment, Moment};
pub use names::{BackupName, CollectionName, InvalidName, RegionName, StoreName};
pub use origin::{InvalidOrigin, Origin};
pub use parse::{declare_store, parse, parse_stores};
pub use redis::RedisSpec;
#[cfg(feature = "k8s")]
pub use replication_link::{ReplicationLink, ReplicationLinkSpec};
pub use schedule::{InvalidSchedule, Schedule};
pub use share::{InvalidShare, Share};
#[cfg(feature = "k8s")]
pub use status::{
    CollectionStatus, GeoStoreStatus, RegionState, RegionStatus, ReplicationLinkStatus,
};
pub use template::{
    LogFormat, LogTemplate, NodeTemplate, RocksdbTemplate, ServiceTemplate, ServiceType,
    StorageTemplate,
};
pub use time_span::{InvalidTimeSpan, TimeSpan};
pub use tls::{ClientTls, SecretRef, TlsMode, TlsSpec};
pub use topology::{MissingField, TopologyFault};

/// The API group and version of every Atoll document.
pub const API_VERSION: &str = "atoll.dev/v1alpha1";
/// Most regions of one store.
pub const REGIONS_MAX: usize = 16;
