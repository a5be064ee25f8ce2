"""A store gets its volumes but never runs, because its image does not exist. It is deleted and applied again with the right
image, and forms: volumes that no node has used do not count as data."""

import shop
from story import Story

PATIENCE = 500
REGIONS = ("eu", "us")


def tell(story: Story) -> None:
    story.apply(shop.geostore(regions=REGIONS, version="typo", template=shop.NEVER_PULLS, deletionPolicy="Retain"))
    story.eventually("it gets its volumes", lambda: phases(story) == ["Bound", "Bound"], 120)
    story.eventually("a warning names the cause", lambda: any(one.startswith("RegionNotStarting") and "ErrImageNeverPull" in one for one in shop.warnings(story)), 150)
    story.kubectl("delete", "geostore", "shop", "--timeout=60s")
    story.expect("the volumes are left", phases(story) == ["Bound", "Bound"])
    shop.opens(story, regions=REGIONS, deletionPolicy="Retain")
    shop.put(story, "eu", "home", "there at last")
    shop.is_read(story, ["us"], "home", "there at last")


def phases(story: Story) -> list[str]:
    return [claim["status"]["phase"] for claim in story.get("persistentvolumeclaims")["items"]]
