"""A roll-back of a node whose Raft log and slots have blob files, which older versions do not write."""

from pathlib import Path

from nodes import COLLECTIONS, Node, key_path, until
from resp import redis

REDIS_LEVEL = 9


def rolled_back(root: Path, old: Path, level: int, new: Path) -> None:
    node, path, value = Node(root, "eu", "long-commands"), key_path("pages", "long"), "x" * 500_000
    # A slot gets a blob file from 4 MiB.
    string = "y" * 5_000_000 if level >= REDIS_LEVEL else ""
    if string:
        node.overrides["collections"] = [*COLLECTIONS, {"name": "cache", "type": "Mixed"}]
        node.serve_redis({"databases": ["cache"]})
    node.configure([node], {"eu": [node.url]})
    try:
        for program in (old, new):
            node.start(program)
            node.ready()
            node.call("PUT", path, value)
            if string:
                until("Redis commands are accepted", lambda: redis(node, f"SET long {string}"))
            node.stop()
        if not any(node.data.glob("*.blob")):
            raise AssertionError("the new version has written no blob file")
        node.start(old)
        node.ready()
        if node.call("GET", path) != value or (string and redis(node, "GET long") != [string]):
            raise AssertionError("the old version reads another value")
        node.call("PUT", path, "short")
    finally:
        node.kill()
    print("The old version reads the blob files of the new version.\n")
