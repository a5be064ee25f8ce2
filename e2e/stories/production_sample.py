"""The production sample, changed only in its resource requests, spreads over zones, requires authentication, is backed up, and
serves metrics where its annotations say."""

import http.client
import ssl
from contextlib import closing
from pathlib import Path

import bucket
import shop
from story import Story

PATIENCE = 900
ALONE = True  # The S3 server has a fixed port.
SAMPLE = Path(__file__).parents[2] / "manifests/samples/production.yaml"
REQUESTS = 'requests: { cpu: "1", memory: 2Gi }'


def tell(story: Story) -> None:
    if not bucket.is_possible(story):
        return
    manifest = SAMPLE.read_text(encoding="utf-8")
    story.expect("the sample requests resources", REQUESTS in manifest)
    with bucket.serving(story, "s3") as variables:
        story.kubectl("create", "secret", "generic", "archive", *(f"--from-literal={name}={value}" for name, value in variables.items()))
        story.apply(manifest.replace(REQUESTS, "requests: { cpu: 100m, memory: 256Mi }"))
        for condition in ("Ready", "AccessControlled", "BackedUp"):
            story.wait(condition, "geostore/shop", 300)
        check_zones(story)
        check_access(story)
        check_metrics(story)
        story.apply(shop.as_json("StoreBackup", "first", {"storeRef": {"name": "shop"}}))
        story.wait("Complete", "storebackup/first")


def check_zones(story: Story) -> None:
    zones = {node["metadata"]["name"]: node["metadata"]["labels"]["topology.kubernetes.io/zone"] for node in story.get("nodes")["items"]}
    for region in shop.REGIONS:
        pods = story.get("pods", "-l", f"atoll.dev/region={region}")["items"]
        story.expect(f"{region} runs in three zones", len({zones[pod["spec"]["nodeName"]] for pod in pods}) == 3)


def check_access(story: Story) -> None:
    story.wait("Ready", "collection/pages")
    story.wait("Ready", "storeuser/web")
    token = story.kubectl("get", "secret/web-shop", "-o", "go-template={{.data.password | base64decode}}")
    story.atoll("shop-eu-0", "put", "pages", "home", '{"title": "Welcome"}', "--server", shop.SERVER.format("eu"), "--token", token)
    get = ("get", "pages", "home", "--server", shop.SERVER.format("ap"))
    story.eventually("the user reads the page in ap", lambda: "Welcome" in story.atoll("shop-eu-0", *get, "--token", token))
    story.expect("a read without a token is rejected", "authenticate with --token" in story.refusal(lambda: story.atoll("shop-eu-0", *get)))


def check_metrics(story: Story) -> None:
    annotations = story.get("pod/shop-eu-0")["metadata"]["annotations"]
    story.expect("Prometheus is told to use TLS", annotations["prometheus.io/scheme"] == "https")
    trust = ssl.create_default_context(cadata=story.get("configmap/shop-ca.crt")["data"]["ca.crt"])
    with (
        story.forwarded("shop-eu-0", annotations["prometheus.io/port"]) as address,
        closing(http.client.HTTPSConnection(address, context=trust, timeout=30)) as connection,
    ):
        connection.request("GET", "/metrics")
        story.expect("the node serves metrics", b"atoll_level" in connection.getresponse().read())
