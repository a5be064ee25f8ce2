"""The blocking client."""

import functools
import inspect
import sys
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator
from typing import Any, Concatenate, Self, Unpack

import httpx

from . import _feed, _inspection, _ledger, _reads, _writes
from ._arguments import check_names
from ._base import BaseClient
from ._io import BlockingIo, finish
from ._options import ReadOptions, UpdateOptions, WriteCallOptions
from ._regions import Regions
from ._shapes import Item, Sibling

# A call must match both members, and an override only one. A new option therefore does not invalidate existing subclasses.
type Method[**P, T] = Callable[Concatenate[Any, P], T] | Callable[..., T]


def method[**P, T](operation: Callable[Concatenate[Regions, P], Awaitable[T]]) -> Method[P, T]:
    return blocking(operation, finish)


def iterator[**P, T](operation: Callable[Concatenate[Regions, P], AsyncGenerator[T]]) -> Method[P, Iterator[T]]:
    return blocking(operation, iterate)


def blocking(operation: Callable[..., Any], run: Callable[[Any], Any]) -> Callable[..., Any]:
    @functools.wraps(operation)
    def call(self: Client, /, *args: Any, **kwargs: Any) -> Any:
        return run(operation(self._regions, *args, **kwargs))

    # `Mock(spec=Client)` follows `__wrapped__`, and would make the method asynchronous.
    del call.__wrapped__
    vars(call)["__signature__"] = inspect.signature(operation)
    return call


def iterate[T](source: AsyncGenerator[T]) -> Iterator[T]:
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


def overridable[**P, T](function: Callable[Concatenate[Any, P], T]) -> Method[P, T]:
    return function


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

    @overridable
    def resolve(self, collection: str, key: str, choose: Callable[[list[Sibling]], Any], **options: Unpack[UpdateOptions]) -> Item | None:
        """Replaces a Register's siblings, if there are any, with `choose(siblings)`, and reads the key again."""
        if all(getattr(getattr(self, name), "__func__", None) is original for name, original in ORIGINALS.items()):
            return finish(_writes.resolve(self._regions, collection, key, choose, **options))
        # An override can rename keys or encrypt values, so it must not be bypassed. `put` accepts only a relative expiry.
        check_names(options, UpdateOptions)
        reading, writing = _writes.only(options, ReadOptions), _writes.only(options, WriteCallOptions)
        item = self.get(collection, key, **reading)
        if item is None or not item.siblings:
            return item
        value = choose(_writes.whole_siblings(item))
        if writing.get("expires_after") is None:
            writing["expires_after"] = f"{max(int(1000 * (item.expires_at.timestamp() - time.time())), 1)}ms" if item.expires_at else "never"
        self.put(collection, key, value, context=item.context or "", **writing)
        return self.get(collection, key, **reading)


ORIGINALS = {"get": Client.get, "put": Client.put}
