"""Requests of each protocol. Sending one returns whether it was served, or rejected with a retryable error."""

import contextlib
import http.client
import json
import re
import socket
import threading
import time
from collections.abc import Callable, Container, Iterator
from typing import BinaryIO

from nodes import Node

Request = Callable[[Node], bool]
TIMEOUT_SECONDS = 900
BYTES = "application/octet-stream"
# The sockets of the HTTP requests in progress, oldest first. Larger uploads are left out, because the node limits their wait.
WAITING: list[socket.socket] = []
RETRIES_MAX = 75
# A WebSocket opcode, and a close code.
CLOSE, OVERLOADED = 8, 1013
# The first bytes of a Yjs difference, and a request for the whole text.
DIFFERENCE, WHOLE_TEXT = b"\x00\x01", b"\x00\x00\x01\x00"
RETRYING = threading.Event()
LAST_RESPONSE = threading.local()


def hang_up() -> None:
    """Cancels the HTTP requests in progress, except for the oldest. A Redis command cannot be cancelled."""
    for stream in WAITING[1:]:
        with contextlib.suppress(OSError):
            stream.shutdown(socket.SHUT_RDWR)


def compact(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def web(method: str, path: str, body: object = None, media: str = "application/json", also: Container[int] = (), is_filler: bool = False) -> Request:
    """`also` has the statuses of 400 and above that count as served. `hang_up` ignores a filler, and so keeps a request that can count."""
    data = body if body is None or isinstance(body, bytes) else compact(body)

    def send(node: Node) -> bool:
        connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=TIMEOUT_SECONDS)
        try:
            with contextlib.closing(connection), contextlib.ExitStack() as waiting:
                connection.connect()
                if len(data or b"") < 2 << 20 and not is_filler:
                    WAITING.append(connection.sock)
                    waiting.callback(WAITING.remove, connection.sock)
                # A node can respond and disconnect during a large upload.
                with contextlib.suppress(ConnectionError):
                    connection.request(method, path, data, {"content-type": media})
                response = connection.getresponse()
                start = response.read(300)
                while response.read(1 << 16):
                    pass
        except (ConnectionError, http.client.IncompleteRead):
            return False
        if response.length:
            return False
        if response.status < 400 or response.status in also:
            return True
        return rejected(response.status, f"{method} {path[:80]}: ".encode() + start)

    return send


def fetch(node: Node, path: str) -> tuple[int, http.client.HTTPMessage, bytes]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.headers, response.read()


def rejected(status: int, details: bytes) -> bool:
    """Records a retryable HTTP error, and fails the workload on any other."""
    assert status in (429, 503), f"{status} {details[:400]!r}"
    LAST_RESPONSE.is_retryable = True
    return False


def attempt(request: Request, node: Node) -> tuple[bool, bool]:
    """Returns whether the request was served, and otherwise whether it got a retryable error."""
    LAST_RESPONSE.is_retryable = False
    is_served = request(node)
    return is_served, not is_served and LAST_RESPONSE.is_retryable


def retry(request: Request, node: Node) -> int | None:
    """Repeats a request once per second while its error is retryable. Returns the number of attempts, or `None` if none was served.

    A node treats memory that earlier requests have left as temporary for a minute.
    """
    RETRYING.set()
    try:
        for attempts in range(1, RETRIES_MAX + 1):
            time.sleep(1)
            is_served, is_retryable = attempt(request, node)
            if is_served:
                return attempts
            if not is_retryable:
                break
        return None
    finally:
        RETRYING.clear()


def finished_job(method: str, path: str, body: object) -> Request:
    """Repeats the request until its job has ended."""
    def send(node: Node) -> bool:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=TIMEOUT_SECONDS)) as connection:
            for _ in range(TIMEOUT_SECONDS):
                connection.request(method, path, compact(body), {"content-type": "application/json"})
                response = connection.getresponse()
                if response.status >= 400:
                    return rejected(response.status, response.read())
                job = json.load(response)
                if job.get("state") != "Running":
                    break
                time.sleep(1)
        assert job.get("state") == "Complete", job
        return True

    return send


