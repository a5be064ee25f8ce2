"""Celery's queue driver. See ../queues.mjs for the arguments."""

import os
import sys
from urllib.request import urlopen

from celery import Celery

mode, url, *rest = sys.argv[1:]
app = Celery("jobs", broker=url, backend=url)


@app.task
def report(number: int) -> int:
    with urlopen(f"{os.environ['REPORT_URL']}/{number}") as response:
        return int(response.read())


def produce(numbers: list[int]) -> None:
    results = []
    for number in numbers:
        results.append(report.delay(number))
        print(f"queued {number}", flush=True)
    if mode == "call":
        assert [result.get() for result in results] == numbers


def recover() -> None:
    """Requeues prefetched jobs now. Workers do the same after the visibility timeout of one hour."""
    with app.connection() as connection:
        channel = connection.default_channel
        for tag in channel.client.zrange(channel.unacked_index_key, 0, -1):
            channel.qos.restore_by_tag(tag)


if __name__ == "__main__":
    if mode == "work":
        # The default is one process for each core, for each of the workers on this machine.
        app.worker_main(["worker", f"--hostname={os.getpid()}@localhost", "--concurrency=2"])
    elif mode == "recover":
        recover()
    else:
        produce([int(word) for word in rest])
