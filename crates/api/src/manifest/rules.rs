//! What the API server refuses beyond types: the rules, each with what to do about it.
//!
//! `parse` refuses the same and more for everybody, with names; a rule is there so that `kubectl apply` says
//! it at once. Lists and strings that a rule walks have limits, or the API server refuses the rule itself for
//! its cost.

use serde_json::{Value, json};

/// One rule, and where it stands.
pub(crate) struct Rule {
    /// The kind of object.
    pub(crate) kind: &'static str,
    /// Fields from the root, `[]` for a list's items; empty for the object as a whole.
    pub(crate) path: &'static str,
    /// In CEL.
    pub(crate) rule: &'static str,
    /// What to do.
    pub(crate) message: &'static str,
}

/// A size can be taken back while volumes have not reached it.
macro_rules! or_has_not_grown {
    ($rule:literal) => {
        concat!(
            $rule,
            " || (has(oldSelf.status) && has(oldSelf.status.conditions) && \
             oldSelf.status.conditions.exists(c, c.reason == 'CannotGrow' || c.reason == 'VolumesGrowing'))"
        )
    };
}

/// All rules.
pub(crate) const RULES: &[Rule] = &[
    Rule {
        kind: "GeoStore",
        path: "",
        rule: "self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",
        message: "invalid store name: use at most 40 lower-case letters, digits and '-', starting with a letter, such as shop",
    },
    Rule {
        kind: "GeoStore",
        path: "",
        rule: "self.spec.regions.all(r, self.metadata.name.size() + r.name.size() <= 45)",
        message: "the store name and a region name together exceed 45 characters, which is too long for generated resource names: shorten one",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.regions.exists(r, !has(r.role) || r.role == 'Leader')",
        message: "every region is ReadOnly, so the store cannot accept writes: give one region the role Leader",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Ring' || !has(self.topology.order) || self.topology.order.all(o, self.regions.exists(r, r.name == o))",
        message: "topology.order contains an unknown region: use only names from spec.regions",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Ring' || !has(self.topology.order) || self.regions.all(r, self.topology.order.exists(o, o == r.name))",
        message: "topology.order omits a region: list every region once, or remove order",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Star' || !has(self.topology.hub) || self.regions.exists(r, r.name == self.topology.hub)",
        message: "topology.hub is not in regions: use the name of a declared region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Custom' || !has(self.topology.links) || self.topology.links.all(l, self.regions.exists(r, r.name == l.from) && self.regions.exists(r, r.name == l.to))",
        message: "topology.links contains an unknown region: use only names from spec.regions",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Ring' || self.regions.filter(r, !has(r.role) || r.role == 'Leader').size() >= 3",
        message: "a Ring needs at least 3 regions with role Leader: add regions, or use AllToAll",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Custom' || has(self.topology.links) || self.regions.size() == 1",
        message: "a Custom topology requires links: add topology.links, such as [{from: eu, to: us}, {from: us, to: eu}]",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Custom' || !has(self.topology.links) || self.regions.size() == 1 || self.regions.all(r, self.topology.links.exists(l, l.from == r.name) && self.topology.links.exists(l, l.to == r.name))",
        message: "topology.links leaves a region disconnected: give every region an incoming and an outgoing link",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "!has(self.updateStrategy) || !has(self.updateStrategy.canary) || self.regions.exists(r, r.name == self.updateStrategy.canary)",
        message: "updateStrategy.canary is not in regions: use the name of a declared region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "(has(self.storeId) ? self.storeId : '') == (has(oldSelf.storeId) ? oldSelf.storeId : '')",
        message: "storeId is immutable: revert the change, or create a new store",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "(has(self.tls) && has(self.tls.mode) ? self.tls.mode : 'Mutual') == (has(oldSelf.tls) && has(oldSelf.tls.mode) ? oldSelf.tls.mode : 'Mutual')",
        message: "tls.mode is immutable, because nodes with and without TLS cannot communicate: revert the change, or create a new store and copy the data with atoll export and atoll import",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.regions.all(r, !has(r.location) || !has(r.location.endpoint) || r.location.endpoint.startsWith('https:') == ((has(self.tls) && has(self.tls.mode) ? self.tls.mode : 'Mutual') == 'Mutual'))",
        message: ENDPOINTS_FIT_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.regions.all(r, !has(r.location) || !has(r.location.endpoints) || r.location.endpoints.all(e, e.startsWith('https:') == ((has(self.tls) && has(self.tls.mode) ? self.tls.mode : 'Mutual') == 'Mutual')))",
        message: ENDPOINTS_FIT_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "spec.tls",
        rule: "!has(self.mode) || self.mode != 'Plain' || !(has(self.clients) && self.clients == 'Tls' || has(self.clientCaSecretRef) || has(self.caSecretRef) || has(self.trustedCaSecretRefs) || has(self.caRevision) || has(self.certificateLifetime))",
        message: "tls.mode Plain uses no certificates: remove the other tls fields, or remove mode",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.tls",
        rule: "!has(self.clientCaSecretRef) || !has(self.clients) || self.clients == 'Tls'",
        message: "plain HTTP clients cannot present a certificate: remove clientCaSecretRef or clients",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.tls",
        rule: "!has(self.caSecretRef) || !has(self.caRevision)",
        message: "caRevision only rotates a CA that the operator generated: remove caRevision, and put your new CA in the Secret",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.tls",
        rule: "!has(self.certificateLifetime) || self.certificateLifetime.matches('[1-9]0*d') || !self.certificateLifetime.matches('d') && duration(self.certificateLifetime) >= duration('1h')",
        message: "certificateLifetime is too short for renewal: use at least 1h",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.topology",
        rule: "self.type != 'Star' || has(self.hub)",
        message: "a Star needs a hub: set hub to the name of a region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.topology",
        rule: "!has(self.failoverAfter) || self.failoverAfter.matches('[1-9]0*d') || !self.failoverAfter.matches('d') && duration(self.failoverAfter) >= duration('1s')",
        message: "failoverAfter below 1s would treat slow links as failed: use 1s or more, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.topology",
        rule: "self.type != 'Custom' || !has(self.links) || self.links.all(l, l.from != l.to)",
        message: "a region is linked to itself: remove the link",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.regions[]",
        rule: "!has(oldSelf.location) || (has(self.location) && self.location.cluster == oldSelf.location.cluster)",
        message: "a region cannot move to another cluster: add a new region there, and remove this region after the new one has converged",
    },
    Rule {
        kind: "GeoStore",
        path: "",
        rule: or_has_not_grown!(
            "self.spec.regions.all(r, !has(r.template) || !has(r.template.storage) || oldSelf.spec.regions.all(o, o.name != r.name || \
             !has(o.template) || !has(o.template.storage) || !has(o.template.storage.size) || (has(r.template.storage.size) && \
             quantity(r.template.storage.size).compareTo(quantity(o.template.storage.size)) >= 0)))"
        ),
        message: STORAGE_GROWS_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "",
        rule: or_has_not_grown!(
            "!has(self.spec.template) || !has(self.spec.template.storage) || !has(oldSelf.spec.template) || \
             !has(oldSelf.spec.template.storage) || !has(oldSelf.spec.template.storage.size) || (has(self.spec.template.storage.size) && \
             quantity(self.spec.template.storage.size).compareTo(quantity(oldSelf.spec.template.storage.size)) >= 0)"
        ),
        message: STORAGE_GROWS_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "spec.regions[].template.storage",
        rule: CLASS_STAYS,
        message: CLASS_STAYS_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "spec.template.storage",
        rule: CLASS_STAYS,
        message: CLASS_STAYS_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "spec.regions[].template.podLabels",
        rule: LABELS_ARE_OURS,
        message: LABELS_ARE_OURS_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "spec.template.podLabels",
        rule: LABELS_ARE_OURS,
        message: LABELS_ARE_OURS_MESSAGE,
    },
    Rule {
        kind: "GeoStore",
        path: "spec.objectives",
        rule: "!has(self.maxLag) || !self.maxLag.matches('^(0+(d|h|m|s|ms))+$')",
        message: "maxLag must be greater than zero: use a value such as 2s, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.objectives",
        rule: "!has(self.maxClockSkew) || !self.maxClockSkew.matches('^(0+(d|h|m|s|ms))+$')",
        message: "maxClockSkew must be greater than zero: use a value such as 500ms, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.maxAge) || !self.maxAge.matches('^(0+(d|h|m|s|ms))+$')",
        message: "maxAge must be greater than zero: use a value such as 72h, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.maxSize) || !self.maxSize.matches('^0+([.]0+)?[A-Za-z]*$')",
        message: "maxSize must be greater than zero: use a value such as 8Gi, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.objectives",
        rule: "!has(self.catchUpRate) || !self.catchUpRate.matches('^0+([.]0+)?[A-Za-z]*$')",
        message: "catchUpRate must be greater than zero: use a value such as 50Mi, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.objectives",
        rule: "!has(self.bandwidthLimit) || !self.bandwidthLimit.matches('^0+([.]0+)?[A-Za-z]*$')",
        message: "bandwidthLimit must be greater than zero: use a value such as 10Mi, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.changes) || !self.changes.matches('^(0+(d|h|m|s|ms))+$')",
        message: "changes must be greater than zero: use a value such as 1h, or omit the field",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.changes) || !has(self.maxAge) || self.changes.matches('d') || self.maxAge.matches('d') || duration(self.changes) <= duration(self.maxAge)",
        message: "changes is longer than maxAge: reduce changes, or increase maxAge",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention.conflicts",
        rule: "!has(self.maxAge) || !self.maxAge.matches('^(0+(d|h|m|s|ms))+$')",
        message: "maxAge must be greater than zero: use a value such as 720h, or omit the field",
    },
    Rule {
        kind: "Collection",
        path: "",
        rule: "self.metadata.name.size() <= 63 || has(self.spec.name)",
        message: "a collection name must have at most 63 characters: shorten metadata.name, or set spec.name",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "(has(self.name) ? self.name : '') == (has(oldSelf.name) ? oldSelf.name : '')",
        message: "the name of a collection is immutable: revert the change, or create a new collection and copy the data with atoll export and atoll import",
    },
    Rule {
        kind: "Collection",
        path: "spec.type",
        rule: "self == oldSelf",
        message: "the type of a collection is immutable: create a new collection and copy the data with atoll export and atoll import",
    },
    Rule {
        kind: "Collection",
        path: "spec.storeRef",
        rule: "self.name == oldSelf.name",
        message: "a collection cannot move to another store: create a new Collection in that store",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "!(self.type in ['Counter', 'Set']) || !has(self.conflicts) || !(has(self.conflicts.policy) || has(self.conflicts.origins) || has(self.conflicts.updateDelete))",
        message: "a Counter or a Set merges automatically and has no conflict policy: remove conflicts",
    },
    Rule {
        kind: "Collection",
        path: "spec.conflicts",
        rule: "has(self.origins) || !has(self.policy) || self.policy != 'OriginPriority'",
        message: "OriginPriority requires a list of regions: add origins, highest priority first",
    },
    Rule {
        kind: "Collection",
        path: "spec.conflicts",
        rule: "!has(self.origins) || (has(self.policy) && self.policy == 'OriginPriority') || (has(self.merge) && has(self.merge.otherwise) && self.merge.otherwise == 'OriginPriority')",
        message: "origins requires policy OriginPriority: remove origins, or change the policy",
    },
    Rule {
        kind: "Collection",
        path: "spec.conflicts",
        rule: "has(self.merge) == (has(self.policy) && self.policy == 'Custom')",
        message: "policy Custom and merge require each other: set both or neither",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type == 'Document' || ((self.type == 'Revisions' || !has(self.fields)) && (!has(self.deletes) || self.deletes == 'Hard'))",
        message: "fields and soft deletes require type Document: remove them",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type != 'Revisions' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere') || (has(self.fields) && self.fields.exists(f, has(f.unique) || has(f.references) || has(f.enforce))))",
        message: "type Revisions keeps all branches and accepts writes in every region: remove conflicts, ids, writes and field constraints",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type != 'Text' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere'))",
        message: "type Text merges all edits and accepts writes in every region: remove conflicts, ids and writes",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type != 'Mixed' || !(has(self.conflicts) || has(self.expiresAfter))",
        message: "Mixed keys merge automatically and get their TTL from EXPIRE: remove conflicts and expiresAfter",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type == 'Text' || !has(self.deletedContent)",
        message: "deletedContent requires type Text: remove the field",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type == 'Revisions' || !has(self.databaseAdmins)",
        message: "databaseAdmins requires type Revisions: remove the field",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "!has(self.min) || (self.type == 'Counter' && !has(self.expiresAfter))",
        message: "min requires a Counter without expiresAfter: remove min",
    },
    Rule {
        kind: "Collection",
        path: "spec.writes",
        rule: "(has(self.at) && self.at == 'Home') || !(has(self.home) || has(self.whenAway))",
        message: "home and whenAway require writes.at Home: set it, or remove both fields",
    },
    Rule {
        kind: "Collection",
        path: "spec.writes.home",
        rule: "has(self.field) == (has(self.by) && self.by == 'Field')",
        message: "home.by Field and home.field require each other: set both, such as field /tenant, or neither",
    },
    Rule {
        kind: "Collection",
        path: "spec.ids",
        rule: "has(self.ranges) == (has(self.type) && self.type == 'Range')",
        message: "type Range and ranges require each other: set both or neither",
    },
    Rule {
        kind: "Collection",
        path: "spec.ids.ranges",
        rule: "self.all(a, a.from <= a.to && self.exists_one(b, b.from <= a.to && a.from <= b.to))",
        message: "ranges overlap, or a range ends before it starts: use disjoint ranges with from <= to",
    },
    Rule {
        kind: "ReplicationLink",
        path: "spec",
        rule: "self == oldSelf",
        message: "links are managed by the operator: change topology in the GeoStore instead",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "!has(self.backup) || !has(self.backup.region) || self.regions.exists(r, r.name == self.backup.region)",
        message: "backup.region is not in regions: use the name of a declared region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "!has(self.backup) || !has(self.restoreFrom) || self.backup.to != self.restoreFrom.url",
        message: "backup.to is the same archive as restoreFrom.url: use a separate archive for the new store",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.restoreFrom",
        rule: "!has(self.at) || !has(self.backup)",
        message: "restoreFrom has both at and backup: remove one",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "!has(self.access) || !has(self.access.closed) || !self.access.closed || !has(self.tls) || !has(self.tls.mode) || self.tls.mode != 'Plain'",
        message: "access.closed requires TLS, because otherwise anyone can impersonate a node: remove the field, or create a store without tls.mode Plain",
    },
    Rule {
        kind: "StoreUser",
        path: "",
        rule: "self.metadata.name.size() <= 63 && !self.metadata.name.contains('.')",
        message: "a user name must have at most 63 characters and no dot: choose another name",
    },
    Rule {
        kind: "StoreUser",
        path: "spec.storeRef",
        rule: "self == oldSelf",
        message: "a user cannot move to another store: create a new StoreUser for that store",
    },
    Rule {
        kind: "StoreUser",
        path: "spec.permissions[]",
        rule: "self.collections.size() > 0 && self.collections.all(c, c.matches('^([a-z0-9][a-z0-9._-]*[*]?|[*])$'))",
        message: "collections must be names, or name prefixes followed by *: use a list such as [carts, checkout.*]",
    },
    Rule {
        kind: "StoreBackup",
        path: "",
        rule: "self.metadata.name.size() <= 63",
        message: "a backup name must have at most 63 characters: shorten it",
    },
    Rule {
        kind: "StoreBackup",
        path: "spec",
        rule: "self == oldSelf",
        message: "a StoreBackup is immutable: create another StoreBackup",
    },
    Rule {
        kind: "StoreRestore",
        path: "spec",
        rule: "has(self.at) != has(self.backup)",
        message: "a restore requires exactly one point in time: set either at or backup",
    },
    Rule {
        kind: "StoreRestore",
        path: "spec",
        rule: "self == oldSelf",
        message: "a StoreRestore is immutable: create another StoreRestore",
    },
];