def redis(*commands: list[object], also: bytes | None = None, final: bytes | None = None) -> Request:
    """Any error fails the workload, unless it is retryable or contains `also`. One that contains `final` counts as served."""
    def encode(command: list[object]) -> bytes:
        words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
        return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)

    # Parsing the replies would cost more than serving them. A final PING marks their end, and no value starts with a minus sign.
    data = b"".join(map(encode, commands)) + encode(["PING"])

    def send(node: Node) -> bool:
        with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", node.redis_port), TIMEOUT_SECONDS) as stream:
            stream.sendall(data)
            recent = b"\n"
            while received := stream.recv(1 << 18):
                recent = recent[-1000:] + received
                if b"-" in recent and (error := re.search(rb"\n-(.*)\r", recent)):
                    if final and final in error[1]:
                        return True
                    assert error[1].startswith((b"TRYAGAIN", b"BUSY", b"LOADING")) or (also and also in error[1]), f"{commands[0][0]}: {error[1]!r}"
                    LAST_RESPONSE.is_retryable = not (also and also in error[1])
                    return False
                if recent.endswith(b"+PONG\r\n"):
                    return True
        return False

    return send


def websocket(path: str, *messages: bytes, reply_bytes: int = 0, also: Container[int] = ()) -> Request:
    """Sends Yjs messages, the last of which requests a difference of at least `reply_bytes`. The close codes in `also` count as served.

    A node writes an update after it has answered later messages, so the request is repeated while the difference is too short.
    """
    def frame(message: bytes) -> bytes:
        length = bytes([0x80 | len(message)]) if len(message) < 126 else b"\xff" + len(message).to_bytes(8, "big")
        return b"\x82" + length + bytes(4) + message

    def send(node: Node) -> bool:
        with contextlib.suppress(ConnectionError), contextlib.ExitStack() as held:
            stream = held.enter_context(socket.create_connection(("127.0.0.1", node.port), TIMEOUT_SECONDS))
            replies = held.enter_context(stream.makefile("rb"))
            stream.sendall(f"GET {path} HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: upgrade\r\nupgrade: websocket\r\n"
                           f"sec-websocket-version: 13\r\nsec-websocket-key: {'A' * 22}==\r\n\r\n".encode())
            if not (head := list(iter(lambda: replies.readline().strip(), b""))):
                return False
            if (status := int(head[0].split()[1])) != 101:
                return rejected(status, path.encode())
            # A node can close the connection during a large upload.
            with contextlib.suppress(ConnectionError):
                for message in messages:
                    stream.sendall(frame(message))
            attempts = 1
            for opcode, payload in read_messages(replies):
                if opcode == CLOSE:
                    code = int.from_bytes(payload[:2], "big")
                    assert code == OVERLOADED or code in also, f"{path}: {code} {payload[2:]!r}"
                    LAST_RESPONSE.is_retryable = code == OVERLOADED
                    return code in also
                if payload.startswith(DIFFERENCE):
                    if len(payload) >= reply_bytes or attempts == RETRIES_MAX:
                        return len(payload) >= reply_bytes
                    attempts += 1
                    time.sleep(0.2)
                    with contextlib.suppress(ConnectionError):
                        stream.sendall(frame(messages[-1]))
        return False

    return send


def read_messages(stream: BinaryIO) -> Iterator[tuple[int, bytes]]:
    """The payload of each complete WebSocket message, with the opcode of its last frame."""
    fragments: list[bytes] = []
    while len(head := stream.read(2)) == 2:
        length = head[1] if head[1] < 126 else int.from_bytes(stream.read(2 if head[1] == 126 else 8), "big")
        if len(payload := stream.read(length)) < length:
            return
        if (opcode := head[0] & 15) >= CLOSE:
            yield opcode, payload
            continue
        fragments.append(payload)
        if head[0] & 0x80:
            yield opcode, b"".join(fragments)
            fragments = []
