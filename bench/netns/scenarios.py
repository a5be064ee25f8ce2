"""How Atoll behaves on congested, lossy, slow and idle links. These scenarios mostly wait, so they can run concurrently."""

import os
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from . import traffic
from .measure import Figures, Run, ticks, time_until, wait
from .network import Network
from .store import FAILOVER_SECONDS, Node, Store

TWO, THREE = ("eu", "ap"), ("eu", "us", "ap")
PATIENCE_SECONDS = 60


def congestion(run: Run) -> Figures:
    network, nodes = start(run, THREE)
    network.shape("ap", 1, queue_seconds=2)
    nodes["eu"].put_batch(blobs(4, 500_000))
    outcomes = write_until(nodes["ap"], lambda: nodes["ap"].get("blob-0").ok)
    yield "Full 1 Mbit/s link with a 2 s queue: local writes", summary(outcomes)


def loss(run: Run) -> Figures:
    network, nodes = start(run, TWO)
    network.shape("ap", 100, loss=0.01)
    # Otherwise, slow start can deliver most of the batch before the first loss.
    for number in range(25):
        nodes["eu"].put(f"warm-up-{number}", os.urandom(100_000)).json()
    wait("the warm-up", lambda: nodes["ap"].get("warm-up-24").ok, interval=0.25)
    nodes["eu"].put_batch(blobs(4, 500_000))
    partitioned: list[bool] = []

    def has_arrived() -> bool:
        partitioned.append(any(map(is_partitioned, nodes.values())))
        return nodes["ap"].get("blob-0").ok

    yield "2 MB batch at 100 Mbit/s, 1% loss: delivery, s", time_until(has_arrived, PATIENCE_SECONDS, 0.25)
    yield "2 MB batch at 100 Mbit/s, 1% loss: false partition, s", 0.25 * sum(partitioned)


def slow_link(run: Run) -> Figures:
    network, nodes = start(run, TWO)
    network.shape("ap", 0.032, queue_seconds=2)
    nodes["eu"].put_batch(blobs(10, 10_000))
    yield "100 kB backlog at 32 kbit/s: delivery, s", time_until(lambda: nodes["ap"].get("blob-0").ok, 90, 0.5)


def home(run: Run) -> Figures:
    network, nodes = start(run, TWO, {"at": "Home", "home": {"regions": ["eu"]}})
    for mbit in (2, 1):
        network.shape("ap", mbit)
        title, began = f"1 MB write to a home region at {mbit} Mbit/s", time.monotonic()
        yield f"{title}: outcome", nodes["ap"].put(f"large-{mbit}", os.urandom(10**6), "orders").outcome
        yield f"{title}: response, s", time.monotonic() - began


def slow_leader(run: Run) -> Figures:
    network, nodes = start(run, THREE, {"at": "Majority"})
    response = nodes["eu"].put("first", 1, "orders")
    response.json()
    network.shape(str(response.home), 1)
    busy, other = (node for region, node in nodes.items() if region != response.home)
    for key, value in blobs(80, 100_000).items():
        busy.put(key, value).json()
    for _ in ticks(2 * FAILOVER_SECONDS, 0.5):
        busy.put("failover", 1, "orders")
    outcomes = Counter(node.put(node.name, 1, "orders").outcome for _ in ticks(15, 0.5) for node in (busy, other))
    yield "Consensus leader on a full 1 Mbit/s link: Majority writes elsewhere", summary(outcomes)


def duplicates(run: Run) -> Figures:
    """The writes of `us` depend on the backlog of `eu`, so `ap` could fetch that backlog from both."""
    network, nodes = start(run, THREE)
    network.shape("ap", 2)
    uplink, backlog = network.hosts["ap"].uplink, blobs(80, 50_000)
    before = uplink.payload_bytes
    for key, value in backlog.items():
        nodes["eu"].put(key, value).json()
    write_until(nodes["us"], lambda: nodes["ap"].get("blob-79").ok)
    wait("the backlog", lambda: nodes["ap"].get("blob-79").ok)
    time.sleep(5)  # duplicates may still be in flight
    yield "4 MB backlog at 2 Mbit/s: copies received", (uplink.payload_bytes - before) / sum(map(len, backlog.values()))


def diagnosis(run: Run) -> Figures:
    """Only `eu` knows that its link is too slow, and its status queues behind the backlog for `ap`."""
    network, nodes = start(run, TWO)
    network.shape("ap", 0.032, queue_seconds=2)
    for node in nodes.values():
        for key, value in blobs(100, 5_000).items():
            node.put(f"{node.name}-{key}", value).json()
    time.sleep(45)  # the lag must exceed its objective of 30 s
    report = network.directory / "doctor.log"
    nodes["ap"].host.spawn([run.binary, "doctor", "--server", nodes["ap"].url], report).wait(120)
    found = sum(f"from {source} to {target} is up, but too slow" in report.read_text() for source, target in (TWO, TWO[::-1]))
    yield "Two full links at 32 kbit/s: links that atoll doctor reports as too slow", found


def overhead(shape: str, regions: int, run: Run) -> Figures:
    topology, links = ("Ring", regions) if shape == "ring" else ("AllToAll", regions * (regions - 1))
    network, nodes = start(run, [f"r{number}" for number in range(regions)], topology=topology)
    title = f"{shape.capitalize()} of {regions}"
    yield from traffic.measure(network, title, links, lambda key, value: nodes["r0"].put(key, value).json())
    time.sleep(2)
    network.shape("r0", loss=1)
    yield f"{title}: detecting a partition, s", time_until(lambda: is_partitioned(nodes["r0"]), PATIENCE_SECONDS)


SCENARIOS: dict[str, Callable[[Run], Figures]] = {
    "congestion": congestion,
    "loss": loss,
    "slow-link": slow_link,
    "home": home,
    "slow-leader": slow_leader,
    "duplicates": duplicates,
    "diagnosis": diagnosis,
    **{f"{shape}-{regions}": partial(overhead, shape, regions) for shape in ("mesh", "ring") for regions in (3, 7, 16)},
}


def start(
    run: Run, regions: Sequence[str], placement: Mapping[str, object] | None = None, topology: str = "AllToAll"
) -> tuple[Network, dict[str, Node]]:
    store = Store(Network(run.resources, run.data, regions), run.binary, regions, placement)
    store.topology = topology
    store.start()
    return store.network, store.nodes


def blobs(count: int, size: int) -> dict[str, bytes]:
    return {f"blob-{number}": os.urandom(size) for number in range(count)}


def is_partitioned(node: Node) -> bool:
    return bool(node.request("GET", "/v1/status").json()["topology"]["state"] == "Partitioned")


def write_until(node: Node, done: Callable[[], bool]) -> Counter[str]:
    outcomes: Counter[str] = Counter()
    for _ in ticks(PATIENCE_SECONDS, 0.5):
        outcomes[node.put(node.name, 1).outcome] += 1
        if done():
            break
    return outcomes


def summary(outcomes: Counter[str]) -> str:
    return ", ".join(f"{count} {outcome}" for outcome, count in outcomes.most_common())
