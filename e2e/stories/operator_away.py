"""While the operator is away the store goes on; what somebody breaks meanwhile is mended when it is back. Even a region that
was scaled to nothing has lost nothing."""

import json

import shop
from story import OPERATORS_PODS

PATIENCE = 600
ALONE = True
OPERATOR = ("-n", "atoll-system", "deployment/atoll")
LABEL = "app.kubernetes.io/managed-by"


def tell(story):
    shop.opens(story)
    before = wanted(story)
    pods, volumes = uids(story, "pods"), uids(story, "persistentvolumeclaims")
    story.kubectl("scale", *OPERATOR, "--replicas=0")
    try:
        story.eventually("no operator runs", lambda: not operators(story), 60)
        breaks(story)
        story.expect("all of it is broken", all(wanted(story)[what] != before[what] for what in before))
        shop.put(story, "eu", "alone", "without the operator")
        at_home = "https://localhost:7400"
        story.eventually(
            "it is read elsewhere", lambda: story.read("shop-ap-0", at_home, "pages", "alone") == "without the operator"
        )
    finally:
        story.kubectl("scale", *OPERATOR, "--replicas=1")
    story.eventually("what was broken is as it was", lambda: wanted(story) == before, 120)
    story.figure(f"{len(before)} things broken while the operator was away are mended")
    story.wait("Ready", "geostore/shop", 240)
    # Caught: a pod restarted for a template that was put back in the same pass.
    story.expect("no node was restarted", pods == uids(story, "pods"))
    shop.is_read(story, ["us"], "alone", "without the operator")
    # Caught: Kubernetes deleted the volumes of a StatefulSet that is scaled down.
    story.kubectl("scale", "statefulset/shop-us", "--replicas=0")
    story.eventually("the region's node is another one", lambda: uids(story, "pods").get("shop-us-0") not in (None, pods["shop-us-0"]), 120)
    story.wait("Ready", "geostore/shop", 240)
    shop.is_read(story, ["us"], "alone", "without the operator")
    story.expect("its volume is the same one", volumes == uids(story, "persistentvolumeclaims"))


def breaks(story):
    """What somebody does who does not know whose these are."""
    story.kubectl("delete", "service", "shop-us", "shop-us-nodes")
    story.kubectl("delete", "configmap", "shop-us")
    story.kubectl("delete", "secret", "shop-ca", "shop-us-tls")
    story.kubectl("delete", "networkpolicy", "shop-eu")
    story.kubectl("delete", "replicationlink", "shop.eu.us")
    story.kubectl("label", "statefulset/shop-ap", "atoll.dev/region=elsewhere", "--overwrite")
    story.kubectl("label", "statefulset/shop-us", f"{LABEL}-", "atoll.dev/store-")
    story.kubectl("label", "service/shop-ap", f"{LABEL}-")
    change(story, "configmap/shop-eu", {"data": {"shop-eu-0.yaml": "nonsense: true"}})
    change(story, "service/shop-ap", {"spec": {"selector": {"atoll.dev/region": "mars"}}})
    change(story, "statefulset/shop-eu", {"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 1}}}})
    change(story, "poddisruptionbudget/shop.single-node", {"spec": {"minAvailable": 0}})


def change(story, what, patch):
    story.kubectl("patch", what, "--type=merge", "-p", json.dumps(patch))


def wanted(story):
    """What the operator makes, as far as somebody breaks it here."""

    def there(what, *path):
        found = story.get(what) if exists(story, what) else None
        for step in path:
            found = found.get(step) if found else None
        return found

    return {
        "a Service": exists(story, "service/shop-us"),
        "the nodes' Service": exists(story, "service/shop-us-nodes"),
        "a ConfigMap": exists(story, "configmap/shop-us"),
        "the CA": exists(story, "secret/shop-ca"),
        "certificates": exists(story, "secret/shop-us-tls"),
        "a NetworkPolicy": exists(story, "networkpolicy/shop-eu"),
        "a link": exists(story, "replicationlink/shop.eu.us"),
        "a label": there("statefulset/shop-ap", "metadata", "labels", "atoll.dev/region"),
        "two labels": there("statefulset/shop-us", "metadata", "labels"),
        "a Service's label": there("service/shop-ap", "metadata", "labels", LABEL),
        "a configuration": there("configmap/shop-eu", "data"),
        "a Service's pods": there("service/shop-ap", "spec", "selector"),
        "a StatefulSet's template": there("statefulset/shop-eu", "spec", "template"),
        "a budget's number": there("poddisruptionbudget/shop.single-node", "spec", "minAvailable"),
    }


def exists(story, what):
    return bool(story.kubectl("get", what, "--ignore-not-found", "-o", "name").strip())


def uids(story, kind):
    return {item["metadata"]["name"]: item["metadata"]["uid"] for item in story.get(kind)["items"]}


def operators(story):
    return story.names("pods", *OPERATORS_PODS)
