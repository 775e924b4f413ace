# SPDX-License-Identifier: MIT
"""What monitors see. The tests with the fixture `either` also run Celery's own worker."""
import os
import signal
import sys
import threading
from contextlib import contextmanager
from pathlib import Path

import celery
import pytest
from celery.events import EventReceiver
from celery.exceptions import ImproperlyConfigured
from jobqueue import Secret
from jobqueue.celery import Celery

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import project, without_default_store  # noqa: E402, F401
from test_celery_deployment import HOST, redis_url, running, wait_until  # noqa: E402, F401
from test_celery_results import local_redis, local_redis_url, read_log  # noqa: E402
from test_celery_settings import either  # noqa: E402, F401
from test_celery_time_limits import reports_of_a_time_limit  # noqa: E402, F401

WORKER = "celery", "-Aoutcomes", "worker", "-c2", "--without-mingle", "--without-gossip"
NODE = f"celery@{HOST}"
only_jobqueue = pytest.mark.parametrize("either", ["jobqueue.celery"], indirect=True)


class Monitor:
    """Receives events as Flower does."""

    def __init__(self, app):
        self.app, self.events = app, []

    def __enter__(self):
        self.receiver = EventReceiver(
            self.app.connection(), {"*": self.events.append}, app=self.app
        )
        self.thread = threading.Thread(target=self.receiver.capture, daemon=True)
        self.thread.start()
        with self.app.events.default_dispatcher() as dispatcher:
            wait_until(lambda: dispatcher.send("monitor-test") or self.events)
        return self

    def __exit__(self, *details):
        self.receiver.should_stop = True
        self.thread.join()

    def select(self, **fields):
        return [event for event in self.events if fields.items() <= event.items()]

    def wait_for(self, type, **fields):
        return wait_until(lambda: self.select(type=type, **fields))[0]

    def history(self, id, last, times=1):
        wait_until(lambda: len(self.select(type=f"task-{last}", uuid=id)) >= times)
        return [event["type"].removeprefix("task-") for event in self.select(uuid=id)]


def plain_app(project):
    return celery.Celery(broker=project.settings["broker"], set_as_current=False)


@contextmanager
def monitored(project, *options):
    app = plain_app(project)
    with Monitor(app) as monitor, running(project, *WORKER, *options) as monitor.worker:
        wait_until(lambda: app.control.ping([NODE]))
        yield monitor
        if not isinstance(project.app, Celery):
            monitor.worker.kill()  # Celery's own shutdown can hang after a time limit


def test_each_end_of_a_task_has_its_events(either, reports_of_a_time_limit):
    timed_out = "received started" + " failed" * reports_of_a_time_limit
    cases = [
        ("total", {"args": [[1, 2]]}, "received started succeeded", "'result': '3'"),
        ("fail", {}, "received started failed", "ValueError('declined')"),
        ("fail_as_expected", {}, "received started failed", "KeyError('unknown')"),
        ("retry_once", {}, "received started retried received started succeeded", "'retries': 1"),
        ("wait_for_gate", {"soft_time_limit": 0.2}, "received started failed", "SoftTimeLimit"),
        ("fail", {"expires": -1}, "revoked", "'expired': True"),
        ("fail", {"expires": 2, "countdown": 2.5}, "received revoked", "'expired': True"),
        ("crash", {}, "received started failed", "WorkerLostError"),
        ("wait_for_gate", {"time_limit": 3}, timed_out, "TimeLimitExceeded"),
    ]
    either.settings["worker_lost_wait"] = 0.1
    with monitored(either, "-E") as monitor:
        for name, options, types, detail in cases:
            id = either.app.send_task(name, **options).id
            expected = types.split()
            history = monitor.history(id, expected[-1], times=expected.count(expected[-1]))
            # Celery can receive a retry before it reports the end of the first run.
            assert sorted(history) == sorted(expected)
            assert detail in str(monitor.select(uuid=id, hostname=NODE))
        assert monitor.wait_for("task-retried")["exception"] == "OSError('busy')"


def test_a_monitor_with_only_the_brokers_url_inspects_and_terminates_a_task(either):
    with monitored(either, "-E") as monitor:
        id = either.app.send_task("wait_for_gate").id
        monitor.wait_for("worker-heartbeat", active=1, processed=1)
        inspect = monitor.app.control.inspect([NODE], timeout=90)
        assert [task["id"] for task in inspect.active()[NODE]] == [id]
        assert [queue["name"] for queue in inspect.active_queues()[NODE]] == ["celery"]
        assert len(inspect.stats()[NODE]["pool"]["processes"]) == 2
        monitor.app.control.revoke(id, terminate=True)
        assert monitor.history(id, "revoked") == ["received", "started", "revoked"]
        assert either.app.control.inspect([NODE], timeout=90).revoked() == {NODE: [id]}


def test_a_monitor_enables_the_events_of_a_worker_without_the_option(either):
    with monitored(either) as monitor:
        either.app.send_task("total", [[1]]).get(90, interval=0.02)
        assert not monitor.select(type="task-received")
        replies = either.app.control.enable_events([NODE], reply=True, timeout=90)
        assert replies == [{NODE: {"ok": "task events enabled"}}]
        silent = either.app.send_task("silent").id
        monitor.wait_for("task-failed", uuid=either.app.send_task("fail").id)
        monitor.wait_for("worker-heartbeat")
        assert not monitor.select(uuid=silent)


