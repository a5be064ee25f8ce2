#!/usr/bin/env python3
"""Many regions write a large value to one key concurrently, and the first region receives the values one at a time.

Prints that region's peak memory after each sibling. Fails if a node dies.
"""

import argparse
import contextlib
import itertools
import tempfile
from functools import partial
from pathlib import Path

import workloads
from nodes import COLLECTIONS, LIMITS_MIB, Node, configure, free_ports
from protocols import redis, web
from run import fetch, has, wait_for_replication, wait_until

KEY = "register:siblings"
# The length of each value and its filler. JSON uses six bytes for a control character.
VALUES: dict[str, tuple[int, bytes]] = {"plain": (8_300_000, b"x"), "escaped": (2_400_000, b"\x01")}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("values", choices=VALUES, help="8 MiB, or 14 MiB as JSON")
    parser.add_argument("--cgroup", type=Path, required=True, help="as for run.py")
    parser.add_argument("--regions", type=int, choices=range(2, 17), default=16, metavar="2..16", help="default: 16")
    parser.add_argument("--limit-mib", type=int, default=512, help="the memory limit of every node (default: 512)")
    options = parser.parse_args()
    LIMITS_MIB.clear()
    LIMITS_MIB.update({f"r{number}": options.limit_mib for number in range(options.regions)})
    COLLECTIONS[:] = [collection for collection in COLLECTIONS if "writes" not in collection]
    with contextlib.ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="atoll-memory-")))
        receiver, *others = nodes = configure(directory, free_ports([f"{region}-0" for region in LIMITS_MIB]), options.cgroup)
        for node in nodes:
            node.start(options.program)
            running.callback(node.kill)
        wait_for_replication(nodes)
        routes = workloads.routes_of(fetch(receiver, "/v1/openapi.json"))

        def switch_link(operation: str, source: Node, target: Node) -> None:
            path = routes[operation][1].replace("{name}", f"{source.region}:{target.region}")
            wait_until(partial(web("POST", path), target), nodes)

        for source, target in itertools.permutations(nodes, 2):
            switch_link("pauseLink", source, target)
        length, filler = VALUES[options.values]
        for node in nodes:
            wait_until(partial(redis(["SET", KEY, node.region.encode().ljust(length, filler)]), node), nodes)
            wait_until(partial(web("PUT", last_write(node), 1), node), nodes)
        for count, source in enumerate(others, 2):
            switch_link("resumeLink", source, receiver)
            wait_until(partial(has, receiver, last_write(source)), nodes)
            print(f"{count} siblings: peak of {receiver.take_peak_mib()} MiB, {len(receiver.deaths)} deaths", flush=True)
        deaths: list[str] = [death for node in nodes for death in node.deaths]
        assert not deaths, deaths


def last_write(node: Node) -> str:
    return f"/v1/collections/probe/keys/{node.region}"


if __name__ == "__main__":
    main()
