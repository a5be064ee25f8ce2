"""What the blocking and the asyncio client have in common: construction and sessions."""

import copy
import ssl
from collections.abc import Callable, Sequence
from typing import Any, ClassVar, Self, Unpack

from ._arguments import seconds
from ._credentials import Binding
from ._io import AsyncIo, BlockingIo
from ._regions import Credentials, OnMove, Pool, Regions, Token
from ._servers import Servers


class BaseClient[Http]:
    _io: ClassVar[type[BlockingIo] | type[AsyncIo]]
    _trust: ssl.SSLContext | bool = True

    def __init__(
        self,
        regions: Sequence[str | Sequence[str]],
        *,
        on_move: OnMove = "wait",
        session: str | None = None,
        timeout: float = 30,
        return_after: float = 30,
        http: Http | None = None,
        token: Token | None = None,
        user: str | None = None,
    ) -> None:
        """`regions` are in order of preference; each is an address, or a list of its nodes' addresses.

        A request is retried for `timeout` seconds, and a failed server is probed after `return_after` seconds. After a failover,
        `on_move="wait"` waits until the region has everything that the session has seen; `"continue"` uses the region's current data.
        `token` is a token or a JWT, or a function that returns one; with `user`, it is that user's password.
        """
        servers = Servers(regions, seconds("return_after", return_after))
        io: Callable[[Any, ssl.SSLContext | bool], BlockingIo | AsyncIo] = self._io
        self._regions = Regions(Pool(servers, io(http, self._trust), on_move, timeout), session, token, user)
        self._owns_pool = True

    @classmethod
    def bound(cls, name: str | None = None, **options: Any) -> Self:
        """Uses the service binding in `$SERVICE_BINDING_ROOT`. If there are several, `name` is the binding's name or user."""
        binding = Binding.find(name)
        # The CA is not a constructor argument, so that subclasses need not pass it on.
        client = cls.__new__(cls)
        if options.get("http") is None:
            client._trust = binding.trust()
        cls.__init__(client, binding.regions(), token=binding.token, **options)
        return client

    @property
    def session(self) -> str | None:
        """Covers everything that this client has read and written. Another client can start from this token."""
        return self._regions.session

    def with_session(self, session: str | None = None, **credentials: Unpack[Credentials]) -> Self:
        """Returns a client with its own session that shares this client's connections. The result does not need to be closed."""
        client = copy.copy(self)
        client._regions, client._owns_pool = self._regions.with_session(session, credentials), False
        return client

    async def _close(self) -> None:
        if self._owns_pool:
            await self._regions.pool.io.close()
