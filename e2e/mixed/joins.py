"""A region of each version joins a region of the other, from the log and by state transfer."""

import json
import random
import subprocess
from pathlib import Path

from nodes import PATIENCE_SECONDS, Node, key_path, settle, until

# Enough for a state transfer of many chunks.
VALUES, VALUE_BYTES = 40, 200_000


def join_both_ways(root: Path, old: Path, level: int, new: Path) -> None:
    for name, source, joiner in (("new-joins-old", old, new), ("old-joins-new", new, old)):
        for method in ("log", "state"):
            directory = root / f"{name}-{method}"
            directory.mkdir()
            eu, us = (Node(directory, region, region) for region in ("eu", "us"))
            try:
                create_store(eu, old, level)
                eu.start(source)
                eu.ready()
                join(eu, us, joiner, truncated=method == "state")
                assert {eu.level(), us.level()} == {level}, "the level rose although one region is old"
            finally:
                eu.kill()
                us.kill()
            print(f"{name}, from the {method}: the regions are equal")


def create_store(node: Node, old: Path, level: int) -> None:
    """A store that the new version creates starts at a level that the old version cannot join."""
    node.configure([node], {node.region: [node.url]})
    node.start(old)
    until(f"the store is at level {level}", lambda: node.level() == level)
    node.ready()
    node.call("PUT", key_path("pages", "deleted"), "obsolete")
    node.call("POST", key_path("votes", "total") + "/ops", {"increment": 1})
    node.stop()


def join(eu: Node, us: Node, binary: Path, truncated: bool) -> None:
    values = {key_path("pages", str(seed)): random.Random(seed).randbytes(VALUE_BYTES // 2).hex() for seed in range(VALUES)}
    for path, value in values.items():
        eu.call("PUT", path, value)
    eu.call("DELETE", key_path("pages", "deleted"))
    if truncated:
        eu.call("PUT", "/v1/admin/settings", {"changes": "1s"})
        until("the log is empty", lambda: eu.status()["log"]["entries"] == 0)
    add_region(eu, us, binary, {node.region: [node.url] for node in (eu, us)})
    for node in (eu, us):
        node.call("POST", key_path("votes", "total") + "/ops", {"increment": 1})
    settle([eu, us])
    for node in (eu, us):
        assert node.call("GET", key_path("votes", "total")) == 3, f"{node.name} lost or repeated an increment"
        assert node.ask("GET", key_path("pages", "deleted"))[0] == 404, f"{node.name} has a deleted key"
        assert all(node.call("GET", path) == value for path, value in values.items()), f"{node.name} has a wrong value"
    command(eu, "verify", "--server", us.url)


def add_region(member: Node, joiner: Node, binary: Path, endpoints: dict[str, list[str]]) -> None:
    """Follows docs/regions.md. `endpoints` includes the new region."""
    manifest = joiner.file.with_suffix(".store.json")
    spec = {"topology": {"type": "AllToAll"}, "regions": [{"name": name} for name in endpoints]}
    manifest.write_text(json.dumps({"apiVersion": "atoll.dev/v1alpha1", "kind": "GeoStore", "metadata": {"name": "shop"}, "spec": spec}))
    command(member, "topology", "apply", "-f", manifest, *(f"--endpoint={name}={url}" for name, urls in endpoints.items() for url in urls))
    joiner.overrides["join"] = True
    joiner.configure([joiner], endpoints)
    joiner.start(binary)
    joiner.ready()


def command(node: Node, *arguments: str | Path) -> None:
    line = [node.program, *arguments, "--server", node.url]
    done = subprocess.run(line, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False)
    assert done.returncode == 0, f"{line}: {done.stdout}{done.stderr}"
