"""Blocking and asyncio I/O behind one interface. Everything above this module is written once, as coroutines.

The coroutines of `BlockingIo` never suspend, so `finish` runs them without an event loop.
"""

import asyncio
import inspect
import math
import ssl
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any, cast

import httpx

from ._call import Call, Limits, timed_out
from ._connections import Connections
from ._threads import Threads

Probe = Callable[[], Coroutine[Any, Any, None]]

# With a connection limit, writes that wait for another region would block all other calls. httpx also scans a whole pool for each
# request, so `BlockingIo` keeps calls that may wait apart from reads.
POOL = httpx.Limits(max_connections=None, max_keepalive_connections=32)
PROBE_DELAY_SECONDS = 0.1
UPLOAD_CHUNK_BYTES = 1 << 15


class BlockingIo:
    def __init__(self, http: httpx.Client | None, trust: ssl.SSLContext | bool) -> None:
        if isinstance(http, httpx.AsyncClient):
            raise TypeError("http must be an httpx.Client: use atoll.AsyncClient with an httpx.AsyncClient")
        self._owns_http = http is None
        verify = trust if http else httpx.create_ssl_context(verify=trust)
        self._reads, self._waits = (http or httpx.Client(verify=verify, limits=POOL) for _ in range(2))
        self._threads = Threads()

    async def send(self, call: Call, address: str, headers: dict[str, str], timeout: httpx.Timeout, limits: Limits) -> httpx.Response:
        http = self._waits if call.may_wait else self._reads
        request = http.build_request(call.method, address + call.path, params=call.query or None, headers=headers, content=call.body, timeout=timeout)

        def exchange() -> httpx.Response:
            response = http.send(request, stream=call.streams)
            if not response.is_success:
                response.read()
            return response

        return self._threads.interruptible(exchange, limits, discard=httpx.Response.close)

    async def chunks(self, response: httpx.Response, limits: Limits) -> AsyncGenerator[bytes]:
        """Reads and closes a streamed response. httpx closes the response itself at the end, and after an error."""
        chunks = response.iter_bytes()
        while (chunk := self._threads.interruptible(lambda: next(chunks, None), limits, discard=lambda _: response.close())) is not None:
            try:
                yield chunk
            except GeneratorExit:
                response.close()
                raise

    async def sleep(self, seconds: float, limits: Limits) -> None:
        (limits.cancel.wait if limits.cancel else time.sleep)(seconds)

    async def result[T](self, value: T | Awaitable[T], limits: Limits) -> T:
        """The result of an application's callback."""
        if inspect.isawaitable(value):
            raise TypeError("Client cannot await a callback: use AsyncClient")
        return value

    def spawn(self, probe: Probe) -> None:
        # No thread can start at interpreter shutdown or at a process limit. The call itself does not need one.
        with suppress(RuntimeError):
            self._threads.start(lambda: finish(probe()))

    async def close(self) -> None:
        if self._owns_http:
            self._threads.when_idle(self._reads.close)
            self._threads.when_idle(self._waits.close)


class AsyncIo:
    def __init__(self, http: httpx.AsyncClient | None, trust: ssl.SSLContext | bool) -> None:
        if isinstance(http, httpx.Client):
            raise TypeError("http must be an httpx.AsyncClient: use atoll.Client with an httpx.Client")
        self._connections = Connections(http, trust, POOL)
        self._probes: set[asyncio.Task[None]] = set()
        self._is_closed = False

    async def send(self, call: Call, address: str, headers: dict[str, str], timeout: httpx.Timeout, limits: Limits) -> httpx.Response:
        if limits.cancel:
            raise TypeError("AsyncClient does not accept cancel: cancel the task instead")

        async def exchange() -> httpx.Response:
            async with self._connections.borrow(call) as http:
                request = http.build_request(call.method, address + call.path, params=call.query or None, headers=headers, content=call.body, timeout=timeout)
                request.stream = Upload(request.content)
                response = await http.send(request, stream=call.streams)
            if not response.is_success:
                await response.aread()
            return response

        return await self.result(exchange(), limits)

    async def chunks(self, response: httpx.Response, limits: Limits) -> AsyncGenerator[bytes]:
        try:
            async for chunk in response.aiter_bytes():
                yield chunk
        finally:
            await response.aclose()

    async def sleep(self, seconds: float, limits: Limits) -> None:
        await asyncio.sleep(seconds)

    async def result[T](self, value: T | Awaitable[T], limits: Limits) -> T:
        if not inspect.isawaitable(value):
            return value
        timer = asyncio.timeout(None if limits.deadline == math.inf else limits.remaining)
        try:
            async with timer:
                return cast(T, await value)
        except TimeoutError:
            if timer.expired():
                raise timed_out() from None
            raise

    def spawn(self, probe: Probe) -> None:
        # A loop that is shutting down cancels its calls. It then discards timers, but would leave a new task pending.
        asyncio.get_running_loop().call_later(PROBE_DELAY_SECONDS, self._start, probe)

    def _start(self, probe: Probe) -> None:
        if self._is_closed:
            return
        task = asyncio.create_task(probe(), name="atoll-probe")
        self._probes.add(task)
        task.add_done_callback(self._probes.discard)

    async def close(self) -> None:
        self._is_closed = True
        for task in self._probes:
            task.cancel()
        await asyncio.gather(*self._probes, return_exceptions=True)
        await self._connections.close()


class Upload(httpx.ByteStream):
    """With asyncio, httpx applies the write timeout to each chunk as a whole. Small chunks make it measure a lack of progress."""

    async def __aiter__(self) -> AsyncIterator[bytes]:
        for body in self:
            for start in range(0, len(body), UPLOAD_CHUNK_BYTES):
                yield body[start : start + UPLOAD_CHUNK_BYTES]


Io = BlockingIo | AsyncIo


def finish[T](operation: Awaitable[T]) -> T:
    try:
        operation.__await__().send(None)
    except StopIteration as stop:
        return cast(T, stop.value)
    raise RuntimeError("a blocking call tried to suspend")
