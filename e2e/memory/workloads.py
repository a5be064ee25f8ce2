"""The most expensive requests within docs/limits.md, for each route and Redis command family.

A workload's name starts with the route or family that it covers. Later workloads of a group read what earlier ones wrote.
Every size is divided by `shrink`.
"""

import itertools
import json
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from nodes import Node
from protocols import BYTES, LAST_RESPONSE, RETRYING, WHOLE_TEXT, Request, fetch, finished_job, redis, rejected, web, websocket

Workloads = Iterator[tuple[str, Request]]
Routes = dict[str, tuple[str, str]]
CRATES = Path(__file__).parents[2] / "crates"
MIB = 1 << 20
SMALL_READ = web("GET", "/v1/collections/probe/keys/k", also=[404], is_filler=True)


def routes_of(openapi: bytes) -> Routes:
    paths = json.loads(openapi)["paths"]
    return {operation["operationId"]: (method.upper(), path)
            for path, methods in paths.items() for method, operation in methods.items() if "operationId" in operation}


def required(routes: Routes) -> set[str]:
    """Everything that needs a workload."""
    families = re.findall(r"(\w+)::\w+,?\s*\)", (CRATES / "core/src/types/mixed/commands/table.rs").read_text())
    couch = re.findall(r'"/couch/\{collection\}/(?:\{database\}/)?([^"]+)"', (CRATES / "node-couch/src/route.rs").read_text())
    assert families and couch, "cannot find the command table or the CouchDB routes"
    return {*routes, *(f"redis:{name}" for name in families if name.islower()), *(f"couch:{name}" for name in couch)}


