# SPDX-License-Identifier: MIT
"""An application's tests that use Celery's pytest fixtures. test_celery_adapter.py runs them."""
import pytest
from celery import group
from jobqueue.celery import Celery
from jobqueue.celery.testing import JobTester

app = Celery(broker="memory://", backend="cache+memory://")


@app.task
def double(n):
    return 2 * n


@pytest.fixture(scope="session")
def celery_config():
    return {"broker_transport_options": {"polling_interval": 0.02}}


@pytest.fixture(scope="session")
def celery_worker_parameters():
    return {"perform_ping_check": False, "shutdown_timeout": 90}


def test_the_worker_receives_tasks_and_commands(celery_worker):
    assert (double.s(1) | double.s()).delay().get(30, interval=0.02) == 4
    assert group(double.s(1), double.s(2)).delay().get(30, interval=0.02) == [2, 4]
    assert app.control.ping(timeout=30, limit=1) == [{celery_worker.hostname: {"ok": "pong"}}]


class TestWithTheSwitchedApplication:
    @pytest.fixture
    def celery_app(self):
        return app

    def test_the_worker_reads_the_store(self, celery_worker):
        assert double.delay(1).get(30, interval=0.02) == 2


def test_later_tasks_go_to_the_store():
    assert app.queue.find(double.delay(1).id)


def test_a_job_tester_takes_precedence_over_the_session_worker(celery_session_worker):
    assert double.delay(1).get(30, interval=0.02) == 2
    with JobTester(app.create_worker()) as tester:
        double.delay(7)
        assert tester.pushed(double, n=7)
