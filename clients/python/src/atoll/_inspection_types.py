"""The bodies of the inspection API. `restricted` means that the caller's permissions could hide results."""

from typing import Any, NotRequired, TypedDict

from ._ledger import Conflict, Place, Question


class ConflictSearch(TypedDict):
    """One page of a search of the ledger."""

    conflicts: list[Conflict]
    restricted: bool
    next: NotRequired[str]


class InspectionFailure(TypedDict):
    """Why a part of a response is unavailable."""

    reason: str
    detail: str


class InspectedValue(TypedDict):
    """A value or its absence."""

    deleted: bool
    value: NotRequired[Any]
    valueBase64: NotRequired[str]
    mediaType: NotRequired[str]


class ConflictAction(TypedDict):
    """One way to resolve a conflict, which is available unless it has a rejection."""

    action: str
    take: NotRequired[str]
    rejection: NotRequired[InspectionFailure]


class ConflictResolution(TypedDict):
    """How a conflict was resolved."""

    by: str
    time: str
    region: NotRequired[str]
    user: NotRequired[str]
    result: NotRequired[InspectedValue]


class ConflictDetail(TypedDict):
    """A conflict with its resolution and the possible actions."""

    question: Question
    actions: list[ConflictAction]
    replaceTag: NotRequired[str]
    current: NotRequired[InspectedValue]
    resolution: NotRequired[ConflictResolution]


class PlannedResolution(TypedDict):
    """The effect of a resolution on one key or field, as excerpts."""

    place: Place
    current: str
    result: str


class ResolutionPreview(TypedDict):
    """What a resolution would do to one page of conflicts."""

    items: list[PlannedResolution]
    skipped: list[dict[str, str]]
    superseded: int
    restricted: bool
    next: NotRequired[str]


class CollectionSummary(TypedDict):
    """The settings and estimated size of a collection."""

    name: str
    type: str
    writes: str
    homes: list[str]
    indexes: list[str]
    referencedBy: list[str]
    counting: bool
    policy: NotRequired[str]
    keys: NotRequired[int]
    bytes: NotRequired[int]
    countedSecondsAgo: NotRequired[int]
    openConflicts: NotRequired[int]
    failure: NotRequired[InspectionFailure]


class CollectionTable(TypedDict):
    """The collections that the caller can see."""

    collections: list[CollectionSummary]
    restricted: bool


class RedisKey(TypedDict):
    """A Redis key without its elements."""

    type: str
    length: int
    tag: str
    expiresAt: NotRequired[str]


class KeySummary(TypedDict):
    """What a listing does not show of a key."""

    key: str
    conflict: NotRequired[str]
    redis: NotRequired[RedisKey]


class RedisElement(TypedDict):
    """A field, member or entry of a Redis key."""

    truncated: bool
    name: NotRequired[str]
    value: NotRequired[str]


class ElementPage(TypedDict):
    """One page of a Redis key."""

    redis: RedisKey
    elements: list[RedisElement]
    next: NotRequired[str]


class ElementChange(TypedDict):
    """A new value for one element, or its removal. The type and tag come from a RedisKey."""

    collection: str
    key: str
    type: str
    tag: str
    name: NotRequired[str]
    value: NotRequired[str]
    delete: NotRequired[bool]


class CopiedItem(TypedDict):
    """A key's state in one region."""

    found: bool
    value: NotRequired[Any]
    valueBase64: NotRequired[str]
    mediaType: NotRequired[str]
    siblings: NotRequired[list[dict[str, Any]]]
    etag: NotRequired[str]
    expiresAt: NotRequired[str]


class KeyCopy(TypedDict):
    """One region's response about a key."""

    region: str
    item: NotRequired[CopiedItem]
    summary: NotRequired[KeySummary]
    failure: NotRequired[InspectionFailure]
