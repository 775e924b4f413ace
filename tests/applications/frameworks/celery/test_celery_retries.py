# SPDX-License-Identifier: MIT
"""A Celery task keeps its job through retry() (rule E4).

celery_project/programs/retries.py compares what the task sees with Celery's own worker.
"""
import os
import re
import subprocess
import time

import pytest
from celery.contrib.testing.worker import start_worker
from celery.exceptions import SoftTimeLimitExceeded
from jobqueue.celery import Celery
from jobqueue.celery.testing import JobTester
from kombu import Exchange, Queue

HOUR = 3600


@pytest.fixture
def app(tmp_path):
    app = Celery(
        jobqueue_dsn=f"sqlite:{tmp_path}/queue.db",
        backend="cache+memory://",
        worker_hijack_root_logger=False,
    )
    app.runs = []

    @app.task(name="invoice", bind=True, shared=False, max_retries=3)
    def invoice(self, customer, **options):
        app.runs.append((customer, bool(self.request.delivery_info["redelivered"])))
        try:
            raise TypeError(f"try {self.request.retries}")
        except TypeError:
            self.retry(**{"countdown": HOUR, **options})

    app.invoice = invoice
    return app


def work(app):
    worker = app.create_worker()
    while worker.run_next():
        pass


def test_a_task_that_failed_four_times_has_four_attempts(app):
    @app.task(autoretry_for=(KeyError,), default_retry_delay=0, shared=False)
    def look_up():
        raise KeyError("missing")

    id = look_up.delay().id
    work(app)
    [job] = app.queue.jobs()
    assert (job.id, job.state, job.attempt) == (id, "dead", 4)
    assert [attempt["class"] for attempt in job.history] == ["KeyError"] * 4


def test_the_log_does_not_show_tries_as_the_limit_of_retries(app):
    app.invoice.delay(1, countdown=0)
    lines = []
    app.create_worker().run(processes=0, output=lines.append, stop_when_empty=True)
    assert re.findall(r"attempt (\S+), retrying", "\n".join(lines)) == ["1", "2", "3"]


@pytest.mark.parametrize("throw", [True, False])
def test_a_waiting_retry_has_its_error_and_new_arguments(app, throw):
    app.invoice.apply_async([0], countdown=HOUR)
    id = app.invoice.delay(1, args=[2], throw=throw).id
    work(app)
    [job] = app.queue.jobs(state="retrying")
    assert (job.id, job.arguments["customer"], job.last_error["message"]) == (id, 2, "try 0")
    assert job.available_at.timestamp() > time.time() + HOUR / 2
    assert app.queue.retry(state="retrying") == 1
    work(app)
    assert app.runs == [(1, False), (2, False)]


def test_a_retry_can_change_the_options_of_its_job(app):
    id = app.invoice.delay(1, priority=6, time_limit=77, headers={"jobqueue_group": "slow"}).id
    work(app)
    job = app.queue.find(id)
    assert (job.priority, job.options["timeout"], job.group) == (1, 77, "slow")


def test_a_retry_keeps_its_turn_in_an_ordered_group(app):
    app.queue.limit("celery", "account", ordered=True)
    for customer in 1, 2:
        app.invoice.apply_async([customer], headers={"jobqueue_group": "account"})
    work(app)
    assert app.runs == [(1, False)]


def test_hidden_arguments_stay_hidden(app):
    id = app.invoice.apply_async(["ada"], {"args": ["grace"]}, argsrepr="(hidden)").id
    work(app)
    assert (app.queue.find(id).attempt, app.queue.find(id).arguments) == (2, {})
    assert app.queue.jobs(search="grace") == []


def test_a_retry_in_another_queue_links_to_the_old_job(app):
    id = app.invoice.apply_async([1], {"queue": "slow"}, headers={"jobqueue_tags": ["a"]}).id
    work(app)
    [job] = app.queue.jobs("slow", tag="a")
    assert job.context["retry_of"] == id


def test_a_retry_in_another_queue_is_not_a_final_failure(app):
    """rule N13"""

    @app.task(bind=True, shared=False)
    def look_up(self):
        self.retry(exc=KeyError("missing"), queue="slow", countdown=HOUR)

    look_up.delay()
    app.create_worker().run(processes=0, stop_when_empty=True)
    minutes = app.queue.stats("celery").per_minute
    assert [sum(minute[key] for minute in minutes) for key in ("failed", "handed_over")] == [1, 0]


@pytest.mark.parametrize("kind", ["direct", "topic"])
def test_a_moved_task_is_retried_in_its_new_queue(app, kind):
    app.conf.task_queues = [Queue("celery"), Queue("typo", Exchange("mail", kind), "mail.new")]
    id = app.invoice.apply_async([1], queue="typo").id
    move = [os.environ["JOBQUEUE_BIN"], "move", "--queue=typo", "--to=celery"]
    subprocess.run([*move, f"--dsn={app.conf.jobqueue_dsn}"], check=True, stdin=subprocess.DEVNULL)
    work(app)
    assert [(job.id, job.queue, job.attempt) for job in app.queue.jobs()] == [(id, "celery", 2)]


def test_a_soft_time_limit_can_be_retried(app):
    @app.task(autoretry_for=(SoftTimeLimitExceeded,), default_retry_delay=0, shared=False)
    def slow():
        raise SoftTimeLimitExceeded

    id = slow.delay().id
    work(app)
    assert (app.queue.find(id).state, app.queue.find(id).attempt) == ("dead", 4)


def test_a_revoked_retry_is_reported_as_revoked(app):
    @app.task(bind=True, shared=False)
    def revoke_itself(self):
        app.control.revoke(self.request.id)
        raise self.retry(countdown=HOUR)

    result = revoke_itself.delay()
    work(app)
    assert (app.queue.find(result.id).reason, result.state) == ("cancelled", "REVOKED")


def test_a_rate_limit_that_the_producer_does_not_know_keeps_the_job(app):
    app.invoice.rate_limit = "100/s"
    id = app.send_task("invoice", [1]).id
    work(app)
    [job] = app.queue.jobs()
    assert (job.id, job.group, job.attempt, app.runs) == (id, "task:invoice", 2, [(1, False)])


def test_a_job_tester_waits_for_each_countdown(app):
    with JobTester(app.create_worker()) as tester:
        app.invoice.delay(1)
        for _ in range(3):
            assert tester.run_pending() == 1
            tester.advance(HOUR)


@pytest.mark.parametrize("acks_late", [False, True])
def test_the_worker_of_celerys_test_helpers_keeps_the_job(app, acks_late):
    @app.task(bind=True, shared=False, acks_late=acks_late)
    def count_attempts(self):
        if self.request.retries < 2:
            raise self.retry(countdown=0.01)
        return len(app.queue.find(self.request.id).history)

    with start_worker(app, perform_ping_check=False, shutdown_timeout=90):
        assert count_attempts.delay().get(90, interval=0.02) == 2
