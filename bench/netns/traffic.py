"""The bytes that cross the network while a store is idle, or receives a few small writes."""

import json
import random
import time
from collections.abc import Callable

from .measure import BenchmarkError, Figures
from .network import Network

SETTLE_SECONDS = 8
# Covers two of PostgreSQL's status intervals.
IDLE_SECONDS = 20
RECORD_BYTES = 219
WRITES_PER_SECOND, WARM_UP_WRITES, WRITES = 10, 40, 100
LAYERS = ("TCP payload", "IP traffic")
MONTH_SECONDS = 30 * 86400


def measure(network: Network, title: str, links: int, write: Callable[[str, object], object]) -> Figures:
    """Counts all traffic in all directions."""
    time.sleep(SETTLE_SECONDS)
    idle = rates(network, lambda: time.sleep(IDLE_SECONDS))
    for layer, rate in zip(LAYERS, idle, strict=True):
        yield f"{title}, idle: {layer} per link, B/s", rate / links
    yield f"{title}, idle: total IP traffic, GB per month", idle[-1] * MONTH_SECONDS / 1e9

    def load(numbers: range) -> None:
        start = time.monotonic()
        for count, number in enumerate(numbers, 1):
            write(f"record-{number}", record(number))
            time.sleep(max(0, start + count / WRITES_PER_SECOND - time.monotonic()))
        if time.monotonic() - start > 1.05 * len(numbers) / WRITES_PER_SECOND:
            raise BenchmarkError(f"the machine is too busy for {WRITES_PER_SECOND} writes per second")

    load(range(WARM_UP_WRITES))
    busy = rates(network, lambda: load(range(WARM_UP_WRITES, WARM_UP_WRITES + WRITES)))
    title += f", {WRITES_PER_SECOND} writes/s of {RECORD_BYTES} B"
    copies = WRITES_PER_SECOND * (len(network.hosts) - 1)
    for layer, rate in zip(LAYERS, busy, strict=True):
        yield f"{title}: {layer} per write and receiver, B", rate / copies
    yield f"{title}: IP traffic above idle per write and receiver, B", (busy[-1] - idle[-1]) / copies


def rates(network: Network, work: Callable[[], None]) -> list[float]:
    """Bytes per second, for each of `LAYERS`."""
    before, start = network.traffic(), time.monotonic()
    work()
    return [(last - first) / (time.monotonic() - start) for first, last in zip(before, network.traffic(), strict=True)]


def record(seed: int) -> dict[str, object]:
    source = random.Random(seed)
    fields: dict[str, object] = {
        "shipment": source.randbytes(16).hex(),
        "carrier": source.choice(["post", "courier", "freight"]),
        "weightGrams": source.randrange(50_000),
        "scannedAt": 1_800_000_000 + source.randrange(10**7),
        "depot": f"depot-{source.randrange(300)}",
        "signature": "",
    }
    return fields | {"signature": source.randbytes(RECORD_BYTES).hex()[: RECORD_BYTES - len(json.dumps(fields))]}
