"""A store of two regions that uses every feature. Add each new feature to `FEATURES`.

Released clients are run against this store, and a release's fixtures are made from it.
"""

import os
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import fixtures_0_2
from fixtures import start_tapped, write_history
from nodes import COLLECTIONS, Node, key_path, settle, until
from resp import redis

PASSWORD = "a-password-for-tests"
REDIS = {"databases": ["cache"], "prefixes": {"lock:": "locks"}}


@dataclass(frozen=True)
class Feature:
    level: int
    collections: list[dict[str, Any]] = field(default_factory=list)
    connected: Callable[[Node, Node], None] | None = None
    """Runs before the full backup, while the regions replicate."""
    partitioned: Callable[[Node, int], None] | None = None
    """Runs in region 1 (eu) and region 2 (us) during a network partition. The archive stores these writes as log entries."""
    rejected: list[tuple[dict[str, object], str]] = field(default_factory=list)
    """Batch operations that the store must reject, each with its reason code."""


def write_redis_keys(eu: Node, _us: Node) -> None:
    until("Redis commands are accepted", lambda: redis(eu, "SET lock:report eu"))
    redis(eu, "SET string base", "INCRBY count 10", "INCRBYFLOAT float 1.5", "SETBIT bits 0 1", "SET expiring soon EX 172800")
    redis(eu, "MULTI", "HSET hash name Ann visits 1", "SADD set a b", "ZADD zset 1 a 2.5 b", "RPUSH list a b c", "EXEC")
    redis(eu, "EVAL return(redis.call('SET',KEYS[1],'lua')) 1 scripted", "INCR deleted", "DEL deleted")


def change_redis_keys(node: Node, number: int) -> None:
    name = node.region
    redis(node, f"SET string {name}", f"INCRBY count {number}", f"HINCRBY hash visits {number}", f"HSET hash {name} here")
    redis(node, f"SADD set {name}", "SREM set a", f"ZINCRBY zset {number} a", f"RPUSH list {name}", "LPOP list")
    redis(node, "SET two-kinds text" if number == 1 else "SADD two-kinds member")


def add_fractions(node: Node, _number: int) -> None:
    redis(node, "INCRBYFLOAT spent 0.5", "EXPIRE spent 172800", "ZINCRBY ranking 0.1 a", "APPEND trail x")


def write_draft(node: Node, number: int) -> None:
    node.call("PUT", key_path("disputed", "a"), number)


def resolve_draft(node: Node, _number: int) -> None:
    node.call("POST", "/v1/conflicts/settle", {"collection": "disputed", "take": "eu"})


def delete_large_list(eu: Node, _us: Node) -> None:
    redis(eu, "RPUSH queue " + " ".join(map(str, range(1100))), "DEL queue")
    redis(eu, "RPUSH queue a d", "LINSERT queue AFTER a b", "LINSERT queue AFTER b c")


def append_to_stream(eu: Node, _us: Node) -> None:
    redis(eu, "XADD events 1 a b", "XADD events 2 c d", "XADD events MAXLEN 2 3 e f", "XDEL events 3")


def append_to_list(eu: Node, _us: Node) -> None:
    operations = [{"collection": "imported", "key": "jobs", "patch": {"append": {"list": [job]}, "part": part}} for part, job in enumerate("ab")]
    eu.call("POST", "/v1/batch", {"operations": operations})


def merge_null(eu: Node, _us: Node) -> None:
    eu.call("POST", key_path("nullable", "a") + "/ops", {"merge": {"owner": None}})


def exceed_64_bits(eu: Node, _us: Node) -> None:
    for amount in (2**63 - 1, 2**63 - 1, 1 - 2**63, 2 - 2**63):
        eu.call("POST", key_path("wide", "a") + "/ops", {"increment": amount, "oversized": True})


def delete_at_home(eu: Node, _us: Node) -> None:
    key = {"collection": "homed", "key": "eu"}
    batch = {"operations": [{**key, "put": {"region": "us"}}, {**key, "delete": True}]}
    until("the home regions are in force", lambda: eu.call("POST", "/v1/batch", batch))
    eu.call("PUT", key_path("homed", "kept"), {"region": "eu"})


