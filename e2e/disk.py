#!/usr/bin/env python3
"""Measures a store that lives long: its disk under overwrites and deletes, and a region that joins it.

    disk.py PROGRAM [--scale 0.1] [--keeps-all]
"""

import argparse
import json
import random
import re
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from mixed.nodes import Node, key_path, settle, until

BATCH = 1000
CLIENTS = 16
HOT_KEYS = 10_000
FAMILIES = ("state", "history", "ledger", "meta", "log", "arrival", "raft")
SETTINGS = {"changes": "1s"}
DICE = random.Random(1)
# Of 100 bytes with their quotes.
VALUES = [DICE.randbytes(49).hex() for _ in range(HOT_KEYS)]


def write(node: Node, collection: str, keys: range, *, deletes: bool = False) -> None:
    for first in range(0, len(keys), BATCH):
        operations = [
            {"collection": collection, "key": f"key-{n:07}", **({"delete": True} if deletes else {"put": DICE.choice(VALUES)})}
            for n in keys[first : first + BATCH]
        ]
        node.call("POST", "/v1/batch", {"operations": operations}, {"atoll-write-concern": "all", "atoll-timeout": "10s"})


def metric(node: Node, pattern: str) -> float:
    found = re.search(f"^{pattern}.* (\\S+)$", node.ask("GET", "/metrics")[1], re.MULTILINE)
    return float(found[1]) / 1e6 if found else 0.0


def rest(nodes: list[Node]) -> None:
    """Waits until the logs are empty, and their room is given back."""
    until("the logs are empty", lambda: all(node.status()["log"]["entries"] == 0 for node in nodes))
    time.sleep(6)


def times_as_long(node: Node, path: str, fresh: str) -> float:
    def seconds(path: str) -> float:
        began = time.perf_counter()
        node.call("GET", path)
        return time.perf_counter() - began

    return statistics.median(seconds(path) / seconds(fresh) for _ in range(200))


def age(nodes: list[Node], scale: float, *, keeps_all: bool) -> None:
    eu, us, ap = nodes
    for key in ("old", "fresh"):
        ap.call("PUT", key_path("articles", key), {"title": "Atoll", "body": "A reef"})
    passing, names = int(100_000 * scale), int(3000 * scale)
    print("tenth", *FAMILIES, "disk (MB in eu)", sep="\t")
    for tenth in range(10):
        for turn in range(int(50 * scale)):
            write(nodes[turn % 3], "pages", range(HOT_KEYS))
        for deletes in (False, True):
            write(us, "drafts", range(tenth * passing, (tenth + 1) * passing), deletes=deletes)
            ap.call("PATCH", key_path("articles", "old"), {f"{tenth}-{n}": None if deletes else n for n in range(names)})
        if not keeps_all:
            rest(nodes)
        sizes = [metric(eu, f'atoll_rocksdb_data_bytes.*family="{family}"') for family in FAMILIES] + [eu.status()["disk"]["usedBytes"] / 1e6]
        print(tenth + 1, *(f"{size:.1f}" for size in sizes), sep="\t", flush=True)
    listing = times_as_long(eu, "/v1/collections/drafts/keys", "/v1/collections/carts/keys")
    reading = times_as_long(eu, key_path("articles", "old"), key_path("articles", "fresh"))
    print(f"against fresh ones: listing the emptied collection {listing:.2f}, reading the Document {reading:.2f}")


@contextmanager
def load(node: Node) -> Iterator[None]:
    """Up to 300 writes a second."""
    stop, began = threading.Event(), time.monotonic()

    def run(client: int) -> int:
        for n in range(100_000):
            if stop.wait(max(0.0, began + (n * CLIENTS + client) / 300 - time.monotonic())):
                break
            node.call("PUT", key_path("pages", f"key-{DICE.randrange(HOT_KEYS):07}"), DICE.choice(VALUES))
        return n

    with ThreadPoolExecutor(CLIENTS) as pool:
        writes = pool.map(run, range(CLIENTS))
        try:
            yield
        finally:
            stop.set()
        print(f"  beside {sum(writes) / (time.monotonic() - began):.0f} writes a second")


def copied(node: Node) -> int:
    return int(node.status().get("recovery", {}).get("bytes", 0))


def join(nodes: list[Node], new: Node, program: Path, kills_at: int = 0) -> int:
    """Adds a region. Its source is killed after so many bytes, and it is itself after as many more. Answers with all bytes."""
    nodes.append(new)
    new.configure([new], {node.region: [node.url] for node in nodes})
    new.file.write_text(json.dumps(json.loads(new.file.read_text()) | {"join": True}))
    regions = [{"name": node.region, "endpoints": [node.url]} for node in nodes]
    until("it is declared", lambda: nodes[0].call("PUT", "/v1/topology", {"topology": {"type": "AllToAll"}, "regions": regions}))
    began = time.monotonic()
    new.start(program)
    with load(nodes[1]):
        if kills_at:
            until("the copy is under way", lambda: copied(new) > kills_at)
            source = next(node for node in nodes if node.region == new.status()["recovery"]["source"])
            source.kill()
            until("it goes on elsewhere", lambda: copied(new) > 2 * kills_at)
            print(f"  killed {source.name}, and {new.name} at {new.status()['recovery']}")
            new.kill()
            for node in (source, new):
                node.start(program)
        new.ready()
        print(f"{new.name} has joined after {time.monotonic() - began:.1f} s: {new.status().get('recovery')}")
    settle(nodes)
    return copied(new)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--scale", type=float, default=1.0, help="of 5,000,000 overwrites and 1,000,000 deletes")
    parser.add_argument("--keeps-all", action="store_true", help="the program is of a version that never truncates its log")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="atoll-disk-") as root:
        everybody = [Node(Path(root), name, name) for name in ("eu", "us", "ap", "sa", "af")]
        nodes = everybody[:3]
        try:
            for node in nodes:
                node.configure([node], {node.region: [node.url] for node in nodes})
                node.start(arguments.program)
            until("the level has risen", lambda: all(node.level() > 1 for node in nodes))
            for node in nodes:
                node.call("PUT", "/v1/admin/settings", {} if arguments.keeps_all else SETTINGS)
            age(nodes, arguments.scale, keeps_all=arguments.keeps_all)
            if whole := join(nodes, everybody[3], arguments.program):
                # Slowly, so that the kills meet the copy.
                for node in nodes:
                    node.call("PUT", "/v1/admin/settings", SETTINGS | {"catchUpRate": "512Ki"})
                join(nodes, everybody[4], arguments.program, whole // 3)
            subprocess.run([arguments.program, "verify", "--server", ",".join(node.url for node in nodes)], check=True)
        finally:
            for node in everybody:
                node.kill()


if __name__ == "__main__":
    main()
