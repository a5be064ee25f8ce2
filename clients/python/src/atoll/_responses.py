"""Reads responses that can be absent, paginated or streamed."""

import json
from collections.abc import AsyncGenerator
from typing import Any

import httpx

from ._call import Call, Limits
from ._errors import AtollError
from ._regions import Regions

RECONNECT_SECONDS = 0.2


async def optional(regions: Regions, call: Call) -> httpx.Response | None:
    try:
        return await regions.send(call)
    except AtollError as error:
        if error.reason == "NotFound":
            return None
        raise


async def pages(regions: Regions, call: Call, token: str, limits: Limits | None = None) -> AsyncGenerator[dict[str, Any]]:
    """Yields each body, and passes `next` as the parameter `token`. Without `limits`, the timeout restarts for each page."""
    while True:
        page = (await regions.send(call, limits)).json()
        yield page
        if page.get("next") is None:
            return
        call.query[token] = page["next"]


async def stream(regions: Regions, call: Call, limit: float) -> AsyncGenerator[Any]:
    """Yields up to `limit` lines of JSON. After a lost connection, continues from the last cursor, if the route has cursors."""
    io, cancellation = regions.pool.io, Limits(cancel=call.options.get("cancel"))
    while limit > 0:
        response, server = await regions.route(call, Limits.of(call.options))
        if cursor := response.headers.get("atoll-cursor"):
            call.query["since"] = cursor
        # A subscription's cursor replaces the session, which would wait for the writes of a failed region.
        call.sends_session = not call.is_subscription
        chunks, partial = io.chunks(response, cancellation), bytearray()
        try:
            async for chunk in chunks:
                cancellation.check()
                for line in complete_lines(partial, chunk):
                    row = json.loads(line)
                    if "cursor" in row:
                        call.query["since"] = row["cursor"]
                    yield row
                    if (limit := limit - 1) == 0:
                        return
                    cancellation.check()
            if not ("follow" in call.query or call.is_subscription or partial.startswith(b"{")):
                return
        except httpx.TransportError:
            pass
        finally:
            await chunks.aclose()
        regions.skip(server)
        await io.sleep(RECONNECT_SECONDS, cancellation)


def complete_lines(partial: bytearray, chunk: bytes) -> list[bytearray]:
    """Leaves the unfinished line in `partial`. httpx's own splitter also ends a line at characters that a key can contain."""
    partial += chunk
    if b"\n" not in chunk:
        return []
    *lines, partial[:] = partial.split(b"\n")
    return [line for line in lines if line]
