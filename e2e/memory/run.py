#!/usr/bin/env python3
"""Sends the most expensive request of every route to regions with memory limits, alone and from many clients.

Fails if a route has no workload, a lone request is not served, a node dies or exceeds its limit, or the regions differ after a restart.
Prints peak memory, and the worst latency of concurrent health checks and small writes. Latency never fails the run.
"""

import argparse
import contextlib
import json
import shutil
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import control
import workloads
from nodes import LIMITS_MIB, Node, configure
from protocols import TIMEOUT_SECONDS, Request, web

DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
PROBES = [web("GET", "/healthz"), web("PUT", "/v1/collections/probe/keys/k", 1)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--cgroup", type=Path, help="a writable control group with the memory controller, in which each node gets a group")
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--shrink", type=int, default=1, help="divide all sizes by this number")
    options = parser.parse_args()
    directory = Path(tempfile.mkdtemp(prefix="atoll-memory-"))
    print(f"Logs: {directory}. Limits are {'enforced' if options.cgroup else 'only compared with peak memory; use --cgroup to enforce them'}.\n")
    nodes = configure(directory, options.cgroup)
    with contextlib.ExitStack() as running:
        for node in nodes:
            node.start(options.program)
            running.callback(node.kill)
        check(options, nodes, (directory / "archive").as_uri())
    shutil.rmtree(directory)


def check(options: argparse.Namespace, nodes: list[Node], archive: str) -> None:
    def atoll(*arguments: str) -> None:
        done = subprocess.run([options.program, *arguments], env={"ATOLL_SERVER": nodes[0].url}, capture_output=True, check=False)
        assert done.returncode == 0, done

    wait_for_replication(nodes)
    routes = workloads.routes_of(fetch(nodes[0], "/v1/openapi.json"))
    planned = [*workloads.conflicts(make_conflicts(nodes, routes, options.shrink)), *workloads.everything(routes, options.shrink, archive)]
    planned += control.everything(routes, options.shrink, nodes)
    missing = workloads.required(routes) - {name.split()[0] for name, _ in planned}
    assert not missing, f"add workloads for {sorted(missing)}"
    columns = ["Request", "Served", "Health check, ms", "Small write, ms", *(f"{node.name}, MiB" for node in nodes)]
    print_row(*columns)
    print_row(*["---"] * len(columns))
    for name, request in planned:
        for clients in (1, options.clients):
            measure(name, request, clients, nodes)
    for node in nodes:
        node.kill()
        node.start(options.program)
    wait_for_replication(nodes)
    atoll("verify", "--timeout", f"{TIMEOUT_SECONDS}s")
    print_row("restart and verify", "", "", "", *checked_peaks(nodes))


def make_conflicts(nodes: list[Node], routes: workloads.Routes, shrink: int) -> str:
    """Writes large values concurrently in two regions, and returns the ID of a conflict."""
    def switch_links(operation: str) -> None:
        for peer in LIMITS_MIB.keys() - {nodes[0].region}:
            assert web("POST", routes[operation][1].replace("{name}", f"{peer}:{nodes[0].region}"))(nodes[0])

    switch_links("pauseLink")
    for node in nodes[1::-1]:
        assert workloads.conflicting_write(node.region, shrink)(node)
    switch_links("resumeLink")
    wait_for_replication(nodes)
    return str(json.loads(fetch(nodes[0], "/v1/conflicts?collection=register&values=false"))["conflicts"][0]["id"])


def measure(name: str, request: Request, clients: int, nodes: list[Node]) -> None:
    done = threading.Event()
    with ThreadPoolExecutor(clients + len(PROBES)) as threads:
        probes = [threads.submit(worst_latency_ms, probe, nodes[0], done) for probe in PROBES]
        try:
            served = sum(threads.map(request, [nodes[0]] * clients))
        finally:
            done.set()
    wait_for_replication(nodes)
    print_row(name, f"{served} of {clients}", *(probe.result() for probe in probes), *checked_peaks(nodes))
    assert served, f"{name}: no client was served"


def worst_latency_ms(probe: Request, node: Node, done: threading.Event) -> int:
    """Includes the retries after a rejection."""
    worst = 0.0
    while not worst or not done.wait(0.1):
        began = time.monotonic()
        wait_until(partial(probe, node), node)
        worst = max(worst, time.monotonic() - began)
    return round(worst * 1000)


def checked_peaks(nodes: list[Node]) -> list[int]:
    peaks = [node.take_peak_mib() for node in nodes]
    for node, peak in zip(nodes, peaks, strict=True):
        # Resident memory includes shared pages of the binary, so the kernel's verdict takes precedence.
        assert node.group or peak <= node.limit_mib, f"{node.name} used {peak} MiB of {node.limit_mib}"
    return peaks


def wait_for_replication(nodes: list[Node]) -> None:
    """Entries arrive in causal order, so a region that has a new key has the origin's earlier writes."""
    def has(node: Node, path: str) -> bool:
        with contextlib.suppress(OSError):
            return bool(fetch(node, path))
        return False

    for origin in nodes[:2]:
        path = f"/v1/collections/probe/keys/{time.monotonic_ns()}"
        wait_until(partial(web("PUT", path, 1), origin), origin)
        for node in nodes:
            wait_until(partial(has, node, path), node)


def wait_until(holds: Callable[[], bool], node: Node) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not holds():
        assert node.process.poll() is None, f"{node.name} died with status {node.process.returncode}"
        assert time.monotonic() < deadline, f"{node.name} makes no progress"
        time.sleep(0.1)


def fetch(node: Node, path: str) -> bytes:
    with DIRECT.open(node.url + path, timeout=TIMEOUT_SECONDS) as response:
        return bytes(response.read())


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


if __name__ == "__main__":
    main()