def change_policy(eu: Node, _us: Node) -> None:
    """Changes a policy and reverts it, which leaves a record for the change feed."""
    eu.call("PUT", key_path("mirrored", "a"), 1)
    declared = eu.overrides["collections"]
    changed = [{**one, "conflicts": {"updateDelete": "DeleteWins"}} if one["name"] == "mirrored" else one for one in declared]
    for collections in changed, declared:
        eu.call("PUT", "/v1/admin/collections", {"collections": collections})


def open_accounts(eu: Node, us: Node) -> None:
    until("the regions have elected a leader", lambda: eu.call("PUT", key_path("accounts", "ann"), {"iban": "DE1"}))
    us.call("PUT", key_path("accounts", "bob"), {"iban": "US1"})


def add_tickets(eu: Node, _us: Node) -> None:
    eu.call("POST", key_path("tickets", "concert") + "/ops", {"increment": 30}, {"atoll-write-concern": "all"})
    # More than eu's share, so us must transfer some of its own.
    eu.call("POST", key_path("tickets", "concert") + "/ops", {"decrement": 16})


def sell_tickets(node: Node, number: int) -> None:
    node.call("POST", key_path("tickets", "concert") + "/ops", {"decrement": number})


def write_invoices(eu: Node, _us: Node) -> None:
    for key, day in ("a", 2), ("b", 1):
        eu.call("PUT", key_path("invoices", key), {"customer": "ann", "day": day, "tags": ["paid", key]})


def sell_held_seat(eu: Node, _us: Node) -> None:
    seat = {"collection": "held-seats", "key": "a"}
    sale = {**seat, "patch": {"state": "sold"}, "if": {"state": "held"}}
    eu.call("POST", "/v1/batch", {"operations": [{**seat, "put": {"state": "held"}}, sale]})


def write_before_drop(eu: Node, _us: Node) -> None:
    eu.call("PUT", key_path("scratch", "before"), "dropped")


def drop_during_write(node: Node, number: int) -> None:
    if number == 1:
        node.call("DELETE", "/v1/admin/collections/scratch?keepDeclared=true")
    node.call("PUT", key_path("scratch", node.region), "only the key of eu survives")


def require_authentication(nodes: list[Node]) -> None:
    """Creates the administrator `root`, whose token all later requests to these nodes carry."""
    first, everything = nodes[0], [{"collections": ["*"], "verbs": ["Read", "Write"]}]
    until("root exists", lambda: first.call("PUT", "/v1/access/users/root", {"administration": "Grant", "permissions": everything}))
    token = first.call("POST", "/v1/access/users/root/tokens", {})["token"]
    for node in nodes:
        node.token = token
    first.call("PUT", "/v1/access", {"closed": True})
    settle(nodes)


def create_users(eu: Node, us: Node) -> None:
    for name in "ann", "removed":
        eu.call("PUT", f"/v1/access/users/{name}", {"permissions": [{"collections": ["pages"], "verbs": ["Read"]}]})
        eu.call("PUT", f"/v1/access/users/{name}/password", {"password": PASSWORD})
    require_authentication([eu, us])


def log_in(eu: Node, us: Node) -> None:
    for node in eu, us:
        node.call("POST", "/v1/access/session", {"user": "ann", "password": PASSWORD})


def remove_user(node: Node, number: int) -> None:
    if number == 2:
        node.call("DELETE", "/v1/access/users/removed")


def declare_issuer(eu: Node, _us: Node) -> None:
    keys = {"keys": [{"kty": "OKP", "crv": "Ed25519", "x": "B" * 42 + "A"}]}
    issuer = {"url": "https://login.example", "audience": "web", "audiences": ["mobile"], "subjectPrefix": "sso-", "jwks": keys}
    eu.call("PUT", "/v1/access/issuers/sso", issuer)
    eu.call("PUT", "/couch/boards/team")
    eu.call("PUT", "/couch/boards/team/plan", {"title": "Plan"})


