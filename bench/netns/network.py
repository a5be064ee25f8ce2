"""Hosts in network namespaces that reach only each other, through the router.

The namespaces have no names and no device in the machine's own network. They disappear with their processes.
"""

import ctypes
import fcntl
import os
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

from . import router
from .measure import BenchmarkError

ROUND_TRIP_SECONDS = 0.15
LOOPBACK = "127.0.0.1"
SUBNET = "198.18.0"  # reserved for benchmarks by RFC 2544
# A TSO batch is queued and dropped as a whole, so slower or lossy links get single packets.
OFFLOAD_MBIT_MIN = 100

CLONE_NEWNET = 0x40000000
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x1, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x2
OWN_NAMESPACE = Path("/proc/thread-self/ns/net")
LIBC = ctypes.CDLL(None, use_errno=True)


class Network:
    """Processes, sockets and files that are registered with `resources` end with the measurement."""

    def __init__(self, resources: ExitStack, parent: Path, names: Sequence[str]) -> None:
        self.resources = resources
        self.directory = Path(resources.enter_context(tempfile.TemporaryDirectory(prefix="atoll-bench-", dir=parent)))
        shared = os.memfd_create("uplinks")
        resources.callback(os.close, shared)
        uplinks = router.map_uplinks(shared, len(names))
        self.hosts = {name: Host(resources, f"{SUBNET}.{index + 1}", uplinks[index]) for index, name in enumerate(names)}
        self._set_offload()
        descriptors = [shared, *(host.device for host in self.hosts.values())]
        command = [sys.executable, router.__file__, str(ROUND_TRIP_SECONDS / 2), *map(str, descriptors)]
        resources.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=descriptors))

    def shape(self, name: str, mbit: float = 0, loss: float = 0, queue_seconds: float = ROUND_TRIP_SECONDS) -> None:
        """Sets both directions of a host's uplink. A rate of 0 is unlimited."""
        uplink = self.hosts[name].uplink
        uplink.queue_seconds, uplink.bytes_per_second, uplink.loss = queue_seconds, mbit * 125_000, loss
        self._set_offload()

    def traffic(self) -> tuple[int, int]:
        """The TCP payload bytes and the IP bytes that all hosts have received."""
        uplinks = [host.uplink for host in self.hosts.values()]
        return sum(uplink.payload_bytes for uplink in uplinks), sum(uplink.ip_bytes for uplink in uplinks)

    def tcp_seconds(self, source: str, target: str, size: int) -> float:
        """How long a new TCP connection takes to download `size` bytes."""
        with self.hosts[source].entered():
            listener = socket.create_server((self.hosts[source].address, 0))
        listener.settimeout(60)

        def send() -> None:
            with listener.accept()[0] as sender:
                sender.settimeout(60)
                for offset in range(0, size, 1 << 16):
                    sender.sendall(bytes(min(1 << 16, size - offset)))

        with listener, ThreadPoolExecutor() as threads, self.hosts[target].entered():
            sending, start, buffer = threads.submit(send), time.monotonic(), bytearray(1 << 20)
            with socket.create_connection(listener.getsockname(), timeout=60) as receiver:
                while receiver.recv_into(buffer):
                    pass
            sending.result()
            return time.monotonic() - start

    def _set_offload(self) -> None:
        uplinks = [host.uplink for host in self.hosts.values()]
        single_packets = any(uplink.loss or 0 < uplink.bytes_per_second < OFFLOAD_MBIT_MIN * 125_000 for uplink in uplinks)
        for host in self.hosts.values():
            fcntl.ioctl(host.device, TUNSETOFFLOAD, 0 if single_packets else TUN_F_CSUM | TUN_F_TSO4)


class Host:
    def __init__(self, resources: ExitStack, address: str, uplink: router.Uplink) -> None:
        self.address, self.uplink, self._resources = address, uplink, resources
        with restoring_namespace():
            check(LIBC.unshare(CLONE_NEWNET))
            self._namespace = resources.enter_context(OWN_NAMESPACE.open("rb"))
            self.device = os.open("/dev/net/tun", os.O_RDWR)
            resources.callback(os.close, self.device)
            fcntl.ioctl(self.device, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
            # Otherwise, one connection's congestion would affect the start of the next.
            Path("/proc/sys/net/ipv4/tcp_no_metrics_save").write_text("1")
            setup = [
                "link set lo up",
                "link set wan txqueuelen 10000 up",
                f"address add {address}/32 dev wan",
                f"route add {SUBNET}.0/24 dev wan congctl cubic",
            ]
            subprocess.run(["ip", "-batch", "-"], input="\n".join(setup), text=True, check=True)

    @contextmanager
    def entered(self) -> Iterator[None]:
        """Sockets and processes that this thread creates in the block belong to the host."""
        with restoring_namespace():
            check(LIBC.setns(self._namespace.fileno(), CLONE_NEWNET))
            yield

    def spawn(self, command: Sequence[str | Path], log: Path, user: str | None = None, **variables: str) -> subprocess.Popen[bytes]:
        """Starts a process without inherited settings. It also ends if the benchmark is killed."""
        wrapper = ["setpriv", "--pdeathsig", "KILL", *(["--reuid", user] if user else [])]
        environment = {"PATH": os.environ["PATH"], "HOME": str(log.parent), **variables}
        with self.entered(), log.open("ab") as output:
            process = subprocess.Popen(
                [*wrapper, *command], stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd=log.parent, env=environment
            )
        self._resources.enter_context(process)
        self._resources.callback(process.kill)
        return process

    def run(self, command: Sequence[str | Path], log: Path, user: str | None = None) -> None:
        if self.spawn(command, log, user).wait(120):
            raise BenchmarkError(f"{command[0]} failed: {log.read_text()[-1000:]}")


@contextmanager
def restoring_namespace() -> Iterator[None]:
    with OWN_NAMESPACE.open("rb") as previous:
        try:
            yield
        finally:
            check(LIBC.setns(previous.fileno(), CLONE_NEWNET))


def check(result: int) -> None:
    if result:
        raise BenchmarkError(f"cannot switch network namespaces: {os.strerror(ctypes.get_errno())}. Run the benchmark as root")
