"""The inputs and results of a measurement, and bounded waiting."""

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

# Each figure has a title and a value.
Figures = Iterator[tuple[str, float | str]]


class BenchmarkError(Exception):
    """A measurement could not be made."""


@dataclass(frozen=True)
class Run:
    resources: ExitStack
    binary: Path
    data: Path
    size_bytes: int


def ticks(seconds: float, interval: float) -> Iterator[float]:
    """Yields the elapsed time, at most once in each interval."""
    start = time.monotonic()
    while (now := time.monotonic()) < start + seconds:
        yield now - start
        time.sleep(max(0, now + interval - time.monotonic()))


def time_until(condition: Callable[[], object], seconds: float, interval: float = 0.1) -> float | str:
    """For figures where a timeout is a result."""
    start = time.monotonic()
    met = any(condition() for _ in ticks(seconds, interval))
    return time.monotonic() - start if met else f"over {seconds:g}"


def wait(what: str, condition: Callable[[], object], seconds: float = 180, interval: float = 0.1) -> float:
    """Returns the seconds that it waited."""
    elapsed = time_until(condition, seconds, interval)
    if isinstance(elapsed, str):
        raise BenchmarkError(f"waited {elapsed} s for {what}")
    return elapsed
