#!/usr/bin/env python3
"""Sends short requests for large keys during the rollback window of an upgrade from 0.3.0.

Fails if a node dies, rejects a request that fits, or accepts one that does not.
"""

import argparse
import contextlib
import json
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from nodes import NAMES, Node, configure, free_ports
from protocols import Request, redis, web
from run import FAILED, fetch, has, last_cells, restart_and_verify, row, wait_for_replication, wait_until


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("release", help="the program of version 0.3.0")
    parser.add_argument("program")
    parser.add_argument("--cgroup", type=Path, help="as for run.py")
    options = parser.parse_args()
    with contextlib.ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="atoll-memory-")))
        nodes = configure(directory, free_ports(NAMES), options.cgroup)
        for node in nodes:
            node.start(options.release)
            running.callback(node.kill)
        for node in nodes:
            wait_until(partial(is_at_level_nine, node), nodes)
        for node in nodes:
            node.program = options.program
            node.restart()
            wait_until(partial(web("PATCH", "/v1/admin/settings", {"rollbackWindow": "24h"}), node), nodes)
        print(row("Request", "Time, s", *(f"{node.name}, MiB" for node in nodes), "Result"))
        results: list[str] = []
        for name, steps in workloads(nodes[-1]):
            began = time.monotonic()
            for step in steps:
                wait_until(partial(step, nodes[0]), nodes)
            wait_for_replication(nodes)
            results.append(row(name, *last_cells(nodes, began, [])))
            print(results[-1], flush=True)
        results.append(restart_and_verify(options.program, nodes))
        print(results[-1])
        assert is_at_level_nine(nodes[0]), "the feature level has risen"
    sys.exit(any(FAILED in result for result in results))


def workloads(small: Node) -> Iterator[tuple[str, list[Request]]]:
    def fits(request: Request) -> list[Request]:
        return [lambda _: too_large(request)(small), request]

    members, values, counters = (f"/v1/collections/{key}" for key in ("set/keys/k", "map/keys/k", "map/keys/counters"))
    parts = [range(n * 10_000, (n + 1) * 10_000) for n in range(100)]
    adds = [web("POST", f"{members}/ops", {"add": list(part)}) for part in parts]
    add = redis(["SADD", "set:k", "a"])
    yield "SADD in a Set of 320,000", [*adds[:32], *fits(add), redis(["SCARD", "set:k"])]
    yield "SADD in a Set of 1,000,000", [*adds[32:], too_large(add), too_large(redis(["SCARD", "set:k"]))]
    yield "delete of that Set", fits(web("DELETE", members))
    puts = [web("POST", f"{values}/ops", {"put": {str(n): "v" * 1_000_000}}) for n in range(300)]
    put = redis(["HSET", "map:k", "a", 1])
    yield "HSET in a Map of 100 MB", [*puts[:100], *fits(put)]
    yield "HSET in a Map of 300 MB", [*puts[100:], too_large(put), too_large(redis(["HGETALL", "map:k"]))]
    increments = [web("POST", f"{counters}/ops", {"increment": dict.fromkeys(part, 1)}) for part in parts[:60]]
    yield "HINCRBY in a Map of 300,000", [*increments[:30], *fits(redis(["HINCRBY", "map:counters", "a", 1]))]
    yield "delete of a Map of 600,000", [*increments[30:], *fits(web("DELETE", counters))]
    yield "SADD of 20,000 from 50 clients", [grow_concurrently]
    names = [redis(["MSET", *(word for n in part for word in (f"{n:01000}", "v"))]) for part in parts[:10]]
    nothing, everything = (redis(["MULTI"], ["SET", "a", 1], ["SCAN", 0, "MATCH", pattern, "COUNT", 100_000], ["EXEC"]) for pattern in "x*")
    yield "SCAN of 100,000 long names in a transaction", [*names, lambda _: nothing(small), lambda _: too_large(everything)(small)]


def grow_concurrently(node: Node) -> bool:
    def add(client: int) -> bool:
        return redis(["SADD", "set:shared", *range(client * 20_000, (client + 1) * 20_000)], also=b"memory limit")(node)

    with ThreadPoolExecutor(50) as threads:
        return sum(threads.map(add, range(50))) > 0


def too_large(request: Request) -> Request:
    """Requires the error that names a sufficient memory limit."""
    def send(node: Node) -> bool:
        try:
            is_served = request(node)
        except AssertionError as error:
            if "memory limit" in str(error):
                return True
            raise
        assert not is_served, f"{node.name} has accepted a request that is too large"
        return False

    return send


def is_at_level_nine(node: Node) -> bool:
    return has(node, "/readyz") and bool(json.loads(fetch(node, "/v1/status"))["level"]["now"] == 9)


if __name__ == "__main__":
    main()
