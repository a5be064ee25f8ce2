#!/usr/bin/env python3
"""Fails if a common operation costs more instructions or stored records than in a baseline build.

Each binary runs two regions of one node under Valgrind's callgrind. One connection sends requests to the first region, and
each write waits for the second, so nothing is batched. All threads of both nodes are counted, and the kernel is not. The binaries
alternate after each request, so that periodic tasks run equally long in both.

Instruction counts are comparable only if both binaries were built with the same Cargo profile.
"""

import argparse
import contextlib
import http.client
import json
import re
import shutil
import signal
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

HOST = "127.0.0.1"
REGIONS = ("eu", "us")
TURNS = 5
WAL_BLOCK_BYTES = 32768
FIELDS: dict[str, object] = {f"field{i}": f"value {i}" for i in range(10)}
# The nth request of each operation. Later operations use the keys of earlier ones.
OPERATIONS: dict[str, Callable[[Store, int], None]] = {
    "Register, new key": lambda store, n: store.request("PUT", "pages", n, f"{n:098}"),
    "Register, overwrite": lambda store, n: store.request("PUT", "pages", n, f"{-n - 1:098}"),
    "Register, GET": lambda store, n: store.request("GET", "pages", n),
    "Document of 10 fields, new key": lambda store, n: store.request("PUT", "articles", n, FIELDS),
    "Document, PATCH of one field": lambda store, n: store.request("PATCH", "articles", n, {"field1": n}),
    "Redis SET": lambda store, n: store.redis_set(n),
}
# The highest cost that passes, given the baseline's. One more record in each region adds 2.
LIMITS: dict[str, Callable[[float], float]] = {
    "records": lambda baseline: baseline + 0.75,
    "instructions": lambda baseline: baseline * 1.1,
}
# One figure from all turns. Background work, such as anti-entropy, only adds instructions, and can affect most turns.
# A count of records can also be too low, after a flush.
ESTIMATES: dict[str, Callable[[list[int]], float]] = {"records": statistics.median, "instructions": min}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("baseline", help="the atoll binary to compare with")
    parser.add_argument("candidate", help="the atoll binary to check")
    parser.add_argument("--requests", type=int, default=100, help="requests in each turn (default: 100)")
    parser.add_argument("--records-only", action="store_true", help="run without Valgrind")
    parser.add_argument("--keep", type=Path, help="a new directory for logs and profiles")
    arguments = parser.parse_args()
    binaries = {"baseline": arguments.baseline, "candidate": arguments.candidate}
    if arguments.requests < 1:
        parser.error("--requests must be at least 1")
    for program in [*binaries.values(), *([] if arguments.records_only else ["valgrind", "vgdb"])]:
        if not shutil.which(program):
            parser.error(f"{program} is missing or not executable")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("guard: terminated"))

    regressions = []
    with contextlib.ExitStack() as stack:
        top = arguments.keep or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        stores = [Store(stack, binary, top / name, not arguments.records_only) for name, binary in binaries.items()]
        print("| operation | count | baseline | candidate | ratio | verdict |\n|---|---|---|---|---|---|")
        for name, unit, baseline, candidate in measure(stores, arguments.requests):
            passed = candidate <= LIMITS[unit](baseline)
            ratio = f"{candidate / baseline:.3f}" if baseline >= 1 else ""
            print(f"| {name} | {unit} | {baseline:,.1f} | {candidate:,.1f} | {ratio} | {'ok' if passed else 'REGRESSION'} |", flush=True)
            if not passed:
                regressions.append(f"{name} ({unit})")
    if regressions:
        sys.exit(f"guard: more expensive than the baseline: {'; '.join(regressions)}")


def measure(stores: list[Store], requests: int) -> Iterator[tuple[str, str, float, float]]:
    """Yields an operation, a unit, and the cost of one request in each of the two stores."""
    for name, operation in OPERATIONS.items():
        totals = [[store.totals()] for store in stores]
        for turn in range(TURNS):
            for n in range(turn * requests, (turn + 1) * requests):
                for store in stores:
                    operation(store, n)
            for store, series in zip(stores, totals, strict=True):
                series.append(store.totals())
        for unit in totals[0][0]:
            baseline, candidate = (ESTIMATES[unit]([series[turn + 1][unit] - series[turn][unit] for turn in range(TURNS)]) / requests for series in totals)
            if min(baseline, candidate) < 1 and (unit == "instructions" or not name.endswith("GET")):
                sys.exit(f"guard: counted no {unit} for {name}")
            yield name, unit, baseline, candidate


