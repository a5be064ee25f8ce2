"""A store is backed up to an S3 server, encrypted. A deleted key is restored into it, and a new store begins with the backup."""

import json
from typing import Any

import bucket
import faults
import shop

PATIENCE = 900
ARCHIVE = "s3://backups/shop"
SECRET = {"name": "archive"}


def tell(story: Any) -> None:
    if not bucket.is_possible(story):
        return
    with bucket.serving(story, "s3") as variables:
        story.kubectl("create", "secret", "generic", SECRET["name"], *(f"--from-literal={name}={value}" for name, value in variables.items()))
        back_up(story)
        restore_into_it(story)
        begin_another(story)
        restore_without_first_region(story)


def job(story: Any, kind: str, name: str, condition: str, **spec: object) -> str:
    story.apply(shop.as_json(kind, name, {"storeRef": {"name": "shop"}} | spec))
    story.wait(condition, f"{kind.lower()}/{name}")
    message: str = story.get(f"{kind.lower()}/{name}")["status"]["conditions"][0]["message"]
    story.figure(f"{kind} {name} is {condition}: {message}")
    return message


def back_up(story: Any) -> None:
    shop.opens(story, regions=("eu", "us"))
    role = {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/backups"}
    story.kubectl("patch", "geostore/shop", "--type=merge", "-p", json.dumps({"spec": {"template": {"serviceAccountAnnotations": role}}}))
    story.eventually("the ServiceAccount names the role", lambda: story.get("serviceaccount/shop-nodes")["metadata"].get("annotations") == role)
    shop.put(story, "eu", "home", "good")
    shop.is_read(story, ("us",), "home", "good")
    story.kubectl("patch", "geostore/shop", "--type=merge", "-p", json.dumps({"spec": {"backup": {"to": ARCHIVE, "secretRef": SECRET}}}))
    story.wait("BackedUp", "geostore/shop", 300)
    story.wait("Ready", "geostore/shop", 300)
    job(story, "StoreBackup", "before-sale", "Complete")
    listed = json.loads(story.atoll("shop-us-0", "backup", "list", "--archive", ARCHIVE, "-o", "json"))
    story.expect("no node has begun the archive before it had the key", listed["encrypted"])


def restore_into_it(story: Any) -> None:
    story.atoll("shop-eu-0", "delete", "pages", "home", "--server", shop.SERVER.format("eu"))
    message = job(story, "StoreRestore", "undo", "Complete", backup="before-sale", collections=["pages"])
    story.expect("the status has the point in time", "point in time: 2" in message)
    shop.is_read(story, ("eu", "us"), "home", "good")
    told = job(story, "StoreRestore", "too-early", "Failed", at="2020-01-01T00:00:00Z", collections=["pages"])
    story.expect("it says what can be had", "choose a point in time from" in told)
    shop.put(story, "eu", "home", "later")
    for reason in ("StoreBackupComplete", "StoreRestoreComplete", "StoreRestoreFailed"):
        story.eventually(f"there is an event {reason}", lambda reason=reason: story.names("events", f"--field-selector=reason={reason}"))


def restore_without_first_region(story: Any) -> None:
    story.wait("Ready", "geostore/shop")
    with faults.unreachable(story, "eu"):
        shop.local(story, "us", "delete", "pages", "home")
        job(story, "StoreRestore", "during-outage", "Complete", backup="before-sale", collections=["pages"])
        story.expect("the status names the region", story.get("storerestore/during-outage")["status"].get("region") == "us")
        story.expect("the key is restored", story.read("shop-us-0", shop.LOCAL, "pages", "home") == "good")


def begin_another(story: Any) -> None:
    copy = json.loads(shop.geostore(("eu", "us"), restoreFrom={"url": ARCHIVE, "secretRef": SECRET, "backup": "before-sale"}))
    story.apply(shop.as_json("GeoStore", "copy", copy["spec"]))
    story.apply(shop.as_json("Collection", "copy-pages", {"storeRef": {"name": "copy"}, "name": "pages", "type": "Register"}))
    seconds = story.wait("Ready", "geostore/copy", 300)
    story.figure(f"a GeoStore with restoreFrom is Ready after {seconds:.0f} s")
    for region in ("eu", "us"):
        story.eventually(f"{region} has the backup's value", lambda region=region: story.read("copy-eu-0", f"https://copy-{region}:7400", "pages", "home") == "good")
    restore = story.eventually("the status has the restore", lambda: story.get("geostore/copy")["status"].get("restore"))
    story.expect("both restores of the backup have one point in time", restore["pointInTime"] in shop.condition(story, "Complete", "storerestore/undo")[2])
    story.expect("the original store reports no restore", "restore" not in story.get("geostore/shop")["status"])
    for reason in ("RegionLetGo", "RestoreFromIgnored"):
        story.expect(f"there is no event {reason}", not story.names("events", f"--field-selector=reason={reason}"))
    story.kubectl("patch", "geostore/copy", "--type=merge", "-p", json.dumps({"spec": {"restoreFrom": {"backup": "another"}}}))
    story.eventually("a restoreFrom that comes too late is told of", lambda: story.names("events", "--field-selector=reason=RestoreFromIgnored"))
