"""Nodes as processes on loopback, each of which can be started with either version of the program."""

import http.client
import json
import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
PATIENCE_SECONDS = 180
OWN_COPY = {"atoll-consistency": "any"}
COLLECTIONS: list[dict[str, object]] = [
    {"name": "pages", "type": "Register"},
    {"name": "drafts", "type": "Register", "conflicts": {"policy": "KeepSiblings", "updateDelete": "KeepBoth"}},
    {"name": "articles", "type": "Document"},
    {"name": "votes", "type": "Counter"},
    {"name": "carts", "type": "Set"},
    {"name": "profiles", "type": "Map"},
]


class RequestError(Exception):
    """A node did not answer, or not with success."""


def until(what: str, is_so: Callable[[], Any], pause_seconds: float = 0.2) -> Any:
    """Returns the first answer that is true."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        with suppress(RequestError):
            if answer := is_so():
                return answer
        time.sleep(pause_seconds)
    raise TimeoutError(f"waited {PATIENCE_SECONDS} s until {what}")


def key_path(collection: str, key: str) -> str:
    return f"/v1/collections/{collection}/keys/{key}"


def reserve_port() -> socket.socket:
    """Bound and never listening: a node keeps its port while it is restarted."""
    reserved = socket.socket()
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind((HOST, 0))
    return reserved


class Node:
    def __init__(self, root: Path, region: str, name: str) -> None:
        self.region, self.name = region, name
        self.data, self.file, self.log = root / name, root / f"{name}.yaml", root / f"{name}.log"
        self._reserved = [reserve_port(), reserve_port()]
        self.port: int = self._reserved[0].getsockname()[1]
        self.redis_port: int = self._reserved[1].getsockname()[1]
        self.token: str | None = None  # sent with every request
        self.overrides: dict[str, object] = {}  # fields that `configure` adds or replaces
        self.url = f"http://{HOST}:{self.port}"
        self.program = Path()  # the one that it was last started with
        self._process: subprocess.Popen[bytes] | None = None

    def configure(self, region_nodes: list[Node], endpoints: dict[str, list[str]], topology: dict[str, str] | None = None) -> None:
        """Writes the one file that both versions start with; `endpoints` are those of all regions."""
        config: dict[str, object] = {
            "store": {"name": "shop", "id": "00000000000000aa"},
            "region": self.region,
            "listen": f"{HOST}:{self.port}",
            "data": str(self.data),
            "peers": [{"region": name, "endpoints": urls} for name, urls in endpoints.items() if name != self.region],
            "topology": {"type": "AllToAll", "regions": list(endpoints), **(topology or {})},
            "objectives": {"maxClockSkew": "10s"},
            "collections": COLLECTIONS,
        }
        if len(region_nodes) > 1:
            config["node"] = {"name": self.name, "address": self.url}
            config["nodes"] = [{"name": node.name, "address": node.url} for node in region_nodes]
        self.file.write_text(json.dumps(config | self.overrides))

    def serve_redis(self, settings: dict[str, Any]) -> None:
        """Call this before `configure`."""
        self.overrides["redis"] = {"listen": f"{HOST}:{self.redis_port}", **settings}

    def start(self, program: Path) -> None:
        self.program = program
        with self.log.open("ab") as log:
            self._process = subprocess.Popen([program, "node", "--config", self.file], stdout=log, stderr=log)

    def ready(self) -> None:
        until(f"{self.name} is ready (see {self.log})", lambda: self.call("GET", "/readyz"))

    def stop(self) -> None:
        self.begin_stop()
        self.wait_for_exit()

    def begin_stop(self) -> None:
        if self._process:
            self._process.terminate()

    def wait_for_exit(self) -> None:
        if self._process:
            self._process.wait(PATIENCE_SECONDS)

    def kill(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()

    def ask(self, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> tuple[int, str]:
        sent = {} if body is None else {"content-type": "application/json"}
        if self.token:
            sent["authorization"] = f"Bearer {self.token}"
        try:
            with closing(http.client.HTTPConnection(HOST, self.port, timeout=10)) as connection:
                connection.request(method, path, None if body is None else json.dumps(body), sent | (headers or {}))
                answer = connection.getresponse()
                return answer.status, answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise RequestError(f"{self.name}: {method} {path}: {error}") from error

    def call(self, method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> Any:
        status, text = self.ask(method, path, body, headers)
        if status >= http.client.MULTIPLE_CHOICES:
            raise RequestError(f"{self.name}: {method} {path}: {status} {text}")
        return json.loads(text)

    def status(self) -> Any:
        return self.call("GET", "/v1/status")

    def level(self) -> int:
        return int(self.status().get("level", {"now": 1})["now"])

    def format(self) -> int:
        return int((self.data / "FORMAT").read_text().split()[3])


def settle(nodes: list[Node]) -> None:
    """Waits until all nodes have the same entries."""
    until("all nodes have the same entries", lambda: len({str(node.status()["vector"]) for node in nodes}) == 1)