class Store:
    """Two regions of one binary, and connections to the first. Closing `stack` kills the nodes."""

    def __init__(self, stack: contextlib.ExitStack, binary: str, directory: Path, callgrind: bool) -> None:
        self._directory, self._callgrind = directory, callgrind
        # A killed Valgrind does not remove its pipes.
        self._pipes = f"--vgdb-prefix={directory}/vgdb"
        self._dumps = self._instructions = 0
        directory.mkdir(parents=True)
        with contextlib.ExitStack() as held:
            self._ports = {name: held.enter_context(socket.create_server((HOST, 0))).getsockname()[1] for name in (*REGIONS, "redis")}
        self._nodes = {region: self._start(stack, binary, region) for region in REGIONS}
        for region in REGIONS:
            self._wait_until_ready(region)
        self._http = stack.enter_context(contextlib.closing(http.client.HTTPConnection(HOST, self._ports["eu"], timeout=90)))
        self._redis: socket.socket | None = None
        self._stack = stack

    def request(self, method: str, collection: str, key: int, body: object = None) -> None:
        path = f"/v1/collections/{collection}/keys/k{key}"
        if body is None:
            self._http.request(method, path)
        else:
            media = "application/merge-patch+json" if method == "PATCH" else "application/json"
            self._http.request(method, path, json.dumps(body).encode(), {"content-type": media, "atoll-write-concern": "all", "atoll-timeout": "30s"})
        response = self._http.getresponse()
        text = response.read()
        if response.status != 200:
            sys.exit(f"guard: {method} {path} failed: {response.status} {text!r}")

    def redis_set(self, key: int) -> None:
        self._redis = self._redis or self._stack.enter_context(socket.create_connection((HOST, self._ports["redis"]), timeout=90))
        with self._redis.makefile("rb") as replies:
            for command, expected in ((f"SET k{key} {key:0100}", b"+OK\r\n"), ("WAIT 1 30000", b":1\r\n")):
                words = command.encode().split()
                self._redis.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
                if (reply := replies.readline()) != expected:
                    sys.exit(f"guard: {command} failed: {reply!r}")

    def totals(self) -> dict[str, int]:
        """The counts of both nodes since they started."""
        # The node may close an idle connection during the dumps.
        self._http.close()
        totals = {"records": sum(records_written(self._directory / region) for region in REGIONS)}
        if self._callgrind:
            self._dumps += 1
            for region, node in self._nodes.items():
                subprocess.run(["vgdb", self._pipes, f"--pid={node.pid}", "dump"], check=True, capture_output=True, timeout=120)
                profile = (self._directory / f"{region}.out.{self._dumps}").read_text()
                self._instructions += int(re.findall(r"(?m)^totals: (\d+)", profile)[0])
            totals["instructions"] = self._instructions
        return totals

    def _start(self, stack: contextlib.ExitStack, binary: str, region: str) -> subprocess.Popen[bytes]:
        data = self._directory / region
        config = {
            "store": {"name": "counted", "id": "5bd1e995cafe0001"},
            "region": region,
            "listen": f"{HOST}:{self._ports[region]}",
            "data": str(data),
            "peers": [{"region": peer, "endpoint": f"http://{HOST}:{self._ports[peer]}"} for peer in REGIONS if peer != region],
            "topology": {"type": "AllToAll", "regions": REGIONS},
            "objectives": {"maxClockSkew": "60s"},
            "collections": [{"name": "pages", "type": "Register"}, {"name": "articles", "type": "Document"}, {"name": "cache", "type": "Mixed"}],
        }
        if region == "eu":
            config["redis"] = {"listen": f"{HOST}:{self._ports['redis']}", "databases": ["cache"]}
        data.with_suffix(".yaml").write_text(json.dumps(config))
        wrapper = ["valgrind", "--tool=callgrind", self._pipes, f"--callgrind-out-file={data}.out"] if self._callgrind else []
        with data.with_suffix(".log").open("w") as log:
            node = stack.enter_context(subprocess.Popen([*wrapper, binary, "node", "--config", f"{data}.yaml"], stdout=log, stderr=log))
        stack.callback(node.kill)
        return node

    def _wait_until_ready(self, region: str) -> None:
        """Waits until the node knows both regions, and is at its newest feature level."""
        for _ in range(180):
            time.sleep(1)
            if self._nodes[region].poll() is not None:
                break
            connection = http.client.HTTPConnection(HOST, self._ports[region], timeout=30)
            with contextlib.suppress(OSError, json.JSONDecodeError), contextlib.closing(connection):
                connection.request("GET", "/v1/status")
                status = json.load(connection.getresponse())
                if len(status.get("vector", ())) == len(REGIONS) and "next" not in status.get("level", ()):
                    return
        sys.exit(f"guard: the {self._directory.name} did not start:\n{(self._directory / f'{region}.log').read_text()[-2000:]}")


def records_written(data: Path) -> int:
    """The sequence number of the last batch in RocksDB's write-ahead log, which needs no support from the binary.

    RocksDB numbers every put and delete, including those that bypass the log. After a flush, the log is empty until the next write.
    """
    sequence = 0
    for file in data.glob("[0-9]*.log"):
        with contextlib.suppress(FileNotFoundError), file.open("rb") as log:
            while block := log.read(WAL_BLOCK_BYTES):
                sequence = max([sequence, *batch_sequences(block)])
    return sequence


def batch_sequences(block: bytes) -> Iterator[int]:
    """A fragment has a checksum, a length and a type. Types 1 and 2 begin a batch, whose first field is its sequence number."""
    header, at = struct.Struct("<4xHB"), 0
    while at + header.size + 8 <= len(block):
        length, kind = header.unpack_from(block, at)
        if kind == 0:
            return
        at += header.size
        if kind in (1, 2):
            yield int.from_bytes(block[at : at + 8], "little")
        at += length


if __name__ == "__main__":
    main()
