# SPDX-License-Identifier: MIT
"""Deleting or cancelling a task affects its own result, and no other task (rules F4, F7)."""
import json
import os
import sys
from urllib.parse import urlencode

import pytest
from celery import chord, group
from jobqueue import Dashboard, Queue, QueueError, console
from jobqueue.celery import Celery

PEOPLE = ADA, BOB, EVE = "ada", "bob", "eve"


@pytest.fixture
def backend():
    return "cache"


@pytest.fixture
def app(tmp_path, backend, monkeypatch):
    urls = {"cache": "cache+memory://", "file": f"file://{tmp_path}", "rpc": "rpc://"}
    url = urls.get(backend) or os.environ["JOBQUEUE_TEST_REDIS"].partition("?")[0]
    app = Celery(jobqueue_dsn=f"sqlite://{tmp_path}/jobs.db", backend=url)
    app.mailed = []
    monkeypatch.setattr(sys.modules[__name__], "shop", app, raising=False)

    @app.task(name="mail", shared=False)
    def mail(to):
        app.mailed.append(to)
        return to

    @app.task(name="bounce", shared=False, bind=True, max_retries=1)
    def bounce(self, **options):
        raise self.retry(exc=OSError(), **options)

    return app


def work(app):
    assert app.create_worker().run(["celery", "slow"], processes=0, stop_when_empty=True) == 0


@pytest.fixture
def stored_results(app):
    """Runs a task for each person. Returns a function that reads the results from the backend."""
    ids = [app.send_task("mail", [to]).id for to in PEOPLE]
    work(app)
    return lambda: [app.AsyncResult(id).result for id in ids]


def delete_by_filter(app):
    assert app.queue.delete(state="any", arg="to=ada") == 1


def delete_by_id(app):
    assert app.queue.delete([job.id for job in app.queue.jobs(arg="to=ada")]) == 1


def delete_by_command(app):
    options = f"--app={__name__}:shop", "--state=any", "--arg=to=ada", "--force"
    assert console.run(["jobqueue", "delete", *options]) == 0


def delete_in_dashboard(app):
    query = {"state": "any", "arg": "to=ada"}
    while True:
        path = f"/api/bulk/delete?{urlencode(query)}"
        status, _, body = Dashboard(app.queue).handle("POST", path, "/", "", "", b"")
        assert status == 200, body
        if (reply := json.loads(body))["complete"]:
            return
        query["after"] = reply["next"]  # the request's time ran out (rule X4)


@pytest.mark.parametrize(
    "delete", [delete_by_filter, delete_by_id, delete_by_command, delete_in_dashboard]
)
def test_the_application_deletes_a_result_with_its_job(app, stored_results, delete):
    delete(app)
    assert stored_results() == [None, BOB, EVE]


def test_a_dry_run_keeps_the_results(app, stored_results):
    assert app.queue.delete(state="done", dry_run=True) == 3
    assert stored_results() == [ADA, BOB, EVE]


def test_another_program_keeps_the_results(app, stored_results):
    assert Queue(app.queue.dsn).delete(state="done") == 3
    assert stored_results() == [ADA, BOB, EVE]


def test_the_error_of_a_retry_in_another_queue_is_deleted(app):
    id = app.tasks["bounce"].delay(queue="slow", countdown=0).id
    work(app)
    assert app.AsyncResult(id).state == "FAILURE"
    assert app.queue.delete(state="dead") == 1
    assert app.AsyncResult(id).state == "PENDING"


def test_purge_keeps_the_results(app):
    id = app.tasks["bounce"].delay(countdown=3600).id
    work(app)
    assert app.control.purge() == 1
    assert app.AsyncResult(id).state == "RETRY"


def test_results_are_still_deleted_after_a_purge(app, stored_results):
    app.control.purge()
    delete_by_filter(app)
    assert stored_results() == [None, BOB, EVE]


@pytest.mark.parametrize("backend", ["file", "rpc", "redis"])
def test_a_task_without_a_result_can_be_deleted(app):
    assert app.queue.delete(app.queue.push("mail")) == 1


def test_an_error_of_the_backend_says_what_remains(app, stored_results, monkeypatch):
    def refuse(id):
        raise OSError("the backend is down")

    monkeypatch.setattr(app.backend, "forget", refuse)
    with pytest.raises(QueueError, match="results of 3 of the deleted tasks.*is down"):
        app.queue.delete(state="done")


REMOVALS = {
    "revoke": lambda app, id: app.control.revoke(id),
    "cancel": lambda app, id: app.queue.cancel(id),
    "delete": lambda app, id: app.queue.delete(id),
}


@pytest.mark.parametrize(
    "removal, state", [("revoke", "REVOKED"), ("cancel", "REVOKED"), ("delete", "PENDING")]
)
def test_the_other_members_of_a_group_run(app, removal, state):
    members = group([app.tasks["mail"].si(to) for to in PEOPLE]).delay().results
    REMOVALS[removal](app, members[0].id)
    work(app)
    assert [member.state for member in members] == [state, "SUCCESS", "SUCCESS"]


@pytest.mark.parametrize("backend", ["cache", "file", "redis"])
@pytest.mark.parametrize(
    "removal, state", [("revoke", "FAILURE"), ("cancel", "FAILURE"), ("delete", "PENDING")]
)
def test_the_other_members_of_a_chord_run_but_not_its_body(app, removal, state):
    mail = app.tasks["mail"]
    body = chord([mail.si(to) for to in PEOPLE], mail.si("body")).delay()
    REMOVALS[removal](app, body.parent.results[0].id)
    work(app)
    app.queue.retry(state="delayed", name="celery.chord_unlock")  # the file backend polls
    work(app)
    assert (app.mailed, body.state) == ([BOB, EVE], state)
