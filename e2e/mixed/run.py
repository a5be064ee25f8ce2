#!/usr/bin/env python3
"""Two versions side by side: a store of the old one is upgraded under load, rolled back, and upgraded for good."""

import argparse
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from couch import passed_on
from elections import elect_across_versions
from long_commands import rolled_back
from nodes import PATIENCE_SECONDS, Node, key_path, settle, until
from writers import load
from young import keeps_its_window

REGIONS = ["eu", "us", "ap"]
NODES = 3
NEWEST = 9
# Load goes on for so long after each step: long enough for a level to rise that should not.
LINGER_SECONDS = 5
ROW = "| {:<42} | {:>6} | {:>7} | {:>6} | {:>13} | {:<6} | {:>5} | {:>6} |"


class Store:
    def __init__(self, root: Path, cli: Path) -> None:
        self.cli = cli
        self.regions = [[Node(root, name, f"{name}-{n}") for n in range(NODES)] for name in REGIONS]
        self.nodes = [node for region in self.regions for node in region]
        self.acknowledged = 0
        endpoints = {region[0].region: [node.url for node in region] for region in self.regions}
        for region in self.regions:
            for node in region:
                node.configure(region, endpoints)

    @contextmanager
    def step(self, name: str, level: int) -> Iterator[None]:
        """Runs a step under load, then checks the store and prints its row."""
        with load(self.regions) as tally:
            yield
            time.sleep(LINGER_SECONDS)
        settle(self.nodes)
        writes, retried = len(tally.attempts), sum(attempts > 1 for attempts in tally.attempts)
        self.acknowledged += writes
        path, own_copy = key_path("votes", "writes"), {"atoll-consistency": "any"}
        wrong = max(abs(node.call("GET", path, None, own_copy) - self.acknowledged) for node in self.nodes)
        verified = run(self.cli, "verify", "--server", ",".join(region[0].url for region in self.regions))
        levels, formats = {node.level() for node in self.nodes}, {node.format() for node in self.nodes}
        verdict = "FAILS" if verified.returncode else "equal"
        print(ROW.format(name, writes, retried, len(tally.failures), wrong, verdict, max(levels), max(formats)), flush=True)
        if not writes or tally.failures or wrong or verified.returncode or levels | formats != {level}:
            sys.exit("\n".join([f"mixed: FAILED (expected level {level})", *tally.failures, verified.stdout]))

    def set_window(self, window: str) -> None:
        """Tells the first node of each region, and waits until the second has it from there."""
        for region in self.regions:
            region[0].call("PUT", "/v1/admin/settings", {"rollbackWindow": window})
        upgraded = [region[1] for region in self.regions if all("level" in node.status() for node in region)]
        until("the window is known", lambda: all(node.status()["level"]["rollbackWindow"] == window for node in upgraded))


def run(*command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE_SECONDS, check=False
    )


def replace(nodes: list[Node], program: Path) -> None:
    for node in nodes:
        node.stop()
        node.start(program)
        node.ready()
        time.sleep(1)


def there_and_back(store: Store, old: Path, new: Path, level: int) -> None:
    """`level` is the old version's."""
    for node in store.nodes:
        node.start(old)
    for node in store.nodes:
        node.ready()
    print(ROW.format("step", "writes", "retried", "failed", "lost or twice", "verify", "level", "format"))
    until(f"all nodes are at level {level}", lambda: {node.level() for node in store.nodes} == {level})
    with store.step("all nodes old", level):
        pass
    with store.step("one region new, one mixed, one old", level):
        replace(store.nodes[: NODES + 1], new)
    with store.step("leaders killed in two mixed regions", level):
        replace(store.regions[2][:2], new)
        killed = elect_across_versions(store.regions[1:])
    print(f"  {killed} leaders were killed, and each version has elected a node of the other.")
    with store.step("all new, within the window", level):
        replace([node for node in store.nodes if node.program == old], new)
        store.set_window("2h")
    with store.step("all put back", level):
        replace(store.nodes, old)


def upgrade(store: Store, new: Path, level: int) -> None:
    first, *others, last = store.nodes
    with store.step("all but one new again, window 0s", level):
        replace([first, *others], new)
        store.set_window("0s")
    with store.step("the last one new, window 10s", level=NEWEST):
        store.set_window("10s")
        replace([last], new)
        until(f"all nodes are at level {NEWEST}", lambda: {node.level() for node in store.nodes} == {NEWEST})


def too_late(store: Store, old: Path, new: Path) -> None:
    node = store.nodes[-1]
    with store.step("an old node is refused, a new one joins", level=NEWEST):
        node.stop()
        refused = run(old, "node", "--config", node.file)
        if refused.returncode == 0 or f"format {NEWEST}" not in " ".join(refused.stdout.split()):
            sys.exit(f"mixed: FAILED: the old program did not refuse the directory by name:\n{refused.stdout}")
        shutil.rmtree(node.data)
        node.start(old)
        until("an empty old node is refused a vote", lambda: f"does not know level {NEWEST}" in node.log.read_text())
        replace([node], new)
    print(f"\nThe old program, on a directory of level {NEWEST}:\n{refused.stdout}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the released program")
    parser.add_argument("level", type=int, help="the newest level that it knows")
    parser.add_argument("new", type=Path, help="the current program")
    arguments = parser.parse_args()
    root = Path(tempfile.mkdtemp(prefix="atoll-mixed-"))
    print(f"Data and logs, kept if this fails: {root}\n")
    if arguments.level == 1:
        passed_on(root, arguments.old, arguments.new)
    rolled_back(root, arguments.old, arguments.new)
    keeps_its_window(root, arguments.old, arguments.level, arguments.new)
    store = Store(root, arguments.new)
    try:
        there_and_back(store, arguments.old, arguments.new, arguments.level)
        upgrade(store, arguments.new, arguments.level)
        if arguments.level < NEWEST:
            too_late(store, arguments.old, arguments.new)
    finally:
        for node in store.nodes:
            node.kill()
    shutil.rmtree(root)
    print("mixed: ok")


if __name__ == "__main__":
    main()
