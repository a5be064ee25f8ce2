#!/usr/bin/env python3
"""A node and then a region lose their disks, and copy several of the largest records that the manual allows at 512 MiB.

Fails if a node dies, or the regions differ afterwards.
"""

import argparse
import contextlib
import json
import random
import shutil
import tempfile
from functools import partial
from pathlib import Path

import workloads
from nodes import FOLLOWERS, NAMES, Node, configure, free_ports
from protocols import redis, web
from run import FAILED, fetch, has, restart_and_verify, wait_for_replication, wait_until

LARGE_MIB = 4096
LIMIT_MIB = 512
RECORDS = 5
# JSON uses six bytes for each of these characters, so two siblings take 72 MiB.
VALUE_BYTES = 6 << 20
CONTROL_CHARACTERS = bytes(range(14, 30)) * 16


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--cgroup", type=Path, required=True, help="as for run.py")
    options = parser.parse_args()
    with contextlib.ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="atoll-memory-")))
        nodes = configure(directory, free_ports(NAMES + FOLLOWERS), options.cgroup)
        for node in nodes:
            node.limit_mib = LARGE_MIB
            node.start(options.program)
            running.callback(node.kill)
        wait_for_replication(nodes)
        write_siblings(nodes)
        for node in nodes:
            node.limit_mib = LIMIT_MIB
            node.restart()
        wait_for_replication(nodes)
        region = [node for node in nodes if node.region == nodes[0].region]
        rebuild("snapshot", region[-1:], nodes)
        assert "snapshot installed" in region[-1].config.with_suffix(".log").read_text()
        for node in region:
            node.config.write_text(json.dumps(json.loads(node.config.read_text()) | {"join": True}))
        rebuild("state copy", region, nodes)
        result = restart_and_verify(options.program, nodes)
        print(result)
        assert FAILED not in result


def write_siblings(nodes: list[Node]) -> None:
    routes = workloads.routes_of(fetch(nodes[0], "/v1/openapi.json"))
    origins, dice = nodes[1:3], random.Random(0)

    def switch_links(operation: str) -> None:
        for target in origins:
            for source in {node.region for node in nodes} - {target.region}:
                wait_until(partial(web("POST", routes[operation][1].replace("{name}", f"{source}:{target.region}")), target), nodes)

    switch_links("pauseLink")
    for number in range(RECORDS):
        for node in origins:
            value = dice.randbytes(VALUE_BYTES).translate(CONTROL_CHARACTERS)
            wait_until(partial(redis(["SET", f"register:siblings{number}", value]), node), nodes)
    switch_links("resumeLink")
    wait_for_replication(nodes)


def rebuild(name: str, lost: list[Node], nodes: list[Node]) -> None:
    for node in nodes:
        node.take_peak_mib()
    for node in lost:
        node.kill()
        shutil.rmtree(json.loads(node.config.read_text())["data"])
    for node in lost:
        node.start(node.program)
    for node in lost:
        wait_until(partial(has, node, "/readyz"), nodes)
    wait_for_replication(nodes)
    print(f"{name}: peaks in MiB:", ", ".join(f"{node.name} {node.take_peak_mib()}" for node in nodes), flush=True)
    assert not any(node.deaths for node in nodes), [node.deaths for node in nodes]


if __name__ == "__main__":
    main()