def test_a_monitor_that_loads_the_application_gets_the_events_of_producers_and_tasks(either):
    either.app.conf.task_send_sent_event = True
    with Monitor(either.app) as monitor, running(either, *WORKER):
        id = either.app.send_task("report_progress").id
        monitor.wait_for("task-sent", uuid=id, queue="celery")
        monitor.wait_for("progress-made", uuid=id, percent=50, hostname=NODE)
        assert not monitor.select(type="task-received")


def test_a_probe_can_read_the_senders_of_signals_without_events(either):
    with running(either, *WORKER, "-Qmail", "-nmail@host"):
        for name in "heartbeat mail@host 2.0", "ready mail@host mail 2":
            wait_until((either.directory / name).exists)


@only_jobqueue
@pytest.mark.parametrize("pool", ["prefork", "solo", "threads"])
def test_the_heartbeat_counts_the_tasks_until_the_worker_is_offline(either, pool):
    with monitored(either, "-E", f"--pool={pool}", "--heartbeat-interval=1") as monitor:
        for name in "fail", "wait_for_gate":
            either.app.send_task(name)
        monitor.wait_for("worker-heartbeat", active=1, processed=2, hostname=NODE, freq=1)
        (either.directory / "gate").touch()
        monitor.worker.terminate()
        monitor.wait_for("worker-offline", active=0, processed=2)
        assert len(monitor.select(type="worker-online")) == 1


@only_jobqueue
@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_a_rolling_restart_looks_like_one_node_that_stays_online(either, pool):
    with monitored(either, "-E", f"--pool={pool}") as monitor:
        monitor.wait_for("task-started", uuid=either.app.send_task("wait_for_gate").id)
        either.app.queue.restart_workers()
        wait_until(lambda: len(monitor.select(type="worker-online")) == 2)
        monitor.wait_for("task-failed", uuid=either.app.send_task("fail").id)
        assert not monitor.select(type="worker-offline")
        assert len(wait_until(lambda: monitor.app.control.ping(timeout=3))) == 1


@only_jobqueue
def test_the_clock_of_events_advances_across_children(either):
    with monitored(either, "-E", "--max-tasks-per-child=1") as monitor:
        ids = (either.app.send_task("fail").id for _ in range(3))
        clocks = [monitor.wait_for("task-failed", uuid=id)["clock"] for id in ids]
    assert clocks[0] < clocks[1] < clocks[2]


@only_jobqueue
def test_a_task_that_was_revoked_while_it_waited_has_its_name(either):
    result = either.app.send_task("fail")
    result.revoke()
    with monitored(either, "-E") as monitor:
        monitor.wait_for("task-revoked", uuid=result.id, name="fail", terminated=False)


@only_jobqueue
def test_the_last_crash_of_a_rejected_task_is_a_failure(either):
    either.settings |= {"task_acks_late": True, "task_reject_on_worker_lost": True}
    with monitored(either, "-E") as monitor:
        id = either.app.send_task("crash").id
        assert "WorkerLostError" in monitor.wait_for("task-failed", uuid=id)["exception"]


@only_jobqueue
def test_a_monitor_sees_no_secrets(either, monkeypatch):
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    either.settings["jobqueue_dsn"] = either.settings["broker"]
    with monitored(either, "-E") as monitor:
        either.app.send_task("quote_secret", [Secret.of("hunter2")])
        event = str(monitor.wait_for("task-failed"))
        assert "key=***" in event and "hunter2" not in event
        settings = monitor.app.control.inspect([NODE], timeout=90).conf()[NODE]
        assert "broker_url" in settings and "jobqueue_dsn" not in settings


@only_jobqueue
def test_a_command_in_a_format_that_the_application_refuses_is_ignored(either):
    with monitored(either) as monitor:
        other = plain_app(either)
        other.conf.task_serializer = "pickle"
        other.control.revoke("refused")
        monitor.app.control.revoke("accepted", [NODE], reply=True, timeout=90)
        assert wait_until(either.app.control.inspect().revoked) == {NODE: ["accepted"]}


@pytest.mark.parametrize("outage", [signal.SIGKILL, signal.SIGSTOP])
def test_an_outage_of_the_broker_fails_no_task(project, monkeypatch, outage):
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    project.settings |= {
        "jobqueue_dsn": project.settings["broker"],
        "broker": local_redis_url(project),
        "task_send_sent_event": True,
    }
    app = Celery(**project.settings)

    def run_tasks():
        for name in "report_progress", "retry_once":
            app.send_task(name).get(90, interval=0.02)

    with running(project, *WORKER, "-E"):
        with local_redis(project) as client:
            run_tasks()
            os.kill(client.info()["process_id"], outage)
            run_tasks()
        with local_redis(project), Monitor(plain_app(project)) as monitor:
            wait_until(lambda: run_tasks() or monitor.select(type="task-succeeded"))
            monitor.wait_for("worker-heartbeat")


@only_jobqueue
def test_commands_are_ignored_with_a_warning_until_the_store_is_back(either):
    either.settings["jobqueue_dsn"] = local_redis_url(either)
    with monitored(either, "--logfile=log") as monitor:
        inspect = monitor.app.control.inspect([NODE])
        assert inspect.stats() is None
        wait_until(lambda: 'ignoring the remote control command "stats"' in read_log(either))
        with local_redis(either):
            wait_until(inspect.stats)
            monitor.worker.terminate()
            monitor.worker.wait(90)


def test_a_monitor_is_told_that_events_need_redis(project):
    with pytest.raises(ImproperlyConfigured, match="need Redis"):
        project.app.events.Receiver(project.app.connection()).capture()
