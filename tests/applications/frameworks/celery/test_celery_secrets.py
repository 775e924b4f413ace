# SPDX-License-Identifier: MIT
"""Revealed secrets in Celery's result backend (rule P3)."""
import pytest
from celery import chord
from jobqueue import Secret
from jobqueue.celery import Celery
from jobqueue.celery.testing import JobTester

KEY = "swordfish"


def connect(self, token, retries=False):
    key = Secret(token).reveal() if token.startswith("jq1.") else token
    error = ConnectionError(f"key={key}", {"cause": ValueError(key)})
    raise self.retry(exc=error, countdown=3600) if retries else error from KeyError(key)


@pytest.fixture(params=["json", "pickle"])
def task(request, monkeypatch):
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    app = Celery(broker="memory://", backend="cache+memory://", set_as_current=False)
    app.conf.update(result_serializer=request.param, result_accept_content=[request.param])
    return app.task(connect, bind=True, shared=False, lazy=False)


def run(task, signature):
    with JobTester(task.app.create_worker()) as tester:
        result = signature.delay()
        tester.run_pending(raise_errors=False)
    return result


def stored(result):
    return str(result.backend.get(result.backend.get_key_for_task(result.id)))


@pytest.mark.parametrize("state", ["FAILURE", "RETRY"])
def test_the_error_is_masked_and_keeps_its_class(task, state):
    result = run(task, task.s(Secret.of(KEY), state == "RETRY"))
    assert (result.state, type(result.result)) == (state, ConnectionError)
    assert result.result.args[0] == "key=***" and "key=***" in result.traceback
    assert KEY not in stored(result)


def test_the_error_of_a_chord_is_masked(task):
    result = run(task, chord([task.s(Secret.of(KEY)), task.s(Secret.of(KEY))], task.s()))
    assert "key=***" in stored(result) and KEY not in stored(result)


def test_the_failure_hook_gets_the_original(task):
    seen = []
    task.on_failure = lambda error, *details: seen.append(error.args[0])
    run(task, task.s(Secret.of(KEY)))
    assert seen == [f"key={KEY}"]


def test_a_task_that_reveals_nothing_keeps_its_error(task):
    run(task, task.s(Secret.of(KEY)))
    assert run(task, task.s(KEY).set(argsrepr="?")).result.args[0] == f"key={KEY}"
