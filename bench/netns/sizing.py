"""Time and peak memory of the operations that copy a whole node: backup, restore, join and node replacement.

At most three copies of the data exist at a time. Large values in key order keep the cost of loading low.
"""

import os
import shutil
import time
import zlib
from collections.abc import Callable
from functools import partial

from .measure import BenchmarkError, Figures, Run, wait
from .network import ROUND_TRIP_SECONDS, Network
from .store import Node, Store

VALUE_BYTES = 500_000
# Values repeat after 64 MB, which is beyond every compression window.
DISTINCT_VALUES = 128
VERIFIED_KEYS = 100
# Three copies, with room for logs and compaction.
DISK_FACTOR = 3.5
DISK_RESERVE_BYTES = 2 * 10**9
# A transfer that is slower than this has failed.
BYTES_PER_SECOND_MIN = 10**6
TCP_BYTES_MAX = 500 * 10**6


def measure(steps: list[str], run: Run) -> Figures:
    store = LargeStore(run)
    yield from store.load()
    for name in steps:
        yield from STEPS[name](store)
    yield "Peak disk use of the benchmark, GB", store.peak_disk_bytes / 1e9


class LargeStore:
    def __init__(self, run: Run) -> None:
        self._size, self._free_at_start = run.size_bytes, shutil.disk_usage(run.data).free
        needed = DISK_FACTOR * self._size + DISK_RESERVE_BYTES
        if self._free_at_start < needed:
            raise BenchmarkError(f"{run.data} needs {needed / 1e9:.0f} GB of free space. Use --data, or lower --gigabytes")
        self._network = Network(run.resources, run.data, ["eu", "ap", "clone"])
        self._store = Store(self._network, run.binary, ["eu"])
        self._source = self._store.nodes["eu"]
        self._checksums: dict[str, int] = {}
        self.peak_disk_bytes = 0

    def load(self) -> Figures:
        source, count = self._source, self._size // VALUE_BYTES
        self._store.start(node=source.member, nodes=[source.member])
        source.shorten_log()
        values = [os.urandom(VALUE_BYTES) for _ in range(DISTINCT_VALUES)]
        start = time.monotonic()
        for number in range(count):
            key, value = f"value-{number:09}", number.to_bytes(8, "big") + values[number % DISTINCT_VALUES][8:]
            self._wait("a write", partial(self._write, key, value))
            if (count - 1 - number) % max(1, count // VERIFIED_KEYS) == 0:
                self._checksums[key] = zlib.crc32(value)
        yield from self._figures("Load", time.monotonic() - start, node=source)
        self._wait("log truncation", source.has_empty_log)
        source.request("PUT", "/v1/admin/settings", {}).json()

    def backup_and_restore(self) -> Figures:
        source, archive = self._source, self._network.directory / "archive"
        archive.mkdir()

        def is_complete() -> bool:
            job = source.request("POST", "/v1/admin/backups", {"name": "full", "archive": archive.as_uri()}).json()
            if job["state"] == "Failed":
                raise BenchmarkError(f"the backup failed: {job}")
            return bool(job["state"] == "Complete")

        source.reset_peak_memory()
        yield from self._figures("Backup", self._wait("the backup", is_complete), node=source)
        clone = Store(self._network, self._store.binary, ["clone"]).nodes["clone"]
        clone.start(store={"name": "bench", "id": "5bd1e995cafe0002"}, restoreFrom={"url": archive.as_uri()})
        yield from self._figures("Restore", self._wait_for_copy(clone), node=clone)
        clone.destroy()
        shutil.rmtree(archive)

    def join(self) -> Figures:
        latency, size = f"at {ROUND_TRIP_SECONDS * 1000:g} ms", min(self._size, TCP_BYTES_MAX)
        yield f"Plain TCP {latency}: time per GB, s", self._network.tcp_seconds("eu", "ap", size) * 1e9 / size
        target = self._store.nodes["ap"]
        self._store.declare("ap")
        self._source.reset_peak_memory()
        target.start(join=True)
        yield from self._figures(f"Join {latency}", self._wait_for_copy(target), sender=self._source, receiver=target)
        target.destroy()

    def replace(self) -> Figures:
        second, third = (Node(self._store, "eu", index) for index in (1, 2))
        members = [node.member for node in (self._source, second, third)]
        for node in (second, third):
            node.start(node=node.member, nodes=members)
            self._wait_for_copy(node)
        self._wait("three voters", lambda: self._voters() == len(members))
        leader = next((node for node in (second, third) if node.status().get("leads")), self._source)
        lost = second if leader is third else third
        lost.destroy()
        leader.reset_peak_memory()
        lost.start(node=lost.member, nodes=members)
        yield from self._figures("Node replacement", self._wait_for_copy(lost), sender=leader, receiver=lost)

    def _voters(self) -> int:
        return sum(node["role"] != "Learner" for node in self._source.request("GET", "/v1/nodes").json()["nodes"])

    def _write(self, key: str, value: bytes) -> bool:
        """False if the node applies backpressure."""
        response = self._source.put(key, value)
        return response.status not in (429, 503) and bool(response.json())

    def _wait_for_copy(self, node: Node) -> float:
        seconds = self._wait(f"{node.name} to be ready", lambda: node.is_ready() and node.get(max(self._checksums)).ok)
        for key, checksum in self._checksums.items():
            if zlib.crc32(node.get(key).body) != checksum:
                raise BenchmarkError(f"{node.name} does not return the value of {key}")
        return seconds

    def _wait(self, what: str, condition: Callable[[], bool]) -> float:
        def check() -> bool:
            free = shutil.disk_usage(self._network.directory).free
            if free < DISK_RESERVE_BYTES:
                raise BenchmarkError(f"the disk became almost full while waiting for {what}")
            self.peak_disk_bytes = max(self.peak_disk_bytes, self._free_at_start - free)
            return condition()

        return wait(what, check, 120 + self._size / BYTES_PER_SECOND_MIN, 0.2)

    def _figures(self, operation: str, seconds: float, **nodes: Node) -> Figures:
        yield f"{operation}: time, s", seconds
        yield f"{operation}: time per GB, s", seconds * 1e9 / self._size
        for role, node in nodes.items():
            yield f"{operation}: peak memory of the {role}, MB", node.peak_megabytes()


# In this order: a backup needs every region to be reachable, and the replacement leaves three copies.
STEPS: dict[str, Callable[[LargeStore], Figures]] = {
    "backup": LargeStore.backup_and_restore,
    "join": LargeStore.join,
    "replace": LargeStore.replace,
}