const ENDPOINTS_FIT_MESSAGE: &str = "location.endpoint or endpoints has the wrong scheme: use https:// with TLS, and http:// with tls.mode Plain";
const STORAGE_GROWS_MESSAGE: &str = "a volume cannot shrink: use at least the previous size";
const CLASS_STAYS: &str = "!has(oldSelf.storageClassName) || (has(self.storageClassName) && self.storageClassName == oldSelf.storageClassName)";
const CLASS_STAYS_MESSAGE: &str = "the storage class of a volume is immutable: add a region with the new class and remove the old region; if no volume exists yet, delete the GeoStore and apply it again";
const LABELS_ARE_OURS: &str =
    "self.all(k, !k.startsWith('atoll.dev/') && !k.startsWith('app.kubernetes.io/'))";
const LABELS_ARE_OURS_MESSAGE: &str = "the label prefixes atoll.dev/ and app.kubernetes.io/ are reserved for the operator: choose another prefix";

impl Rule {
    /// Adds the rule to the schema of its kind.
    ///
    /// # Errors
    /// The path, when the schema has no such field.
    pub(crate) fn attach(&self, schema: &mut Value) -> Result<(), String> {
        let mut place = schema;
        for step in self.path.split('.').filter(|step| !step.is_empty()) {
            let name = step.trim_end_matches("[]");
            place = &mut place["properties"][name];
            if step.ends_with("[]") {
                place = &mut place["items"];
            }
        }
        let missing = || format!("{} has no field {}", self.kind, self.path);
        let fields = place.as_object_mut().ok_or_else(missing)?;
        let rules = fields
            .entry("x-kubernetes-validations")
            .or_insert_with(|| json!([]));
        let rule = json!({ "rule": self.rule, "message": self.message });
        rules.as_array_mut().ok_or_else(missing)?.push(rule);
        Ok(())
    }
}
