"""RQ's queue driver. See ../queues.mjs for the arguments."""

import os
import sys
from urllib.request import urlopen

from redis import Redis
from rq import Queue
from rq.cli import main as rq_command


def report(number: int) -> int:
    with urlopen(f"{os.environ['REPORT_URL']}/{number}") as response:
        return int(response.read())


def main(mode: str, url: str, *rest: str) -> None:
    if mode == "work":
        rq_command(["worker", "--url", url])
        return
    queue, jobs = Queue(connection=Redis.from_url(url)), {}
    for number in map(int, rest):
        jobs[number] = queue.enqueue("rq_jobs.report", number)
        print(f"queued {number}", flush=True)
    if mode == "call":
        for number, job in jobs.items():
            # Each wait is shorter than the client's socket timeout.
            result = next(filter(None, (job.latest_result(timeout=1) for _ in range(600))))
            assert result.return_value == job.return_value() == number, result.exc_string


if __name__ == "__main__":
    main(*sys.argv[1:])
