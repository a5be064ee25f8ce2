"""Writes, and the read-modify-write helpers."""

import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Unpack

import httpx

from ._arguments import BINARY, batch_operation, check_names, content, encoded, key_path, keys_path, query_of, selector
from ._call import Call, Limits
from ._errors import AtollError
from ._options import BatchOperation, BulkOptions, KeyWriteOptions, ReadOptions, UpdateOptions, WriteCallOptions
from ._reads import etag_of, read
from ._regions import Backoff, Regions
from ._responses import optional, pages
from ._shapes import Item, Operation, Receipt, Sibling


async def put(
    regions: Regions, /, collection: str, key: str, value: Any, *, media_type: str | None = None, **options: Unpack[KeyWriteOptions]
) -> Receipt:
    """`value` is JSON, or bytes of `media_type` for a Register. JSON is always stored as `application/json`."""
    body, media_type = content(value, media_type if isinstance(value, BINARY) else None)
    return await write(regions, conditional(Call("PUT", key_path(collection, key), options, body=body, media_type=media_type)))


async def patch(regions: Regions, /, collection: str, key: str, fields: dict[str, Any], **options: Unpack[KeyWriteOptions]) -> Receipt:
    """Changes these fields of a Document; `None` removes one."""
    return await write(regions, conditional(Call("PATCH", key_path(collection, key), options, body=encoded(fields))))


async def operate(regions: Regions, /, collection: str, key: str, operations: dict[str, Any], **options: Unpack[KeyWriteOptions]) -> Receipt:
    """Changes a Counter, Set or Map, as in `{"increment": 1}`."""
    return await write(regions, conditional(Call("POST", key_path(collection, key) + "/ops", options, body=encoded(operations))))


async def create(regions: Regions, /, collection: str, value: Any, *, media_type: str | None = None, **options: Unpack[WriteCallOptions]) -> str:
    """Writes under a generated key, and returns that key."""
    body, media_type = content(value, media_type)
    call = Call("POST", keys_path(collection), options, body=body, media_type=media_type, repeat="same region")
    return str((await regions.send(idempotent(call))).json()["key"])


async def delete(regions: Regions, /, collection: str, key: str, **options: Unpack[KeyWriteOptions]) -> bool:
    """Returns whether the key existed."""
    return await optional(regions, idempotent(conditional(Call("DELETE", key_path(collection, key), options)))) is not None


async def delete_prefix(
    regions: Regions, /, collection: str, prefix: str, *, page: int | None = None, idempotency_key: str | None = None, **options: Unpack[BulkOptions]
) -> int:
    """Deletes the keys with this prefix, one page at a time, and returns their number. An error can leave some keys deleted."""
    check_names(options, BulkOptions)
    # Stores below feature level 10 ignore the key, so only the caller can know that a repeat is safe.
    call = Call("DELETE", keys_path(collection), options, query_of({"prefix": prefix, "limit": page}), writes=True, repeat="never")
    if idempotency_key is not None:
        call = replace(call, options={**options, "idempotency_key": idempotency_key}, repeat="anywhere")
    return sum([int(body["deleted"]) async for body in pages(regions, call, "start", Limits.of(options))])


async def batch(regions: Regions, /, operations: Sequence[Operation | BatchOperation], **options: Unpack[WriteCallOptions]) -> Receipt:
    """Applies all operations or none."""
    return await write(regions, batch_call(operations, options))


async def update(regions: Regions, /, collection: str, key: str, change: Callable[[Item | None], Any], **options: Unpack[UpdateOptions]) -> Any:
    """Writes and returns `change(item)`, starting again if the key changes in between. The key keeps its expiry."""
    check_names(options, UpdateOptions)
    limits = Limits.of(options)
    backoff = Backoff(regions.pool, limits, 0.01)
    while True:
        (item,) = await read(regions, [(collection, key)], only(options, ReadOptions), limits)
        if (value := await regions.pool.io.result(change(item), limits)) is None:
            raise TypeError("change returned None: return the new value, or raise an exception to write nothing")
        condition = {"ifMatch": item.etag} if item else {"ifNoneMatch": "*"}
        operation = {"collection": collection, "key": key, **replacement(item, value, options), **condition}
        try:
            await write(regions, batch_call([operation], only(options, WriteCallOptions)), limits)
            return value
        except AtollError as error:
            if error.reason != "PreconditionFailed":
                raise
            await backoff.pause()
            if not backoff.remaining:
                raise


async def resolve(
    regions: Regions, /, collection: str, key: str, choose: Callable[[list[Sibling]], Any], **options: Unpack[UpdateOptions]
) -> Item | None:
    """Replaces a Register's siblings, if there are any, with `choose(siblings)`, and reads the key again."""
    check_names(options, UpdateOptions)
    limits = Limits.of(options)
    (item,) = await read(regions, [(collection, key)], only(options, ReadOptions), limits)
    if item is None or not item.siblings:
        return item
    value = await regions.pool.io.result(choose(whole_siblings(item)), limits)
    operation = {"collection": collection, "key": key, **replacement(item, value, options), "context": item.context}
    await write(regions, batch_call([operation], only(options, WriteCallOptions)), limits)
    return (await read(regions, [(collection, key)], only(options, ReadOptions), limits))[0]


def whole_siblings(item: Item) -> list[Sibling]:
    if any(sibling.field is not None for sibling in item.siblings):
        raise AtollError("Siblings", f"fields of {item.key!r} have concurrent versions: write each field with the item's context")
    return item.siblings


def replacement(item: Item | None, value: Any, options: UpdateOptions) -> dict[str, Any]:
    """A put that keeps the media type and expiry. Only a batch accepts an absolute expiry, which does not depend on the client's clock."""
    operation = {"put": value}
    if item and isinstance(value, BINARY):
        operation["mediaType"] = item.media_type
    if item and options.get("expires_after") is None:
        operation |= {"expiresAt": item.expires_at} if item.expires_at else {"expiresAfter": "never"}
    return operation


def only(options: Mapping[str, Any], accepted: type) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name in accepted.__annotations__}


def batch_call(operations: Sequence[Mapping[str, Any]], options: Mapping[str, Any]) -> Call:
    converted = [batch_operation(operation) for operation in operations]
    generates_key = any(not operation.get("key") for operation in converted)
    return Call("POST", "/v1/batch", options, body=encoded({"operations": converted}), repeat="same region" if generates_key else "anywhere")


def conditional(call: Call) -> Call:
    """Moves `if_` to the query. `None` is rejected, because it would remove the condition."""
    check_names(call.options, KeyWriteOptions)
    if "if_" not in call.options:
        return call
    return replace(call, options=only(call.options, WriteCallOptions), query={"if": encoded(selector("if_", call.options["if_"])).decode()})


def idempotent(call: Call) -> Call:
    check_names(call.options, WriteCallOptions)
    key = call.options.get("idempotency_key")
    return replace(call, writes=True, options={**call.options, "idempotency_key": uuid.uuid4() if key is None else key})


async def write(regions: Regions, call: Call, limits: Limits | None = None) -> Receipt:
    return receipt_of(await regions.send(idempotent(call), limits))


def receipt_of(response: httpx.Response) -> Receipt:
    body = response.json()
    return Receipt(body["session"], body.get("value"), body.get("key"), etag_of(response), body.get("seenBy"))
