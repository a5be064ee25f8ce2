"""A region's only volume is deleted when the log is long gone. The region comes back without a person, with all data."""

import json
from typing import Any

import shop
from story import Story

PATIENCE = 600


def tell(story: Story) -> None:
    shop.opens(story, retention={"changes": "1s"})
    shop.put(story, "ap", "home", "written in ap")
    shop.is_read(story, ["eu", "us"], "home", "written in ap")
    story.eventually("the logs are empty", lambda: all(status(story, region)["log"]["entries"] == 0 for region in shop.REGIONS), 120)

    story.kubectl("delete", "persistentvolumeclaim", "data-shop-ap-0", "--wait=false")
    story.kubectl("delete", "pod", "shop-ap-0", "--grace-period=1")
    story.eventually("ap has copied the state", lambda: is_back(story), 300)
    story.wait("Ready", "geostore/shop", 120)
    # `atoll status` fails for as long as a link to ap backs off.
    recovery = story.eventually("nothing is wrong with the store", lambda: status(story, "ap")["recovery"])
    story.figure(f"ap: {recovery}")
    shop.is_read(story, ["ap"], "home", "written in ap")
    shop.put(story, "ap", "again", "written afterwards")
    shop.is_read(story, shop.REGIONS, "again", "written afterwards")
    story.expect("all regions are equal", shop.different(story) == 0)


def is_back(story: Story) -> bool:
    said = status(story, "ap")
    return "recovery" in said and said["state"] == "Active"


def status(story: Story, region: str) -> Any:
    overview = json.loads(story.atoll("shop-eu-0", "status", "--server", shop.SERVER.format("eu"), "-o", "json"))
    return next(one for one in overview["regions"] if one["region"] == region).get("status", {})
