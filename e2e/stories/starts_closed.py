"""Nodes of a store with `access.closed` require authentication although no operator has ever reached them. Afterwards, the setting
changes in both directions without a restart."""

import json

import shop
from load import watch
from story import OPERATORS_PODS, Story

PATIENCE = 600
ALONE = True
OPERATOR = ("-n", "atoll-system", "deployment/atoll")
REGIONS = ("eu", "us")
LABEL = "e2e.atoll.dev/starts-closed"


def tell(story: Story) -> None:
    # The pods stay unscheduled until the machines get the label.
    template = {"storage": {"size": "1Gi"}, "nodeSelector": {LABEL: "true"}}
    story.apply(shop.geostore(REGIONS, on_own_machines=False, template=template, access={"closed": True}))
    story.apply(shop.collection("pages"))
    story.eventually("the pods exist", lambda: len(story.names("pods")) == len(REGIONS))
    story.kubectl("scale", *OPERATOR, "--replicas=0")
    try:
        story.eventually("no operator runs", lambda: not story.names("pods", *OPERATORS_PODS))
        story.kubectl("label", "nodes", "--all", f"{LABEL}=true")
        for region in REGIONS:
            story.wait("Ready", f"pod/shop-{region}-0")
        expect_closed(story)
    finally:
        story.kubectl("scale", *OPERATOR, "--replicas=1")
        story.kubectl("label", "nodes", "--all", f"{LABEL}-")
    story.wait("AccessControlled", "geostore/shop")
    pods = story.pod_uids()
    set_closed(story, closed=False)
    for region in REGIONS:
        shop.put(story, region, region, "anonymous")
    set_closed(story, closed=True)
    expect_closed(story)
    story.expect("no pod was restarted", story.pod_uids() == pods)


def set_closed(story: Story, *, closed: bool) -> None:
    story.kubectl("patch", "geostore/shop", "--type=merge", "-p", json.dumps({"spec": {"access": {"closed": closed}}}))
    watch(story, "geostore/shop", 120)


def expect_closed(story: Story) -> None:
    for region in REGIONS:
        error = story.refusal(lambda region=region: story.read(f"shop-{region}-0", "https://localhost:7400", "pages", "home"))
        story.expect(f"{region} requires authentication: {error}", "authenticate with --token" in error)
