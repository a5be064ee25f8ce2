#!/usr/bin/env python3
"""Sends the most expensive request of every route to regions with memory limits, alone and from many clients.

Fails if a route has no workload, no client is served even after retries, a node dies or exceeds its limit, or the regions differ after a restart.
Prints peak memory, and the worst latency of concurrent health checks and small writes. Latency never fails the run.
To resume an interrupted run, pass its directory.
"""

import argparse
import contextlib
import json
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from pathlib import Path

import contention
import control
import features
import workloads
from nodes import FOLLOWERS, LIMITS_MIB, NAMES, Node, configure, free_ports
from probes import Probe
from progress import Progress
from protocols import TIMEOUT_SECONDS, Request, attempt, hang_up, retry, web

DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
HEALTH, SMALL_WRITE = web("GET", "/healthz"), web("PUT", "/v1/collections/probe/keys/k", 1)
GROUPS = ["conflicts", "keys", "redis", "couch", "texts", "features", "grown", "copies", "control", "contention"]
FAILED = "FAILED: "


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--cgroup", type=Path, help="a writable control group with the memory controller, in which each node gets a group")
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--patience", type=float, default=TIMEOUT_SECONDS, help="seconds after which all waiting HTTP clients but one disconnect")
    parser.add_argument("--shrink", type=int, default=1, help="divide all sizes by this number")
    parser.add_argument("--directory", type=Path, help="keep the data and results here, and resume the run that it holds")
    parser.add_argument("--only", nargs="+", choices=GROUPS, default=GROUPS, help="run only these groups of requests")
    parser.add_argument("--no-followers", action="store_true", help="run one node in each region")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("interrupted"))
    directory = (options.directory or Path(tempfile.mkdtemp(prefix="atoll-memory-"))).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    progress = Progress(directory / "progress.json")
    names = NAMES if options.no_followers else NAMES + FOLLOWERS
    limits = "enforced" if options.cgroup else "only compared with peak memory (see --cgroup)"
    settings = f"{len(names)} nodes, {options.clients} clients for up to {options.patience:g} s, sizes divided by {options.shrink}, limits {limits}"
    if (saved := progress.once("settings", lambda: settings)) != settings:
        sys.exit(f"{directory} holds a run with {saved}")
    print(f"{directory}: {settings}.\n")
    nodes = configure(directory, json.loads(progress.once("ports", lambda: json.dumps(free_ports(names)))), options.cgroup)
    # The nodes stop first, which ends the requests of an interrupted run.
    with ThreadPoolExecutor(options.clients) as threads, contextlib.ExitStack() as running:
        for node in nodes:
            node.start(options.program)
            running.callback(node.kill)
        probes = [Probe(HEALTH, nodes[0], 0.025), Probe(SMALL_WRITE, nodes[0], 0.1), Probe(SMALL_WRITE, nodes[1], 0.1)]
        for probe in probes:
            running.callback(probe.process.kill)
        check(options, nodes, (directory / "archive").as_uri(), progress, partial(measure, nodes, probes, threads, options.patience))
    if failed := [name for name, result in progress.results.items() if FAILED in result]:
        sys.exit(FAILED + "; ".join(failed))
    if not options.directory:
        shutil.rmtree(directory)


def check(options: argparse.Namespace, nodes: list[Node], archive: str, progress: Progress, run_row: Callable[[str, Request, int, bool], str]) -> None:
    def plan(shrink: int, conflicts: list[str]) -> dict[str, workloads.Workloads]:
        return dict(zip(GROUPS, [
            workloads.conflicts(*conflicts), workloads.keys(shrink), workloads.commands(shrink), workloads.databases(shrink),
            workloads.texts(shrink), features.everything(shrink), workloads.grown(shrink), workloads.copies(routes, archive, shrink),
            control.everything(routes, shrink, nodes), contention.largest_write(routes, shrink, nodes),
        ], strict=True))

    for node in nodes:
        wait_until(partial(has, node, "/readyz"), nodes)
    routes = workloads.routes_of(fetch(nodes[0], "/v1/openapi.json"))
    names = [name for group in plan(1000, ["", ""]).values() for name, _ in group]
    missing = workloads.required(routes) - {name.split()[0] for name in names}
    assert not missing, f"add workloads for {sorted(missing)}"
    assert len(set(names)) == len(names), "two workloads have the same name"
    conflicts = progress.once("conflicts", partial(make_conflicts, nodes, routes, options.shrink)).split()
    wait_for_replication(nodes)
    columns = ["Request", "Served", "Health check, ms", "Small write, ms", "In another region, ms", "Time, s"]
    columns += [*(f"{node.name}, MiB" for node in nodes), "Result"]
    print(row(*columns), row(*["---"] * len(columns)), sep="\n")
    for group, planned in plan(options.shrink, conflicts).items():
        for name, request in planned if group in options.only else ():
            # The workloads of `contention` start their own clients, and cannot be repeated.
            for clients in [1] if group == "contention" else sorted({1, options.clients}):
                print(progress.once(f"{name} from {clients}", partial(run_row, name, request, clients, group != "contention")), flush=True)
    print(progress.once(f"restart after {' '.join(options.only)}", partial(restart_and_verify, options.program, nodes)))


