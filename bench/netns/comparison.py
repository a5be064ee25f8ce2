"""The same workload for Atoll and pglogical: two regions, 100 Mbit/s, and incompressible values."""

import os
import statistics
import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Protocol

from . import pglogical, traffic
from .measure import Figures, Run, wait
from .network import Network
from .store import Store

MBIT = 100
VALUE_BYTES, BATCH_VALUES = 10_000, 50
LAG_SAMPLES = 40
TRANSFER_SECONDS_MAX = 900


class Pair(Protocol):
    """Writes go to `eu`, and `ap` joins later. Only `join` counts towards the time of a join."""

    def write(self, key: str, value: object) -> None: ...
    def write_batch(self, values: Mapping[str, bytes]) -> None: ...
    def has_replicated(self, key: str) -> bool: ...
    def prepare_join(self) -> None: ...
    def join(self) -> None: ...
    def finish_join(self) -> None: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...


def compare(run: Run) -> Figures:
    network = Network(run.resources, run.data, ["eu", "ap"])
    network.shape("ap", MBIT)
    pair: Pair = pglogical.PglogicalPair(network) if run.binary == pglogical.SERVER else AtollPair(network, run.binary)
    size = run.size_bytes
    seconds, tcp_rate = transfer(network, size, lambda: network.tcp_seconds("eu", "ap", size))
    yield f"Plain TCP, {size / 1e6:g} MB at {MBIT} Mbit/s: total, s", seconds
    yield "Plain TCP: sustained rate, MB/s", tcp_rate / 1e6

    def replicate(name: str, start: Callable[[], None], last_key: str) -> Figures:
        def work() -> None:
            start()
            wait(last_key, lambda: pair.has_replicated(last_key), TRANSFER_SECONDS_MAX)

        seconds, rate = transfer(network, size, work)
        yield f"{name}: total, s", seconds
        yield f"{name}: sustained rate, MB/s", rate / 1e6
        yield f"{name}: sustained rate relative to plain TCP", rate / tcp_rate

    last_key = load(pair, "state", size)
    pair.prepare_join()
    yield from replicate("Join", pair.join, last_key)
    pair.finish_join()
    yield from traffic.measure(network, "2 regions", 2, pair.write)
    pair.pause()
    yield from replicate("Catch-up", pair.resume, load(pair, "backlog", size))
    for loss in (0, 0.01):
        network.shape("ap", MBIT, loss)
        lags = [lag_ms(pair, f"lag-{loss}-{number}", traffic.record(number)) for number in range(LAG_SAMPLES)]
        yield f"Lag, {loss:.0%} loss: median, ms", statistics.median(lags)
        yield f"Lag, {loss:.0%} loss: maximum of {LAG_SAMPLES}, ms", max(lags)


def load(pair: Pair, prefix: str, size: int) -> str:
    """Returns the last key."""
    keys = [f"{prefix}-{number:08}" for number in range(size // VALUE_BYTES)]
    for first in range(0, len(keys), BATCH_VALUES):
        pair.write_batch({key: os.urandom(VALUE_BYTES) for key in keys[first : first + BATCH_VALUES]})
    return keys[-1]


def lag_ms(pair: Pair, key: str, value: object) -> float:
    """From sending a write until the other region returns it."""
    start = time.monotonic()
    pair.write(key, value)
    wait(key, partial(pair.has_replicated, key), interval=0.003)
    return 1000 * (time.monotonic() - start)


def transfer(network: Network, size: int, work: Callable[[], object]) -> tuple[float, float]:
    """Returns the total seconds, and the useful bytes per second between 10% and 90% of the traffic, which excludes handshakes."""
    uplink, done = network.hosts["ap"].uplink, False
    start, before = time.monotonic(), uplink.payload_bytes
    samples: list[tuple[float, int]] = []

    def sample() -> None:
        while not done:
            time.sleep(0.01)
            samples.append((time.monotonic(), uplink.payload_bytes - before))

    with ThreadPoolExecutor() as threads:
        threads.submit(sample)
        try:
            work()
        finally:
            done = True
    end, total = samples[-1]
    first, last = (next(at for at, received in samples if received >= share * total) for share in (0.1, 0.9))
    return end - start, 0.8 * size / (last - first)


class AtollPair:
    def __init__(self, network: Network, binary: Path) -> None:
        self._store = Store(network, binary, ["eu"])
        self._store.start()
        self._source, self._target = self._store.nodes.values()

    def write(self, key: str, value: object) -> None:
        self._source.put(key, value).json()

    def write_batch(self, values: Mapping[str, bytes]) -> None:
        self._source.put_batch(values)

    def has_replicated(self, key: str) -> bool:
        return self._target.get(key).ok

    def prepare_join(self) -> None:
        self._source.shorten_log()
        wait("log truncation", self._source.has_empty_log)
        self._source.request("PUT", "/v1/admin/settings", {}).json()
        self._store.declare("ap")

    def join(self) -> None:
        self._target.start(join=True)
        wait("the join", self._target.is_ready, TRANSFER_SECONDS_MAX)

    def finish_join(self) -> None:
        wait("a write in the new region", lambda: self._target.put("joined", True).ok)
        wait("replication from the new region", lambda: self._source.get("joined").ok)

    def pause(self) -> None:
        self._target.request("POST", "/v1/links/eu:ap/pause").json()

    def resume(self) -> None:
        self._target.request("POST", "/v1/links/eu:ap/resume").json()
