"""A region that cannot connect to the consensus leader moves the leadership to a relay that is too old to forward requests."""

import uuid
from pathlib import Path

from nodes import HOST, Node, key_path, reserve_port, until

COLLECTIONS = [{"name": "hits", "type": "Counter", "writes": {"at": "Majority"}}]


def lead_from_the_middle(root: Path, old: Path, new: Path) -> None:
    nodes = [Node(root, region, region) for region in ("eu", "us", "ap")]
    endpoints = {node.region: [node.url] for node in nodes}
    try:
        for node in nodes:
            node.overrides = {"collections": COLLECTIONS, "failoverAfter": "2s"}
            node.configure([node], endpoints)
            node.start(old)
        for node in nodes:
            increment(node)
        leader = leader_of(nodes[0])
        caller, relay = (node for node in nodes if node.region != leader)
        with reserve_port() as closed:
            caller.stop()
            caller.configure([caller], endpoints | {leader: [f"http://{HOST}:{closed.getsockname()[1]}"]})
            caller.start(new)
            increment(caller)
            assert leader_of(caller) == relay.region, f"{leader_of(caller)} leads instead of {relay.region}"
        print(f"{caller.region} cannot connect to {leader}, and has moved the leadership to {relay.region}.")
    finally:
        for node in nodes:
            node.kill()


def increment(node: Node) -> None:
    """The failure detector ignores such short timeouts, so only the missing route can move the leadership."""
    path, headers = key_path("hits", "k") + "/ops", {"idempotency-key": str(uuid.uuid4()), "atoll-timeout": "700ms"}
    until(f"{node.region} writes by consensus", lambda: node.call("POST", path, {"increment": 1}, headers))


def leader_of(node: Node) -> str:
    return str(node.status()["majority"]["leader"])
