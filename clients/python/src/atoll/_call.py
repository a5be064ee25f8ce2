"""A request, and the limits on waiting for its response."""

import math
import threading
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, Self

from ._arguments import JSON, headers_of, seconds
from ._errors import AtollError


@dataclass(frozen=True)
class Limits:
    """The deadline (monotonic seconds) and cancellation of one method call, which can make several requests."""

    deadline: float = math.inf
    cancel: threading.Event | None = None

    @classmethod
    def of(cls, options: Mapping[str, Any]) -> Self:
        timeout, cancel = options.get("timeout"), options.get("cancel")
        if cancel is not None and not isinstance(cancel, threading.Event):
            raise TypeError("cancel must be a threading.Event")
        if timeout == math.inf:
            raise ValueError("timeout must be finite")
        return cls(math.inf if timeout is None else time.monotonic() + seconds("timeout", timeout), cancel)

    @property
    def remaining(self) -> float:
        return self.deadline - time.monotonic()

    def check(self) -> None:
        if self.cancel and self.cancel.is_set():
            raise AtollError("Cancelled", "the call was cancelled")
        if self.remaining <= 0:
            raise timed_out()


@dataclass
class Call:
    method: str
    path: str
    options: Mapping[str, Any]
    query: dict[str, str] = field(default_factory=dict)
    body: bytes | None = None
    media_type: str = JSON
    writes: bool = False
    repeat: Literal["anywhere", "same region", "never"] = "anywhere"
    """Where a write that may have been applied can be sent again."""
    streams: bool = False
    sends_session: bool = True

    def headers(self) -> dict[str, str]:
        return headers_of(self.options) | ({} if self.body is None else {"content-type": self.media_type})

    @property
    def is_subscription(self) -> bool:
        return "snapshot" in self.query

    @property
    def may_wait(self) -> bool:
        """Whether the request can occupy its connection for long in a healthy region."""
        return self.writes or self.streams or self.options.get("consistency") == "home"


def timed_out() -> AtollError:
    return AtollError("Timeout", "the call did not finish within its timeout")
