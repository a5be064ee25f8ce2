"""The namespace is deleted while clients write, and the unchanged manifests are applied: twice. The archive is on MinIO, behind a private CA."""

import json
import time
from datetime import datetime
from typing import Any

import bucket
import shop
from load import Line, Load, Trust

PATIENCE = 1200
# A region is archived every 5 s, so a restored store waits 25 s for a former one to fall silent.
BACKUP = {"to": "s3://backups/shop", "secretRef": {"name": "archive"}, "encrypted": True, "every": "5s"}
REGIONS = ("eu", "us")


def tell(story: Any) -> None:
    if not bucket.is_possible(story) or not shop.is_reachable(story):
        return
    with bucket.serving(story, "minio") as variables:
        secret = json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "archive"}, "stringData": variables})
        manifests = [secret, shop.geostore(REGIONS, backup=BACKUP), shop.collection("pages"), shop.collection("votes", "Counter")]
        bring_up(story, manifests)
        votes = 0
        for disaster in ("first", "second"):
            votes = lose_and_restore(story, manifests, disaster, votes)
        shop.is_read(story, REGIONS, "first", "archived")


def bring_up(story: Any, manifests: list[str]) -> None:
    for manifest in manifests:
        story.apply(manifest)
    story.wait("Ready", "geostore/shop", 300)


def lose_and_restore(story: Any, manifests: list[str], disaster: str, votes_before: int) -> int:
    """Answers with the votes that the store has afterwards."""
    story.wait("BackedUp", "geostore/shop", 120)
    load = shop.load(story, REGIONS)
    with load:
        time.sleep(8)
        archived, archived_at = dict(load.written), time.time()
        shop.put(story, "eu", disaster, "archived")
        story.apply(shop.as_json("StoreBackup", disaster, {"storeRef": {"name": "shop"}}))
        story.wait("Complete", f"storebackup/{disaster}")
        load.gives_up_after = 1
        story.kubectl("delete", "namespace", story.namespace, "--timeout=180s", timeout=190)
    lost_at = time.time()
    story.__enter__()
    began = time.monotonic()
    bring_up(story, manifests)
    seconds = time.monotonic() - began
    shop.is_read(story, REGIONS, disaster, "archived")
    story.expect("all regions are equal", shop.different(story, REGIONS) == 0)
    story.expect("no region is said to be let go", not story.names("events", "--field-selector=reason=RegionLetGo"))
    point = story.eventually("the status has the restore", lambda: story.get("geostore/shop")["status"].get("restore"))["pointInTime"]
    story.expect(f"{point} is between the last backup and the disaster", archived_at <= datetime.fromisoformat(point).timestamp() <= lost_at)
    events = story.get("events", "--field-selector=reason=Restored")["items"]
    story.expect("one event has the point in time", [point in event["message"] for event in events] == [True])
    votes = compare(story, load, archived)
    story.figure(f"{disaster} disaster: Ready after {seconds:.0f} s; {votes - votes_before} votes are back, of {load.votes} that were acknowledged")
    return votes


def compare(story: Any, load: Load, archived: dict[str, int]) -> int:
    """Tells which keys are as they were acknowledged last, and answers with the votes."""
    name, address = shop.load(story, REGIONS).servers["us"]
    line = Line(name, address, Trust(lambda: story.get("configmap/shop-ca.crt")["data"]["ca.crt"]))
    found = {key: line.value("pages", key) or 0 for key in load.written}
    story.expect("all that was written before the last backup is back", all(found[key] >= number for key, number in archived.items()))
    older = sum(found[key] < number for key, number in load.written.items())
    story.figure(f"{len(found) - older} keys are back as they were acknowledged last, {older} with an older value")
    votes: int = line.value("votes", "tea")
    line.close()
    return votes
