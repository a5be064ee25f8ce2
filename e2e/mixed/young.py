"""A store that is upgraded in its first hour, while its level is in the Raft log alone."""

import time
from pathlib import Path

from nodes import Node, key_path, until

# Long enough for a level to rise that should not.
WATCHED_SECONDS = 2


def keeps_its_window(root: Path, old: Path, level: int, new: Path) -> None:
    node, path = Node(root, "eu", "young"), key_path("pages", "home")
    node.configure([node], {"eu": [node.url]})
    try:
        for program in (old, new, old):
            node.start(program)
            node.ready()
            until(f"the store is at level {level}", lambda: node.level() >= level)
            node.call("PUT", path, str(program))
            time.sleep(WATCHED_SECONDS)
            if node.level() != level:
                raise AssertionError(f"the level has risen to {node.level()} within the roll-back window")
            node.kill()
    finally:
        node.kill()
    print("A store that was killed in its first hour can be upgraded and rolled back.\n")
