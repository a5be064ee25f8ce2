"""The store that most stories are about: a shop, with a region on each of the three machines."""

import base64
import json
import os
import socket
import ssl

from load import Load
from story import Failed, Story

REGIONS = ("eu", "us", "ap")
SERVER = "https://shop-{}:7400"
LOCAL = "https://localhost:7400"
REGISTER = {"storeRef": {"name": "shop"}, "type": "Register"}
# The template of a store whose image does not exist: no machine asks a registry for it.
NEVER_PULLS = {"storage": {"size": "1Gi"}, "imagePullPolicy": "Never"}


def geostore(regions=REGIONS, topology=None, on_own_machines=True, **spec):
    """A GeoStore as JSON, which is YAML. `regions` are names, or names with more of a region's spec."""
    declared = []
    for region in regions:
        region = {"name": region} if isinstance(region, str) else dict(region)
        if on_own_machines and region["name"] in REGIONS:
            at = {"nodeSelector": {"topology.kubernetes.io/region": region["name"]}}
            region["template"] = at | region.get("template", {})
        declared.append(region)
    whole = {
        "topology": topology or {"type": "AllToAll", "failoverAfter": "3s"},
        "regions": declared,
        "template": {"storage": {"size": "1Gi"}},
        "deletionPolicy": "Delete",
    } | spec
    return as_json("GeoStore", "shop", whole)


def collection(name, kind="Register", **conflicts):
    spec = {"storeRef": {"name": "shop"}, "type": kind}
    if conflicts:
        spec["conflicts"] = conflicts
    return as_json("Collection", name, spec)


