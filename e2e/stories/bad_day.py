"""One bad day: a machine that two regions run on is drained, then dies; a region gets too little memory; another one loses two
of its three volumes. At each step `kubectl get geostores`, conditions and events say what happened and what to do, and what
they say works."""

import json
import os
import re

import shop
from story import OPERATORS_PODS

PATIENCE = 1500
ALONE = True
EU = {"name": "eu", "replicas": 3}
# On one machine with `us`.
AP = {"name": "ap", "template": {"nodeSelector": {"topology.kubernetes.io/region": "us"}}}
LITTLE = {"resources": {"limits": {"memory": "8Mi"}}}


def tell(story):
    regions = [EU, "us", AP]
    shop.opens(story, regions=regions)
    shop.put(story, "eu", "home", "before it all")
    shop.is_read(story, ["us", "ap"], "home", "before it all")
    shows(story, "well", lambda told: "Ready=True" in told and "Healthy=True" in told)
    machine = story.node_of("shop-us-0")
    drained(story, machine)
    died(story, machine)
    starved(story, regions)
    lost(story)
    shop.is_read(story, shop.REGIONS, "home", "before it all", pod="shop-us-0")
    story.expect("all regions are equal", shop.different(story, pod="shop-us-0") == 0)


def drained(story, machine):
    """Both regions have local volumes on the machine, and the majority needs one of them."""
    drain = ("drain", machine, "--ignore-daemonsets", "--delete-emptydir-data", "--force", "--timeout=40s")
    try:
        story.expect("the drain stops at the second region", "global timeout reached" in story.refusal(lambda: story.kubectl(*drain)))
        evicted = [region for region in ("us", "ap") if story.get(f"pod/shop-{region}-0")["status"]["phase"] != "Running"]
        story.expect(f"exactly one region is evicted: {evicted}", len(evicted) == 1)
        shows(story, f"`kubectl drain {machine}`", lambda told: re.search(f"event MachineDrained: .*region {evicted[0]}", told))
        operator = story.get("pods", *OPERATORS_PODS)["items"]
        story.expect("the operator went elsewhere", all(pod["spec"].get("nodeName") != machine for pod in operator))
    finally:
        story.kubectl("uncordon", machine)
    story.wait("Ready", "geostore/shop", 240)


def died(story, machine):
    story.machine("crash", machine)
    try:
        shows(story, f"machine {machine} dies", lambda told: "event MachineAway" in told and "Available=False" in told)
        shop.put(story, "eu", "late", "written meanwhile")
    finally:
        story.machine("start", machine)
    story.wait("Ready", "geostore/shop", 300)


def starved(story, regions):
    story.apply(shop.geostore(regions=[*regions[:2], AP | {"template": AP["template"] | LITTLE}]))
    shows(story, "`ap` gets 8 MiB of memory", lambda told: "event OOMKilled" in told)
    story.apply(shop.geostore(regions=regions))
    story.wait("Ready", "geostore/shop", 300)


def lost(story):
    for ordinal in (1, 2):
        story.kubectl("delete", "persistentvolumeclaim", f"data-shop-eu-{ordinal}", "--wait=false")
        story.kubectl("delete", "pod", f"shop-eu-{ordinal}", "--grace-period=1")
    signs = ("Stalled=True MajorityLost", "event MajorityLost")
    told = shows(story, "two of three volumes of `eu` are deleted", lambda told: all(sign in told for sign in signs))
    story.expect("it is not called available", "Available=False" in told)
    path = f"{story.plugin()}:{os.environ['PATH']}"
    way_out = re.search("`(kubectl atoll region remove eu --force --region (us|ap))`", told)
    story.expect("the way out is told", way_out)
    give_up = [*way_out[1].split(), "-n", story.namespace]
    lost = story.eventually("it says what is lost", lambda: is_lost(story.refusal(lambda: story.run(give_up, None, 60, PATH=path))), 90)
    story.expect("nothing is, as all was replicated", lost[1] == "0")
    story.run([*give_up, "--lost", lost[1]], None, 60, PATH=path)
    story.eventually("eu begins anew", lambda: shop.condition(story, "Ready")[0] == "False" and is_joining(story), 120)
    story.wait("Ready", "geostore/shop", 300)
    shows(story, f"`{way_out[1]}`", lambda told: "Healthy=True" in told)


def is_lost(said):
    return re.search("([0-9]+) entries of eu would be lost", said)


def is_joining(story):
    return "MajorityLost" not in json.dumps(story.get("geostore/shop")["status"]["conditions"])


def shows(story, step, is_told):
    """What somebody on call sees after a step, once it says what it should; told with the story's outcome."""

    def sees():
        told = seen(story)
        return is_told(told) and told

    told = story.eventually(f"{step}: it is told", sees, 180)
    story.figure(f"{step}:\n{told}")
    return told


def seen(story):
    """`kubectl get geostores`, what conditions say that are not as they should be, and warnings since the last step."""
    lines = story.kubectl("get", "geostores").strip().splitlines()
    status = story.get("geostore/shop")["status"]
    for one in status["conditions"]:
        is_well = one["status"] == ("False" if one["type"] in ("ClockSkew", "Stalled", "Reconciling") else "True")
        if not is_well or one["type"] in ("Ready", "Healthy"):
            lines.append(f"{one['type']}={one['status']} {one['reason']}: {one['message']}")
    events = story.get("events.events.k8s.io")["items"]
    ours = [event for event in events if event.get("reportingController") == "atoll-operator" and event["type"] == "Warning"]
    shown = "\n".join(story.figures).splitlines()
    for event in sorted(ours, key=lambda event: event["eventTime"]):
        again = f" ({event['series']['count']} times)" if event.get("series") else ""
        line = f"event {event['reason']}: {event['note']}{again}"
        if line not in shown:
            lines.append(line)
    return "\n".join(lines)
