"""The largest valid requests of the administrative routes. They leave the store's members and its authentication setting unchanged."""

import re
from collections.abc import Container

from nodes import COLLECTIONS, LIMITS_MIB, Node
from protocols import Request, compact, web
from workloads import MIB, Prepared, Routes, Workloads

READS = [
    "status", "overview", "listLinks", "listNodes", "listRegions", "getTopology", "getSettings", "listRestores",
    "listDifferences", "getAccess", "listUsers", "getUser", "me", "listIssuers", "getIssuer", "listSsoIssuers", "openapi", "health",
    "ready", "metrics",
]
# The base point of Ed25519 serves as a public key.
KEY = {"kty": "OKP", "crv": "Ed25519", "x": "WG" + "ZmZm" * 10 + "Y"}


def everything(routes: Routes, shrink: int, nodes: list[Node]) -> Workloads:
    def call(operation: str, body: object = None, name: str = "large", also: Container[int] = ()) -> tuple[str, Request]:
        method, path = routes[operation]
        return operation, web(method, re.sub(r"\{\w+\}", name, path), body, also=also)

    def padded(body: object) -> bytes:
        return compact(body).ljust(16 * MIB // shrink)

    fields = [{"path": f"/{n:0250}"} for n in range(32)]
    more = [{"name": f"c{n:062}", "type": "Document", "fields": fields} for n in range(1900 // shrink)]
    yield call("putCollections", padded({"collections": COLLECTIONS + more}))
    regions = [{"name": region, "endpoints": [node.url for node in nodes if node.region == region]} for region in LIMITS_MIB]
    links = [{"from": source, "to": target} for source in LIMITS_MIB for target in LIMITS_MIB if source != target]
    topology = padded({"topology": {"type": "Custom", "links": links}, "regions": regions})
    yield call("planTopology", topology)
    yield call("putTopology", topology, also=[409])
    settings = padded({"browserOrigins": [f"https://{n:060}.example" for n in range(32)]})
    yield call("putSettings", settings)
    yield call("patchSettings", settings)
    for operation in ("putCollections", "putSettings", "patchSettings"):
        dense = {"unknown": [[0]] * (4 * MIB // shrink - 4)}
        yield f"{operation} with an invalid body", call(operation, dense, also=[400, 413])[1]
    yield call("addNode", padded({"address": nodes[0].url}), also=[409])

    user = {"permissions": [{"collections": [f"c{n:062}" for n in range(5)], "verbs": ["Read"], "keys": f"{n:0512}"} for n in range(64)]}
    issuer = {"url": nodes[0].url, "audience": "atoll", "jwks": {"keys": [{**KEY, "kid": f"{n:0800}"} for n in range(64)]}}
    yield call("putUser", user)
    yield call("putIssuer", issuer)
    yield call("putAccess", {"closed": False})
    yield call("createToken", {"note": "n" * 200, "expiresIn": "1h"})
    yield call("putPassword", {"password": "p" * 1024})
    yield call("signIn", {"user": "large", "password": "p" * 1024})
    # There is no identity provider, so these requests end after their validation.
    yield call("explainJwt", {"jwt": "e30." + "e" * 16_000 + ".e30"}, also=[400])
    attempt = {"issuer": "large", "redirectUri": nodes[0].url}
    yield call("startSso", attempt, also=range(400, 410))
    yield call("completeSso", {**attempt, "verifier": "v" * 43, "code": "c" * 16_000}, also=range(400, 410))

    yield from map(call, READS)
    yield call("signOut")
    yield call("replaceCookieKeys")
    yield call("pauseLink", name="small:eu")
    yield call("resumeLink", name="small:eu")
    # These requests consist of a name. No node, region or token has it.
    for operation in ("removeNode", "drainRegion", "cancelDrain", "removeRegion", "revokeToken"):
        yield call(operation, also=[400, 404])
    yield call("removeIssuer", also=[404])
    yield call("removeUser", also=[404])
    dense_issuer = {**issuer, "jwks": {"keys": [KEY], "other": [[0]] * (16_000 // shrink)}}
    setup = (call("putIssuer", {**dense_issuer, "audience": f"a{n}"}, f"dense{n}")[1] for n in range(128))
    yield "listIssuers with dense key sets", Prepared(setup, call("listIssuers")[1])
    removals = (call("removeIssuer", name=f"dense{n}")[1] for n in range(128))
    yield "listIssuers after their removal", Prepared(removals, call("listIssuers")[1])
