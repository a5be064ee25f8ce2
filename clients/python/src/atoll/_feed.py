"""The change feed."""

import math
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Unpack

from ._arguments import check_names, limit_of, query_of, text
from ._call import Call
from ._options import ReadOptions
from ._reads import PAGE_SIZE
from ._regions import Regions
from ._responses import stream
from ._shapes import Change, FeedEvent, time_of


async def changes(
    regions: Regions, /, *, since: str | None = None, collection: str | None = None, prefix: str | None = None, values: bool = False,
    writes: bool = False, follow: bool = False, limit: int | None = None, **options: Unpack[ReadOptions],
) -> AsyncGenerator[Change]:
    """Iterates over the changes after a cursor, a session or `now`. After a lost connection, changes can repeat but are never missed."""
    check_names(options, ReadOptions)
    query = query_of({"since": since or None, "collection": collection or None, "prefix": prefix or None})
    query |= query_of({"values": values, "writes": writes, "follow": follow})
    if limit_of(limit) <= PAGE_SIZE:
        query["limit"] = str(limit)
    async with aclosing(stream(regions, Call("GET", "/v1/changes", options, query, streams=True), limit_of(limit))) as lines:
        async for line in lines:
            yield Change.of(line)


async def subscribe(
    regions: Regions, /, collection: str, *, since: str | None = None, prefix: str | None = None, writes: bool = False, follow: bool = False,
    **options: Unpack[ReadOptions],
) -> AsyncGenerator[FeedEvent]:
    """Iterates over a snapshot and then its changes, without a gap. Without `follow`, the last event is `caughtUp`.

    A `reset` can come at any time: discard the copy. To resume later, store each `cursor` atomically with its event, and pass it as `since`.
    """
    check_names(options, ReadOptions)
    query = query_of({"since": since or None, "prefix": prefix, "writes": writes, "follow": follow})
    query |= {"collection": text("collection", collection), "snapshot": "true"}
    async with aclosing(stream(regions, Call("GET", "/v1/changes", options, query, streams=True), math.inf)) as lines:
        async for line in lines:
            yield FeedEvent(**vars(Change.of(line)), event=line["event"], time=time_of(line["time"]))
            if line["event"] == "caughtUp" and "follow" not in query:
                return
