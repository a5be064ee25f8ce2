"""The connection pool of `AsyncClient`. The cost of a request does not depend on the number of waiting requests.

httpx scans its whole pool for each request, assigns one idle connection to all simultaneous requests, and stops reusing connections
while many are busy. Each request therefore borrows an httpx client for itself.
"""

import asyncio
import ssl
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from urllib.request import getproxies

import httpx

from ._call import Call

IDLE_MAX = 256
# After this time, httpx replaces an idle connection.
KEEPALIVE_SECONDS = 5


class Connections:
    def __init__(self, http: httpx.AsyncClient | None, trust: ssl.SSLContext | bool, limits: httpx.Limits) -> None:
        """The application's own `http` serves all requests, and is never closed."""
        self._verify = trust if http else httpx.create_ssl_context(verify=trust)
        self._shared = http or httpx.AsyncClient(verify=self._verify, limits=limits)
        self._owned = set() if http else {self._shared}
        self._idle: list[tuple[httpx.AsyncClient, float]] = []
        self._opening = asyncio.Lock()
        # Otherwise each new httpx client would search the environment again.
        self._has_proxies = bool(getproxies())

    @asynccontextmanager
    async def borrow(self, call: Call) -> AsyncGenerator[httpx.AsyncClient]:
        """A stream outlives this context, so streams share one client."""
        has_connection = bool(self._idle) and self._idle[-1][1] > time.monotonic()
        if call.may_wait and self._owned and not has_connection:
            # A burst of writes opens its connections one after another, and the event loop serves reads in between.
            async with self._opening:
                await asyncio.sleep(0)
        if call.streams or not self._owned:
            yield self._shared
            return
        http = self._idle.pop()[0] if self._idle else httpx.AsyncClient(verify=self._verify, cookies=self._shared.cookies.jar, trust_env=self._has_proxies)
        self._owned.add(http)
        try:
            yield http
        finally:
            if len(self._idle) < IDLE_MAX:
                self._idle.append((http, time.monotonic() + KEEPALIVE_SECONDS))
            else:
                self._owned.discard(http)
                await http.aclose()

    async def close(self) -> None:
        owned, self._owned = self._owned, set()
        for http in owned:
            await http.aclose()
