"""The operator and a store of 0.2.0, then of 0.3.0, are upgraded while sixteen writers write: no write fails or is lost, and the level rises."""

import contextlib
import json
import pathlib
import sys
import tempfile
import time
from collections.abc import Callable

import shop
from load import Line, Load, Trust, watch
from story import IMAGE, NODE_PROGRAM, OPERATORS_PODS, Story, upgrade_chart

PATIENCE = 3000
ALONE = True
STORE = {"storeRef": {"name": "shop"}}
ROOT = pathlib.Path(__file__).parent.parent.parent
REGIONS = [{"name": region, "replicas": 3} for region in shop.REGIONS]


def tell(story: Story) -> None:
    if shop.is_reachable(story):
        # The 0.2.0 binary and chart report version 0.1.0.
        with_release(story, "4954846", "0.1.0", from_0_2)
        with_release(story, "cccf6d2b", "0.3.0", from_0_3)


def with_release(story: Story, commit: str, version: str, test: Callable[[Story], None]) -> None:
    """Runs `test` in its own namespace, starting with the release's operator."""
    program = pathlib.Path.home() / f".cache/atoll/release-{commit}/atoll"
    if not program.exists():
        story.skip(f"a released binary is missing: run `e2e/mixed/build.sh {commit}`")
        return
    with tempfile.TemporaryDirectory() as directory:
        story.run([sys.executable, str(ROOT / "scripts/image.py"), f"atoll:{version}", f"{directory}/image.tar", "--program", f"{program}={NODE_PROGRAM}"], None, 200)
        story.provider("load", f"{directory}/image.tar", timeout=200)
        story.run(["sh", "-c", f"git -C {ROOT} archive {commit} charts/atoll | tar -x -C {directory}"], None, 60)
        try:
            upgrade_chart(story, pathlib.Path(directory) / "charts/atoll")
            story.eventually("only the old operator runs", lambda: images(story, *OPERATORS_PODS) == {f"atoll:{version}"})
            with Story(test.__name__, PATIENCE // 2) as part:
                test(part)
            story.figures += [f"{test.__name__}: {text}" for text in part.figures]
        finally:
            upgrade_chart(story, ROOT / "charts/atoll")


def from_0_2(story: Story) -> None:
    create(story, "0.1.0")
    with shop.load(story) as load:
        began = time.monotonic()
        upgrade_chart(story, ROOT / "charts/atoll")
        upgrade_nodes(story)
        story.apply(shop.as_json("StoreUser", "cart", STORE))
        story.wait("Ready", "storeuser/cart", 180)  # which requires feature level 9
        check_writes(story, load, began)


def from_0_3(story: Story) -> None:
    def bound_token() -> str:
        return str(story.kubectl("get", "secret/app-shop", "-o", "go-template={{.data.password | base64decode}}"))

    def level() -> int:
        line = Line(*load.servers["eu"], Trust(lambda: story.get("configmap/shop-ca.crt")["data"]["ca.crt"]), token)
        with contextlib.closing(line):
            return int(line.status()["level"]["now"])

    create(story, "0.3.0", access={"closed": True})
    story.apply(shop.as_json("Collection", "drafts", STORE | {"type": "Register", "deletionPolicy": "Delete"}))
    story.apply(shop.as_json("Collection", "seats", STORE | {"type": "Register", "writes": {"at": "Majority"}}))
    story.apply(shop.as_json("StoreUser", "app", STORE | {"permissions": [{"collections": ["*"], "verbs": ["Read", "Write"]}], "administration": "Operate"}))
    objects = ("collection/drafts", "collection/seats", "storeuser/app", "geostore/shop")
    for name in objects:
        story.wait("Ready", name, 180)
    story.wait("MajorityAvailable", "geostore/shop")
    token, pods = bound_token(), story.pod_uids()
    # The load overwrites its keys, and would hide a drop of this collection.
    story.atoll("shop-eu-0", "put", "drafts", "old", "1", "--server", shop.SERVER.format("eu"), "--token", token)
    with shop.load(story, token=token, registers=("pages", "drafts", "seats")) as load:
        began, old_level = time.monotonic(), level()
        upgrade_chart(story, ROOT / "charts/atoll")
        story.eventually("the new operator manages the store", lambda: "atoll-access.yaml" in story.get("configmap/shop-eu")["data"], 120)
        story.eventually("the Delete collection gets a finalizer", lambda: story.get("collection/drafts")["metadata"].get("finalizers"))
        # A new generation makes sure that Ready comes from the new operator.
        story.kubectl("patch", "geostore/shop", "--type=merge", "-p", json.dumps({"spec": {"updateStrategy": {"rollbackWindow": "11s"}}}))
        watch(story, "geostore/shop", 180)
        story.expect("the operator upgrade restarts no pod", story.pod_uids() == pods)
        story.kubectl("delete", "pod/shop-us-2", timeout=90)
        story.eventually("a 0.3.0 node starts with the new ConfigMap", lambda: story.wait("Ready", "pod/shop-us-2"), 180)
        upgrade_nodes(story)
        story.eventually("the feature level rises", lambda: level() > old_level, 180)
        for name in objects:
            story.wait("Ready", name, 180)
        check_writes(story, load, began, token)
    story.expect("the token is unchanged", bound_token() == token)
    read = ("shop-eu-0", "get", "drafts", "old", "--server", shop.SERVER.format("us"))
    story.expect("the Delete collection keeps its data", json.loads(story.atoll(*read, "--token", token)) == 1)
    story.expect("authentication is still required", "authenticate with --token" in story.refusal(lambda: story.atoll(*read)))


def create(story: Story, version: str, **spec: object) -> None:
    shop.opens(story, regions=REGIONS, version=version, updateStrategy={"rollbackWindow": "10s"}, **spec)
    story.apply(shop.collection("votes", kind="Counter"))
    story.wait("Ready", "collection/votes")
    story.expect("the nodes are old", images(story) == {f"atoll:{version}"})


def upgrade_nodes(story: Story) -> None:
    story.kubectl("patch", "geostore/shop", "--type=merge", "-p", json.dumps({"spec": {"version": IMAGE.split(":")[1]}}))
    for text in watch(story, "geostore/shop", 700):
        story.figure(f"    {text}")
    story.expect("the nodes are new", images(story) == {IMAGE})


def check_writes(story: Story, load: Load, began: float, token: str | None = None) -> None:
    shop.figure_of_load(story, load, "operator and 3 x 3 nodes upgraded", time.monotonic() - began)
    load.stop()
    story.expect(f"no write failed: {load.failed[:5]}", not load.failed)
    shop.holds_all(story, load, token=token)


def images(story: Story, *selectors: str) -> set[str]:
    return {pod["spec"]["containers"][0]["image"] for pod in story.get("pods", *selectors)["items"]}
