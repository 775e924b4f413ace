# SPDX-License-Identifier: MIT
"""Reruns and edited retries of Celery tasks."""
import os
import subprocess
from datetime import date
from decimal import Decimal
from uuid import UUID

import pytest
from celery import chord
from jobqueue.celery import Celery


@pytest.fixture
def app(tmp_path, monkeypatch):
    monkeypatch.setenv("JOBQUEUE_DSN", dsn := f"sqlite:{tmp_path}/queue.db?keep_done=3600")
    app = Celery(jobqueue_dsn=dsn, backend="cache+memory://", worker_hijack_root_logger=False)
    app.conf.accept_content = ["json", "pickle"]
    app.runs = []

    @app.task(name="invoice", bind=True, shared=False, max_retries=1, default_retry_delay=0)
    def invoice(self, customer, retries=False, **details):
        app.runs.append(self.request)
        if retries:
            self.retry()
        return 100 // customer

    app.invoice = invoice
    return app


def work(app):
    worker = app.create_worker()
    while worker.run_next():
        pass


def cli(*arguments, status=0):
    done = subprocess.run([os.environ["JOBQUEUE_BIN"], *arguments], capture_output=True, text=True)
    assert done.returncode == status, done.stderr
    return (done.stderr if status else done.stdout).strip()


def test_a_rerun_has_its_own_result(app):
    old = app.invoice.delay(1).id
    work(app)
    new = cli("rerun", old, "--set=customer=2")
    work(app)
    assert [app.AsyncResult(id).result for id in (old, new)] == [100, 50]


def test_a_rerun_has_all_retries_and_keeps_its_edit(app):
    old = app.invoice.delay(1, retries=True).id
    work(app)
    new = cli("rerun", old, "--set=customer=2")
    work(app)
    assert [(run.id, run.retries, *run.args) for run in app.runs[2:]] == [(new, 0, 2), (new, 1, 2)]


@pytest.mark.parametrize("expires", [-1, None])
def test_a_revoked_task_can_be_rerun_even_after_its_expiry(app, expires):
    old = app.invoice.apply_async([1], expires=expires, task_id="known")
    old.revoke()
    work(app)
    new = cli("rerun", old.id)
    work(app)
    assert [run.id for run in app.runs] == [new]


def test_a_task_that_others_follow_is_not_rerun(app):
    chained = (app.invoice.s(1) | app.invoice.s()).delay().parent
    [member] = chord([app.invoice.s(1)])(app.invoice.si(1)).parent.results
    work(app)
    for task in chained, member:
        assert "a second time" in cli("rerun", task.id, status=1)


def test_an_edited_task_continues_its_chain(app):
    last = (app.invoice.s(0) | app.invoice.s()).delay()
    work(app)
    cli("retry", last.parent.id, "--set=customer=5")
    work(app)
    assert [run.args for run in app.runs] == [[0], [5], [20]]


@pytest.mark.parametrize("compression", [None, "gzip"])
def test_edits_add_up_and_keep_types(app, compression):
    kept = dict(key=UUID(int=1), big=2**70, raw=b"\xff", rate=1.0, ids=list(range(40)))
    old = dict(price=Decimal("1.10"), day=date(2026, 1, 1), to={"zip": "9", "n": 1})
    new = dict(price=Decimal("2.20"), day=date(2027, 1, 1), to={"zip": "01234", "n": 1})
    id = app.invoice.apply_async([0], kept | old, compression=compression).id
    work(app)
    cli("retry", id, "--set=price=high", "--set=day=2027-01-01")
    work(app)
    assert '"price" is invalid' in app.queue.find(id).last_error["message"]
    cli("retry", id, "--set=price=2.20", "--set=to.zip=01234", "--set=customer=4")
    assert [job.id for job in app.queue.jobs(arg="customer=4")] == [id]
    work(app)
    assert (repr(app.runs[-1].kwargs), app.runs[-1].argsrepr) == (repr(kept | new), "(4,)")
    assert app.AsyncResult(id).result == 25


@pytest.mark.parametrize(
    "options, reason",
    [({"serializer": "pickle"}, "not plain data"), ({"argsrepr": "?"}, "no visible arguments")],
)
def test_pickled_and_hidden_arguments_are_not_edited(app, options, reason):
    id = app.invoice.apply_async([0], **options).id
    work(app)
    assert reason in cli("retry", id, "--set=customer=1", status=1)
