"""Atoll nodes on the hosts of a network. Each host is a region, and clients use the host's loopback interface."""

import base64
import http.client
import json
import select
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from .measure import BenchmarkError, wait
from .network import LOOPBACK, Network

FIRST_PORT = 7400
MEMORY_BUDGET = "1Gi"
FAILOVER_SECONDS = 5  # the default of a GeoStore


class Store:
    """A store with the collection `pages`. With `writes`, the collection `orders` has that setting."""

    def __init__(self, network: Network, binary: Path, regions: Sequence[str], writes: Mapping[str, object] | None = None) -> None:
        self.network, self.binary, self.regions = network, binary, list(regions)
        self.topology = "AllToAll"
        self.collections: list[dict[str, object]] = [{"name": "pages", "type": "Register"}]
        if writes:
            self.collections.append({"name": "orders", "type": "Register", "writes": writes})
        self.nodes = {region: Node(self, region) for region in network.hosts}

    def start(self, **overrides: object) -> None:
        nodes = [self.nodes[region] for region in self.regions]
        for node in nodes:
            node.start(**overrides)
        for node in nodes:
            wait(f"{node.name} to start", partial(self._is_formed, node), interval=0.5)

    def _is_formed(self, node: Node) -> bool:
        status = node.status()
        if len(status.get("vector", ())) < len(self.regions) or status["level"].get("next"):
            return False
        return all(node.put(node.name, b"ready", str(collection["name"])).ok for collection in self.collections)

    def declare(self, region: str) -> None:
        """Adds a region to the topology, without starting it."""
        self.regions.append(region)
        topology = {"type": self.topology, "failoverAfter": f"{FAILOVER_SECONDS}s"}
        spec = {"topology": topology, "regions": [{"name": name} for name in self.regions]}
        file, first = self.network.directory / "store.json", self.nodes[self.regions[0]]
        file.write_text(json.dumps({"apiVersion": "atoll.dev/v1alpha1", "kind": "GeoStore", "metadata": {"name": "bench"}, "spec": spec}))
        endpoints = [f"--endpoint={name}={self.nodes[name].url}" for name in self.regions]
        first.host.run([self.binary, "topology", "apply", "-f", file, "--server", first.url, *endpoints], file.with_suffix(".log"))


@dataclass(frozen=True)
class Response:
    status: int  # 0 without a response
    body: bytes
    home: str | None = None

    @property
    def ok(self) -> bool:
        return 200 <= self.status < 300

    @property
    def outcome(self) -> str:
        return "ok" if self.ok else str(json.loads(self.body)["reason"]) if self.status else "no response"

    def json(self) -> Any:
        if not self.ok:
            raise BenchmarkError(f"a request failed: {self.status} {self.body.decode()}")
        return json.loads(self.body)


class Node:
    def __init__(self, store: Store, region: str, index: int = 0) -> None:
        self._store, self._region, self._port = store, region, FIRST_PORT + index
        self.name, self.host = f"{region}-{index}", store.network.hosts[region]
        self.url, self.data = f"http://{self.host.address}:{self._port}", store.network.directory / self.name
        self.member = {"name": self.name, "address": self.url}
        self._process: subprocess.Popen[bytes] | None = None
        self._connection = http.client.HTTPConnection(LOOPBACK, self._port, timeout=60)
        store.network.resources.callback(self._connection.close)

    def start(self, **overrides: object) -> None:
        store, file = self._store, self.data.with_suffix(".json")
        config = {
            "store": {"name": "bench", "id": "5bd1e995cafe0001"},
            "region": self._region,
            "listen": f"0.0.0.0:{self._port}",
            "data": str(self.data),
            "peers": [{"region": name, "endpoint": store.nodes[name].url} for name in store.regions if name != self._region],
            "topology": {"type": store.topology, "regions": store.regions},
            "failoverAfter": f"{FAILOVER_SECONDS}s",
            "collections": store.collections,
        }
        file.write_text(json.dumps(config | overrides))
        self._process = self.host.spawn([store.binary, "node", "--config", file], file.with_suffix(".log"), ATOLL_MEMORY=MEMORY_BUDGET)

    def destroy(self) -> None:
        """Kills the node and deletes its data."""
        process = self._running()
        process.kill()
        process.wait()
        self._connection.close()
        shutil.rmtree(self.data)

    def request(self, method: str, path: str, body: object = None) -> Response:
        """Sends bytes unchanged, and any other body as JSON. Reads use this node's own copy."""
        self._running()
        headers = {"content-type": "application/octet-stream" if isinstance(body, bytes) else "application/json"}
        if method == "GET":
            headers = {"atoll-consistency": "any"}
        encoded = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        # An idle connection is readable only if the server has closed it.
        if self._connection.sock and select.select([self._connection.sock], [], [], 0)[0]:
            self._connection.close()
        try:
            if not self._connection.sock:
                with self.host.entered():
                    self._connection.connect()
            self._connection.request(method, path, encoded, headers)
            response = self._connection.getresponse()
            return Response(response.status, response.read(), response.getheader("atoll-home"))
        except (OSError, http.client.HTTPException) as error:
            self._connection.close()
            return Response(0, str(error).encode())

    def put(self, key: str, value: object, collection: str = "pages") -> Response:
        return self.request("PUT", f"/v1/collections/{collection}/keys/{key}", value)

    def put_batch(self, values: Mapping[str, bytes]) -> None:
        operations = [{"collection": "pages", "key": key, "putBase64": base64.b64encode(value).decode()} for key, value in values.items()]
        self.request("POST", "/v1/batch", {"operations": operations}).json()

    def get(self, key: str) -> Response:
        return self.request("GET", f"/v1/collections/pages/keys/{key}")

    def status(self) -> Any:
        """Empty while the node does not respond."""
        response = self.request("GET", "/v1/status")
        return response.json() if response.ok else {}

    def is_ready(self) -> bool:
        return self.request("GET", "/readyz").ok

    def shorten_log(self) -> None:
        """Once the log is empty, a joining region has to copy the state."""
        self.request("PUT", "/v1/admin/settings", {"changes": "1s"}).json()

    def has_empty_log(self) -> bool:
        return bool(self.status().get("log", {}).get("entries") == 0)

    def reset_peak_memory(self) -> None:
        Path(f"/proc/{self._running().pid}/clear_refs").write_text("5")

    def peak_megabytes(self) -> float:
        status = Path(f"/proc/{self._running().pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) * 1024 / 1e6

    def _running(self) -> subprocess.Popen[bytes]:
        if not self._process or self._process.poll() is not None:
            raise BenchmarkError(f"{self.name} has exited: {self.data.with_suffix('.log').read_text()[-1000:]}")
        return self._process
