"""Requests whose cost depends on a collection's options, on conflicts, or on the number of keys and channels that they name."""

import itertools
import json
import time
from collections.abc import Iterable, Iterator

from nodes import Node
from protocols import WHOLE_TEXT, Request, fetch, redis, rejected, web, websocket
from workloads import SMALL_READ, EachRow, Prepared, Workloads, after, first_few, varint

Operation = dict[str, object]
TOO_SMALL = b"the request needs a node"


def everything(shrink: int) -> Workloads:
    for group in (indexes, long_keys, merge_functions, ledger, many_names, feeds, leaves, tiny_items):
        yield from group(shrink)


def indexes(shrink: int) -> Workloads:
    loose = f"/v1/collections/loose/keys/{'k' * 1024}"
    yield "putKey with an unenforced array index", first_few(web("PUT", loose, {"tags": list(range(165_000 // shrink))}), SMALL_READ)
    yield "listKeys over the elements of a long array", web("GET", "/v1/collections/loose/keys?field=/tags&count=true", also=[413])
    selected = "/v1/collections/loose/keys?field=/tags&fields=n&etags=true&filter=%7B%22tags%22:%7B%22$exists%22:true%7D%7D&limit=10000"
    yield "listKeys with fields and a filter over a long array", web("GET", selected, also=[413])
    yield "dropCollection with a large index", drop("loose")
    tags = [[{"collection": "paired", "key": "a", "patch": {"tags": list(range(1000 * n, 1000 * n + 1000 // shrink)), "n": n}}] for n in range(64)]
    *siblings, last = concurrently(tags)
    yield "batch of siblings in a compound index", after(iter(siblings), last)
    texts = [{"text": letter * (1_000_000 // shrink)} for letter in "abc"]
    *siblings, last = concurrently([{"collection": "paired", "key": "b", "patch": patch}] for patch in [*texts, *({"m": n} for n in range(64))])
    yield "batch of long siblings in a compound index", after(iter(siblings), last)
    yield from many_arrays(shrink)
    setup = web("PUT", "/v1/collections/homed/keys/k", {"home": "\n" * (500_000 // shrink)})
    yield "batch with a long home field", after(iter([setup]), batch([{"collection": "homed", "key": "k", "patch": {}}] * (10_000 // shrink)))


def many_arrays(shrink: int) -> Workloads:
    """Each patch moves 2,000 index rows."""
    keys: list[Operation] = [{"collection": "paired", "key": f"array{n}"} for n in range(10_000 // shrink)]
    tags, seconds = list(range(1000)), itertools.count()
    setup = (batch([{**key, "put": {"tags": tags}} for key in keys[n:n + 2500]]) for n in range(0, len(keys), 2500))

    def change(node: Node) -> bool:
        second = next(seconds)
        return batch([{**key, "patch": {"n": second}} for key in keys])(node)

    yield "batch that changes the second field of many arrays", after(setup, change)
    yield "listKeys in an index with a backlog", web("GET", "/v1/collections/paired/keys?field=/tags&equals=999&count=true")
    yield "batch that deletes many indexed arrays", first_few(batch([{**key, "delete": True} for key in keys]), SMALL_READ)
    yield "dropCollection with an index backlog", drop("paired")


def long_keys(shrink: int) -> Workloads:
    """The names alone take up to 100 MB."""
    def parts() -> Iterator[list[str]]:
        return ([f"{n:01000}" for n in range(start, start + 10_000 // shrink)] for start in range(0, 100_000, 10_000))

    documents = (batch([{"collection": "loose", "key": key, "put": {"tags": [0]}} for key in keys]) for keys in parts())
    for name, query in [("long keys", ""), ("long keys in an index", "&field=/tags")]:
        yield f"listKeys that counts {name}", Prepared(documents, web("GET", f"/v1/collections/loose/keys?count=true{query}"))
    yield "dropCollection with long keys", drop("loose")
    base = "/couch/revisions/locals"
    local = (web("POST", f"{base}/_bulk_docs", {"docs": [{"_id": f"_local/{key[-740:]}"} for key in keys]}) for keys in parts())
    yield "couch:_local_docs with long IDs", Prepared(itertools.chain([web("PUT", base, also=[412])], local), web("GET", f"{base}/_local_docs?limit=1"))
    yield "couch:{database} DELETE with long IDs", web("DELETE", base, also=[404])


def merge_functions(shrink: int) -> Workloads:
    """The function of `merged` returns 900 kB."""
    keys: list[Operation] = [{"collection": "merged", "key": str(n)} for n in range(600 // shrink + 1)]
    setup = iter(concurrently([{**key, "put": side} for key in keys] for side in (1, 2)))
    for name, request in [
        ("readKeys", web("POST", "/v1/read", {"keys": keys}, also=[413])),
        ("listKeys", web("GET", "/v1/collections/merged/keys?values=true&limit=10000", also=[413])),
        ("listConflicts", web("GET", "/v1/conflicts?collection=merged&limit=10000", also=[413])),
        ("previewPolicy", web("POST", "/v1/collections/merged/preview", {"conflicts": {"policy": "LastWriterWins"}})),
        ("batch", batch([{**keys[0], "put": 3}] * (10_000 // shrink), also=[413])),
    ]:
        yield f"{name} of merged values", Prepared(setup, request)
    conflict = EachRow(lambda: concurrently([{**keys[0], "put": side}] for side in (1, 2)))
    yield "batch of merged values that fit", after(conflict, batch([{**keys[0], "put": 3}] * 40))
    yield "dropCollection with merged values", drop("merged")


def ledger(shrink: int) -> Workloads:
    def patch(collection: str, key: object, fields: object) -> list[Operation]:
        return [{"collection": collection, "key": str(key), "patch": fields}]

    def question(node: Node) -> bool:
        status, _, body = fetch(node, "/v1/conflicts?collection=siblings&values=false")
        if status != 200:
            return rejected(status, body)
        return web("GET", f"/v1/conflicts/{json.loads(body)['conflicts'][0]['id']}/question")(node)

    arrays = (batch(patch("siblings", "dense", {"o": {str(n): [[0]] * (250_000 // shrink)}})) for n in range(12))
    race = concurrently([patch("siblings", "dense", {"o": {"n": 1}}), patch("siblings", "dense", {"o": None})])
    yield "getQuestion in a dense Document", Prepared(itertools.chain(arrays, race), question)
    yield "dropCollection with a conflict", drop("siblings")
    text = "v" * (1_000_000 // shrink)
    filled = (batch([one for field in range(8) for one in patch("siblings", key, {str(field): text})]) for key in range(64))
    race = concurrently([one for key in range(64) for one in patch("siblings", key, {"x": side})] for side in (1, 2))
    settle = web("POST", "/v1/conflicts/settle", {"collection": "siblings", "value": None}, also=[409, 412])
    yield "settleConflicts in large Documents", Prepared(itertools.chain(filled, race), settle)
    yield "dropCollection with large Documents", drop("siblings")
    holders = (batch([one for field in "abcd" for one in patch("unique", key, {field: text})]) for key in range(100))
    yield "listConflicts of long unique values", Prepared(holders, web("GET", "/v1/conflicts?collection=unique"))
    yield "dropCollection with violations", drop("unique")
    many = 10_000 // shrink
    fields = (batch(patch("siblings", "deleted", dict.fromkeys(range(n * many, (n + 1) * many), 1))) for n in range(10))
    deleted = itertools.chain(fields, [web("DELETE", "/v1/collections/siblings/keys/deleted")])
    yield "readKeys of one deleted Document", Prepared(deleted, web("POST", "/v1/read", {"keys": [{"collection": "siblings", "key": "deleted"}] * many}))


def many_names(shrink: int) -> Workloads:
    def limited(*commands: list[object]) -> Request:
        """A lone client must get a result or the final error. The retryable error would repeat forever."""
        return redis(*commands, final=TOO_SMALL)

    def mset(keys: list[str]) -> list[object]:
        return ["MSET", *(word for key in keys for word in (key, "v"))]

    names = [f"n{n}" for n in range(249_990 // shrink)]
    fitting = names[:80_000 // shrink]
    yield "redis:strings MSET of 80,000 keys", first_few(redis(mset(fitting)), SMALL_READ)
    yield "redis:keys DEL of 80,000 keys", after([redis(mset(fitting))], redis(["DEL", *fitting]))
    yield "redis:strings MSET of the most keys", first_few(limited(mset([f"m{name}" for name in names[:len(names) // 2]])), SMALL_READ)
    yield "redis:keys DEL of the most keys", limited(["DEL", *names])
    watching = limited(["WATCH", *names[:135_000 // shrink]], ["MULTI"], ["SET", "watching", 1], ["EXEC"])
    yield "redis:transactions that watch the most keys", watching
    yield "redis:popping from the most keys", limited(["LMPOP", len(names), *names, "LEFT"])
    yield "redis:scripts with the most keys", redis(["EVAL", "return 1", len(names), *names])
    yield "redis:combining the most keys", redis(["ZUNION", len(names), *names])
    notifying = redis(["CONFIG", "SET", "notify-keyspace-events", "KEA"])
    yield "redis:keys DEL with notifications", Prepared(iter([notifying]), limited(["DEL", *(f"a{name}" for name in fitting)]))
    silent = redis(["CONFIG", "SET", "notify-keyspace-events", ""])
    yield "redis:channels SUBSCRIBE to the most channels", Prepared(iter([silent]), redis(["SUBSCRIBE", *names], ["UNSUBSCRIBE"]))


def feeds(shrink: int) -> Workloads:
    """The delete becomes one line of 240 MB."""
    cursor: list[str] = []

    def delete(node: Node) -> bool:
        cursor.append(fetch(node, "/v1/changes?since=now")[1]["atoll-cursor"])
        return redis(["DEL", "escaped"])(node)

    def follow(node: Node) -> bool:
        return web("GET", f"/v1/changes?writes=true&collection=mixed&since={cursor[0] if cursor else 'now'}")(node)

    parts = (range(n * 10_000, n * 10_000 + 10_000 // shrink) for n in range(4))
    fields = (redis(["HSET", "escaped", *(word for n in part for word in (b"%d" % n + b"\x01" * 1000, 1))]) for part in parts)
    yield "changes with the writes of a large delete", Prepared(itertools.chain(fields, [delete]), follow)


def leaves(shrink: int) -> Workloads:
    base, text = "/couch/revisions/leaves", "x" * (7_990_000 // shrink)
    revisions = [("a", n) for n in range(8)] + [(name, 0) for name in "bcd"]
    documents = (web("PUT", f"{base}/{name}?new_edits=false", {"_rev": f"1-{n}", "text": text}) for name, n in revisions)
    setup = itertools.chain([web("PUT", base, also=[412])], documents)
    for name, request in [
        ("_all_docs of large documents", web("GET", f"{base}/_all_docs?include_docs=true")),
        ("_changes of large documents", web("GET", f"{base}/_changes?include_docs=true")),
        ("_find of large documents", web("POST", f"{base}/_find", {"selector": {}})),
        ("_bulk_get of large leaves", web("POST", f"{base}/_bulk_get", {"docs": [{"id": "a"}] * 2})),
        ("{id} GET of large leaves", web("GET", f"{base}/a?open_revs=all")),
    ]:
        yield f"couch:{name}", Prepared(setup, request)
    yield "couch:{database} DELETE with large leaves", web("DELETE", base, also=[404])


def tiny_items(shrink: int) -> Workloads:
    def connect(kind: int, payload: bytes, reply_bytes: int = 0) -> Request:
        """Each client has its own text. The node may reject the message as too large, but the text must stay readable."""
        message = bytes([0, kind]) + varint(len(payload)) + payload

        def send(node: Node) -> bool:
            path = f"/live/text/tiny{time.time_ns()}"
            return websocket(path, message, WHOLE_TEXT, reply_bytes=reply_bytes, also=[1009])(node) and websocket(path, WHOLE_TEXT)(node)

        return send

    base = "/couch/revisions/tiny"
    empty = web("POST", f"{base}/_bulk_docs", {"docs": [{}] * (20_000 // shrink)})
    yield "couch:_bulk_docs of empty documents", Prepared(iter([web("PUT", base, also=[412])]), empty)
    yield "couch:{database} DELETE with empty documents", web("DELETE", base, also=[404])
    ranges, clients = varint(63) + b"".join(bytes([2 * n, 1]) for n in range(63)), 124_000 // shrink
    deletes = b"\x00" + varint(clients) + b"".join(varint(clients - n) + ranges for n in range(clients))
    yield "live difference with many deleted ranges", connect(1, deletes, len(deletes))
    clients = 3_600_000 // shrink
    yield "live state vector of many clients", connect(0, varint(clients) + b"".join(varint(clients - n) + b"\x01" for n in range(clients)))


def batch(operations: list[Operation], also: Iterable[int] = ()) -> Request:
    return web("POST", "/v1/batch", {"operations": operations}, also=list(also))


def drop(collection: str) -> Request:
    return first_few(web("DELETE", f"/v1/admin/collections/{collection}?keepDeclared=true"), SMALL_READ)


def concurrently(batches: Iterable[list[Operation]]) -> Iterator[Request]:
    """Requests that share the context of the first one, so their writes conflict."""
    context: list[str] = []

    def with_context(operations: list[Operation]) -> Request:
        def send(node: Node) -> bool:
            if not context:
                context.append(fetch(node, "/v1/collections/probe/keys/absent")[1]["atoll-context"])
            # A slot holds a limited number of siblings.
            return batch([{**one, "context": context[0]} for one in operations], [412])(node)

        return send

    return map(with_context, batches)
