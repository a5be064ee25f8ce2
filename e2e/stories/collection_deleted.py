"""The operator drops a collection only if the deleted object says Delete and the store remains. A change to Retain protects
collections and volumes even while the store is paused."""

import faults
import shop
from story import Story

PATIENCE = 720


def tell(story: Story) -> None:
    shop.opens(story, regions=("eu",), on_own_machines=False)
    shop.create_droppable(story, "early", "late", "dropped", "released", "renamed", "with-store", "with-namespace")
    story.expect("Retain needs no finalizer", not shop.finalizers(story, "collection/pages"))
    story.expect("a GeoStore has no finalizer", not shop.finalizers(story, "geostore/shop"))
    delete_while_paused(story)
    delete_with_store(story)
    delete_with_namespace(story)


def delete_while_paused(story: Story) -> None:
    with faults.paused(story):
        shop.patch(story, "collection/early", deletionPolicy="Retain")
        story.kubectl("delete", "collection/early")
        story.kubectl("delete", "collection", "late", "dropped", "released", "renamed", "--wait=false")
        shop.wait_for_status(story, "collection/dropped", "Ready", "False", "Dropping", "no longer paused")
        shop.patch(story, "collection/late", deletionPolicy="Retain")
        shop.wait_for_event(story, "late", "DropSkipped", "deletionPolicy is Retain")
        story.kubectl("patch", "collection/released", "--type=merge", "-p", '{"metadata": {"finalizers": null}}')
        story.apply(shop.as_json("Collection", "successor", shop.REGISTER | {"name": "renamed"}))
        shop.wait_for_event(story, "renamed", "DropSkipped", "Collection successor also declares it")
        story.expect("a paused store drops nothing", shop.has_sample(story, "dropped"))
    shop.wait_for_event(story, "dropped", "Dropping", "region eu has committed")
    shop.wait_for_event(story, "dropped", "Dropped", "in all regions")
    story.wait("Ready", "geostore/shop")
    story.expect("all deletions have finished", story.names("collections") == ["pages", "successor", "with-namespace", "with-store"])
    story.expect("Delete has dropped the data", not shop.has_sample(story, "dropped"))
    for name in ("early", "late", "released", "renamed"):
        story.expect(f"collection {name} has its data", shop.has_sample(story, name))


def delete_with_store(story: Story) -> None:
    story.expect("the status says that the volumes would be deleted", story.get("geostore/shop")["status"].get("deletesVolumes"))
    shop.patch(story, "geostore/shop", paused=True, deletionPolicy="Retain")
    story.eventually("Retain reaches the volumes", lambda: not story.get("geostore/shop")["status"].get("deletesVolumes"))
    story.kubectl("delete", "collection/with-store", "geostore/shop")
    shop.wait_for_event(story, "with-store", "DropSkipped", "the GeoStore is deleted too")
    story.eventually("a Collection without a store has no finalizer", lambda: not shop.finalizers(story, "collection/with-namespace"))
    shop.wait_for_event(story, "with-namespace", "DropSkipped", "the GeoStore no longer exists")
    story.eventually("the pods are gone", lambda: not story.names("pods"), 120)
    shop.opens(story, regions=("eu",), on_own_machines=False)
    story.expect("the retained volume has the deleted Collection's data", shop.has_sample(story, "with-store"))


def delete_with_namespace(story: Story) -> None:
    story.eventually("the finalizer returns with the store", lambda: shop.finalizers(story, "collection/with-namespace"))
    since = story.get("geostore/shop")["metadata"]["creationTimestamp"]
    story.kubectl("delete", "namespace", story.namespace, "--timeout=120s", timeout=130)
    # A namespace that is being deleted accepts no events.
    logs = ("logs", "-n", "atoll-system", "deployment/atoll", f"--since-time={since}")
    story.eventually("the operator logs the skipped drop", lambda: "collection with-namespace is not dropped" in story.kubectl(*logs))
