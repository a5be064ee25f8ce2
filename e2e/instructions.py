#!/usr/bin/env python3
"""Counts the instructions that a write costs, for several builds of `atoll` side by side.

    e2e/instructions.py [--writes 1000] [--keep DIRECTORY] PROGRAM...

Two regions of one node run under Valgrind's callgrind. One connection writes to the first and waits until the second
has each write, so nothing is batched. All threads of both are counted, the kernel is not. The programs take
turns after each write, so that heartbeats and other periodic tasks run equally long in all of them. One extra pass of
anti-entropy can still add several percent to a load; --keep saves the profiles that show this.
"""

import argparse
import contextlib
import http.client
import json
import pathlib
import re
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

REGIONS = ("eu", "us")
FIELDS = {f"field{i}": f"value {i}" for i in range(10)}
# Of the nth write: method, collection, key, body. Later loads change the keys of earlier ones.
LOADS: dict[str, Callable[[int], tuple[str, str, int, object]]] = {
    "Register, new key": lambda n: ("PUT", "pages", n, f"{n:098}"),
    "Register, overwritten": lambda n: ("PUT", "pages", n % 200, f"{-n:098}"),
    "Document of 10 fields, new key": lambda n: ("PUT", "articles", n, FIELDS),
    "Document, PUT with one change": lambda n: ("PUT", "articles", n % 200, FIELDS | {"field0": n}),
    "Document, PATCH of one field": lambda n: ("PATCH", "articles", n % 200, {"field1": n}),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", metavar="PROGRAM")
    parser.add_argument("--writes", type=int, default=1000)
    parser.add_argument("--keep", type=pathlib.Path, help="a new directory for logs and profiles")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        top = arguments.keep or pathlib.Path(temporary)
        for name, row in zip(LOADS, measure(arguments.programs, top, arguments.writes), strict=True):
            print(f"{name:32}", *(f"{count:12,} ({count / row[0]:.3f})" for count in row))


def measure(programs: list[str], top: pathlib.Path, writes: int) -> Iterator[list[int]]:
    """For each load, the instructions per write of each program."""
    directories = [top / str(i) for i in range(len(programs))]
    pids: list[int] = []
    writers: list[http.client.HTTPConnection] = []
    with contextlib.ExitStack() as stack:
        for program, directory in zip(programs, directories, strict=True):
            directory.mkdir(parents=True)
            with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
                ports = dict(zip(REGIONS, (one.getsockname()[1], other.getsockname()[1]), strict=True))
            pids += [stack.enter_context(node(program, directory, region, ports)) for region in REGIONS]
            for port in ports.values():
                wait_until_ready(port)
            writers.append(http.client.HTTPConnection("127.0.0.1", ports["eu"], timeout=90))
        for dump, load in enumerate(LOADS.values(), 1):
            control("--zero", pids)
            for n in range(writes):
                for connection in writers:
                    write(connection, *load(n))
            control("--dump", pids)
            for connection in writers:
                connection.close()
            yield [total(directory, dump) // writes for directory in directories]


def total(directory: pathlib.Path, dump: int) -> int:
    profiles = ((directory / f"{region}.out.{dump}").read_text() for region in REGIONS)
    return sum(int(re.findall(r"(?m)^totals: (\d+)", profile)[0]) for profile in profiles)


@contextlib.contextmanager
def node(program: str, directory: pathlib.Path, region: str, ports: dict[str, int]) -> Iterator[int]:
    conflicts = {"policy": "LastWriterWins", "updateDelete": "UpdateWins"}
    settings = {
        "store": {"name": "counted", "id": "5bd1e995cafe0001"},
        "region": region,
        "listen": f"127.0.0.1:{ports[region]}",
        "data": str(directory / region),
        "peers": [{"region": r, "endpoint": f"http://127.0.0.1:{p}"} for r, p in ports.items() if r != region],
        "topology": {"type": "AllToAll", "regions": REGIONS},
        "objectives": {"maxClockSkew": "60s"},
        "collections": [
            {"name": "pages", "type": "Register", "conflicts": conflicts},
            {"name": "articles", "type": "Document", "conflicts": conflicts},
        ],
    }
    file = directory / f"{region}.yaml"
    file.write_text(json.dumps(settings))
    counting = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={directory / region}.out"]
    with (
        (directory / f"{region}.log").open("w") as log,
        subprocess.Popen([*counting, program, "node", "--config", str(file)], stdout=log, stderr=log) as process,
    ):
        try:
            yield process.pid
        finally:
            process.kill()


def wait_until_ready(port: int) -> None:
    """Until it has heard of both regions, and is at the newest level that it knows."""
    for _ in range(180):
        time.sleep(1)
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
        with contextlib.suppress(OSError, json.JSONDecodeError), contextlib.closing(connection):
            connection.request("GET", "/v1/status")
            status = json.load(connection.getresponse())
            if len(status.get("vector", ())) == len(REGIONS) and "next" not in status.get("level", ()):
                return
    raise SystemExit(f"the node on port {port} did not get ready; --keep saves its log")


def write(connection: http.client.HTTPConnection, method: str, collection: str, key: int, body: object) -> None:
    media = "application/merge-patch+json" if method == "PATCH" else "application/json"
    headers = {"content-type": media, "atoll-write-concern": "all", "atoll-timeout": "30s"}
    connection.request(method, f"/v1/collections/{collection}/keys/k{key}", json.dumps(body).encode(), headers)
    answer = connection.getresponse()
    text = answer.read()
    if answer.status >= 300:
        raise SystemExit(f"a write was refused: {answer.status} {text!r}")


def control(action: str, pids: list[int]) -> None:
    for pid in pids:
        subprocess.run(["callgrind_control", action, str(pid)], check=True, capture_output=True, timeout=120)


if __name__ == "__main__":
    main()
