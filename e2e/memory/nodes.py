"""The nodes of a store, on loopback and each under a memory limit."""

import contextlib
import json
import os
import re
import socket
import subprocess
import time
from pathlib import Path

LIMITS_MIB = {"eu": 512, "us": 512, "ap": 512, "small": 256}
TYPES = ["Register", "Document", "Set", "Map", "Mixed", "Revisions", "Text"]
COLLECTIONS: list[dict[str, object]] = [{"name": name.lower(), "type": name} for name in TYPES]
COLLECTIONS += [{"name": "probe", "type": "Register"}]
COLLECTIONS += [{"name": "indexed", "type": "Document", "fields": [{"path": "/tags", "each": True}, {"path": "/text"}]}]
COLLECTIONS += [{"name": "mango", "type": "Revisions", "fields": [{"path": "/array"}]}]
COLLECTIONS += [{"name": name, "type": "Document", **options} for name, options in {
    "loose": {"fields": [{"path": "/tags", "each": True, "enforce": False}]},
    "paired": {"fields": [{"path": "/tags", "each": True, "then": "/n"}, {"path": "/text", "then": "/m"}]},
    "unique": {"fields": [{"path": f"/{field}", "unique": True, "enforce": False} for field in "abcd"]},
    "homed": {"writes": {"at": "Home", "home": {"by": "Field", "field": "/home", "regions": ["eu"]}}},
    "siblings": {"conflicts": {"policy": "KeepSiblings"}},
}.items()]
COLLECTIONS += [{"name": "merged", "type": "Register", "conflicts": {"policy": "Custom", "merge": {"source": "const merge = (base, all) => `${all[0].value}`.repeat(9e5)"}}}]
# The first node gets the requests. Its region has followers, so that large writes also become Raft messages.
NAMES = ["eu-0", "us-0", "ap-0", "small-0"]
FOLLOWERS = ["eu-1", "eu-2"]


class Node:
    """With a parent control group, the kernel enforces the limit. Otherwise the node is only told about it."""

    def __init__(self, name: str, ports: list[int], directory: Path, parent_group: Path | None) -> None:
        self.name, self.region = name, name.split("-")[0]
        self.limit_mib = LIMITS_MIB[self.region]
        self.port, self.redis_port = ports
        self.url = f"http://127.0.0.1:{self.port}"
        self.config = directory / f"{name}.yaml"
        self.group = parent_group / f"atoll-{os.getpid()}-{name}" if parent_group else None
        self.deaths: list[str] = []
        self.mapped_mib = 0
        self.environment: dict[str, str] = {}

    def start(self, program: str) -> None:
        self.program = program
        command = [program, "node", "--config", str(self.config)]
        limit = str(self.limit_mib << 20)
        if self.group:
            self.group.mkdir()
            is_v2 = (self.group / "memory.max").exists()
            (self.group / ("memory.max" if is_v2 else "memory.limit_in_bytes")).write_text(limit)
            swap = self.group / ("memory.swap.max" if is_v2 else "memory.swappiness")
            if swap.exists():
                swap.write_text("0")
            command = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.group / "cgroup.procs"), *command]
        environment = self.environment | ({} if self.group else {"ATOLL_MEMORY_LIMIT": limit})
        with self.config.with_suffix(".log").open("a") as log:
            # Linux shares the CPUs among sessions, as among pods. Otherwise each busy thread of another process would delay the node.
            self.process = subprocess.Popen(command, env=environment, stdout=log, stderr=log, start_new_session=True)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        if self.group and self.group.exists():
            # Worker processes outlive their node briefly.
            for _ in range(600):
                if not (self.group / "cgroup.procs").read_text():
                    break
                time.sleep(0.05)
            self.group.rmdir()

    def restart(self) -> None:
        self.kill()
        self.start(self.program)

    def supervise(self) -> None:
        """Records the death of the node or of a worker, and restarts the node, as Kubernetes would."""
        status, is_oom = self.process.poll(), False
        if self.group:
            events = next(file for name in ("memory.events", "memory.oom_control") if (file := self.group / name).exists())
            is_oom = "oom_kill 0" not in events.read_text().splitlines()
        if is_oom or status is not None:
            self.deaths.append(f"{self.name} was OOM-killed" if is_oom else f"{self.name} died with status {status}")
            assert len(self.deaths) < 4, f"crash loop: {self.deaths}"
            self.restart()

    def take_peak_mib(self) -> int:
        """Peak resident memory since the previous call."""
        self.supervise()
        process = Path(f"/proc/{self.process.pid}")
        peak = int(re.findall(r"VmHWM:\s+(\d+)", (process / "status").read_text())[0]) >> 10
        (process / "clear_refs").write_text("5")
        return peak

    def take_mapped_mib(self) -> int:
        """Pages of the program and its libraries that were resident now and at the previous call. Nodes share them, and the kernel can evict them."""
        earlier = self.mapped_mib
        self.mapped_mib = int(re.findall(r"RssFile:\s+(\d+)", Path(f"/proc/{self.process.pid}/status").read_text())[0]) >> 10
        return min(earlier, self.mapped_mib)


def free_ports(names: list[str]) -> dict[str, list[int]]:
    with contextlib.ExitStack() as held:
        return {name: [held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(2)] for name in names}


def configure(directory: Path, ports: dict[str, list[int]], parent_group: Path | None) -> list[Node]:
    nodes = [Node(name, own, directory, parent_group) for name, own in ports.items()]
    for node in nodes:
        node.config.write_text(json.dumps({
            "store": {"name": "memory", "id": "00000000000000aa"},
            "region": node.region,
            "listen": f"127.0.0.1:{node.port}",
            "data": str(directory / node.name),
            "node": {"name": node.name, "address": node.url},
            "nodes": [{"name": other.name, "address": other.url} for other in nodes if other.region == node.region],
            "peers": [{"region": region, "endpoints": [peer.url for peer in nodes if peer.region == region]}
                      for region in LIMITS_MIB if region != node.region],
            "topology": {"type": "AllToAll", "regions": list(LIMITS_MIB)},
            "collections": COLLECTIONS,
            "redis": {"listen": f"127.0.0.1:{node.redis_port}", "databases": ["mixed"], "prefixes": {f"{name}:": name for name in ("map", "set", "register")}},
        }))
    return nodes
