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
            "Answer in the form of siblings, also when there is one value.",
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
            "Who declares it, and removes it when it is declared no more. What another has made is not taken over.",
        ),
        (
            "keepDeclared",
            "keepDeclared",
            flag(),
            "Keep the collection declared, and empty.",
        ),
        (
            "text",
            "text",
            text(),
            "Of a Text: its Y.Text of this name, as plain text.",
        ),
        (
            "map",
            "map",
            text(),
            "Of a Text: its Y.Map of this name, as JSON.",
        ),
        (
            "array",
            "array",
            text(),
            "Of a Text: its Y.Array of this name, as JSON.",
        ),
        (
            "xml",
            "xml",
            text(),
            "Of a Text: its Y.XmlFragment of this name, as XML.",
        ),
        (
            "at",
            "at",
            text(),
            "Of a Text: as it was at this time (RFC 3339).",
        ),
        (
            "versions",
            "versions",
            flag(),
            "Of a Text: its size, and the times of its versions.",
        ),
        (
            "field",
            "field",
            text(),
            "Find keys by this declared field, a JSON Pointer.",
        ),
        (
            "equals",
            "equals",
            text(),
            "Only this value of the field: JSON, or else a string.",
        ),
        ("from", "from", text(), "The least value of the field."),
        ("to", "to", text(), "The greatest value of the field."),
        (
            "reverse",
            "reverse",
            flag(),
            "The greatest key first, or the greatest value of the field.",
        ),
        (
            "count",
            "count",
            flag(),
            "Only count the keys that are found.",
        ),
        (
            "followConflicts",
            "follow",
            flag(),
            "One row a line: all open ones, then each new one.",
        ),
        (
            "archive",
            "archive",
            text(),
            "Another archive than the store's.",
        ),
        (
            "partial",
            "partial",
            flag(),
            "Whether the moment may lack the writes of some region. By default a backup may, and a restore may not.",
        ),
        (
            "once",
            "once",
            text(),
            "Do nothing if a restore with this text has ended before.",
        ),
        ("prefix", "prefix", text(), "Only keys that begin so."),
        (
            "start",
            "start",
            text(),
            "The first key; the `next` of a page goes here.",
        ),
        ("end", "end", text(), "The key to stop before."),
        (
            "limit",
            "limit",
            json!({ "type": "integer", "minimum": 1, "maximum": 10_000 }),
            "Most items.",
        ),
        ("values", "values", flag(), "Answer with values."),
        (
            "conflictValues",
            "values",
            flag(),
            "`false` leaves out values and bases.",
        ),
        (
            "since",
            "since",
            text(),
            "A cursor; only what comes after it.",
        ),
        (
            "sinceChanges",
            "since",
            text(),
            "A cursor, a session or `now`; only what comes after it.",
        ),
        (
            "collectionQuery",
            "collection",
            text(),
            "Only of this collection.",
        ),
        (
            "follow",
            "follow",
            flag(),
            "Go on with changes as they come.",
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
            "Remove a dead region without its consent.",
        ),
        (
            "lost",
            "lost",
            json!({ "type": "integer", "minimum": 0 }),
            "How many of its entries are known to be lost, as the refusal names them.",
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
            "Wait until the region covers this session.",
        ),
        (
            "AtollContext",
            "Atoll-Context",
            text(),
            "What the caller had seen; older siblings that it did not see survive.",
        ),
        (
            "AtollWriteConcern",
            "Atoll-Write-Concern",
            json!({ "type": "string", "pattern": "^(region|regions=([1-9]|1[0-6])|majority|all)$", "default": "region" }),
            "Who must have the write before the answer.",
        ),
        (
            "AtollConsistency",
            "Atoll-Consistency",
            json!({ "type": "string", "enum": ["leader", "session", "any", "home"] }),
            "How current the answer has to be: `leader` sees all that the region acknowledged before (the default \
             without a session), `session` what the session has seen (the default with one), `any` whatever the \
             node at hand has, `home` also what the homes of the keys acknowledged before.",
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
            "How long the key lives; up to 100 years. Default: as its collection says.",
        ),
        (
            "IdempotencyKey",
            "Idempotency-Key",
            json!({ "type": "string", "pattern": "^[!-~]{1,128}$" }),
            "The caller's name for this request: sent again under it, the request is applied once.",
        ),
        (
            "IfMatch",
            "If-Match",
            text(),
            "The ETag that the key must have in this region; `*` demands presence.",
        ),
        (
            "IfNoneMatch",
            "If-None-Match",
            json!({ "type": "string", "enum": ["*"] }),
            "Demands absence in this region: another one may accept the same at once, which is a conflict.",
        ),
        (
            "IfNoneMatchRead",
            "If-None-Match",
            text(),
            "Answer 304 if the key still has this ETag.",
        ),
        (
            "LastEventId",
            "Last-Event-ID",
            text(),
            "With `Accept: text/event-stream`: takes the place of `since`.",
        ),
        (
            "Traceparent",
            "traceparent",
            text(),
            "W3C trace context; travels to every region.",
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
            "The link, as source:target; or the region.",
        ),
        "node" => (
            json!({ "type": "string", "examples": ["eu-0"] }),
            "The node, by its name.",
        ),
        "user" => (text(), "The user, by its name."),
        "issuer" => (text(), "The issuer, by its name."),
        _ => (text(), "The id."),
    };
    let mut parameter = parameter("path", name, &schema, meaning);
    parameter["required"] = Value::Bool(true);
    parameter
}

/// Headers of answers.
pub(crate) fn answer_headers() -> Value {
    json!({
        "AtollSession": { "schema": text(), "description": "Covers all that this answer has seen." },
        "AtollDot": { "schema": text(), "description": "The entry's name, `<replica>:<sequence>`." },
        "IdempotentReplayed": { "schema": json!({ "type": "string", "enum": ["true"] }), "description": "The request had been applied before; this answers for the first time." },
        "AtollContext": { "schema": text(), "description": "What this answer saw; goes into a later write." },
        "AtollCursor": { "schema": text(), "description": "Where these changes begin; goes into `since`." },
        "AtollHome": { "schema": text(), "description": "The home region that decided the write." },
        "AtollFollower": { "schema": text(), "description": "`true` if the node passed the write to its region's leader." },
        "AtollMergeFailed": { "schema": text(), "description": "Why the merge function failed." },
        "AtollExpiresAt": { "schema": text(), "description": "When the key expires, in RFC 3339." },
        "ETag": { "schema": text(), "description": "The fingerprint of what was seen; goes into `If-Match`." },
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