def restart_and_verify(program: str, nodes: list[Node]) -> str:
    began = time.monotonic()
    for node in nodes:
        node.restart()
    wait_for_replication(nodes)
    command = [program, "verify", "--timeout", f"{TIMEOUT_SECONDS}s"]
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as errors:
        with subprocess.Popen(command, env={"ATOLL_SERVER": nodes[0].url}, stdout=out, stderr=errors) as verify:
            try:
                wait_until(lambda: verify.poll() is not None or any(node.deaths for node in nodes), nodes, 4 * TIMEOUT_SECONDS)
            finally:
                verify.kill()
        out.seek(0)
        errors.seek(0)
        report, error = out.read(), errors.read()
    # The command lists the nodes whose stored records it has compared.
    is_equal = verify.returncode == 0 and all(node.name in report for node in nodes)
    return row("restart and verify", "", "", "", "", *last_cells(nodes, began, [] if is_equal else [repr(report[-1000:] + error)]))


def make_conflicts(nodes: list[Node], routes: workloads.Routes, shrink: int) -> str:
    """Writes large values concurrently in two regions, and returns the IDs of a Register's conflict and a Redis key's."""
    def switch_links(operation: str) -> None:
        for peer in LIMITS_MIB.keys() - {nodes[0].region}:
            wait_until(partial(web("POST", routes[operation][1].replace("{name}", f"{peer}:{nodes[0].region}")), nodes[0]), nodes)

    # An interrupted run may have left the links paused.
    switch_links("resumeLink")
    wait_for_replication(nodes)
    switch_links("pauseLink")
    for node in nodes[1::-1]:
        assert workloads.conflicting_write(node.region, shrink)(node)
    switch_links("resumeLink")
    wait_for_replication(nodes)
    pages = (fetch(nodes[0], f"/v1/conflicts?collection={name}&values=false") for name in ("register", "mixed"))
    return " ".join(json.loads(page)["conflicts"][0]["id"] for page in pages)


def measure(
    nodes: list[Node], probes: list[Probe], threads: ThreadPoolExecutor, patience: float, name: str, request: Request, clients: int, may_retry: bool,
) -> str:
    """A wrong response or a dead node fails only its row. A crash loop or a stall ends the run."""
    if isinstance(request, workloads.Prepared):
        for step in request.setup:
            wait_until(partial(step, nodes[0]), nodes)
        wait_for_replication(nodes)
    began = time.monotonic()
    for probe in probes:
        probe.start()
    sent = [threads.submit(attempt, request, nodes[0]) for _ in range(clients)]
    wait(sent, patience)
    hang_up()
    problems = [repr(error) for one in sent if (error := one.exception())]
    results = [one.result() for one in sent if not one.exception()]
    served, retries = sum(is_served for is_served, _ in results), None
    if may_retry and not (served or problems) and any(is_retryable for _, is_retryable in results):
        retried = threads.submit(retry, request, nodes[0])
        if error := retried.exception():
            problems.append(repr(error))
        else:
            retries = retried.result()
    if not (served or retries):
        problems.append("no client was served")
    wait_for_replication(nodes)
    latencies = [probe.finish() for probe in probes]
    problems += [error for error in latencies if isinstance(error, str)]
    outcome = f"retry {retries}: 1 of {clients}" if retries else f"{served} of {clients}"
    return row(name, outcome, *latencies, *last_cells(nodes, began, problems[:1]))


def last_cells(nodes: list[Node], began: float, problems: list[str]) -> list[object]:
    peaks = {node: node.take_peak_mib() for node in nodes}
    # In a control group, the kernel decides.
    problems = problems + [f"{node.name} exceeded its limit" for node, peak in peaks.items()
                           if not node.group and peak - node.take_mapped_mib() > node.limit_mib]
    for node in nodes:
        problems += node.deaths
        node.deaths = []
    return [round(time.monotonic() - began, 1), *peaks.values(), FAILED + "; ".join(problems) if problems else "ok"]


def wait_for_replication(nodes: list[Node]) -> None:
    """Entries arrive in causal order, so a region that has a new key has the origin's earlier writes."""
    for origin in nodes[:3]:
        path = f"/v1/collections/probe/keys/{time.time_ns()}"
        wait_until(partial(web("PUT", path, 1), origin), nodes)
        for node in nodes:
            wait_until(partial(has, node, path), nodes)


def wait_until(holds: Callable[[], bool], nodes: list[Node], seconds: int = TIMEOUT_SECONDS) -> None:
    deadline, pause = time.monotonic() + seconds, 0.01
    while not holds():
        for node in nodes:
            node.supervise()
        assert time.monotonic() < deadline, "the store makes no progress"
        time.sleep(pause)
        pause = min(2 * pause, 0.25)


def has(node: Node, path: str) -> bool:
    with contextlib.suppress(OSError):
        fetch(node, path)
        return True
    return False


def fetch(node: Node, path: str) -> bytes:
    with DIRECT.open(node.url + path, timeout=TIMEOUT_SECONDS) as response:
        return bytes(response.read())


def row(*cells: object) -> str:
    return f"| {' | '.join(map(str, cells))} |"


if __name__ == "__main__":
    main()
