"""A TCP proxy before a node: it can hold all traffic back, and keeps what was said over a link."""

import socket
import threading
from collections import defaultdict
from contextlib import suppress

from nodes import HOST

# HTTP/2, RFC 9113
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
FRAME_HEADER_BYTES = 9
DATA = 0


class Tap:
    def __init__(self, port: int, passing: threading.Event) -> None:
        self._port, self._passing = port, passing
        self._listener = socket.create_server((HOST, 0))
        self._connections: list[tuple[bytearray, bytearray]] = []
        self.url = f"http://{HOST}:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def link(self) -> tuple[bytes, bytes]:
        """The bodies of the longest request and of its answer: upstream and downstream of the link."""
        exchanges = [
            (request, bodies(bytes(down))[stream])
            for up, down in self._connections
            if up.startswith(PREFACE)
            for stream, request in bodies(bytes(up).removeprefix(PREFACE)).items()
        ]
        return max(exchanges, key=lambda exchange: len(exchange[0]))

    def streams(self) -> list[bytes]:
        """Everything that has passed, for each connection and direction."""
        return [bytes(stream) for connection in self._connections for stream in connection]

    def _accept(self) -> None:
        while True:
            client, _ = self._listener.accept()
            try:
                node = socket.create_connection((HOST, self._port))
            except OSError:
                client.close()
                continue
            up, down = bytearray(), bytearray()
            self._connections.append((up, down))
            for way in (client, node, up), (node, client, down):
                threading.Thread(target=self._copy, args=way, daemon=True).start()

    def _copy(self, source: socket.socket, target: socket.socket, kept: bytearray) -> None:
        with suppress(OSError):
            while data := source.recv(1 << 16):
                self._passing.wait()
                kept.extend(data)
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)


def bodies(frames: bytes) -> dict[int, bytes]:
    """The payload of DATA frames, by stream. Nodes do not pad them."""
    streams: dict[int, bytes] = defaultdict(bytes)
    while len(frames) >= FRAME_HEADER_BYTES:
        end = FRAME_HEADER_BYTES + int.from_bytes(frames[:3], "big")
        if frames[3] == DATA:
            streams[int.from_bytes(frames[5:9], "big")] += frames[FRAME_HEADER_BYTES:end]
        frames = frames[end:]
    return streams
