"""The inspection API. Each call makes one request, and results are dictionaries with the members of the HTTP API."""

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, Literal, Unpack, cast

from ._arguments import check_names, encoded, key_refs, query_of, segment, text
from ._call import Call
from ._inspection_types import CollectionTable, ConflictDetail, ConflictSearch, ElementChange, ElementPage, KeyCopy, KeySummary, ResolutionPreview
from ._options import BulkOptions, CallOptions, Names, ReadOptions
from ._regions import Regions
from ._shapes import Receipt
from ._writes import receipt_of


class SearchOptions(ReadOptions, total=False):
    kind: str | None
    state: Literal["open", "resolved"] | None
    key: str | None
    search: str | None
    """Part of a key or field, or a whole ID."""
    detected_from: str | datetime | None
    detected_to: str | datetime | None
    """Exclusive."""
    order: Literal["newest", "oldest"] | None
    since: str | None
    """The `next` of the previous page."""
    limit: int | None


class PreviewOptions(SearchOptions, total=False):
    take: str | None
    delete: bool | None
    field: str | None
    ids: Names | None
    """Exactly these conflicts, instead of a search."""


async def search_conflicts(regions: Regions, /, *, collection: str | None = None, values: bool = False, **options: Unpack[SearchOptions]) -> ConflictSearch:
    """Returns one page of the ledger, newest first. A page can be empty without being the last."""
    check_names(options, SearchOptions)
    return cast(ConflictSearch, await fetch(regions, "conflicts", options, collection=collection, values=values))


async def inspect_conflict(regions: Regions, /, id: str, **options: Unpack[CallOptions]) -> ConflictDetail:
    """Returns a conflict with its resolution and the caller's possible actions, or raises `NotFound`."""
    check_names(options, CallOptions)
    return cast(ConflictDetail, await fetch(regions, f"conflicts/{segment('id', id)}", options))


async def preview_resolutions(regions: Regions, /, collection: str, **options: Unpack[PreviewOptions]) -> ResolutionPreview:
    """Shows what `take` or `delete` would do to one page of conflicts. To apply the preview, pass its places to `settle`."""
    check_names(options, PreviewOptions)
    return cast(ResolutionPreview, await fetch(regions, "resolutions", options, collection=text("collection", collection)))


async def inspect_collections(regions: Regions, /, *, collection: str | None = None, **options: Unpack[ReadOptions]) -> CollectionTable:
    """Lists collections with their settings and sizes. While a row has `counting`, repeat the call to continue the count."""
    check_names(options, ReadOptions)
    return cast(CollectionTable, await fetch(regions, "collections", options, collection=collection))


async def inspect_keys(regions: Regions, /, keys: Iterable[tuple[str, str]], **options: Unpack[ReadOptions]) -> list[KeySummary]:
    """Describes `(collection, key)` pairs of Redis keys or CouchDB documents, in the same order."""
    check_names(options, ReadOptions)
    return list((await regions.send(Call("POST", "/v1/inspect/keys", options, body=key_refs(keys)))).json()["items"])


async def inspect_copies(regions: Regions, /, collection: str, key: str, **options: Unpack[CallOptions]) -> list[KeyCopy]:
    """Reads a key in every region."""
    check_names(options, CallOptions)
    return list((await fetch(regions, "copies", options, collection=collection, key=key))["regions"])


async def list_elements(
    regions: Regions, /, collection: str, key: str, *, start: str | None = None, limit: int | None = None, **options: Unpack[ReadOptions]
) -> ElementPage:
    """Returns one page of a Redis key. To continue, pass `next` as `start`."""
    check_names(options, ReadOptions)
    return cast(ElementPage, await fetch(regions, "elements", options, collection=collection, key=key, start=start, limit=limit))


async def change_element(regions: Regions, /, change: ElementChange, **options: Unpack[BulkOptions]) -> Receipt:
    """Sets or removes one element, if the Redis key still has the tag. A lost response raises `OutcomeUnknown`."""
    check_names(options, BulkOptions)
    return receipt_of(await regions.send(Call("POST", "/v1/inspect/elements", options, body=encoded(change), writes=True, repeat="never")))


async def fetch(regions: Regions, route: str, options: Mapping[str, Any], **arguments: object) -> Any:
    query = {name.removeprefix("detected_"): value for name, value in query_of({**options, **arguments}).items()}
    return (await regions.send(Call("GET", f"/v1/inspect/{route}", options, query))).json()
