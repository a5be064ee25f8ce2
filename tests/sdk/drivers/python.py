"""The conformance driver for `Client`, or with the argument `async` for `AsyncClient`. See ../README.md."""

import asyncio
import json
import os
import re
import sys
import threading
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing
from datetime import datetime
from itertools import islice
from typing import Any

from atoll import AsyncClient, AtollError, Change, Client, Item, Page, Receipt, Write

IS_ASYNC = sys.argv[1:] == ["async"]
CALLBACKS = {
    "sort": lambda siblings: sorted(one.value for one in siblings),
    "increment": lambda item: {"n": item.value["n"] + 1 if item else 1},
    "same": lambda item: item.value,
    "nothing": lambda _: None,
}
clients: dict[int, Any] = {}
cancellations: dict[int, Any] = {}


def snake_case(name: str) -> str:
    return f"{name}_" if name in ("from", "if") else re.sub("[A-Z]", lambda upper: "_" + upper[0].lower(), name.removesuffix("Ms"))


def decode(value: dict[str, Any]) -> Any:
    return bytes(value["bytes"]) if "bytes" in value else CALLBACKS[value["callback"]] if "callback" in value else value


def encode(value: Any) -> Any:
    match value:
        case bytes():
            return {"bytes": list(value)}
        case Item():
            shown = {"siblings": [one.value for one in value.siblings]} if value.siblings else {"value": value.value}
            metadata = {"etag": value.etag, "context": value.context, "mediaType": value.media_type, "deleted": value.deleted}
            return {"key": value.key, "expires": value.expires_at and round(1000 * value.expires_at.timestamp()), **metadata, **shown}
        case Change() | Page():
            return vars(value)
        case Write():
            return {"op": value.op, "path": value.path, "value": value.value, "mediaType": value.media_type}
        case datetime():
            return value.isoformat()
        case Receipt():
            return {**vars(value), "seenBy": value.seen_by}
    raise NotImplementedError(value)


async def invoke(request: dict[str, Any], method: Any, options: dict[str, Any]) -> Any:
    if options.pop("cancellable", False):
        cancellations[request["id"]] = asyncio.current_task().cancel if IS_ASYNC else options.setdefault("cancel", threading.Event()).set

    def call() -> Any:
        result = method(*request["args"], **options)
        return list(islice(result, request.get("take"))) if isinstance(result, Iterator) else result

    if not IS_ASYNC:
        return await asyncio.to_thread(call)
    if not isinstance(result := call(), AsyncIterator):
        return await result
    taken = []
    async with aclosing(result):
        async for one in result:
            taken.append(one)
            if len(taken) == request.get("take"):
                break
    return taken


async def run(request: dict[str, Any]) -> Any:
    client = clients.get(request.get("client"))
    options = {snake_case(name): value / 1000 if name.endswith("Ms") and value else value for name, value in request["options"].items()}
    match request["name"]:
        case "open" | "withSession":
            create = client.with_session if client else AsyncClient if IS_ASYNC else Client
            clients[request["id"]] = create(*request["args"], **options)
            return request["id"]
        case "cancel":
            return cancellations[request["args"][0]]()
        case "session":
            return client.session
        case "value":
            return (await invoke(request, client.get, options)).value
        case name:
            return await invoke(request, getattr(client, snake_case(name)), options)


async def respond(request: dict[str, Any]) -> None:
    try:
        response = {"result": await run(request)}
    except AtollError as error:
        response = {"reason": error.reason, "message": str(error)}
    except asyncio.CancelledError:
        response = {"reason": "Cancelled"}
    except Exception as error:
        response = {"reason": "InvalidArgument" if type(error) in (TypeError, ValueError) else "Bug", "message": repr(error)}
    print(json.dumps({"id": request["id"], **response}, default=encode), flush=True)


async def main() -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(256))
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            tasks.create_task(respond(json.loads(line, object_hook=decode)))
        os._exit(0)


asyncio.run(main())
