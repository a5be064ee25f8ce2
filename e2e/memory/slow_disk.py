#!/usr/bin/env python3
"""Reads the largest string from many clients while syncs are slow, which gives each read a thread. Fails if a node exceeds its memory limit."""

import argparse
import contextlib
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from nodes import NAMES, Node, configure, free_ports
from probes import Probe
from protocols import redis
from run import SMALL_WRITE, has, last_cells, row, wait_for_replication, wait_until

PRELOAD = Path(__file__).resolve().parents[2] / "crates/torture/src/preload.c"
CLIENTS = 100
SYNC_DELAY_MS = 2000


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--cgroup", type=Path, help="as for run.py")
    options = parser.parse_args()
    with contextlib.ExitStack() as running:
        directory = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="atoll-memory-")))
        library, delay = directory / "preload.so", directory / "sync-delay"
        subprocess.run(["cc", "-std=gnu2x", "-shared", "-fPIC", "-o", library, PRELOAD], check=True)
        nodes = configure(directory, free_ports(NAMES), options.cgroup)
        for node in nodes:
            node.environment = {"LD_PRELOAD": str(library), "TORTURE_SYNC_DELAY_FILE": str(delay)}
            node.start(options.program)
            running.callback(node.kill)
        for node in nodes:
            wait_until(partial(has, node, "/readyz"), nodes)
        # The later keys flush the first one to disk.
        for key in range(5):
            wait_until(partial(redis(["SET", key, random.Random(key).randbytes(8 << 20)]), nodes[0]), nodes)
        wait_for_replication(nodes)
        delay.write_text(str(SYNC_DELAY_MS))
        print(row("Node", "Served", "Time, s", "MiB", "Result"))
        results = [survives_reads(node) for node in (nodes[0], nodes[-1])]
    sys.exit(not all(results))


def survives_reads(node: Node) -> bool:
    node.take_peak_mib()
    began, writer = time.monotonic(), Probe(SMALL_WRITE, node, 0.01)
    try:
        writer.start()
        time.sleep(SYNC_DELAY_MS / 2000)
        with ThreadPoolExecutor(CLIENTS) as threads:
            sent = [threads.submit(redis(["STRLEN", 0]), node) for _ in range(CLIENTS)]
    finally:
        writer.process.kill()
    problems = [repr(error) for one in sent if (error := one.exception())]
    served = sum(one.result() for one in sent if not one.exception())
    cells = last_cells([node], began, problems[:1] or ([] if served else ["no client was served"]))
    print(row(node.name, f"{served} of {CLIENTS}", *cells), flush=True)
    return cells[-1] == "ok"


if __name__ == "__main__":
    main()
