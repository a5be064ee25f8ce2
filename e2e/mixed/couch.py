"""Documents of the type Revisions in a star whose hub still runs the old version."""

import base64
from pathlib import Path

from nodes import COLLECTIONS, Node, settle, until

DATABASE = "/couch/notes/alice"
DOCUMENTS = 250
STAR = {"type": "Star", "hub": "hub"}


def declare(node: Node) -> None:
    node.call("PUT", "/v1/admin/collections", {"collections": [*COLLECTIONS, {"name": "notes", "type": "Revisions"}]})


def shown(node: Node) -> object:
    return node.call("GET", f"{DATABASE}/_all_docs?include_docs=true&conflicts=true&attachments=true")["rows"]


def push(node: Node) -> None:
    """Documents that all regions have alike, and one that each has otherwise."""
    file = {"content_type": "text/plain", "data": base64.b64encode(node.region.encode() * 300_000).decode()}
    own = {"_id": "both", "_rev": f"1-{node.region}", "_attachments": {"file": file}}
    alike = [{"_id": f"note{n}", "_rev": "1-a", "n": n} for n in range(DOCUMENTS)]
    node.call("POST", f"{DATABASE}/_bulk_docs", {"docs": [own, *alike], "new_edits": False})


def passed_on(root: Path, old: Path, new: Path) -> None:
    eu, hub, us = nodes = [Node(root, name, f"star-{name}") for name in ("eu", "hub", "us")]
    try:
        for node in nodes:
            node.configure([node], {one.region: [one.url] for one in nodes}, STAR)
            node.start(old if node is hub else new)
        for node in nodes:
            node.ready()
        for node in (eu, us):
            declare(node)
        until("the database is made", lambda: eu.call("PUT", DATABASE))
        settle(nodes)
        for node in (eu, us):
            push(node)
        settle(nodes)
        rows = shown(eu)
        assert isinstance(rows, list) and len(rows) == DOCUMENTS + 1 and rows[0]["doc"]["_conflicts"] == ["1-eu"], rows
        assert shown(us) == rows, "the old hub did not pass everything on"
        assert (hub.level(), hub.format()) == (1, 1)
        hub.stop()
        hub.start(new)
        hub.ready()
        declare(hub)
        until("the upgraded hub shows the same", lambda: shown(hub) == rows)
        print(f"An old hub passed on {len(rows)} documents with a conflict and attachments, and shows them since its upgrade.")
    finally:
        for node in nodes:
            node.kill()