INVOICE_FIELDS = [{"path": "/customer", "type": "String", "required": True, "then": "/day"}, {"path": "/tags", "each": True}]
FEATURES = [
    Feature(1, COLLECTIONS),
    # A drop causes a flush. It comes early, so that a fixture can have the later writes in its Raft log only.
    Feature(9, [{"name": "scratch", "type": "Register"}], write_before_drop, drop_during_write),
    Feature(
        7,
        fixtures_0_2.MORE,
        fixtures_0_2.write_together,
        fixtures_0_2.write_apart,
        rejected=[({"collection": "companies", "key": "copy", "put": {"vat": 7}}, "NotUnique")],
    ),
    Feature(
        9,
        [{"name": "accounts", "type": "Document", "writes": {"at": "Majority"}, "fields": [{"path": "/iban", "unique": True}]}],
        open_accounts,
        rejected=[({"collection": "accounts", "key": "copy", "put": {"iban": "DE1"}}, "NotUnique")],
    ),
    Feature(
        9,
        [{"name": "cache", "type": "Mixed"}, {"name": "locks", "type": "Mixed", "writes": {"at": "Majority"}}],
        write_redis_keys,
        change_redis_keys,
    ),
    Feature(
        9,
        [{"name": "tickets", "type": "Counter", "min": 0}],
        add_tickets,
        sell_tickets,
        rejected=[({"collection": "tickets", "key": "concert", "ops": {"decrement": 12}}, "BoundReached")],
    ),
    Feature(
        9,
        [{"name": "invoices", "type": "Document", "fields": INVOICE_FIELDS}],
        write_invoices,
        rejected=[({"collection": "invoices", "key": "no-customer", "put": {"day": 3}}, "InvalidValue")],
    ),
    Feature(9, connected=create_users, partitioned=remove_user),
    Feature(
        10,
        [{"name": "held-seats", "type": "Document"}],
        sell_held_seat,
        rejected=[({"collection": "held-seats", "key": "a", "delete": True, "if": {"state": "held"}}, "PreconditionFailed")],
    ),
    Feature(10, [{"name": "boards", "type": "Revisions", "databaseAdmins": "Administrators"}], declare_issuer),
    Feature(10, [{"name": "imported", "type": "Mixed"}], append_to_list),
    Feature(10, [{"name": "nullable", "type": "Document"}], merge_null),
    Feature(10, [{"name": "wide", "type": "Counter"}], exceed_64_bits),
    Feature(
        10, [{"name": "homed", "type": "Document", "writes": {"at": "Home", "home": {"by": "Field", "field": "/region"}}}], delete_at_home
    ),
    Feature(10, connected=log_in),
    Feature(10, [{"name": "mirrored", "type": "Register"}], change_policy),
    Feature(10, [{"name": "disputed", "type": "Register", "conflicts": {"policy": "KeepSiblings"}}], partitioned=write_draft),
    Feature(10, partitioned=resolve_draft),
    Feature(10, connected=delete_large_list),
    Feature(10, partitioned=add_fractions),
    Feature(10, connected=append_to_stream),
]


def collections_of(features: list[Feature]) -> list[dict[str, Any]]:
    return [collection for feature in features for collection in feature.collections]


def populate(binary: Path, eu: Node, us: Node, features: list[Feature]) -> Path:
    """Starts both regions and uses the features. Returns an encrypted archive with the backups `first` and `second`."""
    os.environ["ATOLL_BACKUP_ENCRYPTION_KEY"] = fixtures_0_2.KEY
    connected, archive = threading.Event(), eu.data.with_name("archive")
    archive.mkdir()
    for node in eu, us:
        node.overrides["collections"] = collections_of(features)
        node.serve_redis(REDIS)
    start_tapped(binary, eu, us, connected)
    write_history(eu, us, connected)
    for feature in features:
        if feature.connected:
            feature.connected(eu, us)
    settle([eu, us])
    fixtures_0_2.back_up(eu, archive, "first")
    for feature in features:
        if feature.partitioned:
            connected.clear()
            feature.partitioned(eu, 1)
            feature.partitioned(us, 2)
            connected.set()
            settle([eu, us])
    fixtures_0_2.back_up(eu, archive, "second")
    return archive
