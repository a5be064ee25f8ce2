"""Somebody declares a version that does not exist, for a store that is new and for one that runs. The status says what is
the matter, no second node is touched, and once the manifest is corrected, all is well without anybody's help."""

import shop

PATIENCE = 480
STORE = {"regions": [{"name": "eu", "replicas": 3}, "us"], "on_own_machines": False, "template": shop.NEVER_PULLS}


def tell(story):
    story.apply(shop.geostore(**STORE, version="typo"))
    told = story.eventually("a new store says that its image is not there", lambda: trouble(story, "Forming"), 90)
    story.figure(f"a new store of a version that does not exist: {told}")
    shop.opens(story, **STORE)
    shop.put(story, "eu", "kept", "by those that run")
    before = nodes(story)
    story.apply(shop.geostore(**STORE, version="typo", updateStrategy={"canary": "eu"}))
    told = story.eventually("one that runs says it, too", lambda: trouble(story, "RollingUpdate"), 90)
    story.figure(f"one that runs: {told}")
    story.expect("one node was touched", len(before.items() - nodes(story).items()) == 1)
    shop.put(story, "eu", "written", "meanwhile", pod="shop-us-0")
    story.apply(shop.geostore(**STORE))
    seconds = story.wait("Ready", "geostore/shop", 180)
    story.figure(f"taken back: Ready after {seconds:.0f} s")
    story.expect("no other node was touched", len(before.items() - nodes(story).items()) == 1)
    shop.is_read(story, ["eu", "us"], "written", "meanwhile", pod="shop-us-0")


def trouble(story, reason):
    """What the store says while a node's image cannot be had."""
    found = shop.condition(story, "Reconciling")
    return found and found[1] == reason and "Image" in found[2] and found[2]


def nodes(story):
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in story.get("pods")["items"]}
