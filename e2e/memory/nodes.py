"""Regions of one process each, on loopback and under a memory limit."""

import contextlib
import json
import os
import re
import socket
import subprocess
from pathlib import Path

LIMITS_MIB = {"eu": 512, "us": 512, "ap": 512, "small": 256}
TYPES = ["Register", "Document", "Set", "Mixed", "Revisions", "Text"]


class Node:
    """With a parent control group, the kernel enforces the limit. Otherwise the node is only told about it."""

    def __init__(self, region: str, ports: list[int], directory: Path, parent_group: Path | None) -> None:
        self.region, self.limit_mib = region, LIMITS_MIB[region]
        self.port, self.redis_port = ports
        self.url = f"http://127.0.0.1:{self.port}"
        self.config = directory / f"{region}.yaml"
        self.group = parent_group / f"atoll-{os.getpid()}-{region}" if parent_group else None

    def start(self, program: str) -> None:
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
        environment = {} if self.group else {"ATOLL_MEMORY_LIMIT": limit}
        with self.config.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        if self.group and self.group.exists():
            self.group.rmdir()

    def take_peak_mib(self) -> int:
        """Peak resident memory since the previous call."""
        assert self.process.poll() is None, f"{self.region} died with status {self.process.returncode}"
        process = Path(f"/proc/{self.process.pid}")
        peak = int(re.findall(r"VmHWM:\s+(\d+)", (process / "status").read_text())[0]) >> 10
        (process / "clear_refs").write_text("5")
        return peak


def configure(directory: Path, parent_group: Path | None) -> list[Node]:
    with contextlib.ExitStack() as held:
        def free_port() -> int:
            return int(held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1])

        nodes = [Node(region, [free_port(), free_port()], directory, parent_group) for region in LIMITS_MIB]
    for node in nodes:
        node.config.write_text(json.dumps({
            "store": {"name": "memory", "id": "00000000000000aa"},
            "region": node.region,
            "listen": f"127.0.0.1:{node.port}",
            "data": str(directory / node.region),
            "peers": [{"region": peer.region, "endpoint": peer.url} for peer in nodes if peer is not node],
            "topology": {"type": "AllToAll", "regions": list(LIMITS_MIB)},
            "collections": [{"name": name.lower(), "type": name} for name in TYPES] + [{"name": "probe", "type": "Register"}],
            "redis": {"listen": f"127.0.0.1:{node.redis_port}", "databases": ["mixed"]},
        }))
    return nodes
