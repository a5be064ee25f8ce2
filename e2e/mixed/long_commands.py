"""A roll-back of a node whose Raft log has blob files, which version 0.1.0 never writes."""

from pathlib import Path

from nodes import Node, key_path


def rolled_back(root: Path, old: Path, new: Path) -> None:
    node, path, value = Node(root, "eu", "long-commands"), key_path("pages", "long"), "x" * 500_000
    node.configure([node], {"eu": [node.url]})
    try:
        for program in (old, new):
            node.start(program)
            node.ready()
            node.call("PUT", path, value)
            node.stop()
        if not any(node.data.glob("*.blob")):
            raise AssertionError("the new version has written no blob file")
        node.start(old)
        node.ready()
        if node.call("GET", path) != value:
            raise AssertionError("the old version reads another value")
        node.call("PUT", path, "short")
    finally:
        node.kill()
    print("The old version goes on with a Raft log that has blob files.\n")
