"""A Collection is deleted and made again with another type, and a region is added later. The type is a fact of the store: the
one Collection says that it will never be so and what to do, other collections go on, and the new region is like the others."""

import json

import shop

PATIENCE = 600
SHORT = True


def tell(story):
    shop.opens(story, regions=("eu", "us"))
    shop.put(story, "eu", "home", "of a register")
    story.kubectl("delete", "collection", "pages")
    story.apply(shop.collection("pages", kind="Set"))
    story.wait("Stalled", "collection/pages", 60)
    told = shop.condition(story, "Stalled", "collection/pages")
    story.expect(f"it says why and what to do: {told}", told[1] == "TypeDiffers" and "`type: Register`" in told[2])
    story.apply(shop.collection("votes", kind="Counter"))
    story.wait("Ready", "collection/votes", 60)
    story.apply(shop.geostore())
    story.wait("Ready", "geostore/shop", 240)
    shop.is_read(story, ["ap"], "home", "of a register")
    shop.put(story, "ap", "late", "of a register, too")
    shop.is_read(story, ["eu", "us"], "late", "of a register, too")
    story.expect("all regions are equal", shop.different(story) == 0)
    # Data may go round by way of eu while a link to the new region still backs off.
    story.eventually("nothing is wrong with the store", lambda: not findings(story))


def findings(story):
    return json.loads(story.atoll("shop-ap-0", "status", "--server", shop.SERVER.format("ap"), "-o", "json"))["findings"]
