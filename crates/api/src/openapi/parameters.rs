//! Parameters and headers of the OpenAPI document.

use serde_json::{Map, Value, json};

use super::{Method, Route};

/// Query parameters and request headers, under the names by which routes mention them.
pub(crate) fn all() -> Value {
    let mut all = Map::new();
    for (id, name, schema, meaning) in [
        (
            "siblings",
            "siblings",
            flag(),
            "Return the siblings format even if there is only one value.",
        ),
        (
            "deleted",
            "deleted",
            flag(),
            "Also show a Document that is soft-deleted.",
        ),
        (
            "managedBy",
            "managedBy",
            text(),
            "The manager that owns this object and removes it when it is no longer declared. Objects of other owners are not taken over.",
        ),
        (
            "cascade",
            "cascade",
            flag(),
            "Also revoke the tokens that this token created, directly or indirectly.",
        ),
        (
            "waitForSlowLinks",
            "waitForSlowLinks",
            flag(),
            "Wait up to a minute for regions whose response is still arriving.",
        ),
        (
            "keepDeclared",
            "keepDeclared",
            flag(),
            "Delete the data but keep the collection's definition.",
        ),
        (
            "text",
            "text",
            text(),
            "For a Text, return the Y.Text with this name as plain text.",
        ),
        (
            "map",
            "map",
            text(),
            "For a Text, return the Y.Map with this name as JSON.",
        ),
        (
            "array",
            "array",
            text(),
            "For a Text, return the Y.Array with this name as JSON.",
        ),
        (
            "xml",
            "xml",
            text(),
            "For a Text, return the Y.XmlFragment with this name as XML.",
        ),
        (
            "at",
            "at",
            text(),
            "For a Text, return the content at this point in time (RFC 3339).",
        ),
        (
            "versions",
            "versions",
            flag(),
            "For a Text, return the size and the timestamps of its versions.",
        ),
        (
            "field",
            "field",
            text(),
            "Query the secondary index on this field (a JSON Pointer).",
        ),
        (
            "equals",
            "equals",
            text(),
            "Match this field value, parsed as JSON if possible and as a string otherwise.",
        ),
        (
            "filter",
            "filter",
            text(),
            "Return only Documents that match this selector (JSON).",
        ),
        (
            "fields",
            "fields",
            text(),
            "Return values with only these comma-separated fields, such as `name,address.city`.",
        ),
        ("etags", "etags", flag(), "Include each item's ETag."),
        (
            "if",
            "if",
            text(),
            "Write only if the Document exists and matches this selector (JSON).",
        ),
        ("from", "from", text(), "Minimum value of the field."),
        ("to", "to", text(), "Maximum value of the field."),
        (
            "reverse",
            "reverse",
            flag(),
            "Sort in descending order of key or field value.",
        ),
        (
            "count",
            "count",
            flag(),
            "Return only the number of matching keys.",
        ),
        (
            "followConflicts",
            "follow",
            flag(),
            "Stream one row per line: all open conflicts, then each new conflict.",
        ),
        (
            "archive",
            "archive",
            text(),
            "An archive to use instead of the store's own archive.",
        ),
        (
            "partial",
            "partial",
            flag(),
            "Allow a point in time at which some region's writes are missing. Default: true for a backup, false for a restore.",
        ),
        (
            "once",
            "once",
            text(),
            "Do nothing if a restore with this identifier has already finished.",
        ),
        (
            "prefix",
            "prefix",
            text(),
            "Include only keys with this prefix.",
        ),
        (
            "start",
            "start",
            text(),
            "The first key. Pass the previous page's `next` to get the next page.",
        ),
        ("end", "end", text(), "The end of the key range, exclusive."),
        (
            "limit",
            "limit",
            json!({ "type": "integer", "minimum": 1, "maximum": 10_000 }),
            "Maximum number of items.",
        ),
        (
            "values",
            "values",
            flag(),
            "Include values in the response.",
        ),
        ("keyQuery", "key", text(), "The key."),
        (
            "regionQuery",
            "region",
            text(),
            "The region. Default: the region of this node.",
        ),
        (
            "search",
            "search",
            text(),
            "Text that the key or field contains, in any case; or a conflict's id.",
        ),
        (
            "detectedFrom",
            "from",
            text(),
            "Only conflicts detected at or after this time.",
        ),
        (
            "detectedTo",
            "to",
            text(),
            "Only conflicts detected before this time.",
        ),
        (
            "ledgerOrder",
            "order",
            text(),
            "`newest`, which is the default, or `oldest`.",
        ),
        (
            "conflictField",
            "field",
            text(),
            "Only conflicts in this field.",
        ),
        (
            "conflictIds",
            "ids",
            text(),
            "Exactly these conflicts, separated by commas. Replaces the other filters.",
        ),
        (
            "take",
            "take",
            text(),
            "The resolution to preview: a region, `latest` or `merge`.",
        ),
        ("previewDelete", "delete", flag(), "Preview a delete."),
        (
            "conflictValues",
            "values",
            flag(),
            "`false` omits values and common ancestors.",
        ),
        (
            "since",
            "since",
            text(),
            "Return only items after this cursor.",
        ),
        (
            "snapshot",
            "snapshot",
            flag(),
            "Send a snapshot and then its changes, without a gap. Requires `collection`, and implies `values`. Every line has an \
             `event`. Store each line's cursor atomically with its effect, and resume with that cursor in any region. \
             Without `since`, and whenever the consumer must resynchronize, the feed sends `reset`, all keys and `snapshotEnd`. \
             `CursorExpired` is never returned.",
        ),
        (
            "writes",
            "writes",
            flag(),
            "Include what each change wrote. Lines that only report a key's state, such as those of a snapshot, have no `writes`.",
        ),
        (
            "sinceChanges",
            "since",
            text(),
            "Return only changes after this cursor, session token or `now`.",
        ),
        (
            "collectionQuery",
            "collection",
            text(),
            "Include only this collection.",
        ),
        (
            "follow",
            "follow",
            flag(),
            "Keep the response open and stream new changes.",
        ),
        (
            "kind",
            "kind",
            text(),
            "Only conflicts of this kind, such as `write-write`.",
        ),
        (
            "force",
            "force",
            flag(),
            "Force-remove a permanently lost region without draining it.",
        ),
        (
            "lost",
            "lost",
            json!({ "type": "integer", "minimum": 0 }),
            "The number of log entries that are known to be lost, as reported by the rejected request.",
        ),
        (
            "state",
            "state",
            json!({ "type": "string", "enum": ["open", "resolved"] }),
            "Only conflicts in this state.",
        ),
    ] {
        all.insert(id.to_owned(), parameter("query", name, &schema, meaning));
    }
    for (id, name, schema, meaning) in [
        (
            "AtollSession",
            "Atoll-Session",
            text(),
            "Session token. The request waits until the region has all writes that the session has seen.",
        ),
        (
            "AtollContext",
            "Atoll-Context",
            text(),
            "Causal context from an earlier read. Siblings that the read did not see are preserved.",
        ),
        (
            "AtollWriteConcern",
            "Atoll-Write-Concern",
            json!({ "type": "string", "pattern": "^(region|regions=([1-9]|1[0-6])|majority|all)$", "default": "region" }),
            "Write concern: the nodes or regions that must have the write before it is acknowledged.",
        ),
        (
            "AtollConsistency",
            "Atoll-Consistency",
            json!({ "type": "string", "enum": ["leader", "session", "any", "home"] }),
            "Read consistency. `leader` sees all writes that the region has acknowledged (the default without a session). `session` sees \
             all writes that the session has seen (the default with a session). `any` reads the node's local state. `home` also sees all \
             writes that the keys' home regions have acknowledged.",
        ),
        (
            "AtollTimeout",
            "Atoll-Timeout",
            json!({ "type": "string", "examples": ["500ms", "5s"], "default": "5s" }),
            "How long to wait for a session, a context or a write concern.",
        ),
        (
            "AtollExpiresAfter",
            "Atoll-Expires-After",
            json!({ "type": "string", "examples": ["30m", "never"] }),
            "Time to live (TTL) of the key, up to 100 years. Default: the collection's `expiresAfter`.",
        ),
        (
            "IdempotencyKey",
            "Idempotency-Key",
            json!({ "type": "string", "pattern": "^[!-~]{1,128}$" }),
            "A client-chosen request identifier. A request that is retried with the same identifier is applied only once.",
        ),
        (
            "IfMatch",
            "If-Match",
            text(),
            "The ETag that the key must have in this region. `*` requires the key to exist.",
        ),
        (
            "IfNoneMatch",
            "If-None-Match",
            json!({ "type": "string", "enum": ["*"] }),
            "Requires that the key does not exist in this region. Another region may create the key concurrently, which causes a conflict.",
        ),
        (
            "IfNoneMatchRead",
            "If-None-Match",
            text(),
            "Return 304 if the key still has this ETag.",
        ),
        (
            "LastEventId",
            "Last-Event-ID",
            text(),
            "With `Accept: text/event-stream`, replaces `since`.",
        ),
        (
            "Traceparent",
            "traceparent",
            text(),
            "W3C trace context, propagated to every region.",
        ),
    ] {
        all.insert(id.to_owned(), parameter("header", name, &schema, meaning));
    }
    Value::Object(all)
}

