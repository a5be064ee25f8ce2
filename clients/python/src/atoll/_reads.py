"""Reads of keys and listings."""

import base64
from collections.abc import AsyncGenerator, Iterable, Mapping
from contextlib import aclosing
from dataclasses import replace
from typing import Any, Unpack

import httpx

from ._arguments import JSON, check_names, key_path, key_refs, keys_path, limit_of, query_of
from ._call import Call, Limits
from ._errors import AtollError
from ._options import FindOptions, GetOptions, ListOptions, Names, ReadOptions, TextOptions
from ._regions import Regions
from ._responses import optional, pages
from ._shapes import Item, Page

PAGE_SIZE = 1000


async def get(regions: Regions, /, collection: str, key: str, **options: Unpack[GetOptions]) -> Item | None:
    """Returns `None` if the key does not exist."""
    check_names(options, GetOptions)
    if not (query := query_of(options)):
        return (await read(regions, [(collection, key)], options))[0]
    response = await optional(regions, Call("GET", key_path(collection, key), options, query))
    return item_of(key, response, "siblings" in query) if response else None


async def get_many(regions: Regions, /, keys: Iterable[tuple[str, str]], **options: Unpack[ReadOptions]) -> list[Item | None]:
    """Reads `(collection, key)` pairs from one snapshot, and returns the items in the same order."""
    check_names(options, ReadOptions)
    return await read(regions, keys, options)


async def get_text(regions: Regions, /, collection: str, key: str, **options: Unpack[TextOptions]) -> Any:
    """Reads a Text: a string for `text` or `xml`, JSON for `map`, `array` or `versions`, and otherwise the Yjs update."""
    check_names(options, TextOptions)
    query = query_of(options)
    if not (response := await optional(regions, Call("GET", key_path(collection, key), options, query))):
        return None
    return response.text if query.keys() & {"text", "xml"} else item_of(key, response, False).value


def items(
    regions: Regions, /, collection: str, *, page: int | None = PAGE_SIZE, limit: int | None = None, fields: Names | None = None,
    **options: Unpack[ListOptions],
) -> AsyncGenerator[Item]:
    """Iterates over up to `limit` items, in order of key or of the index that is used. `fields` selects parts of each Document."""
    check_names(options, ListOptions)
    return listed(regions, collection, {**options, "values": True, "fields": fields}, page, limit_of(limit))


def find(
    regions: Regions, /, collection: str, field: str, equals: Any, *, page: int | None = PAGE_SIZE, limit: int | None = None,
    fields: Names | None = None, **options: Unpack[FindOptions],
) -> AsyncGenerator[Item]:
    """Iterates over Documents whose indexed `field` has this value. `from_` and `to` bound the second field of a compound index."""
    check_names(options, FindOptions)
    return items(regions, collection, field=field, equals=equals, page=page, limit=limit, fields=fields, **options)


async def keys(
    regions: Regions, /, collection: str, *, page: int | None = PAGE_SIZE, limit: int | None = None, **options: Unpack[ListOptions]
) -> AsyncGenerator[str]:
    """Like `items`, without transferring values."""
    check_names(options, ListOptions)
    async with aclosing(listed(regions, collection, options, page, limit_of(limit))) as found:
        async for item in found:
            yield item.key


async def page(regions: Regions, /, collection: str, *, limit: int | None = None, fields: Names | None = None, **options: Unpack[ListOptions]) -> Page:
    """Returns one page of `items`. To continue, repeat the call with the page's `next` as `start`."""
    check_names(options, ListOptions)
    return await fetch_page(regions, collection, {**options, "values": True, "fields": fields, "limit": PAGE_SIZE if limit is None else limit})


async def count(regions: Regions, /, collection: str, **options: Unpack[ListOptions]) -> int:
    """Counts what `items` would return."""
    check_names(options, ListOptions)
    call = Call("GET", keys_path(collection), options, query_of({**options, "count": True}))
    return sum([int(body["count"]) async for body in pages(regions, call, "start", Limits.of(options))])


async def read(regions: Regions, pairs: Iterable[tuple[str, str]], options: Mapping[str, Any], limits: Limits | None = None) -> list[Item | None]:
    response = await regions.send(Call("POST", "/v1/read", options, body=key_refs(pairs)), limits)
    return [Item.of(shown, response.headers.get("atoll-context")) if shown["found"] else None for shown in response.json()["items"]]


async def listed(regions: Regions, collection: str, options: Mapping[str, Any], size: int | None, limit: float) -> AsyncGenerator[Item]:
    size, cancellation = PAGE_SIZE if size is None else size, Limits(cancel=options.get("cancel"))
    while limit > 0:
        found = await fetch_page(regions, collection, {**options, "limit": limit if limit < float(size) else size})
        for item in found.items:
            cancellation.check()
            yield item
        if found.next is None:
            return
        options, limit = {**options, "start": found.next}, limit - len(found.items)


async def fetch_page(regions: Regions, collection: str, options: Mapping[str, Any]) -> Page:
    response = await send_listing(regions, Call("GET", keys_path(collection), options, query_of(options)))
    body, context = response.json(), response.headers.get("atoll-context")
    deleted = set(body.get("deleted", []))
    found = [Item.of(shown, context, shown["key"] in deleted) for shown in body["items"]]
    return Page(found, body.get("next"), body.get("scanned"), body.get("index"))


async def send_listing(regions: Regions, call: Call) -> httpx.Response:
    """Asks for ETags along with values. Nodes before 0.4.0 reject that parameter, and their items have no ETag."""
    limits = Limits.of(call.options)
    if "values" in call.query:
        try:
            return await regions.send(replace(call, query={**call.query, "etags": "true"}), limits)
        except AtollError as error:
            if error.reason != "InvalidValue" or "etags" not in error.detail:
                raise
    return await regions.send(call, limits)


def item_of(key: str, response: httpx.Response, has_siblings: bool) -> Item:
    """Converts the response to a GET, which has the metadata in headers."""
    headers = response.headers
    if has_siblings or response.status_code == httpx.codes.MULTIPLE_CHOICES:
        siblings = response.json()["siblings"]
        # The merged value of a Document or Map comes first.
        has_value = len(siblings) == 1 or any("field" in sibling for sibling in siblings)
        shown = {**(siblings[0] if has_value else {}), "siblings": siblings}
    elif headers.get("content-type", "").partition(";")[0] == JSON:
        shown = {"value": response.json()}
    else:
        shown = {"valueBase64": base64.b64encode(response.content), "mediaType": headers.get("content-type")}
    if "atoll-expires-at" in headers:
        shown["expiresAt"] = headers["atoll-expires-at"]
    return Item.of({**shown, "key": key, "etag": etag_of(response)}, headers.get("atoll-context"))


def etag_of(response: httpx.Response) -> str | None:
    """Without quotes, as in response bodies."""
    return response.headers.get("etag", "").removeprefix("W/").strip('"') or None
