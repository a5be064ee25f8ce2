"""Deletions while the operator is down: a drop happens later, Retain keeps data and volumes, and a namespace can be deleted."""

import faults
import shop
from story import Story

PATIENCE = 600
ALONE = True


def tell(story: Story) -> None:
    shop.opens(story, regions=("eu",), on_own_machines=False)
    shop.create_droppable(story, "dropped", "retained")
    with faults.operator_stopped(story):
        shop.patch(story, "collection/retained", deletionPolicy="Retain")
        story.kubectl("delete", "collection", "dropped", "retained", "pages", "--wait=false")
        story.expect("only objects with a finalizer wait", story.names("collections") == ["dropped", "retained"])
    story.eventually("the operator finishes both deletions", lambda: not story.names("collections"), 120)
    story.expect("Delete has dropped the data", not shop.has_sample(story, "dropped"))
    story.expect("Retain has kept the data", shop.has_sample(story, "retained"))

    with faults.operator_stopped(story):
        shop.patch(story, "geostore/shop", deletionPolicy="Retain")
        error = story.refusal(lambda: story.kubectl("delete", "geostore/shop"))
        story.expect("the admission policy protects the volumes", "Retain has not reached the volumes yet" in error)
        story.kubectl("delete", "namespace", story.namespace, "--timeout=120s", timeout=130)
