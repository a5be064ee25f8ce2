#!/usr/bin/env python3
"""Many regions overwrite one key concurrently with the largest value that they accept, and the first region receives the values one at a time.

Clients read the key meanwhile. Prints that region's peak memory after each step. Fails if a node dies, or accepts a value beyond the limit.
"""

import argparse
import base64
import contextlib
import http.client
import itertools
import random
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import protocols
import workloads
from nodes import COLLECTIONS, LIMITS_MIB, Node, configure, free_ports
from protocols import TIMEOUT_SECONDS, Request, redis, web
from run import fetch, has, wait_for_replication, wait_until

READERS = 4
MEMORY_PER_RECORD = 5
HUGE_BYTES = 16 << 20
# The collection of each kind of value, and about the largest size as stored that a small store accepts at 512 MiB.
KINDS: dict[str, tuple[str, int]] = {
    "plain": ("register", 8_300_000),
    "escaped": ("register", 14_400_000),
    "mixed": ("mixed", 8_300_000),
    "map": ("map", 8_300_000),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("kind", choices=KINDS, help="random bytes or control characters in a Register, a Redis string, or a field of a Map")
    parser.add_argument("--cgroup", type=Path, required=True, help="as for run.py")
    parser.add_argument("--regions", type=int, choices=range(2, 17), default=16, metavar="2..16", help="default: 16")
    parser.add_argument("--limit-mib", type=int, default=512, help="the memory limit of every node (default: 512)")
    options = parser.parse_args()
    LIMITS_MIB.clear()
    LIMITS_MIB.update({f"r{number}": options.limit_mib for number in range(options.regions)})
    COLLECTIONS[:] = [collection for collection in COLLECTIONS if "writes" not in collection]
    with contextlib.ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="atoll-memory-")))
        nodes = configure(directory, free_ports([f"{region}-0" for region in LIMITS_MIB]), options.cgroup)
        for node in nodes:
            node.start(options.program)
            running.callback(node.kill)
        wait_for_replication(nodes)
        check(options.kind, nodes)


def check(kind: str, nodes: list[Node]) -> None:
    receiver, *others = nodes
    routes = workloads.routes_of(fetch(receiver, "/v1/openapi.json"))
    path, stored_bytes = path_of(kind), KINDS[kind][1]

    def switch_link(operation: str, source: Node, target: Node) -> None:
        wait_until(partial(web("POST", routes[operation][1].replace("{name}", f"{source.region}:{target.region}")), target), nodes)

    def report(step: str) -> None:
        print(f"{step}: peak of {receiver.take_peak_mib()} MiB, {len(receiver.deaths)} deaths", flush=True)

    # The slot then has history, which apply prunes after each write.
    wait_until(partial(write(kind, receiver, 60), receiver), nodes)
    wait_for_replication(nodes)
    for source, target in itertools.permutations(nodes, 2):
        switch_link("pauseLink", source, target)
    if stored_bytes > (most := (receiver.limit_mib // MEMORY_PER_RECORD << 20) // len(nodes)):
        before = fetch(receiver, path)
        wait_until(partial(write(kind, receiver, stored_bytes, may_exceed=True), receiver), nodes)
        assert fetch(receiver, path) == before, "a value beyond the limit was accepted"
        print(f"{stored_bytes} bytes are rejected", flush=True)
        stored_bytes = most
    for node in nodes:
        wait_until(partial(write(kind, node, stored_bytes), node), nodes)
        wait_until(partial(web("PUT", last_write(node), 1), node), nodes)

    huge_times: list[float] = []
    with ThreadPoolExecutor(READERS) as pool, contextlib.ExitStack() as reading:
        done = threading.Event()
        reading.callback(done.set)
        readers = [pool.submit(read_until, done, receiver, path) for _ in range(READERS)]
        for count, source in enumerate(others, 2):
            switch_link("resumeLink", source, receiver)
            wait_until(partial(has, receiver, last_write(source)), nodes)
            report(f"{count} siblings of {stored_bytes} bytes")
            if count * stored_bytes > HUGE_BYTES:
                huge_times.append(time.monotonic())
    served: list[float] = [began for reader in readers for began in reader.result()]
    if len(huge_times) > 1:
        count = sum(began > huge_times[0] for began in served)
        print(f"{count} reads of the huge record were served", flush=True)
        assert count, "no read of the huge record ran beside apply"
    receiver.restart()
    wait_until(partial(has, receiver, last_write(others[-1])), nodes)
    report("restart")
    wait_until(partial(write(kind, receiver, 60), receiver), nodes)
    assert len(fetch(receiver, path)) < 1000
    report("overwrite")
    deaths: list[str] = [death for node in nodes for death in node.deaths]
    assert not deaths, deaths


def write(kind: str, writer: Node, stored_bytes: int, may_exceed: bool = False) -> Request:
    """With `may_exceed`, a rejection for the size counts as served."""
    data = random.Random(writer.region).randbytes(stored_bytes)
    commands: dict[str, list[object]] = {
        "plain": ["SET", "register:siblings", data],
        # JSON uses six bytes for a control character.
        "escaped": ["SET", "register:siblings", writer.region.encode().ljust(stored_bytes // 6, b"\x01")],
        "mixed": ["SET", "siblings", data],
        "map": ["HSET", "map:siblings", "field", base64.b64encode(data)[:stored_bytes]],
    }
    return redis(commands[kind], final=b"regions can write concurrently needs nodes with at least" if may_exceed else None)


def read_until(done: threading.Event, node: Node, path: str) -> list[float]:
    """Returns when each served read began. The node may reject a read as too large, or as retryable."""
    served: list[float] = []
    deadline: float = time.monotonic() + TIMEOUT_SECONDS
    while not done.wait(0.2) and (began := time.monotonic()) < deadline:
        with contextlib.suppress(ConnectionError, http.client.IncompleteRead):
            status, _, body = protocols.fetch(node, path)
            if status < 400:
                served.append(began)
            elif status != 413:
                protocols.rejected(status, body)
    return served


def path_of(kind: str) -> str:
    return f"/v1/collections/{KINDS[kind][0]}/keys/siblings"


def last_write(node: Node) -> str:
    return f"/v1/collections/probe/keys/{node.region}"


if __name__ == "__main__":
    main()
