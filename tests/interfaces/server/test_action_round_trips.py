# SPDX-License-Identifier: MIT
"""No action needs a round trip to the store for each job (rule F7)."""
from __future__ import annotations

import pytest
from stores import SERVERS
from traffic import counting_proxy

from jobqueue import Queue, Worker

JOBS = 400
MAX_ROUND_TRIPS = JOBS // 2  # most are for preparing statements and scanning empty states

# The push options of the i-th job.
KINDS = {
    "plain": lambda i: {},
    "grouped": lambda i: {"group": f"customer-{i}", "unique": f"key-{i}"},
    "mixed": lambda i: {"queue": f"queue-{i % 2}", "delay": 3600 * (i % 3)},
}

pytestmark = [
    pytest.mark.parametrize("dsn", SERVERS, indirect=True),
    pytest.mark.parametrize("selection", ["filter", "ids"]),
]


@pytest.fixture
def act(dsn, queue, selection):
    """Applies an action to all JOBS jobs, which are in `state`, and checks its round trips."""
    queue.migrate()
    with counting_proxy(dsn) as proxy, Queue(proxy.dsn) as operator:

        def act(verb, state, **options):
            filter = {"state": state, "tag": "all", "reason": "any" if state == "dead" else None}
            if selection == "ids":
                filter = {"ids": [job.id for job in queue.jobs(**filter, limit=JOBS)]}
            for dry_run in (True, False):
                before = proxy.round_trips
                assert getattr(operator, verb)(**filter, **options, dry_run=dry_run) == JOBS
                assert proxy.round_trips - before < MAX_ROUND_TRIPS, (verb, state, dry_run)

        yield act


def messages(kind="plain", **options):
    return [("mail", i, {"tags": ["all"], **KINDS[kind](i), **options}) for i in range(JOBS)]


@pytest.mark.parametrize("kind", KINDS)
def test_waiting_and_cancelled_jobs(queue, act, kind):
    queue.push_many(messages(kind))
    act("move", "waiting", to="second")
    act("cancel", "waiting")
    act("move", "dead", to="third")
    act("retry", "dead")
    act("delete", "waiting")


def test_jobs_that_have_failed_and_logged(queue, act):
    def fail(job, payload):
        job.log("connecting")
        job.release(3600, error=ConnectionError())

    queue.push_many(messages(tries=2))
    Worker(queue, processes=0, output="quiet").handle("mail", fail).run(max_jobs=JOBS)
    act("retry", "retrying")
    act("cancel", "waiting")
    act("delete", "dead")


def test_done_jobs(queue, act):
    """Each run of the worker stores a chunk of the history, as each second does at low traffic."""
    queue.push_many(messages()[::2] + messages(track=True)[::2])
    worker = Worker(queue, processes=0, output="quiet").handle("mail", lambda job, payload: None)
    for _ in range(MAX_ROUND_TRIPS):
        worker.run(max_jobs=JOBS // MAX_ROUND_TRIPS)
    act("delete", "done")


def test_members_of_a_batch(queue, act):
    queue.batch(messages(), on_failure="continue")
    act("cancel", "waiting")
    act("retry", "dead")
    act("delete", "waiting")
