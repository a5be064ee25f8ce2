"""Converts arguments to the parts of a request. An argument that cannot be sent faithfully raises an exception."""

import base64
import json
import re
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any
from urllib.parse import quote

from ._errors import AtollError

JSON = "application/json"
BINARY = (bytes, bytearray, memoryview)
HEADERS = {
    "if_match": "if-match",
    "if_none_match": "if-none-match",
    "context": "atoll-context",
    "expires_after": "atoll-expires-after",
    "write_concern": "atoll-write-concern",
    "idempotency_key": "idempotency-key",
    "consistency": "atoll-consistency",
    "traceparent": "traceparent",
}
FLAGS = {"count", "delete", "deleted", "follow", "reverse", "siblings", "values", "versions", "writes"}
HEADER_VALUE = re.compile(r"[ -~]{1,16384}")
MISSING = "is None: omit it to write unconditionally, or use `get`: changes, and listings from nodes before 0.4.0, have no ETags"


def check_names(options: Mapping[str, Any], accepted: type) -> None:
    if unknown := sorted(options.keys() - accepted.__annotations__.keys()):
        raise TypeError(f"unknown option {unknown[0]!r}: use one of {', '.join(accepted.__annotations__)}")


def rejection(reason: str, detail: str) -> AtollError:
    """The error that the server would return."""
    return AtollError(reason, detail, {"status": 401 if reason == "Unauthorized" else 400, "reason": reason, "detail": detail})


def text(name: str, value: object) -> str:
    """Accepts identifiers such as integers and UUIDs, but no value whose text would be accidental."""
    if isinstance(value, str):
        return value
    if isinstance(value, datetime):
        return value.isoformat()
    has_text = isinstance(value, int | float) or type(value).__str__ is not object.__str__
    if not has_text or isinstance(value, bool) or value != value:
        raise TypeError(f"{name} must be a string, not {type(value).__name__}")
    return str(value)


def header(name: str, value: object, reason: str = "InvalidHeader") -> str:
    """httpx reports an invalid header as a transport error, which would look like a failed server."""
    if not HEADER_VALUE.fullmatch(result := text(name, value).strip()):
        raise rejection(reason, f"{name} must consist of 1 to 16,384 printable ASCII characters")
    return result


def headers_of(options: Mapping[str, Any]) -> dict[str, str]:
    # Omitting one of these would overwrite data that the caller has not read.
    for name, reason in (("if_match", "InvalidHeader"), ("context", "InvalidToken")):
        if options.get(name, "") is None:
            raise rejection(reason, f"{name} {MISSING}")
    return {HEADERS[name]: header(name, value) for name, value in options.items() if name in HEADERS and value is not None}


def query_of(options: Mapping[str, Any]) -> dict[str, str]:
    """Encodes every option that is not a header or a limit on the call."""
    query = {}
    for name, value in options.items():
        if name in HEADERS or name in ("timeout", "cancel") or (value is None and name != "equals"):
            continue
        if name in FLAGS:
            if flag(name, value):
                query[name] = "true"
        elif name == "filter":
            query[name] = encoded(selector(name, value)).decode()
        elif name in ("fields", "ids"):
            query[name] = comma_separated(name, value)
        elif name in ("equals", "from_", "to"):
            if not isinstance(value, str | int | float | None):
                raise TypeError(f"{name} must be a string, a number, a boolean or None")
            query[name.rstrip("_")] = encoded(value).decode()
        else:
            query[name] = value.decode() if isinstance(value, bytes) else text(name, value)
    return query


def selector(name: str, value: object) -> dict[str, Any]:
    if not isinstance(value, Mapping):
        raise TypeError(f"{name} must be a selector such as {{'state': 'held'}}, not {type(value).__name__}")
    return dict(value)


def comma_separated(name: str, values: object) -> str:
    """Keeps the caller's escapes, and escapes what would split or join names."""
    if not isinstance(values, list | tuple) or not values or not all(isinstance(value, str) for value in values):
        raise TypeError(f"{name} must be a non-empty list of strings")
    return ",".join(re.sub(r"(?s)\\(.)|([,\\])", r"\\\1\2", value) for value in values)


def key_refs(keys: Iterable[tuple[str, str]]) -> bytes:
    pairs = list(keys)
    if not all(isinstance(pair, tuple | list) and len(pair) == 2 for pair in pairs):
        raise TypeError("keys must be (collection, key) pairs")
    return encoded({"keys": [{"collection": collection, "key": key} for collection, key in pairs]})


def flag(name: str, value: object) -> bool:
    if value not in (True, False, None, "true", ""):
        raise TypeError(f"{name} must be True or False, not {value!r}")
    return bool(value)


def limit_of(limit: int | None) -> float:
    if limit is not None and (type(limit) is not int or limit < 0):
        raise ValueError(f"limit must be a non-negative integer, not {limit!r}")
    return float("inf") if limit is None else limit


def seconds(name: str, value: object) -> float:
    if isinstance(value, bool) or not isinstance(value, int | float) or value != value:
        raise ValueError(f"{name} must be a number of seconds, not {value!r}")
    return max(value, 0)


def encoded(value: Any) -> bytes:
    return json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()


def content(value: Any, media_type: str | None) -> tuple[bytes, str]:
    if isinstance(value, BINARY):
        return bytes(value), header("media_type", media_type or "application/octet-stream")
    if media_type and text("media_type", media_type).partition(";")[0].strip().lower() != JSON:
        raise TypeError("media_type applies only to bytes: encode the value, or omit media_type to store JSON")
    return encoded(value), JSON


def batch_operation(operation: Mapping[str, Any]) -> dict[str, Any]:
    """The server rejects unknown members, but would read a null `ifMatch` as no condition."""
    if operation.get("ifMatch", "") is None and operation.get("ifNoneMatch") is None:
        raise TypeError(f"ifMatch {MISSING}")
    result = {**operation}
    if "if" in result:
        result["if"] = selector("if", result["if"])
    if isinstance(result.get("put"), BINARY) and "putBase64" not in result:
        result["putBase64"] = base64.b64encode(bytes(result.pop("put"))).decode()
    if isinstance(result.get("expiresAt"), datetime):
        result["expiresAt"] = result["expiresAt"].isoformat()
    return result


def segment(name: str, value: str | bytes) -> str:
    if not isinstance(value, str | bytes):
        raise TypeError(f"{name} must be a string, not {type(value).__name__}")
    if (quoted := quote(value, safe="")) in ("", ".", ".."):
        raise AtollError("InvalidKey", "'', '.' and '..' are not valid in a URL path: use a batch to write the keys '.' and '..'")
    return quoted


def keys_path(collection: str) -> str:
    return f"/v1/collections/{segment('collection', collection)}/keys"


def key_path(collection: str, key: str) -> str:
    return f"{keys_path(collection)}/{segment('key', key)}"
