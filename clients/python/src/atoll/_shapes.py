"""What calls take and give."""

import base64
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Literal, Required, Self, TypedDict

from ._errors import AtollError

# The latest time that servers accept. Nodes before 0.4.0 can report a later expiry, which a Redis client has set.
LATEST_TIME = "9999-12-30T22:00:00.000Z"


class WriteOptions(TypedDict, total=False):
    if_match: str
    """An item's `etag`, or `*` for any value."""
    if_none_match: Literal["*"]
    context: str
    """An item's `context`: only the versions that were read are replaced."""
    expires_after: str
    """Such as `30m`, or `never`."""
    write_concern: str
    """`region`, `regions=N`, `majority` or `all`."""
    idempotency_key: str
    """Default: a new one for each call."""


class Operation(TypedDict, total=False):
    """One change of a batch, as HTTP has it: exactly one of `put`, `patch`, `ops` and `delete`."""

    collection: Required[str]
    key: Required[str]
    put: Any
    patch: dict[str, Any]
    ops: dict[str, Any]
    delete: bool
    ifMatch: str
    ifNoneMatch: Literal["*"]
    context: str
    expiresAfter: str


def time_of(text: str) -> datetime:
    return datetime.fromisoformat(LATEST_TIME if text[:5].isdigit() else min(text, LATEST_TIME))


def value_of(shown: dict[str, Any]) -> Any:
    return base64.b64decode(shown["valueBase64"]) if "valueBase64" in shown else shown.get("value")


@dataclass(frozen=True)
class Sibling:
    """One of several concurrent versions."""

    value: Any
    region: str
    deleted: bool
    field: str | None
    """Of a Document or Map: the field that has several versions."""


@dataclass(frozen=True)
class Item:
    """A key that holds something."""

    key: str
    siblings: list[Sibling]
    """Empty unless the collection keeps concurrent versions, and there are some."""
    etag: str | None
    """`None` in the change feed, and in listings from nodes before 0.4.0."""
    context: str | None
    media_type: str | None
    """Of a value that is bytes."""
    expires_at: datetime | None
    _value: Any = field(repr=False)
    _has_value: bool = field(repr=False)
    deleted: bool = field(default=False, repr=False)
    """Whether a listed Document is soft-deleted."""

    @property
    def value(self) -> Any:
        """JSON as Python has it, or bytes. Raises `Siblings` when there are several to choose from."""
        if not self._has_value:
            raise AtollError("Siblings", f"{self.key!r} has {len(self.siblings)} concurrent values: read `siblings`, or call `resolve`")
        return self._value

    @classmethod
    def of(cls, shown: dict[str, Any], context: str | None, deleted: bool = False) -> Self:
        siblings = shown.get("siblings", [])
        return cls(
            key=shown["key"],
            siblings=[Sibling(value_of(one), one["region"], one.get("deleted", False), one.get("field")) for one in siblings],
            etag=shown.get("etag"),
            context=context,
            media_type=shown.get("mediaType"),
            expires_at=time_of(shown["expiresAt"]) if "expiresAt" in shown else None,
            _value=value_of(shown),
            _has_value="value" in shown or "valueBase64" in shown,
            deleted=deleted,
        )


@dataclass(frozen=True)
class Page:
    """Items from one snapshot. A page can be empty without being the last."""

    items: list[Item]
    next: str | None
    """The `start` of the next page, or `None` on the last page."""
    scanned: int | None = None
    """With a filter: the number of keys that this page examined."""
    index: str | None = None
    """With a filter: the index that was used, if any."""


@dataclass(frozen=True)
class Write:
    """One step of what a change wrote. A write can lose a conflict, so use the change's `item` to maintain a copy."""

    op: str
    """Such as `set`, `remove` or `increment`."""
    path: str
    """A JSON Pointer, which is empty for the whole value."""
    value: Any
    media_type: str | None


@dataclass(frozen=True)
class Change:
    collection: str
    key: str
    deleted: bool
    region: str
    cursor: str
    """Where to go on after this change, in any region."""
    item: Item | None
    """With `values`: what the key holds by now."""
    writes: list[Write] | None = field(default=None, kw_only=True)
    """With `writes`: what the change wrote, unless it only reports the key's state."""

    @classmethod
    def of(cls, line: dict[str, Any]) -> Self:
        item = Item.of(line, None) if line.keys() & {"value", "valueBase64", "siblings"} else None
        writes = [Write(one["op"], one["path"], value_of(one), one.get("mediaType")) for one in line["writes"]] if "writes" in line else None
        return cls(line["collection"], line["key"], line["deleted"], line["region"], line["cursor"], item, writes=writes)


@dataclass(frozen=True)
class FeedEvent(Change):
    """An event of `subscribe`. Only a `change` has a key."""

    event: str
    """`reset`, `change`, `snapshotEnd` or `caughtUp`. For any other event, only store the cursor."""
    time: datetime


@dataclass(frozen=True)
class Receipt:
    session: str
    """Covers the write."""
    value: int | None
    """After an increment at a Counter's home: its new value."""
    key: str | None = field(default=None, compare=False)
    """The key that a batch's `create` generated."""
    etag: str | None = field(default=None, compare=False)
    """The key's new ETag, if the server reports one."""
    seen_by: list[str] | None = field(default=None, compare=False)
    """With a write concern beyond `region`: the regions known to have the write."""
