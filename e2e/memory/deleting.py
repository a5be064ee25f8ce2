#!/usr/bin/env python3
"""Deletes, replaces and expires keys of 500,000 fields while one region is down, so that no write becomes stable.

Prints the worst latency of small writes to another collection. Fails if a node dies or exceeds its limit.
"""

import argparse
import contextlib
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from features import Operation
from nodes import COLLECTIONS, NAMES, Node, configure, free_ports
from probes import Probe
from protocols import Request, fetch, redis, web
from run import FAILED, SMALL_WRITE, has, last_cells, restart_and_verify, row, wait_for_replication, wait_until

PARTS = 50
MAJORITY: dict[str, object] = {"name": "agreed", "type": "Document", "writes": {"at": "Majority"}}
DELETE: Operation = {"delete": True}
Situation = tuple[str, list[Request], Request]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--cgroup", type=Path, help="as for run.py")
    parser.add_argument("--shrink", type=int, default=1, help="divide all sizes by this number")
    parser.add_argument("--only", default="", help="run only the situations whose name contains this text")
    parser.add_argument("--verify", action="store_true", help="after each situation, restart all four regions and compare them")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    situations = [one for one in plan(10_000 // options.shrink) if options.only in one[0]]
    if not situations:
        sys.exit(f"no situation's name contains {options.only!r}")
    COLLECTIONS.append(MAJORITY)
    print(row("Situation", "Small write, ms", "In another region, ms", "Time, s", "eu, MiB", "us, MiB", "small, MiB", "Result"))
    results = [measure(options, situation) for situation in situations]
    sys.exit(any(FAILED in result for result in results))


def plan(fields: int) -> Iterator[Situation]:
    def fill(collection: str, change: Callable[[list[str]], Operation], expires: bool = False) -> list[Request]:
        steps = [batch(collection, change([f"{part}.{n}" for n in range(fields)])) for part in range(PARTS)]
        return steps + ([batch(collection, {"ops": {"touch": True}, "expiresAfter": "1s"})] if expires else [])

    def patch(names: list[str]) -> Operation:
        return {"patch": dict.fromkeys(names, 1)}

    def map_ops(verb: str) -> Callable[[list[str]], Operation]:
        return lambda names: {"ops": {verb: dict.fromkeys(names, 1)}}

    document, small = fill("document", patch), {"0.0": 2}
    objects = fill("document", lambda names: {"patch": {name: dict.fromkeys("abcd", 1) for name in names[::5]}})
    a_map, map_write = fill("map", map_ops("put")), map_ops("put")(["0.0"])
    a_hash = [redis(["HSET", "k", *(word for n in range(fields) for word in (f"{part}.{n}", 1))]) for part in range(PARTS)]
    yield "DELETE of a Document", document, batch("document", DELETE)
    yield "DELETE of a Document, as a majority write", fill("agreed", patch), batch("agreed", DELETE)
    yield "DELETE of a Map with an older context", a_map, with_older_context("map", DELETE)
    yield "DEL of a hash", a_hash, redis(["DEL", "k"])
    yield "Batch that deletes a Map and writes it again", a_map, batch("map", DELETE, map_write)
    yield "PUT over a Document", document, web("PUT", "/v1/collections/document/keys/k", small)
    yield "PUT over a Document of 100,000 objects", objects, web("PUT", "/v1/collections/document/keys/k", small)
    yield "PUT over a hash", a_hash, web("PUT", "/v1/collections/mixed/keys/k", {"hash": {"0.0": "2"}})
    large = {f"{n % PARTS}.{n}": 2 for n in range(fields)}
    yield "PUT of 10,000 fields after a DELETE", [*document, batch("document", DELETE)], web("PUT", "/v1/collections/document/keys/k", large)
    yield "Write to an expired Document", fill("document", patch, expires=True), batch("document", {"patch": small})
    yield "Write to an expired Map", fill("map", map_ops("put"), expires=True), batch("map", map_write)
    yield "Write to an expired Map of counters", fill("map", map_ops("increment"), expires=True), batch("map", map_write)


def batch(collection: str, *changes: Operation) -> Request:
    return web("POST", "/v1/batch", {"operations": [{"collection": collection, "key": "k", **change} for change in changes]})


def with_older_context(collection: str, change: Operation) -> Request:
    def send(node: Node) -> bool:
        context = fetch(node, "/v1/collections/probe/keys/absent")[1]["atoll-context"]
        return SMALL_WRITE(node) and batch(collection, {**change, "context": context})(node)

    return send


def measure(options: argparse.Namespace, situation: Situation) -> str:
    """Uses a new store, so that no row includes the background work of another."""
    name, setup, request = situation
    with contextlib.ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="atoll-memory-")))
        nodes = configure(directory, free_ports(NAMES), options.cgroup)
        for node in nodes:
            node.start(options.program)
            running.callback(node.kill)
        for node in nodes:
            wait_until(partial(has, node, "/readyz"), nodes)
        wait_for_replication(nodes)
        # The first consensus round needs all regions.
        wait_until(partial(web("PUT", "/v1/collections/agreed/keys/first", {}), nodes[0]), nodes)
        down = nodes[2]
        live = [node for node in nodes if node is not down]
        down.kill()
        for step in setup:
            wait_until(partial(step, live[0]), live)
        wait_for_replication(live)
        time.sleep(3)
        probes = [Probe(SMALL_WRITE, node, 0.02) for node in live[:2]]
        for probe in probes:
            running.callback(probe.process.kill)
            probe.start()
        began = time.monotonic()
        wait_until(partial(request, live[0]), live)
        wait_for_replication(live)
        # The background steps count too.
        time.sleep(5)
        latencies = [probe.finish() for probe in probes]
        cells = last_cells(live, began + 5, [error for error in latencies if isinstance(error, str)])
        if options.verify:
            down.start(options.program)
            verified = restart_and_verify(options.program, nodes)
            cells[-1] = verified.split(" | ")[-1].removesuffix(" |") if FAILED in verified else cells[-1]
        result = row(name, *latencies, *cells)
    print(result, flush=True)
    return result


if __name__ == "__main__":
    main()