/// A parameter in a path.
pub(crate) fn in_path(name: &str) -> Value {
    let (schema, meaning) = match name {
        "collection" => (
            json!({ "type": "string", "maxLength": 63 }),
            "The collection.",
        ),
        "key" => (
            json!({ "type": "string", "minLength": 1 }),
            "The key: 1 to 1,024 bytes of UTF-8, percent-encoded.",
        ),
        "name" => (
            json!({ "type": "string", "examples": ["eu:us", "eu"] }),
            "A link (source:target) or a region name.",
        ),
        "node" => (
            json!({ "type": "string", "examples": ["eu-0"] }),
            "The node name.",
        ),
        "user" => (text(), "The user name."),
        "issuer" => (text(), "The issuer name."),
        _ => (text(), "The id."),
    };
    let mut parameter = parameter("path", name, &schema, meaning);
    parameter["required"] = Value::Bool(true);
    parameter
}

/// Headers of answers.
pub(crate) fn answer_headers() -> Value {
    json!({
        "AtollSession": { "schema": text(), "description": "Session token that covers all writes reflected in this response." },
        "AtollDot": { "schema": text(), "description": "ID of the log entry, `<replica>:<sequence>`." },
        "IdempotentReplayed": { "schema": json!({ "type": "string", "enum": ["true"] }), "description": "The request was already applied, and this response reports the original result." },
        "AtollContext": { "schema": text(), "description": "Causal context of this response, to send with a later write." },
        "AtollCursor": { "schema": text(), "description": "Cursor at the start of these changes, for use as `since`." },
        "AtollHome": { "schema": text(), "description": "The home region that committed the write." },
        "AtollFollower": { "schema": text(), "description": "`true` if the node forwarded the write to its region's leader." },
        "AtollMergeFailed": { "schema": text(), "description": "Why the merge function failed." },
        "AtollExpiresAt": { "schema": text(), "description": "When the key expires, in RFC 3339." },
        "ETag": { "schema": text(), "description": "Fingerprint of the versions that were read, for use in `If-Match`." },
    })
}

