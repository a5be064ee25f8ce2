"""After a conflict, a failover, a join and a backup, a value of an EU store is in no file or link of a global store.

The outside region is misconfigured to try an EU store's node first. Run this with `make residency`.
"""

import base64
import random
import sys
import tempfile
import threading
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path

from joins import add_region
from nodes import Node, settle, until
from tap import Tap

# Random bytes pass through compression unchanged. Framing can split a value, so any of its fragments counts as a match.
MARKER_BYTES, FRAGMENT_BYTES = 32_768, 48


class Store:
    """The last region joins later. All connections between regions pass through taps."""

    def __init__(self, stack: ExitStack, name: str, regions: list[str]) -> None:
        self.root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="atoll-residency-")))
        self.marker = random.Random(name).randbytes(MARKER_BYTES)
        self.nodes = [Node(self.root, region, region) for region in regions]
        self.taps = [open_tap(node) for node in self.nodes]
        self.endpoints = {region: [tap.url] for region, tap in zip(regions, self.taps, strict=True)}
        for node in self.nodes:
            node.overrides = {"store": {"name": name, "id": self.marker[:8].hex()}, "failoverAfter": "2s"}
            stack.callback(node.kill)

    def start(self, binary: Path) -> None:
        founders = self.nodes[:-1]
        for node in founders:
            node.configure([node], {other.region: self.endpoints[other.region] for other in founders})
            node.start(binary)
        for node in founders:
            node.ready()
        settle(founders)

    def exercise(self, binary: Path) -> None:
        first, second, third, joiner = self.nodes
        founders = [first, second, third]
        set_links("pause", first, [second, third])
        for node in (first, second):
            value = base64.b64encode(self.marker + node.name.encode()).decode()
            node.call("POST", "/v1/batch", {"operations": [{"collection": "drafts", "key": "ann", "putBase64": value}]})
        # The direct link stays down, so the writes must fail over to the third region.
        set_links("resume", first, [third])
        settle(founders)
        until("the conflict is recorded", lambda: first.call("GET", "/v1/conflicts")["conflicts"])
        set_links("resume", first, [second])
        add_region(first, joiner, binary, self.endpoints)
        settle(self.nodes)
        (self.root / "archive").mkdir()
        backup = {"name": "full", "archive": (self.root / "archive").as_uri()}
        until("the backup is complete", lambda: first.call("POST", "/v1/admin/backups", backup)["state"] == "Complete")

    def evidence(self) -> dict[str, list[bytes]]:
        places = {name: files(self.root / name) for name in ["archive", *self.endpoints]}
        return places | {"links": [stream for tap in self.taps for stream in tap.streams()], "all files": files(self.root)}


def main(binary: Path) -> None:
    with ExitStack() as stack:
        inside = Store(stack, "records", ["frankfurt", "paris", "milan", "madrid"])
        outside = Store(stack, "clinic", ["frankfurt", "paris", "virginia", "tokyo"])
        wrong_address = open_tap(inside.nodes[0])
        outside.taps.append(wrong_address)
        outside.nodes[2].overrides["peers"] = [
            {"region": "frankfurt", "endpoints": [wrong_address.url, *outside.endpoints["frankfurt"]]},
            {"region": "paris", "endpoints": outside.endpoints["paris"]},
        ]
        for store in (inside, outside):
            store.start(binary)
        for store in (inside, outside):
            store.exercise(binary)
        for node in inside.nodes + outside.nodes:
            node.kill()
        assert any(wrong_address.streams()), "the outside region never contacted the EU store"
        for place, contents in outside.evidence().items():
            assert contains(contents, outside.marker), f"{place}: the search does not find the global store's own value"
            assert not contains(contents, inside.marker), f"{place}: the global store has a value of the EU store"
        assert all(contains(contents, inside.marker) for contents in inside.evidence().values()), "the EU store lacks its value"
    print("residency: ok")


def open_tap(node: Node) -> Tap:
    passing = threading.Event()
    passing.set()
    return Tap(node.port, passing)


def set_links(action: str, node: Node, peers: list[Node]) -> None:
    for peer in peers:
        for source, target in ((node, peer), (peer, node)):
            target.call("POST", f"/v1/links/{source.region}:{target.region}/{action}")


def files(directory: Path) -> list[bytes]:
    return [path.read_bytes() for path in directory.rglob("*") if path.is_file()]


def contains(contents: Iterable[bytes], marker: bytes) -> bool:
    # A multiple of three bytes has the same Base64 encoding alone as within the value.
    fragments = [marker[offset : offset + FRAGMENT_BYTES] for offset in range(0, MARKER_BYTES, 100 * FRAGMENT_BYTES)]
    fragments += [base64.b64encode(fragment) for fragment in fragments]
    return any(fragment in content for content in contents for fragment in fragments)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
