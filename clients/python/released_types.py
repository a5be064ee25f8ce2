"""A subclass with the signatures of 0.3.0. scripts/lint.py checks its types; it is not run or packaged."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any, Unpack

from atoll import Client, Item, Operation, Receipt, Sibling, WriteOptions


class Subclass(Client):
    def get(self, collection: str, key: str) -> Item | None:
        return super().get(collection, key)

    def put(self, collection: str, key: str, value: Any, *, media_type: str | None = None, **options: Unpack[WriteOptions]) -> Receipt:
        return super().put(collection, key, value, media_type=media_type, **options)

    def batch(self, operations: Sequence[Operation], **options: Unpack[WriteOptions]) -> Receipt:
        return super().batch(operations, **options)

    def resolve(self, collection: str, key: str, choose: Callable[[list[Sibling]], Any]) -> Item | None:
        return super().resolve(collection, key, choose)

    def items(self, collection: str, *, prefix: str = "", page: int = 1000) -> Iterator[Item]:
        return super().items(collection, prefix=prefix, page=page)


def calls_are_still_checked(client: Client) -> None:
    client.put("c", "k", 1, if_mach="*")  # type: ignore[call-arg]
