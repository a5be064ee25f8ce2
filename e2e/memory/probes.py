"""Measures the latency of a small request in a separate process, where the clients' threads cannot hold the interpreter lock."""

import multiprocessing
import os
import time
from multiprocessing.connection import Connection

from nodes import Node
from protocols import TIMEOUT_SECONDS, Request


class Probe:
    """Forks, so it must be created before any thread."""

    def __init__(self, request: Request, node: Node, pause_seconds: float) -> None:
        self.request, self.node, self.pause_seconds = request, node, pause_seconds
        self.pipe, theirs = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(target=self.serve, args=[theirs])
        self.process.start()
        theirs.close()

    def start(self) -> None:
        self.pipe.send(None)

    def finish(self) -> int | str:
        """The worst latency in milliseconds since the start, or an error."""
        self.pipe.send(None)
        result: int | str = self.pipe.recv()
        return result

    def serve(self, pipe: Connection) -> None:
        self.pipe.close()
        os.setsid()
        while pipe.recv() is None:
            result: int | str
            try:
                result = self.latency_ms()
                while not pipe.poll(self.pause_seconds):
                    result = max(result, self.latency_ms())
            except (AssertionError, OSError) as error:
                result = repr(error)
            pipe.recv()
            pipe.send(result)

    def latency_ms(self) -> int:
        """Includes the retries after a rejection."""
        began = time.monotonic()
        while not self.request(self.node):
            assert time.monotonic() < began + TIMEOUT_SECONDS, f"{self.node.name} makes no progress"
            time.sleep(self.pause_seconds)
        return round((time.monotonic() - began) * 1000)
