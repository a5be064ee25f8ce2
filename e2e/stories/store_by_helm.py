"""Helm installs a store with authentication, a Mixed collection and a user. Uninstalling finishes, and keeps the data even though
the collection has `deletionPolicy: Delete`."""

import json
from pathlib import Path

import shop
from story import Story

PATIENCE = 700
SHORT = True
CHART = Path(__file__).parents[2] / "charts/atoll-store"
VALUE = {"hash": {"user": "42"}}


def tell(story: Story) -> None:
    token = install(story)
    put = ("put", "cache", "session", json.dumps(VALUE), "--server", shop.SERVER.format("eu"))
    story.eventually("the user writes", lambda: story.atoll("shop-eu-0", *put, "--token", token) is not None)
    story.expect("a write without a token is rejected", "authenticate with --token" in story.refusal(lambda: story.atoll("shop-eu-0", *put)))
    expect_value(story, token)

    story.expect("the collection has a finalizer", story.get("collection/cache")["metadata"].get("finalizers"))
    story.run(["helm", "uninstall", "shop", "-n", story.namespace, "--wait", "--timeout=120s"], None, 140)
    story.eventually("only the volumes remain", lambda: not story.names("geostores,collections,storeusers,pods,secrets"), 120)
    expect_value(story, install(story))


def install(story: Story) -> str:
    """Returns the user's token."""
    values = ["-f", str(CHART / "examples/authenticated.yaml"), "--set", "collections.cache.deletionPolicy=Delete"]
    story.run(["helm", "install", "shop", str(CHART), "-n", story.namespace, *values], None, 60)
    for name in ("geostore/shop", "collection/cache", "storeuser/web"):
        story.wait("Ready", name, 240)
    return str(story.kubectl("get", "secret/web-shop", "-o", "go-template={{.data.password | base64decode}}"))


def expect_value(story: Story, token: str) -> None:
    def read(region: str) -> object:
        return json.loads(story.atoll("shop-eu-0", "get", "cache", "session", "--server", shop.SERVER.format(region), "--token", token))

    story.eventually("every region has the value", lambda: all(read(region) == VALUE for region in shop.REGIONS))
