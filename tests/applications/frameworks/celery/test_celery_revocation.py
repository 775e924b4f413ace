# SPDX-License-Identifier: MIT
"""revoke() of long lists (rule L7). programs/stopping.py compares the outcomes with Celery's."""
import contextlib
import signal
import sys
import threading
from pathlib import Path

import pytest
from celery.backends.cache import CacheBackend
from jobqueue.celery import Celery

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE), str(HERE.parents[2] / "interfaces/server")]
from test_celery_adapter import project, without_default_store  # noqa: E402, F401
from test_celery_deployment import WORKER, running, wait_until  # noqa: E402
from stores import SERVERS, STORES, fresh_store  # noqa: E402
from traffic import counting_proxy  # noqa: E402

open_store = contextlib.contextmanager(fresh_store)


def send_tasks(app, count):
    """Returns the ids of so many finished, running, waiting, delayed and unknown tasks."""
    ids = [app.send_task("note", ["ran"]).id for _ in range(3 * count)]
    for _ in range(count):
        app.queue.reserve().done()
    running_jobs = [app.queue.reserve(lease=3600) for _ in range(count)]
    ids += [app.send_task("note", ["ran"], countdown=3600).id for _ in range(count)]
    return ids + [f"unknown {number}" for number in range(count)], running_jobs


@pytest.mark.parametrize("options", [{}, {"terminate": True, "signal": signal.SIGINT}], ids=len)
@pytest.mark.parametrize("store", SERVERS)
def test_a_list_takes_a_few_round_trips(tmp_path, store, options):
    with open_store(store, tmp_path) as dsn, counting_proxy(dsn) as proxy:
        app, caller = Celery(jobqueue_dsn=dsn), Celery(jobqueue_dsn=proxy.dsn)
        ids, running_jobs = send_tasks(app, 120)
        caller.control.revoke(ids, **options)
        assert proxy.round_trips < len(ids) / 4
        assert len(app.queue.jobs(state="dead", reason="cancelled", limit=1000)) == 240
        assert all(wait_until(job.is_cancelled) for job in running_jobs)


@pytest.mark.parametrize("store", STORES)
def test_all_tasks_of_a_list_are_listed_and_stay_revoked(project, store):
    with open_store(store, project.directory) as dsn:
        project.settings = {"jobqueue_dsn": dsn}
        app = Celery(**project.settings)
        ids = [app.send_task("note", ["waiting"]).id for _ in range(3)]
        ids += [f"unknown-{number}" for number in range(1100)]
        app.queue.pause()
        app.control.revoke(ids + ids[:5])
        app.control.revoke(ids[-5:])
        assert app.queue.workers() == []
        app.queue.resume()
        for id in ids[0], ids[-1]:
            app.send_task("note", ["again"], task_id=id)
        with running(project, *WORKER):
            (listed,) = wait_until(app.control.inspect().revoked).values()
            wait_until(lambda: len(app.queue.jobs(state="dead", reason="cancelled")) == 5)
        assert (sorted(listed), project.ledger()) == (sorted(ids), [])
        assert app.queue.stats("celery.revoked").ready == 0


class GatedBackend(CacheBackend):
    gate = threading.Event()

    def get_state(self, task_id):
        assert self.gate.wait(90)
        return super().get_state(task_id)

    def store_result(self, task_id, *args, **options):
        assert self.gate.is_set() or task_id == "terminated", "revoke() waits for the backend"
        return super().store_result(task_id, *args, **options)


def test_the_caller_does_not_wait_for_the_result_backend():
    app = Celery(broker="memory://", backend=f"{__name__}:GatedBackend", cache_backend="memory")
    ids = ["terminated", *(f"task-{number}" for number in range(100))]
    app.control.revoke(ids)
    app.backend.mark_as_revoked("terminated", "terminated")  # as a worker does
    GatedBackend.gate.set()
    wait_until(lambda: all(app.AsyncResult(id).state == "REVOKED" for id in ids))
    assert app.AsyncResult("terminated").result.args == ("terminated",)
