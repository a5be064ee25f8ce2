"""Users, credentials and per-user keys of 0.3.0 work after an upgrade, even if sources of identities overlap."""

import base64
import http.client
import json
import subprocess
from contextlib import closing
from pathlib import Path
from typing import Any

from features import PASSWORD, require_authentication
from nodes import HOST, Node, key_path, until

OWN_KEYS = [{"collections": ["pages"], "keys": "{subject}:", "verbs": ["Read", "Write"]}]
SIGNER = (Path(__file__).resolve().parents[2] / "tests/features/access/people.mjs").as_uri()


def survive_upgrade(root: Path, old: Path, level: int, new: Path) -> None:
    node = Node(root, "eu", "identities")
    node.configure([node], {"eu": [node.url]})
    try:
        node.start(old)
        node.ready()
        require_authentication([node])
        issuer, jwt = sign("kim")
        credentials = declare(node, issuer) | {"kim:jwt": f"Bearer {jwt}", "ann:cookie": f"Bearer {log_in(node)}"}
        for key, header in credentials.items():
            node.call("PUT", key_path("pages", key), key, {"authorization": header})
        prefixed = issuer | {"subjectPrefix": "sso-"}
        for program in new, old, new:
            node.stop()
            node.start(program)
            node.ready()
            read_own_keys(node, credentials)
            expect("a prefix is rejected before the level rises", node.ask("PUT", "/v1/access/issuers/sso", prefixed)[0] != 200)
        node.call("PUT", "/v1/admin/settings", {"rollbackWindow": "0s"})
        until("the level rises", lambda: node.level() > level)
        until("the overlap is reported", lambda: has_overlap(node))
        # An operator repeats its declarations.
        declare_users(node, issuer)
        read_own_keys(node, credentials)
        node.call("PUT", "/v1/access/issuers/sso", issuer | {"sharedSubjects": True})
        node.call("PUT", "/v1/access/issuers/sso", issuer, {"user-agent": "atoll/0.3.0"})
        until("the overlap is accepted, although an old client replaced the issuer", lambda: not has_overlap(node))
        read_own_keys(node, credentials)
    finally:
        node.kill()
    print("Tokens, passwords, cookies and JWTs reach their keys after an upgrade and a rollback.\n")


def sign(subject: str) -> tuple[dict[str, Any], str]:
    """Returns an issuer with inline keys, and a JWT."""
    script = "const {issuer, jwt} = (await import(process.argv[1])).signer();"
    script += "console.log(JSON.stringify([issuer, jwt({sub: process.argv[2], exp: Date.now() / 1000 + 86400})]));"
    issuer, jwt = json.loads(subprocess.check_output(["node", "--input-type=module", "-e", script, SIGNER, subject]))
    return issuer, jwt


def declare_users(node: Node, issuer: dict[str, Any]) -> None:
    node.call("PUT", "/v1/access/issuers/sso", issuer)
    node.call("PUT", "/v1/access/users/staff", {"permissions": OWN_KEYS, "identities": [{"issuer": "sso"}]})
    node.call("PUT", "/v1/access/users/ann", {"permissions": OWN_KEYS})


def declare(node: Node, issuer: dict[str, Any]) -> dict[str, str]:
    """Returns the Authorization headers of the local user, each under a key of that user."""
    declare_users(node, issuer)
    node.call("PUT", "/v1/access/users/ann/password", {"password": PASSWORD})
    token = node.call("POST", "/v1/access/users/ann/tokens", {})["token"]
    return {"ann:token": f"Bearer {token}", "ann:password": "Basic " + base64.b64encode(f"ann:{PASSWORD}".encode()).decode()}


def log_in(node: Node) -> str:
    """Returns the value of a session cookie."""
    with closing(http.client.HTTPConnection(HOST, node.port, timeout=10)) as connection:
        body = json.dumps({"user": "ann", "password": PASSWORD})
        connection.request("POST", "/v1/access/session", body, {"content-type": "application/json"})
        return connection.getresponse().headers["set-cookie"].split(";")[0].partition("=")[2]


def read_own_keys(node: Node, credentials: dict[str, str]) -> None:
    for key, header in credentials.items():
        headers = {"authorization": header}
        expect(f"{key} is readable", node.call("GET", key_path("pages", key), None, headers) == key)
        expect("other keys are forbidden", node.ask("GET", key_path("pages", "lee:a"), None, headers)[0] == 403)


def has_overlap(node: Node) -> bool:
    return any(finding["name"] == "SubjectsOverlap" for finding in node.call("GET", "/v1/overview")["findings"])


def expect(fact: str, is_true: bool) -> None:
    if not is_true:
        raise AssertionError(f"expected that {fact}")
