"""The bytes that cross the network while a store is idle, or receives a few small writes."""

import json
import random
import time
from collections.abc import Callable

from .measure import Figures, ticks
from .network import Network

SETTLE_SECONDS = 8
# Covers two of PostgreSQL's status intervals.
IDLE_SECONDS = 20
RECORD_BYTES = 219
MONTH_SECONDS = 30 * 86400


def idle(network: Network) -> Figures:
    regions = len(network.hosts)
    links = regions * (regions - 1)
    time.sleep(SETTLE_SECONDS)
    before = network.traffic()
    time.sleep(IDLE_SECONDS)
    payload, packets = ((end - start) / IDLE_SECONDS for start, end in zip(before, network.traffic(), strict=True))
    yield f"Idle, {regions} regions: TCP payload per link, B/s", payload / links
    yield f"Idle, {regions} regions: IP traffic per link, B/s", packets / links
    yield f"Idle, {regions} regions: total IP traffic, GB per month", packets * MONTH_SECONDS / 1e9


def small_writes(network: Network, write: Callable[[str, object], object]) -> Figures:
    """Counts all traffic in all directions, including heartbeats."""
    before, writes = network.traffic(), 0
    for writes, _ in enumerate(ticks(10, 0.1), 1):
        write(f"record-{writes}", record(writes))
    time.sleep(0.3)
    regions = len(network.hosts)
    for layer, start, end in zip(("TCP payload", "IP traffic"), before, network.traffic(), strict=True):
        title = f"10 writes/s of {RECORD_BYTES} B, {regions} regions: {layer} per write and receiver, B"
        yield title, (end - start) / writes / (regions - 1)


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
