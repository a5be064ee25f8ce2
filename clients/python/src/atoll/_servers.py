"""The choice of a server, from the failures seen so far. No I/O: times are arguments, in monotonic seconds."""

import math
import threading
from collections.abc import Sequence
from dataclasses import dataclass

NEVER = -math.inf


@dataclass(eq=False)
class Server:
    address: str
    region: int
    failed_at: float = NEVER
    left_at: float = NEVER
    """When the server last failed, or forwarded a write to its leader."""
    probed_until: float = NEVER


Skipped = dict[Server, float]
"""Servers that failed for only one session or call, and when."""


class Servers:
    """Shared by all sessions of a client. A failed server is a last resort until a probe or request succeeds there."""

    def __init__(self, regions: Sequence[str | Sequence[str]], return_after: float) -> None:
        self._servers = [
            Server(address.rstrip("/"), region)
            for region, nodes in enumerate([regions] if isinstance(regions, str) else regions)
            for address in ([nodes] if isinstance(nodes, str) else nodes)
        ]
        if not self._servers or not all(server.address.startswith(("http://", "https://")) for server in self._servers):
            raise ValueError("invalid regions: pass at least one URL, and start each URL with http:// or https://")
        self._return_after = return_after
        self._lock = threading.Lock()

    def choose(self, skipped: Skipped, region: int | None = None) -> Server:
        """A healthy server of the first possible region, or else the server whose failure is oldest."""
        possible = (server for server in self._servers if region in (None, server.region))
        return min(possible, key=lambda server: (failed_at(server, skipped), server.region, server.left_at))

    def due_for_probe(self, skipped: Skipped, now: float) -> list[Server]:
        return [server for server in self._servers if NEVER < failed_at(server, skipped) <= now - self._return_after]

    def reserve_probe(self, server: Server, now: float, seconds: float) -> bool:
        """Allows one probe at a time. The reservation expires, because a probe does not survive a fork."""
        with self._lock:
            if is_free := server.probed_until <= now:
                server.probed_until = now + seconds
            return is_free


def failed_at(server: Server, skipped: Skipped) -> float:
    return max(server.failed_at, skipped.get(server, NEVER))
