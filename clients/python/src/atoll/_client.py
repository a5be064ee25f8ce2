"""The blocking client."""

import functools
import sys
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

import httpx

from . import _ledger, _reads, _writes
from ._base import BaseClient
from ._io import BlockingIo, finish
from ._regions import Regions

P = ParamSpec("P")
T = TypeVar("T")


def method(operation: Callable[Concatenate[Regions, P], Awaitable[T]]) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(operation)
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return finish(operation(self._regions, *args, **kwargs))

    return call


def iterator(operation: Callable[Concatenate[Regions, P], AsyncGenerator[T, None]]) -> Callable[Concatenate[Any, P], Iterator[T]]:
    @functools.wraps(operation)
    def call(self: "Client", /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        return iterate(operation(self._regions, *args, **kwargs))

    return call


def iterate(source: AsyncGenerator[T, None]) -> Iterator[T]:
    try:
        while True:
            # An event loop in this thread would adopt the generators, and end them silently when the loop stops.
            hooks = sys.get_asyncgen_hooks()
            sys.set_asyncgen_hooks(None, None)
            try:
                item = finish(anext(source))
            except StopAsyncIteration:
                return
            finally:
                sys.set_asyncgen_hooks(*hooks)
            yield item
    finally:
        finish(source.aclose())


class Client(BaseClient[httpx.Client]):
    """A blocking client for one store. Threads can share it."""

    _io = BlockingIo

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        finish(self._close())

    get = method(_reads.get)
    get_many = method(_reads.get_many)
    get_text = method(_reads.get_text)
    items = iterator(_reads.items)
    keys = iterator(_reads.keys)
    find = iterator(_reads.find)
    page = method(_reads.page)
    count = method(_reads.count)
    changes = iterator(_reads.changes)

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
