"""Node drains finish one after another, and never take a Raft quorum or the majority of regions. Budgets follow `replicas`."""

import json

import shop
from story import Story

PATIENCE = 900
SHORT = True
ALONE = True  # A drain cordons a machine.
SHARED = "shop.single-node"
# A drain covers all namespaces, so this label keeps the pods of other tests out.
TEMPLATE = {"storage": {"size": "1Gi"}, "podLabels": {"test": "node-drains"}}


def tell(story: Story) -> None:
    shop.opens(story, template=TEMPLATE)
    story.apply(shop.as_json("Collection", "orders", {"storeRef": {"name": "shop"}, "type": "Register", "writes": {"at": "Majority"}}))
    story.wait("Ready", "collection/orders")
    replace_budgets(story)
    eu, us = story.node_of("shop-eu-0"), story.node_of("shop-us-0")
    try:
        drain_single_nodes(story, eu, us)
        drain_three_nodes(story, eu)
    finally:
        story.kubectl("uncordon", eu, us)


def replace_budgets(story: Story) -> None:
    """Recreates the state that operator 0.3.0 leaves: a budget for a single-node region, and no shared budget."""
    pods, region = story.pod_uids(), story.get("statefulset/shop-eu")
    metadata = {field: region["metadata"][field] for field in ("name", "labels", "ownerReferences")}
    spec = {"maxUnavailable": 1, "selector": region["spec"]["selector"]}
    story.kubectl("delete", "poddisruptionbudget", SHARED, "--wait=false")
    story.apply(json.dumps({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata, "spec": spec}))
    await_budgets(story, {SHARED: 3})
    story.expect("no pod was restarted", story.pod_uids() == pods)


def drain_single_nodes(story: Story, eu: str, us: str) -> None:
    # Pods are pinned to their machines, so an evicted pod stays down until the uncordon.
    drain(story, eu)
    expect_blocked(story, "shop-us-0")
    write(story, "us")
    story.kubectl("uncordon", eu)
    drain(story, us)
    write(story, "eu")
    story.kubectl("uncordon", us)
    await_budgets(story, {SHARED: 3})


def drain_three_nodes(story: Story, eu: str) -> None:
    story.apply(shop.geostore(regions=({"name": "eu", "replicas": 3}, "us", "ap"), template=TEMPLATE))
    await_budgets(story, {"shop-eu": 3, SHARED: 2})
    story.wait("Ready", "geostore/shop", 240)
    drain(story, eu, "statefulset.kubernetes.io/pod-name=shop-eu-2")
    expect_blocked(story, "shop-eu-0")
    write(story, "eu")


def drain(story: Story, machine: str, selector: str = "atoll.dev/store=shop", seconds: int = 180) -> None:
    story.kubectl("drain", machine, f"--pod-selector={selector},test=node-drains", f"--timeout={seconds}s", timeout=seconds + 30)


def expect_blocked(story: Story, pod: str) -> None:
    story.refusal(lambda: drain(story, story.node_of(pod), seconds=8))
    # The drain reports only a timeout, so ask for the reason.
    eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
    path = f"/api/v1/namespaces/{story.namespace}/pods/{pod}/eviction"
    reason = story.refusal(lambda: story.kubectl("create", "--raw", path, "-f", "-", given=eviction))
    story.expect(f"a budget protects {pod}", "disruption budget" in reason)


def await_budgets(story: Story, pods: dict[str, int]) -> None:
    def budgets() -> dict[str, tuple[int, int]]:
        items = story.get("poddisruptionbudgets")["items"]
        return {item["metadata"]["name"]: (item["status"]["currentHealthy"], item["status"]["disruptionsAllowed"]) for item in items}

    story.eventually(f"the budgets cover {pods}, and allow one eviction each", lambda: budgets() == {name: (count, 1) for name, count in pods.items()}, 240)


def write(story: Story, region: str) -> None:
    command = ("put", "orders", region, "1", "--server", shop.SERVER.format(region))
    story.eventually(f"a Majority write succeeds in {region}", lambda: story.atoll("shop-ap-0", *command) is not None, 90)
