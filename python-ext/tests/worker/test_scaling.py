# SPDX-License-Identifier: MIT
"""Weighted queues and autoscaling (rules W1, W3, W4).

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, record()
passes values to the test.
"""
from __future__ import annotations

import signal
import time

import pytest

from conftest import Program, wait_for
from jobqueue import Queue, Worker


def test_weights_share_the_worker(queue: Queue) -> None:
    ran: list[str] = []
    for name in ("high", "low"):
        queue.push_many([("note", None, {"queue": name})] * 20)
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("note", lambda job, payload: ran.append(job.queue))
    assert worker.run(["high", "low"], weights=[3, 1], max_jobs=16) == 0
    assert (ran.count("high"), ran.count("low")) == (12, 4)
    with pytest.raises(ValueError, match="weights has 1 value, but the worker serves 2 queues"):
        worker.run(["high", "low"], weights=[3])


@pytest.mark.parametrize("preload", [True, False])
def test_pool_grows_only_when_all_async_slots_are_busy(program: Program, preload: bool) -> None:
    def size() -> int:
        return int(program.queue.workers()[0]["processes"])

    program.queue.push_many([("waits", None)] * 6)
    process = program.start(
        """
        @task("waits")
        async def waits():
            record(os.getpid())
            while not os.path.exists("gate"):
                await asyncio.sleep(0.05)
        worker.register(waits)
        """,
        processes=1,
        max_processes=8,
        scale_down_after=2,
        preload=preload,
        stop_when_empty=False,
        async_concurrency=4,
    )
    try:
        wait_for(lambda: len(program.records()) == 6, "all jobs to start")
        time.sleep(2.5)  # more than the pool needs to decide to grow again
        assert size() == 2
        (program.directory / "gate").touch()
        wait_for(lambda: size() == 1 and program.queue.stats("default").backlog == 0, "one child")
    finally:
        (program.directory / "gate").touch()
        process.send_signal(signal.SIGTERM)
        run = program.wait(process)
    assert run.code == 0, run.err
    assert len(run.records()) == 6
    assert run.out.count("Scaling up") == run.out.count("Scaling down") == 1
