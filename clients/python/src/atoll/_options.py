"""The keyword arguments of each method. These types also decide which names a method accepts at run time."""

import threading
from collections.abc import Mapping
from datetime import datetime
from typing import Any, Literal, Required, TypedDict

Scalar = str | int | float | bool | None
Selector = Mapping[str, Any]
Names = list[str] | tuple[str, ...]


class CallOptions(TypedDict, total=False):
    timeout: float | None
    """Seconds for the whole call, including retries. For an iterator: for each page or connection."""
    cancel: threading.Event | None
    """Ends a call of `Client` when set. With `AsyncClient`, cancel the task instead."""
    traceparent: str | None


class ReadOptions(CallOptions, total=False):
    consistency: Literal["leader", "session", "any", "home"] | None


class GetOptions(ReadOptions, total=False):
    deleted: bool | None
    """Also read a soft-deleted Document."""
    siblings: bool | None
    """Return all concurrent versions, regardless of the conflict policy."""


class TextOptions(ReadOptions, total=False):
    text: str | None
    map: str | None
    array: str | None
    xml: str | None
    at: str | datetime | None
    versions: bool | None


class FindOptions(ReadOptions, total=False):
    from_: Scalar
    to: Scalar
    """`from_` and `to` are inclusive bounds on an indexed field."""
    start: str | None
    """The first key, or the `next` of a page."""
    reverse: bool | None
    filter: Selector | None
    """Only Documents that match, as in `{"price": {"$lt": 50}}`."""


class ListOptions(FindOptions, total=False):
    prefix: str | None
    end: str | None
    """The key to stop before."""
    deleted: bool | None
    field: str | None
    """The secondary index to query, such as `/email`."""
    equals: Scalar
    """`None` matches JSON null."""


class BulkOptions(CallOptions, total=False):
    write_concern: str | None


class UpdateOptions(BulkOptions, ReadOptions, total=False):
    expires_after: str | None


class WriteCallOptions(BulkOptions, total=False):
    """`WriteOptions` and `CallOptions` together."""

    if_match: str
    if_none_match: Literal["*"] | None
    context: str
    expires_after: str | None
    idempotency_key: str | None


class KeyWriteOptions(WriteCallOptions, total=False):
    if_: Selector
    """Write only if the Document exists and matches."""


BatchCondition = TypedDict("BatchCondition", {"if": Selector}, total=False)


class BatchOperation(BatchCondition, total=False):
    """Exactly one of `put`, `putBase64`, `create`, `patch`, `ops`, `delete`, `check` and `touch`."""

    collection: Required[str]
    key: str
    """One `create` in a batch can omit the key."""
    put: Any
    putBase64: str
    mediaType: str | None
    create: Any
    patch: dict[str, Any]
    ops: dict[str, Any]
    delete: bool
    check: bool
    touch: bool
    ifMatch: str
    ifNoneMatch: Literal["*"] | None
    context: str | None
    expiresAfter: str | None
    expiresAt: str | datetime | None
