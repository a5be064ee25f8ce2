"""A Collection is deleted while the first region is partitioned. The other regions drop the data, and a new Collection of the same
name becomes Ready only when no pending drop can discard its writes."""

import faults
import shop
from story import Story

PATIENCE = 600


def tell(story: Story) -> None:
    shop.opens(story)
    shop.create_droppable(story, "carts")
    story.eventually("all regions have the data", lambda: regions_with_sample(story) == list(shop.REGIONS))
    with faults.partitioned(story, "eu"):
        shop.wait_for_status(story, "geostore/shop", "TopologyConnected", "False")
        story.kubectl("delete", "collection/carts", "--wait=false")
        shop.wait_for_status(story, "collection/carts", "Ready", "False", "Dropping", "to confirm the drop: eu.")
        story.expect("only the partitioned region has the data", regions_with_sample(story) == ["eu"])
        story.apply(shop.as_json("Collection", "new-carts", shop.REGISTER | {"name": "carts"}))
        shop.wait_for_status(story, "collection/new-carts", "Ready", "False", "Dropping", "waiting for the deletion of Collection carts")
        story.expect("the name is not usable yet", "does not exist" in story.refusal(lambda: shop.local(story, "us", "put", "carts", "early", "1")))
    story.wait("Ready", "collection/new-carts", 180)
    for region in shop.REGIONS:
        shop.local(story, region, "put", "carts", region, "1")
    story.expect("the old object is gone", "carts" not in story.names("collections"))
    shop.wait_for_event(story, "carts", "Dropped", "in all regions")
    story.wait("Ready", "geostore/shop")
    story.eventually(
        "every region has every new write",
        lambda: all(story.read(f"shop-{region}-0", shop.LOCAL, "carts", key) == 1 for region in shop.REGIONS for key in shop.REGIONS),
    )
    story.expect("no region has the old data", not regions_with_sample(story))


def regions_with_sample(story: Story) -> list[str]:
    return [region for region in shop.REGIONS if shop.has_sample(story, "carts", region)]
