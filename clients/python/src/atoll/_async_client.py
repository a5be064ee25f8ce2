"""The asyncio client."""

import functools
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Concatenate, Self

import httpx

from . import _feed, _inspection, _ledger, _reads, _writes
from ._base import BaseClient
from ._io import AsyncIo
from ._regions import Regions


def method[**P, T](operation: Callable[Concatenate[Regions, P], Awaitable[T]]) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    @functools.wraps(operation)
    async def call(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await operation(self._regions, *args, **kwargs)

    return call


def iterator[**P, T](operation: Callable[Concatenate[Regions, P], T]) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(operation)
    def call(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return operation(self._regions, *args, **kwargs)

    return call


class AsyncClient(BaseClient[httpx.AsyncClient]):
    """`Client` for one asyncio event loop. Callbacks can be coroutine functions. A cancelled write may have been applied."""

    _io = AsyncIo

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        await self._close()

    get = method(_reads.get)
    get_many = method(_reads.get_many)
    get_text = method(_reads.get_text)
    items = iterator(_reads.items)
    keys = iterator(_reads.keys)
    find = iterator(_reads.find)
    page = method(_reads.page)
    count = method(_reads.count)
    changes = iterator(_feed.changes)
    subscribe = iterator(_feed.subscribe)

    put = method(_writes.put)
    patch = method(_writes.patch)
    operate = method(_writes.operate)
    create = method(_writes.create)
    delete = method(_writes.delete)
    delete_prefix = method(_writes.delete_prefix)
    batch = method(_writes.batch)
    update = method(_writes.update)
    resolve = method(_writes.resolve)

    conflicts = iterator(_ledger.conflicts)
    conflict = method(_ledger.conflict)
    question = method(_ledger.question)
    settle = method(_ledger.settle)
    advice = method(_ledger.advice)

    search_conflicts = method(_inspection.search_conflicts)
    inspect_conflict = method(_inspection.inspect_conflict)
    preview_resolutions = method(_inspection.preview_resolutions)
    inspect_collections = method(_inspection.inspect_collections)
    inspect_keys = method(_inspection.inspect_keys)
    inspect_copies = method(_inspection.inspect_copies)
    list_elements = method(_inspection.list_elements)
    change_element = method(_inspection.change_element)
