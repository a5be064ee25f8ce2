"""Load for the features of level 9: Redis commands, users, `Majority`, `min` and drops."""

import json
import random
import time
import uuid
from collections.abc import Callable
from http import HTTPStatus
from typing import Any

from nodes import OWN_COPY, Node, RequestError, key_path
from resp import redis
from writers import PAUSE_SECONDS, RETRY_SECONDS

LEVEL = 9
REDIS_COMMANDS = [
    *("SET string {n}", "APPEND string {n}", "SETRANGE string {n} x", "GETDEL string", "INCRBYFLOAT float 0.{n}", "SETBIT bits {n} 1"),
    *("HSET hash f{n} {n}", "HINCRBY hash count {n}", "HDEL hash f{n}", "EXPIRE hash 86400", "PERSIST hash"),
    *("SADD set {n} x", "SPOP set", "SUNIONSTORE union set", "ZADD zset {n} m{n}", "ZINCRBY zset 2 m{n}", "ZPOPMIN zset"),
    *("RPUSH list {n} x", "LPOP list", "LMOVE list list LEFT RIGHT", "LTRIM list 0 {n}", "DEL zset union"),
]


class Workloads:
    """One thread for each region calls `run`. The threads share only lists, to which they append."""

    def __init__(self, regions: list[str]) -> None:
        self.collections: list[dict[str, object]] = [
            {"name": "cache", "type": "Mixed"},
            {"name": "balances", "type": "Counter", "writes": {"at": "Majority"}},
            {"name": "tickets", "type": "Counter", "min": 0},
            *({"name": f"scratch-{region}", "type": "Register"} for region in regions),
        ]
        self._transactions: list[str] = []
        self._deposits: list[int] = []
        self._ticket_changes: list[int] = []

    def run(self, region: list[Node]) -> None:
        for workload in self._run_transaction, self._deposit, self._trade_tickets, grant_and_revoke, drop_collection:
            workload(region)

    def check(self, node: Node) -> None:
        """Compares the node's own copy with all acknowledged writes."""
        assert node.call("GET", key_path("balances", "ann"), None, OWN_COPY) == sum(self._deposits), node.name
        assert node.call("GET", key_path("tickets", "concert"), None, OWN_COPY) == sum(self._ticket_changes) >= 0, node.name
        assert set(node.call("GET", key_path("cache", "transactions"), None, OWN_COPY)["set"]) == set(self._transactions), node.name

    def summary(self) -> str:
        return f"{len(self._deposits)} rounds of Redis commands, Majority writes, sales with `min`, user changes and drops were checked."

    def _run_transaction(self, region: list[Node]) -> None:
        name = uuid.uuid4().hex
        commands = [command.format(n=random.randrange(5)) for command in random.sample(REDIS_COMMANDS, 8)]
        retry(region, lambda node: redis(node, *commands[:4], "MULTI", *commands[4:], f"SADD transactions {name}", "EXEC"))
        self._transactions.append(name)

    def _deposit(self, region: list[Node]) -> None:
        amount = random.randrange(1, 100)
        request(region, "POST", key_path("balances", "ann") + "/ops", {"increment": amount})
        self._deposits.append(amount)

    def _trade_tickets(self, region: list[Node]) -> None:
        """Demand exceeds supply, so regions transfer their shares and reach the minimum."""
        path = key_path("tickets", "concert") + "/ops"
        request(region, "POST", path, {"increment": 3})
        self._ticket_changes.append(3)
        if "reason" not in request(region, "POST", path, {"decrement": 5}, tolerated="BoundReached"):
            self._ticket_changes.append(-5)


def grant_and_revoke(region: list[Node]) -> None:
    name = f"user-{region[0].region}"
    user, page = f"/v1/access/users/{name}", key_path("pages", name)
    request(region, "PUT", user, {"permissions": [{"collections": ["pages"], "verbs": ["Write"]}]})
    headers = {"authorization": f"Bearer {request(region, 'POST', f'{user}/tokens', {})['token']}"}
    retry(region, lambda node: node.call("PUT", page, "allowed", headers))
    request(region, "DELETE", user, tolerated="NotFound")
    status, _ = retry(region, lambda node: definite_response(node, "PUT", page, "denied", headers))
    assert status == HTTPStatus.UNAUTHORIZED, f"a write of the removed {name} got status {status}"


def drop_collection(region: list[Node]) -> None:
    name = f"scratch-{region[0].region}"
    request(region, "PUT", key_path(name, "before"), 1)
    request(region, "DELETE", f"/v1/admin/collections/{name}?keepDeclared=true")
    request(region, "PUT", key_path(name, "after"), 1)
    keys = [item["key"] for item in request(region, "GET", f"/v1/collections/{name}/keys")["items"]]
    assert keys == ["after"], f"{name} has {keys} after a drop"


def request(region: list[Node], method: str, path: str, body: object = None, tolerated: str | None = None) -> Any:
    """Retries under one idempotency key. The response must be a success, or have the `tolerated` reason."""
    headers = {"idempotency-key": str(uuid.uuid4())}
    status, response = retry(region, lambda node: definite_response(node, method, path, body, headers))
    assert status < HTTPStatus.MULTIPLE_CHOICES or response["reason"] == tolerated, f"{method} {path}: {response}"
    return response


def definite_response(node: Node, method: str, path: str, body: object, headers: dict[str, str]) -> tuple[int, Any]:
    status, text = node.ask(method, path, body, headers)
    if status == HTTPStatus.SERVICE_UNAVAILABLE:
        raise RequestError(f"{node.name}: {method} {path}: {text}")
    return status, json.loads(text)


def retry[T](region: list[Node], attempt: Callable[[Node], T]) -> T:
    deadline = time.monotonic() + RETRY_SECONDS
    while True:
        try:
            return attempt(random.choice(region))
        except RequestError:
            if time.monotonic() > deadline:
                raise
            time.sleep(PAUSE_SECONDS)
