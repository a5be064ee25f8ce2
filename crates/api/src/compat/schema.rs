//! The release that introduced each field and enum value of the documents that administrators replace with `PUT`.
//!
//! Rows of a published release never change. A new field or value gets a row with the next release;
//! `tests/it/compat.rs` compares these tables with the types.

/// The major and minor version of a release. Patch releases add no fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(u32, u32);

pub(super) const V0_1: Release = Release(0, 1);
pub(super) const V0_2: Release = Release(0, 2);
pub(super) const V0_3: Release = Release(0, 3);
const V0_4: Release = Release(0, 4);

impl Release {
    /// The release in the first `atoll/MAJOR.MINOR` product of a `User-Agent` header.
    #[must_use]
    pub fn from_user_agent(user_agent: &str) -> Option<Release> {
        let mut products = user_agent.split_whitespace();
        let version = products.find_map(|product| product.strip_prefix("atoll/"))?;
        let mut numbers = version.split('.').map(|number| number.parse().ok());
        Some(Release(numbers.next()??, numbers.next()??))
    }
}

/// A document that programs read, modify and write back as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Document {
    /// The body of `PUT /v1/admin/collections`.
    Collections,
    /// The body of `PUT /v1/admin/settings`.
    Settings,
    /// The body of `PUT /v1/topology`.
    Topology,
    /// The body of `PUT /v1/access/users/{name}`.
    User,
    /// The body of `PUT /v1/access/issuers/{name}`.
    Issuer,
}

/// A release, the path of an object, and the fields that the release added to that object. List indexes are not part of a path.
/// `field=A|B` lists enum values. A field without rows of its own, such as `claims`, is opaque.
type Row = (Release, &'static str, &'static str);

#[rustfmt::skip]
const COLLECTIONS: &[Row] = &[
    (V0_1, "", "collections"),
    (V0_1, ".collections", "name type=Register|Document|Counter|Set|Map conflicts"),
    (V0_1, ".collections.conflicts", "policy=LastWriterWins|OriginPriority|KeepSiblings origins"),
    (V0_1, ".collections.conflicts", "updateDelete=UpdateWins|DeleteWins|KeepBoth"),
    (V0_2, ".collections", "type=Revisions|Text writes fields deletes=Hard|Soft ids expiresAfter"),
    (V0_2, ".collections.conflicts", "policy=Custom merge base"),
    (V0_2, ".collections.conflicts.merge", "engine=JavaScript source otherwise=LastWriterWins|OriginPriority|KeepSiblings"),
    (V0_2, ".collections.writes", "at=Anywhere|Home home whenAway=Refuse|WriteHere"),
    (V0_2, ".collections.writes.home", "by=Key|Prefix|Field separator field regions"),
    (V0_2, ".collections.fields", "path unique references enforce"),
    (V0_2, ".collections.ids", "type=UUID|Region|Range ranges"),
    (V0_2, ".collections.ids.ranges", "region from to"),
    (V0_3, ".collections", "type=Mixed deletionPolicy=Retain|Delete deletedContent=Remove|Keep min"),
    (V0_3, ".collections.writes", "at=Majority"),
    (V0_3, ".collections.fields", "type=String|Number|Integer|Boolean required each then"),
    (V0_4, ".collections", "databaseAdmins=Writers|Administrators"),
];

#[rustfmt::skip]
const SETTINGS: &[Row] = &[
    (V0_2, "", "rollbackWindow changes maxAge catchUpRate browserOrigins backup"),
    (V0_2, ".backup", "to every keep region secret"),
    (V0_3, "", "backupPolicy"),
    (V0_3, ".backupPolicy", "anyRegion encrypted schedule"),
    (V0_4, "", "bandwidthLimit"),
];

#[rustfmt::skip]
const TOPOLOGY: &[Row] = &[
    (V0_1, "", "revision topology regions"),
    (V0_1, ".topology", "type=AllToAll|Ring|Star|Custom order hub links failoverAfter"),
    (V0_1, ".topology.links", "from to"),
    (V0_1, ".regions", "name role=Leader|ReadOnly endpoints"),
];

#[rustfmt::skip]
const USER: &[Row] = &[
    (V0_3, "", "permissions roles administration=Operate|Grant identities limits"),
    (V0_3, ".permissions", "collections keys verbs=Read|Write"),
    (V0_3, ".identities", "serviceAccount issuer claims certificate"),
    (V0_3, ".limits", "requestsPerSecond"),
];

const ISSUER: &[Row] = &[
    (V0_3, "", "url audience jwksUrl jwks ca serviceAccounts"),
    (
        V0_4,
        "",
        "audiences clientIdAsAudience subjectPrefix sharedSubjects sso",
    ),
    (V0_4, ".sso", "clientId clientSecretFile scopes"),
];

impl Document {
    /// Every field (`.a.b`) and enum value (`.a.b=Value`) with its release. A field repeats in each release that added values.
    #[must_use]
    pub fn terms(self) -> Vec<(Release, String)> {
        let rows = match self {
            Document::Collections => COLLECTIONS,
            Document::Settings => SETTINGS,
            Document::Topology => TOPOLOGY,
            Document::User => USER,
            Document::Issuer => ISSUER,
        };
        let mut terms = Vec::new();
        for (release, parent, fields) in rows {
            for field in fields.split(' ') {
                let (name, values) = field.split_once('=').unwrap_or((field, ""));
                terms.push((*release, format!("{parent}.{name}")));
                for value in values.split_terminator('|') {
                    terms.push((*release, format!("{parent}.{name}={value}")));
                }
            }
        }
        terms
    }
}

/// The field that identifies an element of the list at `path`. Other lists identify an element by its whole content.
pub(super) fn list_key(path: &str) -> Option<&'static str> {
    match path {
        ".collections" | ".regions" => Some("name"),
        ".collections.fields" => Some("path"),
        _ => None,
    }
}

/// Whether `path` only groups independent rules. Omitting such a group removes only the rules that the writer knows.
pub(super) fn groups_rules(path: &str) -> bool {
    matches!(
        path,
        ".collections.conflicts"
            | ".collections.writes"
            | ".collections.fields"
            | ".backupPolicy"
            | ".limits"
    )
}
