"""An object is there that today's definitions would refuse, as one stored before they changed. It alone stalls, and says
so; stores beside it go on, and once it is corrected it is a store like any other."""

import json

import hostile
import shop
from story import Story

PATIENCE = 540
ALONE = True
DEFINITION = "customresourcedefinition/geostores.atoll.dev"
SCHEMA = "/spec/versions/0/schema/openAPIV3Schema"
LOOSE = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
ODD = {"regions": "three", "topology": "round"}


def tell(story):
    shop.opens(story, regions=("eu",), on_own_machines=False)
    strict = story.get(DEFINITION)["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    odd = json.dumps(hostile.object_of("GeoStore", "odd", ODD))
    replace(story, LOOSE)
    try:
        story.eventually("the odd object is stored", lambda: story.kubectl("apply", "--validate=false", "-f", "-", given=odd), 30)
    finally:
        replace(story, strict)
    # The API server takes no status of such an object: then an event says it. Only an operator that sees the object before the
    # definition is strict again can write one. Watches end when definitions change, and begin again after up to half a minute.
    told = story.eventually("it is said that it cannot be read", lambda: events(story) or conditions(story), 120)
    story.figure(f"told: {told[0]}")
    story.apply(shop.collection("votes", kind="Counter"))
    seconds = story.wait("Ready", "collection/votes", 60)
    story.figure(f"a collection of the store beside it: {seconds:.0f} s")
    story.apply(json.dumps(hostile.store(name="odd", deletionPolicy="Delete")))
    story.wait("Ready", "geostore/odd", 120)
    unreadable_collection(story)


def unreadable_collection(story: Story) -> None:
    """A Collection with a value from a newer CRD keeps its data, even when deleted, until the object is corrected."""
    shop.create_droppable(story, "carts")
    crd = "customresourcedefinition/collections.atoll.dev"
    strict = story.get(crd)["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    story.kubectl("patch", crd, "--type=json", "-p", json.dumps([{"op": "remove", "path": f"{SCHEMA}/properties/spec/properties/expiresAfter/pattern"}]))
    try:
        unreadable = shop.as_json("Collection", "carts", shop.REGISTER | {"deletionPolicy": "Delete", "expiresAfter": "one fortnight"})
        story.eventually("the API server accepts the value", lambda: story.apply(unreadable), 30)
        shop.wait_for_status(story, "collection/carts", "Stalled", "True", "Unreadable")
        story.kubectl("delete", "collection/carts", "--wait=false")
        shop.wait_for_status(story, "collection/carts", "Stalled", "True", "DropBlocked", "cannot read the object")
        story.expect("the unreadable Collection has its data", shop.has_sample(story, "carts"))
        shop.patch(story, "collection/carts", expiresAfter=None)
        shop.wait_for_event(story, "carts", "Dropped", "in all regions")
        story.expect("the corrected Collection is dropped", not shop.has_sample(story, "carts"))
    finally:
        story.kubectl("patch", crd, "--type=json", "-p", json.dumps([{"op": "replace", "path": SCHEMA, "value": strict}]))


def replace(story, schema):
    patch = [{"op": "replace", "path": SCHEMA, "value": schema}]
    story.kubectl("patch", DEFINITION, "--type=json", "-p", json.dumps(patch))


def events(story):
    found = story.get("events.events.k8s.io")["items"]
    return [event["note"] for event in found if event["reason"] == "Unreadable" and event["regarding"]["name"] == "odd"]


def conditions(story):
    found = shop.condition(story, "Stalled", "geostore/odd")
    return [found[2]] if found and found[0] == "True" else []
