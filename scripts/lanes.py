#!/usr/bin/env python3
"""Runs targets of the Makefile side by side: `lanes.py MAKE TARGET...`.

Each lane's output is printed whole when it ends. Then come the tests that failed, the lanes' times, and one line that counts all tests.
"""

import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass

# The closing lines of Rust's test programs, and of Node's test runner.
PASSED = re.compile(r"^(?:test result: \w+\. (?=\d+ passed)|ℹ pass )(\d+)", re.MULTILINE)
FAILED = re.compile(r"^(?:test result: \w+\. \d+ passed; |ℹ fail |ℹ cancelled )(\d+)", re.MULTILINE)
SKIPPED = re.compile(r"^(?:test result: \w+\. \d+ passed; \d+ failed; |ℹ skipped )(\d+)", re.MULTILINE)
# How either begins its report of a test that failed, with the first lines of it.
FAILURE = re.compile(r"^(?:---- .+ stdout ----|test at .+)(?:\n+.+){1,4}", re.MULTILINE)


@dataclass(frozen=True)
class Lane:
    """A target that has ended."""

    target: str
    output: str
    exit_code: int
    seconds: float

    def count(self, closing_line: re.Pattern[str]) -> int:
        return sum(map(int, closing_line.findall(self.output)))

    def failures(self) -> int:
        """A lane that fails without naming a test, or runs none, counts as one failure."""
        return self.count(FAILED) or int(self.exit_code != 0 or self.count(PASSED) == 0)


def main() -> None:
    make, *targets = sys.argv[1:]
    print(f"lanes: {', '.join(targets)} are running; each prints when it ends", flush=True)
    with ThreadPoolExecutor(len(targets)) as pool:
        running = [pool.submit(run, make, target) for target in targets]
        for ended in as_completed(running):
            print(ended.result().output, flush=True)
    lanes = [ended.result() for ended in running]
    for lane in lanes:
        for failure in FAILURE.findall(lane.output):
            print(failure[:1000], end="\n\n")
    for lane in lanes:
        verdict = f"FAILED; alone: make {lane.target}" if lane.failures() else "ok"
        print(f"lanes: {lane.target:<14} {lane.seconds:4.0f} s {lane.count(PASSED):5} tests  {verdict}")
    passed, skipped = (sum(lane.count(line) for lane in lanes) for line in (PASSED, SKIPPED))
    failed = sum(lane.failures() for lane in lanes)
    print(f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else ""))
    sys.exit(1 if failed else 0)


def run(make: str, target: str) -> Lane:
    began = time.monotonic()
    done = subprocess.run(
        [make, "--no-print-directory", target], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False
    )
    output = re.sub(r"\x1b\[[0-9;]*m", "", done.stdout.decode(errors="replace"))
    return Lane(target, output, done.returncode, time.monotonic() - began)


if __name__ == "__main__":
    main()
