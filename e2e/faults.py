"""Temporary faults of the store `shop` and of the operator. Each fault is undone when its `with` block ends."""

from collections.abc import Iterator
from contextlib import contextmanager

import shop
from story import OPERATORS_PODS, Story


@contextmanager
def paused(story: Story) -> Iterator[None]:
    shop.patch(story, "geostore/shop", paused=True)
    shop.wait_for_status(story, "geostore/shop", "Ready", "False", "ReconciliationPaused")
    yield
    shop.patch(story, "geostore/shop", paused=False)


@contextmanager
def invalid_spec(story: Story) -> Iterator[None]:
    """Adds a mistake that the API server accepts and the operator rejects."""
    shop.patch(story, "geostore/shop", template={"volumes": [{"name": "tls", "emptyDir": {}}]})
    shop.wait_for_status(story, "geostore/shop", "Stalled", "True", "InvalidSpec")
    yield
    shop.patch(story, "geostore/shop", template={"volumes": None})


@contextmanager
def operator_stopped(story: Story) -> Iterator[None]:
    """Only for tests with `ALONE = True`."""
    scale = ("scale", "-n", "atoll-system", "deployment/atoll")
    story.kubectl(*scale, "--replicas=0")
    try:
        story.eventually("no operator runs", lambda: not story.names("pods", *OPERATORS_PODS))
        yield
    finally:
        story.kubectl(*scale, "--replicas=1")


@contextmanager
def partitioned(story: Story, region: str) -> Iterator[None]:
    """Separates a single-node region from the other regions. The operator still reaches every region."""
    peers = story.get("pods", "-l", f"atoll.dev/store=shop,atoll.dev/region!={region}")["items"]
    with _packets_dropped(story, region, [peer["status"]["podIP"] for peer in peers]):
        yield


@contextmanager
def unreachable(story: Story, region: str) -> Iterator[None]:
    """Separates a single-node region from all pods, including the operator. `kubectl exec` still works."""
    with _packets_dropped(story, region, ["0.0.0.0/0"]):
        shop.wait_for_status(story, "geostore/shop", "Ready", "False")
        yield


@contextmanager
def _packets_dropped(story: Story, region: str, peers: list[str]) -> Iterator[None]:
    """Filters on the pod's machine. Unlike a NetworkPolicy, the filter also interrupts established connections."""
    pod = story.get(f"pod/shop-{region}-0")
    machine, address, table = pod["spec"]["nodeName"], pod["status"]["podIP"], f"ip e2e_{story.name}"
    commands = [f"add table {table}", f"add chain {table} faults {{ type filter hook forward priority -20; }}"]
    for peer in peers:
        for source, destination in ((address, peer), (peer, address)):
            commands.append(f"add rule {table} faults ip saddr {source} ip daddr {destination} drop")
    story.machine("inside", machine, "nft", "; ".join(commands))
    try:
        yield
    finally:
        story.machine("inside", machine, "nft", f"delete table {table}")
