"""The connection pool of `AsyncClient`. The cost of a request does not depend on the number of waiting requests.

httpx scans its whole pool for each request, assigns one idle connection to all simultaneous requests, and stops reusing connections
while many are busy. Each request therefore borrows an httpx client for itself.
"""

import ssl
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

import httpx

IDLE_MAX = 256


class Connections:
    def __init__(self, http: httpx.AsyncClient | None, trust: ssl.SSLContext | bool, limits: httpx.Limits) -> None:
        """The application's own `http` serves all requests, and is never closed."""
        self._verify = trust if http else httpx.create_ssl_context(verify=trust)
        self._shared = http or httpx.AsyncClient(verify=self._verify, limits=limits)
        self._owned = set() if http else {self._shared}
        self._idle: list[httpx.AsyncClient] = []

    @asynccontextmanager
    async def borrow(self, *, streams: bool) -> AsyncGenerator[httpx.AsyncClient, None]:
        """A stream outlives this context, so streams share one client."""
        if streams or not self._owned:
            yield self._shared
            return
        http = self._idle.pop() if self._idle else httpx.AsyncClient(verify=self._verify, cookies=self._shared.cookies.jar)
        self._owned.add(http)
        try:
            yield http
        finally:
            if len(self._idle) < IDLE_MAX:
                self._idle.append(http)
            else:
                self._owned.discard(http)
                await http.aclose()

    async def close(self) -> None:
        owned, self._owned = self._owned, set()
        for http in owned:
            await http.aclose()