def as_json(kind, name, spec):
    return json.dumps({"apiVersion": "atoll.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec})


def opens(story, **more):
    """Declares the shop with its pages, and waits until all regions have what the others have."""
    story.apply(geostore(**more))
    story.apply(collection("pages"))
    seconds = story.wait("Converged", "geostore/shop", 180)
    story.figure(f"from `kubectl apply` to Converged: {seconds:.0f} s")
    story.wait("Ready", "geostore/shop", 180)


def put(story, region, key, value, pod="shop-eu-0"):
    """Writes through a region's Service, from a pod of the namespace."""
    story.put(pod, SERVER.format(region), "pages", key, value)


def is_read(story, regions, key, value, pod="shop-eu-0", seconds=30):
    """Waits until a value is read through the Service of each of the regions."""
    for region in regions:
        story.eventually(
            f"{key} is {value!r} in {region}",
            lambda region=region: story.read(pod, SERVER.format(region), "pages", key) == value,
            seconds,
        )


def different(story, regions=REGIONS, pod="shop-eu-0", token: str | None = None):
    """How much `atoll verify` finds that is not equal."""
    servers = ",".join(SERVER.format(region) for region in regions)
    credentials = ("--token", token) if token else ()
    return json.loads(story.atoll(pod, "verify", "--server", servers, *credentials, "-o", "json"))["different"]


def load(story, regions=REGIONS, token: str | None = None, registers: tuple[str, ...] = ("pages",)):
    """Writers for these regions."""
    address = {region: story.get(f"service/shop-{region}")["spec"]["clusterIP"] for region in regions}
    servers = {region: (f"shop-{region}", address[region]) for region in regions}
    return Load(servers, lambda: story.get("configmap/shop-ca.crt")["data"]["ca.crt"], token, registers)


def is_reachable(story):
    """Whether Services can be dialled from this machine, as load is made from here. It must be the cluster's own that
    answers: on some networks anything does."""
    address = story.get("service/kubernetes", "-n", "default")["spec"]["clusterIP"]
    trust = ssl.create_default_context(cadata=story.get("configmap/kube-root-ca.crt")["data"]["ca.crt"])
    try:
        with socket.create_connection((address, 443), timeout=5) as line:
            trust.wrap_socket(line, server_hostname="kubernetes.default.svc").close()
    except OSError:
        story.skip("this machine has no route to the cluster's Services")
        return False
    return True


def figure_of_load(story, load, what, seconds):
    """What load felt of a change."""
    writes, longest, again = load.phase()
    story.figure(
        f"{what}: {seconds:.0f} s, {writes} writes, {len(load.failed)} failed, {sum(again.values())} tried again, "
        f"the longest took {longest:.2f} s; load of this machine {os.getloadavg()[0]:.0f}"
    )
    for why, times in sorted(again.items(), key=lambda one: -one[1]):
        story.note(f"# {what}: {times} times {why}")


def holds_all(story, load, regions=REGIONS, token: str | None = None):
    """Every region has all that was written, and they are equal."""
    for region in regions:
        story.eventually(f"{region} has all that was written", lambda region=region: not load.missing(region), 90)
    story.expect("all regions are equal", different(story, regions, token=token) == 0)
    story.figure(f"{len(load.written)} keys and {load.votes} votes are in every region as they were acknowledged")


def warnings(story: Story) -> list[str]:
    """The operator's Warning events, as `reason: note`."""
    events = story.get("events.events.k8s.io")["items"]
    return [f"{event['reason']}: {event['note']}" for event in events if event.get("reportingController") == "atoll-operator" and event["type"] == "Warning"]


def condition(story, kind, what="geostore/shop"):
    """A condition's (status, reason, message), once it is about the manifest as it is now."""
    found = story.get(what)
    status = found.get("status", {})
    if status.get("observedGeneration") != found["metadata"]["generation"]:
        return None
    for one in status.get("conditions", []):
        if one["type"] == kind:
            return one["status"], one["reason"], one["message"]
    return None


def wait_for_status(story: Story, what: str, kind: str, status: str, reason: str | None = None, text: str = "") -> None:
    """Waits until a current condition has this status and reason, and a message that contains `text`."""

    def matches() -> bool:
        found = condition(story, kind, what)
        if found and found[0] == status and reason in (None, found[1]) and text in found[2]:
            return True
        raise Failed(f"{kind} is {found}")

    story.eventually(f"{what} has {kind}={status} {reason or ''} {text}", matches, 120)


def wait_for_event(story: Story, name: str, reason: str, text: str) -> None:
    """Waits for an event about the Collection `name`, which may be deleted."""
    selector = f"--field-selector=involvedObject.kind=Collection,involvedObject.name={name},reason={reason}"
    story.eventually(f"{name} has the event {reason}: {text}", lambda: any(text in one["message"] for one in story.get("events", selector)["items"]))


def patch(story: Story, what: str, **spec: object) -> None:
    story.kubectl("patch", what, "--type=merge", "-p", json.dumps({"spec": spec}))


def finalizers(story: Story, what: str) -> list[str]:
    return story.get(what)["metadata"].get("finalizers", [])


def local(story: Story, region: str, *arguments: str) -> str:
    """Runs `atoll` against a region from inside the region's pod, which also works during a partition."""
    return story.atoll(f"shop-{region}-0", *arguments, "--server", LOCAL)


def create_droppable(story: Story, *names: str) -> None:
    """Creates Collections with `deletionPolicy: Delete`, and writes a sample key to each."""
    for name in names:
        story.apply(as_json("Collection", name, REGISTER | {"deletionPolicy": "Delete"}))
    for name in names:
        story.wait("Ready", f"collection/{name}")
        story.expect(f"{name} has the finalizer when Ready", finalizers(story, f"collection/{name}") == ["atoll.dev/drop-collection"])
        local(story, "eu", "put", name, "sample", "1")


def has_sample(story: Story, name: str, region: str = "eu") -> bool:
    """Whether the key from `create_droppable` exists. An unavailable region raises an error."""
    try:
        return story.read(f"shop-{region}-0", LOCAL, name, "sample") == 1
    except Failed as error:
        if f'collection "{name}" does not exist' in str(error):
            return False
        raise


def user(name: str, **spec: object) -> str:
    """A StoreUser that can read and write `pages`."""
    return as_json("StoreUser", name, {"storeRef": {"name": "shop"}, "permissions": [{"collections": ["pages"], "verbs": ["Read", "Write"]}]} | spec)


def binding(story: Story, name: str) -> dict[str, str]:
    """The decoded Secret of a StoreUser."""
    return {key: base64.b64decode(value).decode() for key, value in story.get(f"secret/{name}-shop")["data"].items()}


def accepts(story: Story, region: str, token: str) -> bool:
    """Whether the token can read `pages`, or is revoked. Any other outcome raises an error."""
    error = story.refusal(lambda: local(story, region, "get", "pages", "never-written", "--token", token))
    if "invalid or revoked" in error:
        return False
    if "holds nothing under" in error:
        return True
    raise Failed(error)
