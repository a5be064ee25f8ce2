#!/usr/bin/env python3
"""Has version 0.1.0 make the fixtures of crates/node/tests/released.

They are the data directories of two regions with their whole Raft logs, what eu answered to reads, and what was said over
the link from eu to us.
"""

import argparse
import json
import shutil
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path

from nodes import COLLECTIONS, Node, key_path, settle, until
from tap import Tap

Write = tuple[str, object] | None
DELETE: Write = ("DELETE", None)
ARTICLE = {"title": "Atolls", "pages": 1, "author": {"name": "Ada"}}
# Collection, key, what both regions have, and what eu and us then write without seeing each other.
CASES: list[tuple[str, str, Write, Write, Write]] = [
    ("pages", "differ", ("PUT", "base"), ("PUT", "eu"), ("PUT", "us")),
    ("pages", "equal", None, ("PUT", "same"), ("PUT", "same")),
    ("pages", "update-delete", ("PUT", "base"), DELETE, ("PUT", "us")),
    ("pages", "deleted", ("PUT", "base"), DELETE, DELETE),
    ("pages", "compressed", ("PUT", "atoll " * 800), None, None),
    ("drafts", "differ", None, ("PUT", "eu"), ("PUT", "us")),
    ("drafts", "resolved", None, ("PUT", "eu"), ("PUT", "us")),
    ("drafts", "equal", ("PUT", "base"), ("PUT", "same"), ("PUT", "same")),
    ("drafts", "update-delete", ("PUT", "base"), ("PUT", "eu"), DELETE),
    ("articles", "put-put", ("PUT", ARTICLE), ("PUT", ARTICLE | {"pages": 2}), ("PUT", ARTICLE | {"title": "Reefs"})),
    ("articles", "patch-patch", ("PUT", ARTICLE), ("PATCH", {"author": None}), ("PATCH", {"author": {"age": 36}})),
    ("articles", "delete-patch", ("PUT", ARTICLE), DELETE, ("PATCH", {"pages": 3})),
    ("articles", "created", None, ("CREATE", {"name": "eu"}), ("CREATE", {"name": "us", "admin": True})),
    ("votes", "sum", ("OPS", {"increment": 5}), ("OPS", {"decrement": 1}), ("OPS", {"increment": 2})),
    ("votes", "reset", ("OPS", {"increment": 5}), ("OPS", {"reset": True}), ("OPS", {"increment": 2})),
    ("votes", "twins", None, ("ONCE", {"increment": 1}), ("ONCE", {"increment": 1})),
    ("carts", "numbers", ("OPS", {"add": [1, 1.0, 2.0]}), ("OPS", {"remove": [2]}), ("OPS", {"add": [1.0, "tea"]})),
    ("carts", "add-remove", ("OPS", {"add": ["tea"]}), ("OPS", {"remove": ["tea"]}), ("OPS", {"add": ["tea"]})),
    (
        "profiles",
        "bob",
        ("OPS", {"put": {"name": "Bob"}, "increment": {"visits": 1}, "add": {"tags": [1.0]}}),
        ("OPS", {"put": {"name": "Robert", "age": 7}, "remove": ["visits"]}),
        ("OPS", {"put": {"name": "Bobby", "age": 7}, "increment": {"visits": 1}}),
    ),
]
# Method, end of the path and headers of the verbs that are no plain method.
VERBS: dict[str, tuple[str, str, dict[str, str]]] = {
    "CREATE": ("PUT", "", {"if-none-match": "*"}),
    "OPS": ("POST", "/ops", {}),
    "ONCE": ("POST", "/ops", {"idempotency-key": "vote-17"}),
}


def send(node: Node, collection: str, key: str, write: Write) -> None:
    if write:
        verb, body = write
        method, end, headers = VERBS.get(verb, (verb, "", {}))
        node.call(method, key_path(collection, key) + end, body, headers)


def write_history(eu: Node, us: Node, passing: threading.Event) -> None:
    for collection, key, base, _, _ in CASES:
        send(eu, collection, key, base)
    settle([eu, us])
    for collection, key, _, in_eu, in_us in CASES:
        passing.clear()
        send(eu, collection, key, in_eu)
        send(us, collection, key, in_us)
        passing.set()
        settle([eu, us])
    until("all is stable", lambda: eu.status().get("stable") == eu.status()["vector"])
    resolve = {"collection": "drafts", "key": "resolved", "put": "both"}
    eu.call("POST", "/v1/batch", {"operations": [resolve, {"collection": "pages", "key": "differ", "put": "last"}]})
    settle([eu, us])


def start_tapped(program: Path, eu: Node, us: Node, passing: threading.Event) -> dict[str, Tap]:
    """The regions hear each other while `passing` is set."""
    passing.set()
    taps = {node.region: Tap(node.port, passing) for node in (eu, us)}
    for node in eu, us:
        node.configure([node], {region: [tap.url] for region, tap in taps.items()})
        node.start(program)
    eu.ready()
    us.ready()
    return taps


def keep_directories(nodes: list[Node], out: Path) -> None:
    for node in nodes:
        node.stop()
        # RocksDB needs none of these to open a directory.
        shutil.copytree(node.data, out / node.name, ignore=shutil.ignore_patterns("LOG*", "LOCK", "OPTIONS-*"))


def make(program: Path, eu: Node, us: Node, out: Path) -> None:
    passing = threading.Event()
    taps = start_tapped(program, eu, us, passing)
    write_history(eu, us, passing)
    paths = ["/v1/conflicts", *(f"/v1/collections/{c['name']}/keys?values=true" for c in COLLECTIONS)]
    answers = {path: eu.call("GET", path) for path in paths}
    (out / "answers.json").write_text(json.dumps(answers, indent=1) + "\n")
    keep_directories([eu, us], out)
    upstream, downstream = taps["eu"].link()
    (out / "link.upstream").write_bytes(upstream)
    (out / "link.downstream").write_bytes(downstream)


def run(make: Callable[[Path, Node, Node, Path], None], description: str) -> None:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("program", type=Path, help="the released program, as build.sh prints it")
    parser.add_argument("out", type=Path, help="a directory that does not exist yet")
    arguments = parser.parse_args()
    arguments.out.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as root:
        eu, us = (Node(Path(root), name, name) for name in ("eu", "us"))
        try:
            make(arguments.program, eu, us, arguments.out)
        finally:
            eu.kill()
            us.kill()


if __name__ == "__main__":
    run(make, __doc__)
