#!/usr/bin/env python3
"""Has version 0.2.0 make the fixtures of crates/cli/tests/released.

They are the data directories of two regions with all seven types, rules and expiries, an encrypted archive of that store, and
what eu answered to reads.
"""

import base64
import json
import os
import shutil
import threading
import time
from pathlib import Path

from fixtures import keep_directories, run, start_tapped, write_history
from nodes import COLLECTIONS, Node, key_path, settle, until

# Public: it protects nothing but this fixture.
KEY = "the-key-of-an-archive-that-tests-read"
DATABASE = "/couch/notes/alice"
ADD = "function merge(base, versions) { return versions.reduce((sum, { value }) => sum + value - base, base); }"
MORE: list[dict[str, object]] = [
    {"name": "notes", "type": "Revisions"},
    {"name": "pads", "type": "Text"},
    {"name": "companies", "type": "Document", "deletes": "Soft", "fields": [{"path": "/vat", "unique": True}]},
    {
        "name": "orders",
        "type": "Document",
        "ids": {"type": "Region"},
        "writes": {"at": "Home", "home": {"by": "Prefix"}},
        "fields": [{"path": "/company", "references": "companies"}, {"path": "/total"}],
    },
    {"name": "stock", "type": "Register", "conflicts": {"policy": "Custom", "merge": {"source": ADD, "otherwise": "KeepSiblings"}}},
    {"name": "sessions", "type": "Register", "expiresAfter": "2h"},
]
READS = [
    "/v1/conflicts",
    *(f"/v1/collections/{c['name']}/keys?values=true" for c in COLLECTIONS + MORE if c["type"] != "Revisions"),
    "/v1/collections/companies/keys?field=/vat&equals=1&values=true",
    "/v1/collections/companies/keys/closed?deleted=true",
    "/v1/collections/orders/keys?field=/total&equals=7",
    f"{DATABASE}/_all_docs?include_docs=true&conflicts=true&attachments=true",
    f"{DATABASE}/both?rev=1-eu&attachments=true",
]


def typed(client: int, text: str) -> str:
    """An update of Yjs in which a new client inserts short ASCII text into the shared type `text`."""
    update = bytes([1, 1, client, 0, 4, 1, 4, *b"text", len(text), *text.encode(), 0])
    return base64.b64encode(update).decode()


def write_together(eu: Node, us: Node) -> None:
    eu.call("PUT", DATABASE)
    eu.call("PUT", key_path("stock", "tea"), 100)
    for name, vat in ("open", 7), ("closed", 8):
        eu.call("PUT", key_path("companies", name), {"vat": vat})
    eu.call("DELETE", key_path("companies", "closed"))
    eu.call("PUT", key_path("sessions", "short"), "by the collection")
    eu.call("PUT", key_path("sessions", "long"), "by the write", {"atoll-expires-after": "48h"})
    eu.call("PUT", key_path("sessions", "stays"), "for ever", {"atoll-expires-after": "never"})
    settle([eu, us])


def write_apart(node: Node, number: int) -> None:
    file = {"content_type": "text/plain", "data": base64.b64encode(node.region.encode() * 100).decode()}
    revision = {"_id": "both", "_rev": f"1-{node.region}", "_attachments": {"file": file}}
    node.call("POST", f"{DATABASE}/_bulk_docs", {"docs": [revision], "new_edits": False})
    node.call("POST", key_path("pads", "home") + "/ops", {"update": typed(number, f"from {node.region}. ")})
    node.call("PUT", key_path("stock", "tea"), 100 - number)
    node.call("PUT", key_path("companies", node.region), {"vat": 1})
    node.call("POST", "/v1/collections/orders/keys", {"company": "open", "total": 7})


def back_up(node: Node, folder: Path, name: str) -> None:
    request = {"name": name, "archive": f"file://{folder}"}
    until(f"the backup {name} is made", lambda: node.call("POST", "/v1/admin/backups", request)["state"] == "Complete")


def make(program: Path, eu: Node, us: Node, out: Path) -> None:
    os.environ["ATOLL_BACKUP_ENCRYPTION_KEY"] = KEY
    passing, archive = threading.Event(), eu.data.with_name("archive")
    archive.mkdir()
    start_tapped(program, eu, us, passing)
    until("the level has risen", lambda: eu.level() == us.level() == 7)
    for node in eu, us:
        node.call("PUT", "/v1/admin/collections", {"collections": COLLECTIONS + MORE})
    write_history(eu, us, passing)
    write_together(eu, us)
    # A whole copy; what follows is in the archive as entries.
    back_up(eu, archive, "first")
    passing.clear()
    write_apart(eu, 1)
    write_apart(us, 2)
    passing.set()
    settle([eu, us])
    back_up(eu, archive, "second")
    answers = {path: eu.call("GET", path) for path in READS}
    store = {"madeMs": round(time.time() * 1000), "encryptionKey": KEY, "collections": COLLECTIONS + MORE, "answers": answers}
    store["text"] = eu.ask("GET", key_path("pads", "home") + "?text=text")[1]
    (out / "store.json").write_text(json.dumps(store, indent=1) + "\n")
    keep_directories([eu, us], out)
    shutil.copytree(archive, out / "archive")


if __name__ == "__main__":
    run(make, __doc__)
