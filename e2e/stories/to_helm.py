"""The operator is installed from `manifests/install.yaml` and runs a store. Helm then takes it over with the command in
docs/install.md, and the store's nodes run on."""

import json
import pathlib

import shop
from story import Story

PATIENCE = 900
ALONE = True
ROOT = pathlib.Path(__file__).parent.parent.parent
INSTALL = ("upgrade", "--install", "atoll", str(ROOT / "charts/atoll"), "--take-ownership", "--force-conflicts", "--wait")


def tell(story: Story) -> None:
    values = story.file("values.yaml", helm(story, "get", "values", "atoll", "-o", "yaml"))
    helm(story, "uninstall", "atoll", "--wait")
    # Forced only because the definitions are left from the release that was just uninstalled.
    applied = apply(story, (ROOT / "manifests/install.yaml").read_text(encoding="utf-8"), "--force-conflicts", "-o", "json")
    try:
        shop.opens(story, regions=("eu", "us"))
        before = story.pod_uids()
    finally:
        helm(story, *INSTALL, "--values", values)
        disown(story, applied)
    labels = story.get("deployment/atoll", "-n", "atoll-system")["metadata"]["labels"]
    story.expect("the operator is Helm's", labels["app.kubernetes.io/managed-by"] == "Helm")
    story.apply(shop.collection("votes", kind="Counter"))
    story.wait("Ready", "collection/votes", 120)
    story.expect("the same nodes run", story.pod_uids() == before)


def disown(story: Story, applied: str) -> None:
    """Makes kubectl give up the fields that it applied, so that later stories can upgrade the chart without force."""
    for item in json.loads(applied)["items"]:
        metadata = {field: value for field, value in item["metadata"].items() if field in ("name", "namespace")}
        apply(story, json.dumps({"apiVersion": item["apiVersion"], "kind": item["kind"], "metadata": metadata}))


def apply(story: Story, manifest: str, *options: str) -> str:
    return str(story.run(["kubectl", "apply", "--server-side", *options, "-f", "-"], manifest, 90))


def helm(story: Story, *arguments: str) -> str:
    return str(story.run(["helm", *arguments, "--namespace", "atoll-system"], None, 200))
