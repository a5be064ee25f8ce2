"""The conflict ledger. Results are dictionaries with the members of the HTTP API."""

from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from datetime import datetime
from typing import Any, Literal, NotRequired, Required, TypedDict, Unpack, cast

from ._arguments import check_names, encoded, flag, limit_of, query_of, segment
from ._call import Call, Limits
from ._options import BulkOptions, ReadOptions
from ._regions import Regions
from ._responses import optional, pages, stream


class ConflictVersion(TypedDict, total=False):
    dot: Required[str]
    region: Required[str]
    time: Required[str]
    value: Any
    valueBase64: str
    mediaType: str
    deleted: bool
    wins: bool
    key: str


class Conflict(TypedDict):
    id: str
    kind: str
    collection: str
    key: str
    versions: list[ConflictVersion]
    policy: str
    outcome: str
    detected: str
    field: NotRequired[str]
    resolved: NotRequired[str]
    seenHere: NotRequired[str]
    base: NotRequired[Any]
    failure: NotRequired[str]
    keys: NotRequired[int]
    replaced: NotRequired[bool]


class Question(TypedDict):
    conflict: Conflict
    bothChanged: list[str]
    tag: NotRequired[str]
    """Identifies these versions for `settle`. Absent if nothing is left to resolve."""
    suggestion: NotRequired[Any]


class Place(TypedDict):
    id: str
    tag: str
    key: NotRequired[str]
    field: NotRequired[str]


class Settled(TypedDict):
    settled: int
    places: list[Place]
    """What a dry run would resolve."""
    skipped: list[dict[str, str]]


class Advice(TypedDict):
    collections: list[dict[str, Any]]
    next: NotRequired[str]


class SettleOptions(BulkOptions, total=False):
    take: str | None
    """`latest`, `merge`, or the region or dot of a version."""
    value: Any
    delete: bool | None
    kind: str | None
    field: str | None
    places: Sequence[Place]
    """Resolve only these conflicts, unless they have changed."""
    since: str | None
    page: int | None
    dry_run: bool | None


async def conflicts(
    regions: Regions, /, *, collection: str | None = None, kind: str | None = None, state: Literal["open", "resolved"] | None = None,
    since: str | datetime | None = None, values: bool | None = True, follow: bool = False, page: int | None = None, limit: int | None = None,
    **options: Unpack[ReadOptions],
) -> AsyncGenerator[Conflict]:
    """Iterates over the ledger. `follow` yields the open conflicts and then new ones, and starts again after a lost connection."""
    check_names(options, ReadOptions)
    query = query_of({"collection": collection, "kind": kind, "state": state, "since": since, "follow": follow, "limit": page})
    if values is not None and not flag("values", values):
        query["values"] = "false"
    call = Call("GET", "/v1/conflicts", options, query, streams="follow" in query)
    async with aclosing((stream if call.streams else paged_rows)(regions, call, limit_of(limit))) as rows:
        async for row in rows:
            yield row


async def conflict(regions: Regions, /, id: str, **options: Unpack[ReadOptions]) -> Conflict | None:
    """Returns one row of the ledger, or `None`."""
    check_names(options, ReadOptions)
    response = await optional(regions, Call("GET", f"/v1/conflicts/{segment('id', id)}", options))
    return response.json() if response else None


async def question(regions: Regions, /, id: str, **options: Unpack[ReadOptions]) -> Question | None:
    """Returns the current versions of a conflicting value, and a suggested merge."""
    check_names(options, ReadOptions)
    response = await optional(regions, Call("GET", f"/v1/conflicts/{segment('id', id)}/question", options))
    return response.json() if response else None


async def settle(regions: Regions, /, collection: str, **options: Unpack[SettleOptions]) -> Settled:
    """Resolves all matching conflicts with one of `take`, `value` and `delete`. An error can leave some conflicts resolved."""
    check_names(options, SettleOptions)
    if options.get("places", ()) is None:
        raise TypeError("places is None: omit it to resolve all conflicts of the collection")
    limits, dry_run = Limits.of(options), flag("dry_run", options.get("dry_run"))
    request = {name: value for name, value in options.items() if name in ("take", "value", "kind", "field", "places", "since")}
    request |= {"collection": collection, "limit": options.get("page"), "delete": flag("delete", options.get("delete")), "dryRun": dry_run}
    total = Settled(settled=0, places=[], skipped=[])
    while True:
        call = Call("POST", "/v1/conflicts/settle", options, body=encoded(request), writes=not dry_run, repeat="never")
        body = (await regions.send(call, limits)).json()
        total["settled"] += body["settled"]
        total["places"] += body["places"]
        total["skipped"] += body["skipped"]
        if body.get("next") is None:
            return total
        request["since"] = body["next"]


async def advice(regions: Regions, /, *, collection: str | None = None, since: str | datetime | None = None, **options: Unpack[ReadOptions]) -> Advice:
    """Suggests settings that would have prevented one page of conflicts. To continue, pass `next` as `since`."""
    check_names(options, ReadOptions)
    response = await regions.send(Call("GET", "/v1/advice", options, query_of({"collection": collection, "since": since})))
    return cast(Advice, response.json())


async def paged_rows(regions: Regions, call: Call, limit: float) -> AsyncGenerator[Any]:
    cancellation = Limits(cancel=call.options.get("cancel"))
    async with aclosing(pages(regions, call, "since")) as bodies:
        while limit > 0 and (body := await anext(bodies, None)):
            for row in body["conflicts"][: int(min(limit, len(body["conflicts"])))]:
                cancellation.check()
                yield row
            limit -= len(body["conflicts"])