def copies(routes: Routes, archive: str, shrink: int) -> Workloads:
    """Feeds, comparisons and backups of whatever the earlier groups wrote."""
    yield "changes", web("GET", "/v1/changes?values=true&collection=register")
    yield "changes of large entries", web("GET", "/v1/changes?limit=10000&collection=document")
    yield "snapshot", web("GET", "/v1/changes?snapshot=true&collection=register")
    yield "writes of large entries", web("GET", "/v1/changes?writes=true&limit=10000&collection=document")
    for route in ("inspectNodes", "listPendingRemovals", "listPartitions"):
        yield route, web(*routes[route])
    for route in ("partitionRegion", "healRegion"):
        yield route, web(routes[route][0], "/v1/admin/partitions/absent", also=[404])
    yield "compare", web(*routes["compare"], {}, also=[409])
    job = {"name": "all", "archive": archive}
    yield "createBackup", finished_job(*routes["createBackup"], job)
    yield "verifyBackups", finished_job(*routes["verifyBackups"], job)
    yield "listBackups", web("GET", f"/v1/admin/backups?archive={archive}")
    yield "deleteKeys", web("DELETE", "/v1/collections/document/keys?prefix=wide&limit=10000")
    # The key `grown` is too large for a restore on these nodes.
    yield "restore", finished_job(*routes["restore"], {**job, "backup": "all", "collections": ["document"], "prefix": "wide"})
    later = {"name": "later", "archive": archive}
    sets = [{"collection": "set", "key": f"{'r' * 1000}{n}", "ops": {"add": list(range(10_000 // shrink))}} for n in range(50)]
    fields = {f"f{n}": n for n in range(140)}
    wide = [{"collection": "document", "key": f"later{n}", "put": fields} for n in range(10_000 // shrink)]
    entries = (web("POST", "/v1/batch", {"operations": operations}) for operations in (sets, wide))
    yield "createBackup of large entries", Prepared(entries, finished_job(*routes["createBackup"], later))
    yield "verifyBackups of large entries", finished_job(*routes["verifyBackups"], later)
    yield "restore through large entries", finished_job(*routes["restore"], {**later, "backup": "later", "collections": ["document"], "prefix": "later"})
    yield "couch:{database} DELETE", web("DELETE", "/couch/revisions/db", also=[404])
    yield "restore of revisions", finished_job(*routes["restore"], {**job, "name": "revisions", "backup": "all", "collections": ["revisions"]})
    yield "dropCollection", web("DELETE", routes["dropCollection"][1].replace("{collection}", "set") + "?keepDeclared=true")


def keys(shrink: int) -> Workloads:
    many, documents = 10_000 // shrink, "/v1/collections/document/keys"
    long_key, wide = "k" * 1000, {f"{n:090}": n for n in range(many)}
    yield "putKey", web("PUT", f"{documents}/{long_key}", wide)
    yield "patchKey", web("PATCH", f"{documents}/{long_key}", {"array": [[0]] * (MIB // 4 // shrink - 4)})
    yield "createKey", web("POST", documents, wide)
    yield "getKey", web("GET", f"{documents}/{long_key}?siblings=true")
    yield "deleteKey", web("DELETE", f"{documents}/{long_key}", also=[404])
    yield "operateOnKey", web("POST", f"/v1/collections/set/keys/{long_key}/ops", {"add": list(wide)})
    fields = {f"f{n}": n for n in range(140)}
    names = [{"collection": "document", "key": f"wide{n}"} for n in range(many)]
    yield "batch of wide documents", web("POST", "/v1/batch", {"operations": [{**name, "put": fields} for name in names]})
    sets = [{"collection": "set", "key": f"{long_key}{n}", "ops": {"add": list(range(many))}} for n in range(50)]
    yield "batch of long keys", web("POST", "/v1/batch", {"operations": sets})
    yield "readKeys", web("POST", "/v1/read", {"keys": names})
    yield "listKeys", web("GET", f"{documents}?values=true&limit=10000")
    selector = quote(json.dumps({"array": {"$size": 0}}))
    yield "putKey with a long array", web("PUT", f"{documents}/array", {"array": [[0]] * (MIB // 4 // shrink - 4)})
    yield "listKeys with a filter", web("GET", f"{documents}?filter={selector}&fields=array&etags=true&limit=10000")
    yield "deleteKey with a condition", web("DELETE", f"{documents}/array?if={selector}", also=[412])
    embedded = "1"
    for depth in [120] * 250 + [0]:
        escaped = embedded.replace("\\", r"\u005c").replace('"', r"\u0022")
        embedded = "[" * depth + f'{{"$serde_json::private::RawValue":"{escaped}"}}' + "]" * depth
    yield "putKey with JSON in nested strings", web("PUT", f"{documents}/embedded", embedded.encode(), also=[400, 422])


def grown(shrink: int) -> Workloads:
    """Short requests on data that many earlier requests have written."""
    value, many = "v" * (1_000_000 // shrink), 10_000 // shrink
    document = "/v1/collections/document/keys/grown"
    fields = (web("POST", "/v1/collections/map/keys/grown/ops", {"put": {str(n): value}}) for n in range(200))
    yield "redis:hashes in a Map of 200 MB", after(fields, redis(["HSET", "map:grown", "a", 1]))
    elements = (web("POST", "/v1/collections/set/keys/grown/ops", {"add": list(range(n * many, (n + 1) * many))}) for n in range(60))
    yield "redis:sets in a Set of 600,000", after(elements, redis(["SADD", "set:grown", "a"]))
    names = [f"grown{n}" for n in range(30)]
    strings = EachRow(lambda: (redis(["SET", name, value * 8]) for name in names))
    yield "redis:keys DEL of 240 MB of strings", after(strings, redis(["DEL", *names]))
    patches = EachRow(lambda: (web("PATCH", document, {str(n): value}) for n in range(400)))
    yield "putKey over 400 MB", after(patches, web("PUT", document, {str(n): 1 for n in range(400)}))
    patches = EachRow(lambda: (web("PATCH", document, {f"{n}.{field}": 1 for field in range(many)}) for n in range(50)))
    yield "putKey over 500,000 fields", after(patches, web("PUT", document, {}))
    elements = (web("POST", "/v1/collections/set/keys/long/ops", {"add": [f"{n}.{one:01000}" for one in range(many // 11)]}) for n in range(100))
    yield "getKey of a Set of 90 MB", after(elements, web("GET", "/v1/collections/set/keys/long", also=[413]))
    for name in ("document", "map", "set"):
        reads = {
            "listKeys": web("GET", f"/v1/collections/{name}/keys?prefix=grown&values=true", also=[413]),
            "readKeys": web("POST", "/v1/read", {"keys": [{"collection": name, "key": "grown"}]}, also=[413]),
        }
        for route, read in reads.items():
            yield f"{route} of a grown {name}", first_few(read, SMALL_READ)
    indexed = {"tags": list(range(many // 10)), "text": value[:len(value) // 2]}
    puts = EachRow(lambda: (web("PUT", f"/v1/collections/indexed/keys/{n}", indexed) for n in range(500)))
    deletes = [{"collection": "indexed", "key": str(n), "delete": True} for n in range(500)]
    yield "batch that deletes 250 MB of indexed values", after(puts, web("POST", "/v1/batch", {"operations": deletes}))
    # Each Yjs client inserts one string. A region compacts 64 updates.
    text = value[:len(value) // 5].encode()
    updates = [b"\x01\x01" + varint(n) + b"\x00\x04\x01\x01t" + varint(len(text)) + text + b"\x00" for n in range(1, 71)]
    typing = [web("POST", "/v1/collections/text/keys/grown/ops", update, BYTES) for update in updates]
    restore = web("POST", "/v1/collections/text/keys/grown/ops", {"restore": True}, also=[404])
    yield "deleteKey of a compacted text", after([restore, *typing], web("DELETE", "/v1/collections/text/keys/grown", also=[404]))
    yield from repeated(many)


def repeated(many: int) -> Workloads:
    """Batches whose operations all concern the same stored or deleted data."""
    def batch(collection: str, changes: Iterable[dict[str, object]]) -> Request:
        return web("POST", "/v1/batch", {"operations": [{"collection": collection, "key": "repeated", **one} for one in changes]})

    parts = [range(n * many, (n + 1) * many) for n in range(5)]
    scalars = [batch("document", [{"patch": dict.fromkeys(part, 1)}]) for part in parts]
    objects = batch("document", ({"patch": {n: {} for n in part}} for part in parts))
    yield "batch that replaces 50,000 fields with objects", after(scalars, objects)
    recreation: list[dict[str, object]] = [{"delete": True}, {"patch": {"a": 1}}]
    yield "batch that recreates one Document", first_few(batch("document", recreation * (many // 2)), SMALL_READ)
    additions = (batch("map", [{"ops": {"add": {"f": list(part)}}}]) for part in parts)
    yield "batch that adds to one set field", after(additions, batch("map", ({"ops": {"add": {"f": [n]}}} for n in parts[0])))
    removals = EachRow(lambda: (batch("map", [{"ops": {verb: {"f": list(part)}}}]) for verb in ("add", "remove") for part in parts))
    yield "batch that deletes one emptied key", after(removals, batch("map", ({"delete": True} for _ in parts[0])))


@dataclass
class Prepared:
    """A request whose `setup` is sent before latency is measured. An iterator is sent only for the first row."""

    setup: Iterable[Request]
    request: Request

    def __call__(self, node: Node) -> bool:
        return self.request(node)


@dataclass
class EachRow:
    """A setup that is sent again for each row, because the request removes its data."""

    steps: Callable[[], Iterator[Request]]

    def __iter__(self) -> Iterator[Request]:
        return self.steps()


def after(setup: Iterable[Request], request: Request) -> Request:
    return Prepared(setup, first_few(request, SMALL_READ))


def conflicting_write(region: str, shrink: int) -> Request:
    value = region[0] * (MIB // shrink - 2)
    registers = web("POST", "/v1/batch", {"operations": [{"collection": "register", "key": str(n), "put": value} for n in range(15)]})
    # JSON has six bytes for each control character.
    return in_sequence(registers, redis(["SET", "escaped-conflict", region.encode().ljust(8 * MIB // shrink, b"\x01")]))


def conflicts(conflict_id: str, redis_id: str) -> Workloads:
    yield "listConflicts", web("GET", "/v1/conflicts?limit=10000")
    yield "getConflict", web("GET", f"/v1/conflicts/{conflict_id}")
    yield "getQuestion", web("GET", f"/v1/conflicts/{conflict_id}/question")
    yield "searchConflicts", web("GET", "/v1/inspect/conflicts?limit=10000&values=true")
    yield "inspectConflict", web("GET", f"/v1/inspect/conflicts/{conflict_id}")
    yield "previewResolutions", web("GET", "/v1/inspect/resolutions?collection=register&take=eu&limit=1000")
    yield "inspectCopies", web("GET", "/v1/inspect/copies?collection=register&key=0")
    yield "getAdvice", web("GET", "/v1/advice")
    yield "previewPolicy", web("POST", "/v1/collections/register/preview", {"conflicts": {"policy": "LastWriterWins"}})
    yield "settleConflicts", web("POST", "/v1/conflicts/settle", {"collection": "register", "take": "eu"}, also=[409, 412])
    for name, path in {
        "getConflict": f"/v1/conflicts/{redis_id}",
        "getQuestion": f"/v1/conflicts/{redis_id}/question",
        "searchConflicts": "/v1/inspect/conflicts?collection=mixed&values=true",
        "inspectConflict": f"/v1/inspect/conflicts/{redis_id}",
        "previewResolutions": "/v1/inspect/resolutions?collection=mixed&take=eu",
        "inspectCopies": "/v1/inspect/copies?collection=mixed&key=escaped-conflict",
    }.items():
        yield f"{name} of escaped Redis values", may_fail(web("GET", path, also=[413]))

    def settle(node: Node) -> bool:
        """The policy has resolved the conflict, so only a request with its tag writes. A later request finds no place."""
        status, _, body = fetch(node, "/v1/inspect/resolutions?collection=mixed&take=eu")
        if status != 200:
            return rejected(status, body)
        places = [item["place"] for item in json.loads(body)["items"]]
        return not places or web("POST", "/v1/conflicts/settle", {"collection": "mixed", "take": "eu", "places": places})(node)

    yield "settleConflicts of escaped Redis values", first_few(settle, SMALL_READ)


def in_sequence(first: Request, second: Request) -> Request:
    return lambda node: first(node) and second(node)


def may_fail(request: Request) -> Request:
    """For a request that can exceed a limit. It must get a result or its final error, and the node must still serve reads."""
    return lambda node: request(node) and SMALL_READ(node)


def first_few(write: Request, other: Request) -> Request:
    """For a short command that rewrites a large key. Apply runs those one at a time, so further copies would add time, but no memory.

    The remaining clients send `other`, which never counts as served.
    """
    count = itertools.count()

    def send(node: Node) -> bool:
        if RETRYING.is_set() or next(count) < 3:
            return write(node)
        other(node)
        LAST_RESPONSE.is_retryable = False
        return False

    return send


def commands(shrink: int) -> Workloads:
    value, members = b"v" * (8 * MIB // shrink), range(249_000 // shrink // 2 * 2)
    yield "redis:strings SET", redis(["SET", "string", value])
    yield "redis:strings GET", redis(["GET", "string"])
    yield "redis:strings in the reply to a write", redis(["SET", "string", "v", "NX", "GET"])
    yield "redis:bits", first_few(redis(["BITOP", "NOT", "bits", "string"]), redis(["BITCOUNT", "bits"]))
    bitmaps = itertools.count()
    yield "redis:bits in a key for each client", lambda node: redis(["SETBIT", f"bits{next(bitmaps)}", 8 * len(value) - 1, 1])(node)
    yield "redis:common_part", redis(["MSET", "a", "a" * (2000 // shrink), "b", "ab" * (1000 // shrink)], ["LCS", "a", "b", "IDX"])
    for family, write, read, key in [("hashes", "HSET", "HGETALL", "hash"), ("sets", "SADD", "SMEMBERS", "set")]:
        # In a pipeline, the reads that follow rejected writes would fill the queue ahead of those that count.
        yield f"redis:{family}", in_sequence(redis([write, key, *members]), redis([read, key]))
        yield f"redis:{family} {read}", redis([read, key])
    yield "redis:sorted_sets", redis(["ZADD", "scores", *members])
    yield "redis:ranges", redis(["ZRANGE", "scores", 0, -1, "WITHSCORES"])
    yield "redis:combining", first_few(redis(["ZUNIONSTORE", "union", 1, "scores"]), redis(["SUNION", "set", "set"]))
    yield "redis:sampling", redis(["SRANDMEMBER", "set", -len(members)])
    yield "redis:scanning", redis(["SSCAN", "set", 0, "COUNT", len(members)], ["KEYS", "*"])
    yield "redis:sorting", redis(["SORT", "set", "DESC"])
    yield "redis:popping", redis(["ZMPOP", 1, "scores", "MIN", "COUNT", len(members)])
    push = redis(["RPUSH", "list", *[b"x" * (100_000 // shrink)] * 158])
    pushed: list[bool] = []

    def push_once(node: Node) -> bool:
        is_served = push(node)
        pushed.append(is_served)
        return is_served

    yield "redis:lists", push_once
    ends = redis(["LRANGE", "list", -80, -1])
    yield "redis:lists up to 790 MB", lambda node: all(push_once(node) for _ in range(50 - sum(pushed))) and ends(node)
    yield "inspectCollections", web("GET", "/v1/inspect/collections")
    yield "inspectKeys", web("POST", "/v1/inspect/keys", {"keys": [{"collection": "mixed", "key": "list"}] * 1000})
    yield "diffTexts", web("POST", "/v1/inspect/diff", {"before": "a b\n" * (400_000 // shrink), "after": "b c\n" * (400_000 // shrink)})
    escaped = b"\x01" * (8 * MIB // shrink - 64)
    entry = web("GET", "/v1/inspect/elements?collection=mixed&key=escaped-stream")
    yield "listElements of an escaped stream entry", Prepared(iter([redis(["XADD", "escaped-stream", "*", "f", escaped])]), entry)
    # Typed collections store JSON. A node of 512 MiB admits about 15 MiB of that for one value.
    for name, size, final in [("an escaped value", 2_500_000 // shrink, None), ("an oversized escaped value", len(escaped), b"the request needs a node")]:
        yield f"redis:hashes with {name} in a Map", redis(["HSET", "map:escaped", "f", escaped[:size]], final=final)
        yield f"redis:strings with {name} in a Register", redis(["SET", "register:escaped", escaped[:size]], final=final)
        zeros = redis(["SETRANGE", "register:zeros", size, "v"], final=final)
        yield f"redis:strings that pads {name} in a Register", first_few(zeros, SMALL_READ)
    yield "listElements", web("GET", "/v1/inspect/elements?collection=mixed&key=list&limit=10000")
    element = {"collection": "mixed", "key": "edited", "type": "string", "tag": "0", "value": "v" * (1_000_000 // shrink)}
    yield "changeElement", web("POST", "/v1/inspect/elements", element, also=[412])
    yield "listKeys with a large key", web("GET", "/v1/collections/mixed/keys")
    yield "getKey beyond the node's memory", web("GET", "/v1/collections/mixed/keys/list", also=[413])
    part = {"append": {"set": [f"{n:050}" for n in members]}}
    yield "batch that appends many elements", web("POST", "/v1/batch", {"operations": [{"collection": "mixed", "key": "imported", "patch": part}]})
    for name, dense, also in [("600,000 elements", [0] * (600_000 // shrink), []), ("4,000,000 arrays", [[0]] * (4_000_000 // shrink), [400, 413, 422])]:
        put = web("POST", "/v1/batch", {"operations": [{"collection": "mixed", "key": "dense", "put": {"list": dense}}]}, also=also)
        yield f"batch that puts a list of {name}", first_few(put, SMALL_READ)
    yield "redis:keys DEL of 600,000 elements", redis(["DEL", "dense"])
    # In base64: a hash whose field "a" has 7.5 MiB of 0xFF.
    binary = {"append": {"aGFzaA==": {"YQ==": "////" * (5 * MIB // 2 // shrink)}}, "base64": True}
    yield "batch that appends binary data", web("POST", "/v1/batch", {"operations": [{"collection": "mixed", "key": "binary", "patch": binary}]})
    yield "patchKey of a large list", web("PATCH", "/v1/collections/mixed/keys/list", {"append": {"list": ["x"]}, "part": 1})
    yield "redis:streams", redis(["XADD", "stream", "MAXLEN", 4, "*", *members])
    yield "redis:stream_reads", redis(["XRANGE", "stream", "-", "+"], ["XREAD", "BLOCK", 1, "STREAMS", "stream", 0])
    yield "redis:keys", first_few(redis(["COPY", "hash", "copy", "REPLACE"]), redis(["COPY", "hash", "copy"]))
    yield "redis:keys DEL of a list", redis(["DEL", "list"])
    yield "redis:keys DEL of a hash", redis(["DEL", "hash"])
    yield "redis:expiring", redis(["PEXPIRE", "set", 1])
    yield "redis:transactions", redis(["MULTI"], *(["SET", n, b"x" * 1400] for n in range(10_000 // shrink)), ["EXEC"])
    yield "redis:scripts", redis(["EVAL", "return redis.call('GET', KEYS[1])", 1, "string"])
    yield "redis:channels", redis(["PUBLISH", "channel", value])
    yield from amplified(shrink)


def amplified(shrink: int) -> Workloads:
    """Redis commands whose memory or time far exceeds the data that they load."""
    text, names = "t" * (4000 // shrink), 249_000 // shrink
    setup = redis(["SADD", "one", "a"], ["SET", "text", text], ["SADD", "texts", text], ["SADD", "long", b"m" * (8 * MIB // shrink)])
    sample = ["SRANDMEMBER", "one", -(1_600_000 // shrink)]
    yield "redis:sampling of one member", after(iter([setup]), redis(sample))
    yield "redis:sampling beyond the limit", may_fail(redis(["SRANDMEMBER", "one", -8_000_000], final=b"at most"))
    yield "redis:sampling in a write", first_few(redis(["MULTI"], ["INCR", "samples"], [*sample[:2], -names], ["EXEC"]), SMALL_READ)
    yield "redis:sorting with repeated patterns", redis(["SORT_RO", "texts", "ALPHA", *["GET", "#"] * 8000])
    yield "redis:strings MGET of one key", redis(["MGET", *["text"] * 8000])
    yield "redis:common_part of long strings", redis(["LCS", "text", "text", "LEN"])
    yield "redis:combining a long member", first_few(redis(["SDIFFSTORE", "difference", "long", *["absent"] * names]), SMALL_READ)
    yield "redis:about COMMAND INFO", redis(["COMMAND", "INFO", *["get"] * names])
    reports = redis(["MULTI"], *[["COMMAND"]] * (10_000 // shrink), ["EXEC"], final=b"reply omitted")
    yield "redis:transactions of node commands", may_fail(reports)


def databases(shrink: int) -> Workloads:
    base, ids = "/couch/revisions/db", [f"d{n}" for n in range(20_000 // shrink)]
    large = {"kind": 1, "array": [[0]] * (1_999_000 // shrink)}
    yield "couch:{database}", web("PUT", base, also=[412])
    yield "couch:_bulk_docs", web("POST", f"{base}/_bulk_docs", {"docs": [{"_id": name, "text": "x" * 3300} for name in ids]})
    yield "couch:{id} PUT", web("PUT", f"{base}/large", large, also=[409])
    yield "couch:{id} GET", web("GET", f"{base}/large")
    yield "couch:_local", web("PUT", f"{base}/_local/large", large, also=[409])
    yield "couch:{id}/{attachment} PUT", web("PUT", f"{base}/file/data", bytes(256 * MIB // shrink), BYTES, also=[409])
    files, chunks = itertools.count(), bytes(2 * MIB // shrink)
    yield "couch:{id}/{attachment} PUT of a file for each client", lambda node: web("PUT", f"{base}/file{next(files)}/data", chunks, BYTES)(node)
    yield "couch:{id}/{attachment} GET", web("GET", f"{base}/file/data")
    yield "couch:_all_docs", web("GET", f"{base}/_all_docs?include_docs=true")
    yield "couch:_bulk_get", web("POST", f"{base}/_bulk_get", {"docs": [{"id": name} for name in ids]})
    yield "couch:_revs_diff", web("POST", f"{base}/_revs_diff", {name: ["1-" + "a" * 32] for name in ids})
    yield "couch:_find", web("POST", f"{base}/_find", {"selector": {"kind": 1}})
    yield "couch:_find beyond the node's memory", web("POST", f"{base}/_find", {"selector": {"array": {"$size": 1}}}, also=[413])
    yield "couch:_changes", web("POST", f"{base}/_changes?filter=_selector&include_docs=true", {"selector": {"kind": 1}})
    yield "couch:_design", web("PUT", f"{base}/_design/d", {"views": {"v": {"map": "function (d) { emit(d._id, d.text) }"}}}, also=[409])
    yield "couch:_design view", web("GET", f"{base}/_design/d/_view/v?include_docs=true")
    sums = {"map": f"function (d) {{ if (/^d.$/.test(d._id)) emit(d._id, Array({50_000 // shrink}).fill(1)) }}", "reduce": "_stats"}
    design = {"views": {"v": sums}, "unused": "x" * (7_990_000 // shrink)}
    yield "couch:_design of the largest size", web("PUT", f"{base}/_design/large", design, also=[409])
    yield "couch:_design reduce", web("GET", f"{base}/_design/large/_view/v")
    yield "couch:_design beyond the node's memory", web("PUT", f"{base}/_design/dense", large, also=[409, 413])
    yield "couch:_db_updates", web("GET", "/couch/revisions/_db_updates")
    creation = iter([web("PUT", "/couch/mango/db", also=[412])])
    yield "couch:{id} PUT with an index", Prepared(creation, web("PUT", "/couch/mango/db/large", large, also=[409]))
    branches = [{"_id": "tree", "_revisions": {"start": 1000 * (n + 1), "ids": ["a"] * 1000}} for n in range(900 // shrink)]
    yield "couch:_bulk_docs with a large tree", first_few(web("POST", "/couch/mango/db/_bulk_docs", {"new_edits": False, "docs": branches}), SMALL_READ)
    histories = [{"_id": name, "_revisions": {"start": 1000, "ids": ["a"] * 1000}} for name in ids[:16_000 // shrink]]
    yield "couch:_bulk_docs with long histories", web("POST", "/couch/mango/db/_bulk_docs", {"new_edits": False, "docs": histories}, also=[413])
    base, aliases = "/couch/revisions/repeats", ["a." + "0" * n for n in range(1, 1 + 1000 // shrink)]
    docs = [{"_id": "a", "a": ["x" * (MIB // shrink)]}, {"_id": "_design/d", "views": {"v": {"map": "function (d) { emit(0) }"}}}]
    setup = iter([web("PUT", base, also=[412]), web("POST", f"{base}/_bulk_docs", {"docs": docs})])
    for name, path, body in [
        ("_all_docs queries with long URL keys", f"_all_docs/queries?limit=1&keys=[0{',0' * (10_000 // shrink)}]", {"queries": [{}] * 1000}),
        ("_design view keys with a long id", "_design/d/_view/v", {"keys": [0] * 1000, "startkey_docid": "A" * (MIB // shrink), "limit": 1}),
        ("_revs_diff of short ids", "_revs_diff", {str(n): ["1-a"] for n in range(240_000 // shrink)}),
    ]:
        yield f"couch:{name}", Prepared(setup, web("POST", f"{base}/{path}", body))
    for name, query in [("repeated sort fields", {"sort": ["a"] * 1000}), ("overlapping fields", {"fields": aliases})]:
        yield f"couch:_find with {name}", Prepared(setup, may_fail(web("POST", f"{base}/_find", {"selector": {}, **query}, also=[413])))
    index = itertools.chain(setup, [web("POST", f"{base}/_index", {"index": {"fields": aliases[:300]}})])
    yield "couch:_find with overlapping index fields", Prepared(index, web("POST", f"{base}/_find", {"selector": {}, "sort": aliases[:300]}, also=[413]))
    yield "couch:{database} DELETE with indexes", web("DELETE", base, also=[404])
    yield "batch of too many operations", web("POST", "/v1/batch", {"operations": [{"collection": ""}] * max(10_001, 900_000 // shrink)}, also=[413])


def texts(shrink: int) -> Workloads:
    length = 15 * MIB // shrink
    # One Yjs client inserts one string into the root "t".
    update = b"\x01\x01\x01\x00\x04\x01\x01t" + varint(length) + b"x" * length + b"\x00"
    yield "operateOnKey of a text", web("POST", "/v1/collections/text/keys/t/ops", update, BYTES, also=[413])
    yield "getKey of a text", web("GET", "/v1/collections/text/keys/t?text=t")
    yield "live", websocket("/live/text/t", WHOLE_TEXT, reply_bytes=length)


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)
