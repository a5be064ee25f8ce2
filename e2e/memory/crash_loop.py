#!/usr/bin/env python3
"""Three large regions write a record that a small region cannot apply. Fails unless the remedy of `atoll doctor` recovers every write.

Afterwards, the small region must survive reads and comparisons of that record, even with too little memory for them.
"""

import argparse
import contextlib
import itertools
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import workloads
from nodes import NAMES, Node, configure, free_ports
from protocols import TIMEOUT_SECONDS, redis, web
from run import FAILED, fetch, has, restart_and_verify, wait_for_replication, wait_until

LARGE_MIB = 4096
# The manual asks for five times the size of the record.
SUFFICIENT_MIB = 1024
INSUFFICIENT_MIB = 512
CLIENTS = 50
LAST_WRITE = "/v1/collections/probe/keys/last"
UNSENT_WRITE = "/v1/collections/probe/keys/unsent"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--cgroup", type=Path, required=True, help="as for run.py")
    options = parser.parse_args()
    with contextlib.ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="atoll-memory-")))
        *origins, small = nodes = configure(directory, free_ports(NAMES), options.cgroup)
        for node in origins:
            node.limit_mib = LARGE_MIB
        for node in nodes:
            node.start(options.program)
            running.callback(node.kill)
        wait_for_replication(nodes)
        routes = workloads.routes_of(fetch(small, "/v1/openapi.json"))

        def switch_links(operation: str, sources: list[Node], targets: list[Node]) -> None:
            for source, target in itertools.product(sources, targets):
                if source is not target:
                    path = routes[operation][1].replace("{name}", f"{source.region}:{target.region}")
                    wait_until(partial(web("POST", path), target), list({*origins, *sources}))

        switch_links("pauseLink", nodes, nodes)
        wait_until(partial(web("PUT", UNSENT_WRITE, 1), small), nodes)
        for node in origins:
            # JSON uses six bytes for each control character, so the three siblings take 142 MiB.
            wait_until(partial(redis(["SET", "register:siblings", node.region.encode().ljust(8_300_000, b"\x01")]), node), nodes)
        switch_links("resumeLink", origins, origins)
        wait_for_replication(origins)
        wait_until(partial(web("PUT", LAST_WRITE, 1), origins[0]), origins)
        switch_links("resumeLink", origins[:1], [small])

        assert not catches_up(small, origins[0]), "the record causes no crash loop"
        while small.limit_mib < SUFFICIENT_MIB:
            small.limit_mib *= 2
            small.restart()
            has_caught_up = catches_up(small, origins[0])
        assert has_caught_up, "more memory does not help"
        switch_links("resumeLink", nodes, nodes)
        wait_until(partial(has, origins[0], UNSENT_WRITE), nodes)
        result = restart_and_verify(options.program, nodes)
        print(result)
        assert FAILED not in result
        read_concurrently(small)

        small.limit_mib = INSUFFICIENT_MIB
        small.restart()
        wait_for_replication(nodes)
        read_concurrently(small)
        assert "Stored records not compared: small" in run_command(origins[0], "verify", "--timeout", "5s")
        assert "raise its memory limit" in run_command(small, "verify", "--timeout", "5s")
        assert "raise its memory limit" in small.config.with_suffix(".log").read_text()
        print(f"{small.limit_mib} MiB: the comparison is rejected, with a peak of {small.take_peak_mib()} MiB")
        assert not small.deaths, small.deaths


def read_concurrently(node: Node) -> None:
    reads = [web("GET", f"/v1/collections/register/{path}", also=[413]) for path in ("keys", "keys/siblings")]
    reads += [web("GET", "/v1/conflicts?collection=register", also=[413]), redis(["STRLEN", "register:siblings"], also=b"memory")]
    node.take_peak_mib()
    with ThreadPoolExecutor(CLIENTS) as threads:
        for read in reads:
            list(threads.map(read, [node] * CLIENTS))
    print(f"{node.limit_mib} MiB: {CLIENTS} readers cause a peak of {node.take_peak_mib()} MiB", flush=True)
    assert not node.deaths, node.deaths


def catches_up(node: Node, healthy: Node) -> bool:
    """Restarts the node after each death, until it has the last write or `atoll doctor` reports its crash loop."""
    deaths, deadline = 0, time.monotonic() + TIMEOUT_SECONDS
    while not has(node, LAST_WRITE):
        assert time.monotonic() < deadline and deaths < 10, f"no crash loop is reported after {deaths} deaths"
        if node.process.poll() is not None:
            assert node.limit_mib < SUFFICIENT_MIB, "the node dies with the recommended limit"
            deaths += 1
            node.restart()
        elif deaths and "double the memory limit" in (report := run_command(healthy, "doctor")):
            assert "--force" not in report, report
            print(f"{node.limit_mib} MiB: crash loop reported after {deaths} deaths", flush=True)
            return False
        time.sleep(0.25)
    print(f"{node.limit_mib} MiB: caught up after {deaths} deaths", flush=True)
    return True


def run_command(node: Node, *arguments: str) -> str:
    done = subprocess.run([node.program, *arguments], env={"ATOLL_SERVER": node.url}, capture_output=True, text=True, check=False)
    return " ".join((done.stdout + done.stderr).split())


if __name__ == "__main__":
    main()
