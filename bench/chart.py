#!/usr/bin/env python3
"""Draws the performance page's chart from saved benchmark output: `chart.py REPORT... > CHART.svg`.

Each row is the throughput of the build named `atoll`, divided by another database's. The bar is the median, and the line spans
the minimum to the maximum. Every row must be in the reports. If a row is there twice, the later one is used.
"""

import math
import sys
from collections.abc import Iterator
from html import escape
from pathlib import Path

Spread = tuple[float, float, float]

# The label of each row, and its figure and peer in a report.
ROWS = {
    "Sustained writes, 3 regions (pglogical)": ("writes a core-second, ten times as long and until idle", "pglogical"),
    "Write bursts, 3 regions (pglogical)": ("writes a core-second, 32 connections", "pglogical"),
    "Writes, one region of 3 nodes (etcd)": ("writes a core-second at the leader", "etcd"),
    **{f"{load} (Redis)": (f"{load} per core-second", "redis") for load in ("SET", "GET", "GET in pipelines of 16", "INCR", "HSET", "ZADD", "LPUSH")},
}
TITLE = "Throughput per core-second, relative to the database in parentheses"
WIDTH, LEFT, RIGHT, TOP, ROW_HEIGHT = 760, 290, 700, 44, 24


def main(reports: list[str]) -> None:
    try:
        found = dict(rows("\n".join(Path(report).read_text(encoding="utf-8") for report in reports)))
    except (OSError, ValueError) as error:
        sys.exit(f"chart: cannot read the reports: {error}")
    if missing := [label for label, name in ROWS.items() if name not in found]:
        sys.exit(f"chart: the reports have no valid result for: {'; '.join(missing)}")
    print(*draw({label: found[name] for label, name in ROWS.items()}), sep="\n")


def rows(report: str) -> Iterator[tuple[tuple[str, str], Spread]]:
    for line in report.splitlines():
        match [cell.strip() for cell in line.split("|")]:
            case ["", figure, systems, least, median, most, *_] if systems.startswith("atoll / "):
                if 0 < float(least) <= float(median) <= float(most) < math.inf:
                    yield (figure, systems.removeprefix("atoll / ")), (float(least), float(median), float(most))


def draw(spreads: dict[str, Spread]) -> Iterator[str]:
    end = math.ceil(max(most for _, _, most in spreads.values()))
    bottom = TOP + ROW_HEIGHT * len(spreads)

    def x(ratio: float) -> int:
        return round(LEFT + (RIGHT - LEFT) * ratio / end)

    yield f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" viewBox="0 0 {WIDTH} {bottom + 52}" role="img" font-family="sans-serif" font-size="13">'
    yield f'<title>{TITLE}</title><rect width="100%" height="100%" fill="#fff"/>'
    yield f'<text x="{WIDTH // 2}" y="24" text-anchor="middle" font-weight="bold">{TITLE}</text>'
    for tick in sorted({1, *range(0, end + 1, math.ceil(end / 8))}):
        yield f'<path d="M{x(tick)} {TOP}V{bottom}" stroke="{"#555" if tick == 1 else "#ddd"}"/>'
        yield f'<text x="{x(tick)}" y="{bottom + 16}" text-anchor="middle">{tick}</text>'
    for row, (label, (least, median, most)) in enumerate(spreads.items()):
        y = TOP + ROW_HEIGHT * row + ROW_HEIGHT // 2
        yield f'<text x="{LEFT - 8}" y="{y + 4}" text-anchor="end">{escape(label)}</text>'
        yield f'<rect x="{LEFT}" y="{y - 8}" width="{x(median) - LEFT}" height="16" fill="#5fb3c4"/>'
        yield f'<path d="M{x(least)} {y - 4}v8m0 -4H{x(most)}m0 -4v8" fill="none" stroke="#000"/>'
        yield f'<text x="{RIGHT + 14}" y="{y + 4}">{median:.2f}</text>'
    yield f'<text x="{WIDTH // 2}" y="{bottom + 40}" text-anchor="middle">Bars: median. Lines: minimum to maximum. Above 1, Atoll is faster.</text>'
    yield "</svg>"


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    main(sys.argv[1:])
