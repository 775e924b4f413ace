# SPDX-License-Identifier: MIT
"""Python and PHP jobs call and signal each other, on every store (see steps.php)."""
import os
import runpy
import subprocess
import threading
from decimal import Decimal
from pathlib import Path

import pytest

from jobqueue import ChildFailed, Job, Queue, Worker, task
from stores import STORES, fresh_store

HERE = Path(__file__).resolve().parent


@pytest.fixture(params=[*STORES, "cluster"])
def dsn(request, tmp_path):
    if request.param == "cluster":
        yield from runpy.run_path(str(HERE.parents[1] / "reliability/faults/cluster.py"))[
            "redis_cluster"
        ]()
    else:
        yield from fresh_store(request.param, tmp_path)


@task("python.price", tries=1)
def price(cents: int) -> Decimal:
    if cents < 0:
        raise ValueError("negative")
    return Decimal(cents) / 100


@task("python.parent", queue="python", tries=1, track=True)
async def parent(job: Job) -> list:
    children = [("php.double", {"n": n}, {"queue": "php"}) for n in range(3)]
    results = [await job.acall_all("doubles", children)]
    try:
        await job.acall("broken", "php.broken", queue="php")
    except ChildFailed as failure:
        results.append(failure.errors[0])
    return [*results, await job.await_for("from-php")]


def test_parents_have_children_in_the_other_language(dsn):
    php = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
    with Queue(dsn) as queue:
        python_parent = parent.push(queue)
        payload = {"cents": 110, "listener": python_parent.id}
        php_parent = queue.push("php.parent", payload, queue="php", track=True)
        worker = Worker(Queue(dsn), tasks=[price, parent], processes=0, output="quiet")
        results = []

        def collect():
            try:
                results.append(python_parent.wait(60))
                queue.signal(php_parent, "from-python", Decimal("2.50"))
                results.append(queue.wait(php_parent, 60))
            finally:
                worker.stop()

        collector = threading.Thread(target=collect)
        worker.on("child.started", lambda event: collector.start())
        with subprocess.Popen([*php, HERE / "steps.php", dsn]) as peer:
            try:
                worker.run("python")
            finally:
                peer.terminate()
        collector.join()
        worker.queue.close()
        assert results == [
            [[0, 2, 4], "DomainException: no stock", {"ok": True}],
            ["1.1", "attempts_exhausted", "2.50"],
        ]
        assert [step.kind for step in queue.steps(php_parent)] == "call call function wait".split()
