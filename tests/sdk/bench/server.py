"""A web server on uvicorn and `AsyncClient`. Arguments: the port, and the region's URL."""

import sys
from collections.abc import Awaitable, Callable
from typing import Any

import uvicorn
from atoll import AsyncClient, AtollError

atoll = AsyncClient([sys.argv[2]])


async def app(scope: dict[str, Any], _: object, send: Callable[[dict[str, Any]], Awaitable[None]]) -> None:
    user, key, outcome = atoll.with_session(), scope["path"][1:], "ok"
    try:
        await (user.put("accounts", key, {}) if scope["method"] == "PUT" else user.get("plain", key))
    except AtollError as error:
        outcome = error.reason
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": outcome.encode()})


uvicorn.run(app, host="127.0.0.1", port=int(sys.argv[1]), lifespan="off", log_level="warning", timeout_keep_alive=600)
