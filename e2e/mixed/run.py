#!/usr/bin/env python3
"""Two versions side by side: a store of the old one is upgraded under load, rolled back, and upgraded for good."""

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import workloads
from couch import passed_on
from elections import change_leaders, replace_leader
from features import require_authentication
from identities import survive_upgrade
from joins import join_both_ways
from long_commands import rolled_back
from nodes import COLLECTIONS, OWN_COPY, PATIENCE_SECONDS, Node, key_path, settle, until
from old_clients import use_new_store
from old_relay import lead_from_the_middle
from writers import load
from young import keeps_its_window

REGIONS = ["eu", "us", "ap"]
NODES = 3
LEADER_KILLS = 3
# Load goes on for so long after each step: long enough for a level to rise that should not.
LINGER_SECONDS = 5
ROW = "| {:<42} | {:>6} | {:>7} | {:>6} | {:>13} | {:<6} | {:>5} | {:>6} |"


class Store:
    def __init__(self, root: Path, cli: Path, level: int) -> None:
        self.cli = cli
        self.regions = [[Node(root, name, f"{name}-{n}") for n in range(NODES)] for name in REGIONS]
        self.nodes = [node for region in self.regions for node in region]
        self.acknowledged = 0
        self.workloads = workloads.Workloads(REGIONS) if level >= workloads.LEVEL else None
        self.collections = COLLECTIONS + (self.workloads.collections if self.workloads else [])
        endpoints = {region[0].region: [node.url for node in region] for region in self.regions}
        for region in self.regions:
            for node in region:
                node.overrides["collections"] = self.collections
                if self.workloads:
                    node.serve_redis({"databases": ["cache"]})
                node.configure(region, endpoints)

    @contextmanager
    def step(self, name: str, level: int) -> Iterator[None]:
        """Runs a step under load, then checks the store and prints its row."""
        with load(self.regions, self.workloads.run if self.workloads else None) as tally:
            yield
            time.sleep(LINGER_SECONDS)
        settle(self.nodes)
        writes, retried = len(tally.attempts), sum(attempts > 1 for attempts in tally.attempts)
        self.acknowledged += writes
        path, token = key_path("votes", "writes"), self.nodes[0].token
        wrong = max(abs(node.call("GET", path, None, OWN_COPY) - self.acknowledged) for node in self.nodes)
        credentials = ["--token", token] if token else []
        verified = run(self.cli, "verify", *credentials, "--server", ",".join(region[0].url for region in self.regions))
        levels, formats = {node.level() for node in self.nodes}, {node.format() for node in self.nodes}
        verdict = "FAILS" if verified.returncode else "equal"
        print(ROW.format(name, writes, retried, len(tally.failures), wrong, verdict, max(levels), max(formats)), flush=True)
        if not writes or tally.failures or wrong or verified.returncode or levels | formats != {level}:
            sys.exit("\n".join([f"mixed: FAILED (expected level {level})", *tally.failures, verified.stdout]))
        self.compare_nodes()

    def compare_nodes(self) -> None:
        """Each node applies the Raft log itself, so a follower of another version could diverge from its leader."""
        for collection in self.collections:
            path = f"/v1/collections/{collection['name']}/keys?values=true"
            copies = {
                node.name: {item["key"]: item.get("value") for item in node.call("GET", path, None, OWN_COPY)["items"]}
                for node in self.nodes
            }
            assert all(copy == copies[self.nodes[0].name] for copy in copies.values()), f"nodes differ in {path}: {copies}"
        if self.workloads:
            for node in self.nodes:
                self.workloads.check(node)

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
    if store.workloads:
        require_authentication(store.nodes)
    with store.step("all nodes old", level):
        pass
    with store.step("one region new, one mixed, one old", level):
        replace(store.nodes[: NODES + 1], new)
    with store.step("leaders killed in two mixed regions", level):
        replace(store.regions[2][:2], new)
        for region in store.regions[1:] * LEADER_KILLS:
            replace_leader(region)
    with store.step("all new, within the window", level):
        replace([node for node in store.nodes if node.program == old], new)
        store.set_window("2h")
    with store.step("all put back", level):
        replace(store.nodes, old)


def upgrade(store: Store, new: Path, level: int, newest: int) -> None:
    first, *others, last = store.nodes
    with store.step("all but one new again, window 0s", level):
        replace([first, *others], new)
        store.set_window("0s")
    with store.step("the last one new, window 10s", level=newest):
        store.set_window("10s")
        replace([last], new)
        until(f"all nodes are at level {newest}", lambda: {node.level() for node in store.nodes} == {newest})


def too_late(store: Store, old: Path, new: Path, newest: int) -> None:
    node = store.nodes[-1]
    with store.step("an old node is refused, a new one joins", level=newest):
        node.stop()
        refused = run(old, "node", "--config", node.file)
        if refused.returncode == 0 or f"format {newest}" not in " ".join(refused.stdout.split()):
            sys.exit(f"mixed: FAILED: the old program did not refuse the directory by name:\n{refused.stdout}")
        shutil.rmtree(node.data)
        node.start(old)
        until("an empty old node is refused a vote", lambda: re.search(rf"does not (know|support) (feature )?level {newest}", node.log.read_text()))
        replace([node], new)
    print(f"\nThe old program, on a directory of level {newest}:\n{refused.stdout}")


def newest_level(root: Path, binary: Path) -> int:
    node = Node(root, "eu", "empty")
    node.configure([node], {"eu": [node.url]})
    try:
        node.start(binary)
        node.ready()
        level = node.status()["level"]
        return int(level.get("next", level["now"]))
    finally:
        node.kill()


def rolling_upgrade(root: Path, old: Path, level: int, new: Path) -> None:
    store, newest = Store(root, new, level), newest_level(root, new)
    try:
        there_and_back(store, old, new, level)
        upgrade(store, new, level, newest)
        if level < newest:
            too_late(store, old, new, newest)
        else:
            print(f"Both versions support level {level}, so the old one is never rejected.")
        if store.workloads:
            print(store.workloads.summary())
    finally:
        for node in store.nodes:
            node.kill()


def main() -> None:
    parts: dict[str, Callable[[], None]] = {
        "blobs": lambda: rolled_back(root, old, arguments.level, new),
        "window": lambda: keeps_its_window(root, old, arguments.level, new),
        "leaders": lambda: change_leaders(root, old, new),
        "couch-hub": lambda: passed_on(root, old, new),
        "clients": lambda: use_new_store(root, old, new, arguments.sdks),
        "joins": lambda: join_both_ways(root, old, arguments.level, new),
        "identities": lambda: survive_upgrade(root, old, arguments.level, new),
        "relay": lambda: lead_from_the_middle(root, old, new),
        "rolling": lambda: rolling_upgrade(root, old, arguments.level, new),
    }
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the released binary")
    parser.add_argument("level", type=int, help="the newest feature level of that release")
    parser.add_argument("new", type=Path, help="the current binary")
    parser.add_argument("part", choices=parts, nargs="?", default="rolling", help="release.sh runs all parts that apply")
    parser.add_argument("--sdks", type=Path, help="the directory that sdks.sh prints")
    arguments = parser.parse_args()
    if arguments.part == "clients" and not arguments.sdks:
        parser.error("the part `clients` needs --sdks")
    root, old, new = Path(tempfile.mkdtemp(prefix="atoll-mixed-")), arguments.old, arguments.new
    print(f"Data and logs, kept if this fails: {root}")
    parts[arguments.part]()
    shutil.rmtree(root)


if __name__ == "__main__":
    main()
