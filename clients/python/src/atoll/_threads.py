"""The background threads of the blocking client.

A socket is never closed while one of these threads reads it: TLS would continue on the file descriptor, which may have been reused.
"""

import contextvars
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import Any

from ._call import Limits

CANCEL_POLL_SECONDS = 0.02


class Threads:
    def __init__(self) -> None:
        self._running: set[Future[Any]] = set()

    def start[T](self, work: Callable[[], T]) -> Future[T]:
        future: Future[T] = Future()

        def run() -> None:
            try:
                future.set_result(work())
            except BaseException as error:
                future.set_exception(error)

        threading.Thread(target=contextvars.copy_context().run, args=[run], name="atoll", daemon=True).start()
        self._running.add(future)
        future.add_done_callback(self._running.discard)
        return future

    def interruptible[T](self, work: Callable[[], T], limits: Limits, discard: Callable[[T], None]) -> T:
        """A blocking socket call cannot be interrupted, so with limits it runs in a thread. `discard` gets a result that comes too late."""
        if limits == Limits():
            return work()
        future = self.start(work)
        try:
            while not wait([future], min(limits.remaining, CANCEL_POLL_SECONDS if limits.cancel else threading.TIMEOUT_MAX)).done:
                limits.check()
        except BaseException:
            future.add_done_callback(lambda late: None if late.exception() else discard(late.result()))
            raise
        return future.result()

    def when_idle(self, action: Callable[[], None]) -> None:
        if running := [future for future in self._running.copy() if not future.done()]:
            running[0].add_done_callback(lambda _: self.when_idle(action))
        else:
            action()
