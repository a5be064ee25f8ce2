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
        message: "name the store by at most 40 lower-case letters, digits and '-', beginning with a letter, such as shop",
    },
    Rule {
        kind: "GeoStore",
        path: "",
        rule: "self.spec.regions.all(r, self.metadata.name.size() + r.name.size() <= 45)",
        message: "the names of the store and of a region have more than 45 characters together, too many for what is made of them: shorten one",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.regions.exists(r, !has(r.role) || r.role == 'Leader')",
        message: "every region is ReadOnly, so nobody could write: give one the role Leader",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Ring' || !has(self.topology.order) || self.topology.order.all(o, self.regions.exists(r, r.name == o))",
        message: "topology.order names a region that is not in regions: write names of regions only",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Ring' || !has(self.topology.order) || self.regions.all(r, self.topology.order.exists(o, o == r.name))",
        message: "topology.order leaves a region out: name every region once, or remove order",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Star' || !has(self.topology.hub) || self.regions.exists(r, r.name == self.topology.hub)",
        message: "topology.hub is not in regions: write the name of a region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Custom' || !has(self.topology.links) || self.topology.links.all(l, self.regions.exists(r, r.name == l.from) && self.regions.exists(r, r.name == l.to))",
        message: "topology.links names a region that is not in regions: write names of regions only",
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
        message: "a Custom topology needs its links: add topology.links, such as [{from: eu, to: us}, {from: us, to: eu}]",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "self.topology.type != 'Custom' || !has(self.topology.links) || self.regions.size() == 1 || self.regions.all(r, self.topology.links.exists(l, l.from == r.name) && self.topology.links.exists(l, l.to == r.name))",
        message: "topology.links leaves a region alone: give every region a link from it and a link to it",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "!has(self.updateStrategy) || !has(self.updateStrategy.canary) || self.regions.exists(r, r.name == self.updateStrategy.canary)",
        message: "updateStrategy.canary is not in regions: write the name of a region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "(has(self.storeId) ? self.storeId : '') == (has(oldSelf.storeId) ? oldSelf.storeId : '')",
        message: "storeId never changes: take the change back, or make a new store",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "(has(self.tls) && has(self.tls.mode) ? self.tls.mode : 'Mutual') == (has(oldSelf.tls) && has(oldSelf.tls.mode) ? oldSelf.tls.mode : 'Mutual')",
        message: "tls.mode never changes, because nodes with certificates and nodes without do not talk to each other: take the change back, or make a new store and copy with atoll export and atoll import",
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
        message: "tls.mode Plain goes without certificates: remove the other fields of tls, or the mode",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.tls",
        rule: "!has(self.clientCaSecretRef) || !has(self.clients) || self.clients == 'Tls'",
        message: "clients that come by plain HTTP show no certificate: remove clientCaSecretRef, or clients",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.tls",
        rule: "!has(self.caSecretRef) || !has(self.caRevision)",
        message: "caRevision asks the operator for a CA of its own making: remove it, and write your new CA into the Secret",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.tls",
        rule: "!has(self.certificateLifetime) || self.certificateLifetime.matches('[1-9]0*d') || !self.certificateLifetime.matches('d') && duration(self.certificateLifetime) >= duration('1h')",
        message: "certificateLifetime leaves too little time to renew: write at least 1h",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.topology",
        rule: "self.type != 'Star' || has(self.hub)",
        message: "a Star needs its hub: add hub with the name of a region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.topology",
        rule: "!has(self.failoverAfter) || self.failoverAfter.matches('[1-9]0*d') || !self.failoverAfter.matches('d') && duration(self.failoverAfter) >= duration('1s')",
        message: "failoverAfter below 1s takes a slow link for a dead one: write 1s or more, or leave it out",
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
        message: "a region does not move to another cluster: add a new region there, and remove this one when it has converged",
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
        message: "maxLag of zero is no limit: write more, such as 2s, or leave it out",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.objectives",
        rule: "!has(self.maxClockSkew) || !self.maxClockSkew.matches('^(0+(d|h|m|s|ms))+$')",
        message: "maxClockSkew of zero is no limit: write more, such as 500ms, or leave it out",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.maxAge) || !self.maxAge.matches('^(0+(d|h|m|s|ms))+$')",
        message: "maxAge of zero keeps nothing: write more, such as 72h, or leave it out",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.maxSize) || !self.maxSize.matches('^0+([.]0+)?[A-Za-z]*$')",
        message: "maxSize of zero keeps nothing: write more, such as 8Gi, or leave it out",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.objectives",
        rule: "!has(self.catchUpRate) || !self.catchUpRate.matches('^0+([.]0+)?[A-Za-z]*$')",
        message: "catchUpRate of zero gives nothing: write more, such as 50Mi, or leave it out",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.changes) || !self.changes.matches('^(0+(d|h|m|s|ms))+$')",
        message: "changes of zero keeps nothing: write more, such as 1h, or leave it out",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention",
        rule: "!has(self.changes) || !has(self.maxAge) || self.changes.matches('d') || self.maxAge.matches('d') || duration(self.changes) <= duration(self.maxAge)",
        message: "changes is longer than maxAge: shorten it, or lengthen maxAge",
    },
    Rule {
        kind: "GeoStore",
        path: "spec.retention.conflicts",
        rule: "!has(self.maxAge) || !self.maxAge.matches('^(0+(d|h|m|s|ms))+$')",
        message: "maxAge of zero keeps nothing: write more, such as 720h, or leave it out",
    },
    Rule {
        kind: "Collection",
        path: "",
        rule: "self.metadata.name.size() <= 63 || has(self.spec.name)",
        message: "the name of a collection has at most 63 characters: shorten it, or write the collection's own as spec.name",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "(has(self.name) ? self.name : '') == (has(oldSelf.name) ? oldSelf.name : '')",
        message: "the name of a collection never changes: take the change back, or make a new collection, and copy with atoll export and atoll import",
    },
    Rule {
        kind: "Collection",
        path: "spec.type",
        rule: "self == oldSelf",
        message: "the type of a collection never changes: make a new collection, and copy with atoll export and atoll import",
    },
    Rule {
        kind: "Collection",
        path: "spec.storeRef",
        rule: "self.name == oldSelf.name",
        message: "a collection stays in its store: make a new one in the other store",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "!(self.type in ['Counter', 'Set']) || !has(self.conflicts) || !(has(self.conflicts.policy) || has(self.conflicts.origins) || has(self.conflicts.updateDelete))",
        message: "a Counter or a Set merges by itself and has no policy: remove conflicts",
    },
    Rule {
        kind: "Collection",
        path: "spec.conflicts",
        rule: "has(self.origins) || !has(self.policy) || self.policy != 'OriginPriority'",
        message: "OriginPriority needs the regions in order: add origins, highest first",
    },
    Rule {
        kind: "Collection",
        path: "spec.conflicts",
        rule: "!has(self.origins) || (has(self.policy) && self.policy == 'OriginPriority') || (has(self.merge) && has(self.merge.otherwise) && self.merge.otherwise == 'OriginPriority')",
        message: "origins belong to policy OriginPriority: remove them, or change the policy",
    },
    Rule {
        kind: "Collection",
        path: "spec.conflicts",
        rule: "has(self.merge) == (has(self.policy) && self.policy == 'Custom')",
        message: "policy Custom and merge belong together: write both, or neither",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type == 'Document' || ((self.type == 'Revisions' || !has(self.fields)) && (!has(self.deletes) || self.deletes == 'Hard'))",
        message: "fields and soft deletes are for Documents: remove them",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type != 'Revisions' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere') || (has(self.fields) && self.fields.exists(f, has(f.unique) || has(f.references) || has(f.enforce))))",
        message: "Revisions keep all branches, in every region: remove conflicts, ids, writes and the constraints of fields",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type != 'Text' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere'))",
        message: "a Text merges all edits, in every region: remove conflicts, ids and writes",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type != 'Mixed' || !(has(self.conflicts) || has(self.expiresAfter))",
        message: "Mixed keys merge by themselves, and expire by EXPIRE: remove conflicts and expiresAfter",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "self.type == 'Text' || !has(self.deletedContent)",
        message: "deletedContent is for the type Text: remove it",
    },
    Rule {
        kind: "Collection",
        path: "spec",
        rule: "!has(self.min) || (self.type == 'Counter' && !has(self.expiresAfter))",
        message: "min is for Counters that do not expire: remove it",
    },
    Rule {
        kind: "Collection",
        path: "spec.writes",
        rule: "(has(self.at) && self.at == 'Home') || !(has(self.home) || has(self.whenAway))",
        message: "home and whenAway belong to at Home: write that, or remove them",
    },
    Rule {
        kind: "Collection",
        path: "spec.writes.home",
        rule: "has(self.field) == (has(self.by) && self.by == 'Field')",
        message: "by Field and field belong together: write both, such as field /tenant, or neither",
    },
    Rule {
        kind: "Collection",
        path: "spec.ids",
        rule: "has(self.ranges) == (has(self.type) && self.type == 'Range')",
        message: "type Range and ranges belong together: write both, or neither",
    },
    Rule {
        kind: "Collection",
        path: "spec.ids.ranges",
        rule: "self.all(a, a.from <= a.to && self.exists_one(b, b.from <= a.to && a.from <= b.to))",
        message: "ranges overlap, or one ends before it begins: give each its own numbers",
    },
    Rule {
        kind: "ReplicationLink",
        path: "spec",
        rule: "self == oldSelf",
        message: "links are made by the operator: change topology in the GeoStore instead",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "!has(self.backup) || !has(self.backup.region) || self.regions.exists(r, r.name == self.backup.region)",
        message: "backup.region is not in regions: write the name of a region",
    },
    Rule {
        kind: "GeoStore",
        path: "spec",
        rule: "!has(self.backup) || !has(self.restoreFrom) || self.backup.to != self.restoreFrom.url",
        message: "backup.to is the archive of the store that is restored: give the new store one of its own",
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
        message: "access.closed needs certificates, or everybody can pass for a node: remove it, or make a store without tls.mode Plain",
    },
    Rule {
        kind: "StoreUser",
        path: "",
        rule: "self.metadata.name.size() <= 63 && !self.metadata.name.contains('.')",
        message: "the name of a user has at most 63 characters, and no dot: choose another one",
    },
    Rule {
        kind: "StoreUser",
        path: "spec.storeRef",
        rule: "self == oldSelf",
        message: "a user does not move to another store: make a new one there",
    },
    Rule {
        kind: "StoreUser",
        path: "spec.permissions[]",
        rule: "self.collections.size() > 0 && self.collections.all(c, c.matches('^([a-z0-9][a-z0-9._-]*[*]?|[*])$'))",
        message: "collections are names, or beginnings of names with * at the end: write such as [carts, checkout.*]",
    },
    Rule {
        kind: "StoreBackup",
        path: "",
        rule: "self.metadata.name.size() <= 63",
        message: "the name of a backup has at most 63 characters: shorten it",
    },
    Rule {
        kind: "StoreBackup",
        path: "spec",
        rule: "self == oldSelf",
        message: "a backup is made once: make another StoreBackup",
    },
    Rule {
        kind: "StoreRestore",
        path: "spec",
        rule: "has(self.at) != has(self.backup)",
        message: "a restore needs its moment: write either at or backup",
    },
    Rule {
        kind: "StoreRestore",
        path: "spec",
        rule: "self == oldSelf",
        message: "a restore is done once: make another StoreRestore",
    },
];

const ENDPOINTS_FIT_MESSAGE: &str = "location.endpoint and endpoints begin with https:// where nodes have certificates, and with http:// in tls.mode Plain: correct them";
const STORAGE_GROWS_MESSAGE: &str = "a volume cannot shrink: write at least the size before";
const CLASS_STAYS: &str = "!has(oldSelf.storageClassName) || (has(self.storageClassName) && self.storageClassName == oldSelf.storageClassName)";
const CLASS_STAYS_MESSAGE: &str = "the storage class of a volume never changes: add a region with the other class, and remove the old one; where no volume was made yet, delete the GeoStore and apply it again";
const LABELS_ARE_OURS: &str =
    "self.all(k, !k.startsWith('atoll.dev/') && !k.startsWith('app.kubernetes.io/'))";
const LABELS_ARE_OURS_MESSAGE: &str =
    "labels below atoll.dev/ and app.kubernetes.io/ are the operator's: choose another prefix";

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
