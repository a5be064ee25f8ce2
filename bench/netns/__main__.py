"""Measures Atoll binaries over real TCP with a 150 ms round trip, and prints a Markdown table. Needs Linux and root."""

import argparse
import multiprocessing
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from . import comparison, pglogical, sizing
from .measure import BenchmarkError, Figures, Run
from .scenarios import SCENARIOS

PARTS = {"wan": ["comparison", *SCENARIOS], "sizing": list(sizing.STEPS)}
FAILED = "FAILED"


@dataclass(frozen=True)
class Job:
    name: str
    column: str
    measure: Callable[[Run], Figures]
    binary: Path
    size_bytes: int = 0


def main() -> None:
    options = parse_arguments()
    # Exiting through an exception stops the servers and deletes their data. Workers inherit the handler.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    table: dict[str, dict[str, str]] = {}
    try:
        for jobs, concurrency in plan(options):
            with multiprocessing.get_context("fork").Pool(concurrency, os.setpgrp) as pool:
                for job, figures in zip(jobs, pool.imap(partial(execute, options.data.resolve()), jobs), strict=True):
                    for title, value in figures.items():
                        table.setdefault(title, {})[job.column] = value
                pool.close()
                pool.join()
    except KeyboardInterrupt:
        sys.exit("interrupted")
    finally:
        print_table(table)
    sys.exit(any(FAILED in row.values() for row in table.values()))


def plan(options: argparse.Namespace) -> list[tuple[list[Job], int]]:
    """Groups of jobs, each with the number that may run at once."""
    names = [name for name in PARTS[options.part] if not options.only or name in options.only]
    binaries = dict(options.binaries)
    if options.part == "sizing":
        measure = partial(sizing.measure, names)
        runs = [(label, path, size) for label, path in binaries.items() for size in options.gigabytes]
        return [([Job("sizing", f"{label}, {size:g} GB", measure, path, round(size * 1e9)) for label, path, size in runs], 1)]
    groups = []
    if "comparison" in names:
        systems = dict(binaries)
        if options.peers and pglogical.LIBRARY.exists():
            systems["pglogical"] = pglogical.SERVER
        elif options.peers:
            print("pglogical is skipped. It needs: apt-get install postgresql-15-pglogical", file=sys.stderr)
        size = options.megabytes * 10**6
        groups.append(([Job("comparison", label, comparison.compare, path, size) for label, path in systems.items()], 1))
    for label, path in binaries.items():
        groups.append(([Job(name, label, SCENARIOS[name], path) for name in names if name in SCENARIOS], options.jobs))
    return groups


def execute(data: Path, job: Job) -> dict[str, str]:
    """A failure keeps the figures that were measured before it."""
    figures = {}
    try:
        with ExitStack() as resources:
            for title, value in job.measure(Run(resources, job.binary, data, job.size_bytes)):
                figures[title] = value if isinstance(value, str) else f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
                print(f"{job.column}: {title}: {figures[title]}", file=sys.stderr)
    except (BenchmarkError, OSError, subprocess.SubprocessError) as error:
        print(f"{job.column}: {job.name} failed: {error}", file=sys.stderr)
        figures[job.name] = FAILED
    return figures


def print_table(table: dict[str, dict[str, str]]) -> None:
    columns = list(dict.fromkeys(column for row in table.values() for column in row))
    rows = [["Figure", *columns], *([title, *(row.get(column, "") for column in columns)] for title, row in table.items())]
    widths = [max(map(len, cells)) for cells in zip(*rows, strict=True)]
    rows.insert(1, ["-" * width for width in widths])
    for cells in rows:
        print("|", " | ".join(map(str.ljust, cells, widths, strict=True)), "|")


def parse_arguments() -> argparse.Namespace:
    known = " ".join(f"Measurements of {part}: {', '.join(names)}." for part, names in PARTS.items())
    parser = argparse.ArgumentParser(prog="python3 -m bench.netns", description=__doc__, epilog=known)
    parser.add_argument("part", choices=PARTS)
    parser.add_argument("binaries", metavar="NAME=PATH", nargs="+", type=binary, help="each binary gets a column")
    parser.add_argument("--only", type=lambda text: text.split(","), default=[], help="comma-separated measurements; default: all")
    parser.add_argument("--data", type=Path, default=Path("/var/tmp"), help="where servers keep their data; default: %(default)s")
    parser.add_argument("--no-peers", dest="peers", action="store_false", help="wan: skip pglogical")
    parser.add_argument("--jobs", type=int, default=4, help="wan: concurrent scenarios; default: %(default)s")
    parser.add_argument("--megabytes", type=int, default=100, help="wan: size of the join and the catch-up; default: %(default)s")
    parser.add_argument("--gigabytes", type=sizes, default="1,10", help="sizing: data per node; default: %(default)s")
    options = parser.parse_args()
    if unknown := set(options.only) - set(PARTS[options.part]):
        parser.error(f"unknown measurement {min(unknown)}. {known}")
    if min(options.jobs, options.megabytes) < 1:
        parser.error("--jobs and --megabytes must be at least 1")
    if len(dict(options.binaries)) < len(options.binaries):
        parser.error("two binaries have the same name")
    if sys.platform != "linux" or os.geteuid() or not all(map(shutil.which, ("ip", "setpriv"))):
        parser.error("network namespaces need Linux, root, and the packages iproute2 and util-linux")
    return options


def binary(text: str) -> tuple[str, Path]:
    name, _, path = text.partition("=")
    if not (os.path.isfile(path) and os.access(path, os.X_OK)):
        raise argparse.ArgumentTypeError(f"{text} is not NAME=PATH with the path of an executable")
    return name, Path(path).resolve()


def sizes(text: str) -> list[float]:
    gigabytes = [float(size) for size in text.split(",")]
    if not all(0.001 <= size <= 10_000 for size in gigabytes):
        raise argparse.ArgumentTypeError("each size must be between 0.001 and 10000")
    return gigabytes


if __name__ == "__main__":
    main()
