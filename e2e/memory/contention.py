"""Fills the buffers of links, Pub/Sub and clients while the node applies a write that uses the largest memory allowance."""

import contextlib
import http.client
import itertools
import random
import re
import resource
import socket
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import partial

from nodes import COLLECTIONS, Node
from protocols import TIMEOUT_SECONDS, Request, redis, retry, web
from workloads import MIB, Prepared, Routes, Workloads

# A node of 512 MiB allows a write 310 MiB.
NEEDED_BYTES = 308 * MIB
# The apply pool's reserved bytes once the largest allowance is granted. The value is higher while the write waits.
GRANTED_BYTES = range(334 * MIB, 337 * MIB)
ATTEMPTS_MAX = 5
# `SADD` holds the elements of a Set as JSON. Escapes take six bytes there, but count as one towards the work limit.
PADDING = "\x01" * 660
ELEMENT_BYTES = 6 * len(PADDING) + 40
CHANNELS = 8
IDLE_CONNECTIONS = 2500


def largest_write(routes: Routes, shrink: int, nodes: list[Node]) -> Workloads:
    count = NEEDED_BYTES // ELEMENT_BYTES // shrink
    parts = ([f"{n:06}{PADDING}" for n in range(start, min(start + 250, count))] for start in range(0, count, 250))
    setup = (web("POST", "/v1/collections/set/keys/largest/ops", {"add": part}) for part in parts)
    drop = web("DELETE", routes["dropCollection"][1].replace("{collection}", "set") + "?keepDeclared=true")
    # Subscribers copy the smaller payload, and share the larger one.
    load = [redis(*[["PUBLISH", n, bytes(size)]] * (MIB // size)) for n, size in enumerate([8000, 500_000] * (CHANNELS // 2))]
    load += [redis(["SET", "medium", bytes(400_000)]), web("PUT", "/v1/collections/register/keys/medium", "v" * 400_000)] * 10
    load += [web("GET", "/v1/collections/register/keys/0"), redis(["EVAL", "return #string.rep('x', 1000000)", 0])] * 2
    upload = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2000000\r\n" + bytes(1_900_000)
    origins = nodes[:3]
    value = redis(["SET", "incompressible", random.Random(1).randbytes(7_800_000 // shrink)])
    optional_write = redis(["SADD", "set:largest", "b"], also=b"the request needs a node")
    small_catalog = web(*routes["putCollections"], {"collections": COLLECTIONS})

    def survive(node: Node) -> bool:
        """The catalog of `control` and its overview can leave too little memory for the write, so a rejection is a correct result."""
        assert any(web(*routes["overview"])(node) for _ in range(ATTEMPTS_MAX)), "the overview was not served"
        with ThreadPoolExecutor(len(origins)) as threads:
            write = threads.submit(optional_write, node)
            await_allowance(write, node)
            entries = [threads.submit(write_largest_entry, origin, f"{origin.region}-first") for origin in origins[1:]]
        write.result()
        return all(entry.result() for entry in entries)

    def exceed_plan(node: Node) -> bool:
        """The leader must reject the write. Its followers cannot, and must close connections."""
        with unreserved_memory([node], shrink):
            assert not optional_write(node) or shrink > 1, "the node admitted a write that does not fit"
        followers = [other for other in nodes if other.region == node.region and other is not node]
        with unreserved_memory(followers, shrink):
            is_served = any(optional_write(node) for _ in range(3))
            # A follower reads its own write only after it has applied all earlier ones.
            return is_served and all(any(redis(["SET", "applied", 1], ["GET", "applied"])(one) for _ in range(20)) for one in followers)

    def replicate(node: Node) -> bool:
        with ThreadPoolExecutor(len(origins)) as threads:
            write = begin_write(threads, node, shrink)
            entries = [threads.submit(write_largest_entry, origin, origin.region) for origin in origins[1:]]
        return write.result() and all(entry.result() for entry in entries)

    def conflict(_node: Node) -> bool:
        with ThreadPoolExecutor(len(origins)) as threads:
            return all(threads.map(write_until_served, origins))

    def escaped_siblings(_node: Node) -> bool:
        """All siblings share one record, which each region rewrites for each of them."""
        def write(origin: Node) -> bool:
            request = redis(["SET", "register:siblings", origin.region.encode().ljust(2_500_000 // shrink, b"\x01")])
            return all(request(origin) or retry(request, origin) for _ in range(2))

        with ThreadPoolExecutor(len(origins)) as threads:
            return all(threads.map(write, origins))

    def relay(node: Node) -> bool:
        """The small region must send each entry while it applies the next ones."""
        def switch_links(operation: str) -> None:
            for origin in origins[1:]:
                assert web("POST", routes[operation][1].replace("{name}", f"{origin.region}:{node.region}"))(node)

        try:
            switch_links("pauseLink")
            with ThreadPoolExecutor(len(origins)) as threads:
                is_served = all(threads.map(partial(write_until_served, name="relayed"), origins[1:]))
            return is_served and all(reaches(origin, node) for origin in origins[1:])
        finally:
            switch_links("resumeLink")

    def send(node: Node) -> bool:
        with ThreadPoolExecutor(1 + len(load)) as threads, contextlib.ExitStack() as stalled:
            def stall(data: bytes) -> None:
                with contextlib.suppress(ConnectionError):
                    stalled.enter_context(socket.create_connection(("127.0.0.1", node.redis_port), TIMEOUT_SECONDS)).sendall(data)

            for n in range(8 * CHANNELS):
                stall(b"SUBSCRIBE %d\r\n" % (n % CHANNELS))
            write = begin_write(threads, node, shrink)
            clients = [threads.submit(repeat, request, node, write.done) for request in load]
            for _ in range(80):
                stall(upload)
            for client in clients:
                client.result()
        return write.result() and drop(node)

    yield "redis:sets with the largest allowance, beside the overview", Prepared(itertools.chain(setup, [value]), survive)
    # The write is repeated until the node has freed the large catalog.
    yield "redis:sets with the largest allowance, beside the largest entries", Prepared(iter([small_catalog, optional_write]), replicate)
    yield "redis:sets with the largest allowance, beside unreserved memory", exceed_plan
    yield "redis:sets with the largest allowance, beside stalled clients", send
    yield "redis:keys COPY with the largest entries, in conflict", conflict
    yield "redis:keys COPY with the largest entries, relayed by the small region", relay
    yield "redis:strings with escaped siblings in a Register", escaped_siblings


@contextlib.contextmanager
def unreserved_memory(nodes: list[Node], shrink: int) -> Iterator[None]:
    """Unfinished commands below 64 KiB reserve nothing, so only a node's measurements show them."""
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with contextlib.ExitStack() as idle:
        for node in nodes * (IDLE_CONNECTIONS // shrink):
            connection = idle.enter_context(socket.create_connection(("127.0.0.1", node.redis_port), TIMEOUT_SECONDS))
            connection.sendall(b"*2\r\n$4\r\nECHO\r\n$60000\r\n" + bytes(59_000))
        yield


def begin_write(threads: ThreadPoolExecutor, node: Node, shrink: int) -> Future[bool]:
    """Returns once the write has its allowance. The node rejects the write if the load starts earlier, or if other memory is still in use."""
    for _ in range(ATTEMPTS_MAX):
        write = threads.submit(redis(["SADD", "set:largest", "a"]), node)
        if shrink > 1 or await_allowance(write, node):
            return write
        is_served = write.result()
    raise AssertionError(f"the write ended without the largest allowance (served: {is_served})")


def await_allowance(write: Future[bool], node: Node) -> bool:
    """Whether the write gets the largest allowance before it ends."""
    while reserved_bytes(node) not in GRANTED_BYTES:
        if wait([write], 0.02).done:
            return False
    return True


def write_largest_entry(node: Node, prefix: str) -> bool:
    """Repeats a short transaction, whose log entry has almost 48 MiB, until it is served."""
    request = redis(["MULTI"], *(["COPY", "incompressible", f"{prefix}{n}"] for n in range(6)), ["EXEC"])
    return any(request(node) for _ in range(20))


def write_until_served(node: Node, name: str = "shared") -> bool:
    """All regions write the same keys, and then keys of their own."""
    return all(write_largest_entry(node, prefix) for prefix in (name, f"{node.region}-{name}"))


def reaches(origin: Node, target: Node) -> bool:
    """Whether the origin's writes so far arrive in time."""
    path, deadline = f"/v1/collections/probe/keys/{time.time_ns()}", time.monotonic() + TIMEOUT_SECONDS
    is_written = False
    while time.monotonic() < deadline:
        is_written = is_written or web("PUT", path, 1)(origin)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", target.port, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request("GET", path)
            if connection.getresponse().status == 200:
                return True
        time.sleep(0.25)
    return False


def repeat(request: Request, node: Node, is_done: Callable[[], bool]) -> None:
    while not is_done():
        if not request(node):
            time.sleep(0.05)


def reserved_bytes(node: Node) -> int:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("GET", "/metrics")
        return int(float(re.findall(rb'atoll_memory_reserved_bytes\{[^}]*pool="apply"[^}]*\} (\S+)', connection.getresponse().read())[0]))