/// The headers that a route's answers carry.
pub(crate) fn headers_of(route: &Route) -> Value {
    let reads_key = route.method == Method::Get && route.path.ends_with("{key}");
    let writes = route.tag == "data" && route.parameters.contains(&"AtollWriteConcern");
    let mut headers = Map::new();
    for (name, id, is_carried) in [
        ("Atoll-Session", "AtollSession", true),
        ("Atoll-Dot", "AtollDot", writes),
        ("Idempotent-Replayed", "IdempotentReplayed", writes),
        ("Atoll-Context", "AtollContext", reads_key),
        ("Atoll-Cursor", "AtollCursor", route.id == "changes"),
        ("Atoll-Home", "AtollHome", writes),
        ("Atoll-Follower", "AtollFollower", writes),
        ("Atoll-Merge-Failed", "AtollMergeFailed", reads_key),
        ("Atoll-Expires-At", "AtollExpiresAt", reads_key),
        ("ETag", "ETag", reads_key),
    ] {
        if is_carried {
            headers.insert(
                name.to_owned(),
                json!({ "$ref": format!("#/components/headers/{id}") }),
            );
        }
    }
    Value::Object(headers)
}

fn parameter(place: &str, name: &str, schema: &Value, meaning: &str) -> Value {
    json!({ "name": name, "in": place, "description": meaning, "schema": schema })
}

fn text() -> Value {
    json!({ "type": "string" })
}

/// Without a default: generated clients would send it, also where the parameter has no meaning.
fn flag() -> Value {
    json!({ "type": "boolean" })
}
