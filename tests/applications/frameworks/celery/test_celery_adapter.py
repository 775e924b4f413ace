# SPDX-License-Identifier: MIT
"""What the Celery adapter refuses, and where it differs from Celery on purpose.

test_celery.py compares everything else with Celery's own worker.
"""
import json
import os
import socket
import subprocess
import sys
import time
from datetime import timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import celery
import kombu
import pytest
from celery import bootsteps
from celery.contrib.testing.worker import start_worker
from celery.exceptions import ImproperlyConfigured, WorkerLostError
from celery.schedules import crontab, schedule
from jobqueue import ActionIncomplete, Secret
from jobqueue.celery import Celery, CeleryMixin
from kombu.common import Broadcast
from kombu.exceptions import OperationalError

FIXTURES = Path(__file__).resolve().parent / "celery_adapter"
WORK = "jobqueue", "work", "--app=application:app", "--processes=1", "--backoff=0"


class Project:
    """Runs commands for celery_adapter/application.py. `app` is a producer that lacks its tasks."""

    def __init__(self, directory):
        self.directory = directory
        self.settings = {"broker": f"sqlite:{directory}/queue.db", "backend": f"file://{directory}"}
        self.app = Celery(**self.settings)
        self.queue = self.app.queue

    def start(self, *command, stdout=subprocess.PIPE):
        path = f"{FIXTURES}:{os.environ['PYTHONPATH']}"
        return subprocess.Popen(
            [sys.executable, "-m", *command],
            cwd=self.directory,
            env={
                "C_FORCE_ROOT": "1",
                **os.environ,
                "SETTINGS": json.dumps(self.settings),
                "PYTHONPATH": path,
                "PWD": str(self.directory),
            },
            stdout=stdout,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, *command, code=0):
        process = self.start(*command)
        try:
            output = process.communicate(timeout=90)[0]
        finally:
            process.kill()
        assert process.returncode == code, output
        return output

    def run_until(self, condition, *command):
        process, deadline = self.start(*command), time.monotonic() + 90
        while not condition() and process.poll() is None and time.monotonic() < deadline:
            time.sleep(0.02)
        process.terminate()
        output = process.communicate(timeout=90)[0]
        assert condition(), output

    def work(self, *options, code=0):
        return self.run(*WORK, "--stop-when-empty", *options, code=code)

    def ledger(self):
        path = self.directory / "ledger"
        return path.read_text().split() if path.exists() else []


def twice(n):
    return 2 * n


@pytest.fixture(autouse=True)
def without_default_store(monkeypatch):
    monkeypatch.delenv("JOBQUEUE_DSN", raising=False)


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


@pytest.fixture
def app():
    return Celery(broker="memory://")


# ---- the store ---------------------------------------------------------------------------------


def test_the_setting_overrides_the_environment_which_overrides_the_broker(monkeypatch):
    assert Celery(broker="redis://broker").queue.dsn.startswith("redis://broker")
    monkeypatch.setenv("JOBQUEUE_DSN", "redis://environment")
    assert Celery(broker="amqp://").queue.dsn.startswith("redis://environment")
    assert Celery(jobqueue_dsn="redis://setting").queue.dsn.startswith("redis://setting")


def test_a_variable_with_only_a_line_end_does_not_override_the_broker(monkeypatch):
    """Rule A12."""
    monkeypatch.setenv("JOBQUEUE_DSN", "\r")
    assert Celery(broker="redis://broker").queue.dsn.startswith("redis://broker")


def test_a_memory_broker_never_reaches_the_real_store():
    assert Celery(broker="memory://", jobqueue_dsn="redis://real").queue.driver == "memory"


@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"broker": "amqp://guest:secret@rabbit"},
        {"broker": "redis://host", "broker_password": "secret"},
        {"broker": "redis://one;redis://two"},
        {"broker": "sentinel://:secret@host"},
        {
            "broker": "sentinel://host",
            "broker_transport_options": {"master_name": "a", "sentinel_kwargs": {"ssl": True}},
        },
    ],
)
def test_publishing_without_a_usable_store_names_the_setting(settings):
    with pytest.raises(ImproperlyConfigured, match="set jobqueue_dsn") as error:
        Celery(**settings).send_task("note")
    assert "secret" not in str(error.value)


@pytest.mark.parametrize(
    "settings, option",
    [
        ({"broker_use_ssl": {"ssl_cert_reqs": 0}}, "ssl_cert_reqs=CERT_NONE&tls=true"),
        ({"broker_transport_options": {"global_keyprefix": "shop-"}}, "prefix=shop-jobqueue"),
    ],
)
def test_the_settings_of_a_redis_broker_apply_to_the_store(settings, option):
    assert option in Celery(broker="redis://host", **settings).queue.dsn


def test_the_tls_settings_of_an_sql_broker_apply_to_the_store():
    options = {"connect_args": {"sslmode": "verify-full"}}
    app = Celery(broker="sqla+postgresql://host/shop", broker_transport_options=options)
    assert app.queue.dsn.endswith("/shop?sslmode=verify-full")


@pytest.mark.parametrize(
    "arguments, query",
    [({}, "tls=preferred"), ({"ssl": {"ca": "ca.pem"}}, "tls=skip-verify&ssl_ca=ca.pem")],
)
def test_the_store_of_a_mysql_broker_encrypts_like_its_client(arguments, query):  # rule P2
    options = {"connect_args": arguments}
    app = Celery(broker="sqla+mysql://host/shop", broker_transport_options=options)
    assert app.queue.dsn.endswith(f"/shop?{query}")


class LibraryCelery(celery.Celery):
    def send_task(self, name, *args, **options):
        return super().send_task(f"tenant.{name}", *args, **options)


def test_the_mixin_switches_the_class_of_a_library():
    app = type("App", (CeleryMixin, LibraryCelery), {})(broker="memory://")
    assert app.queue.find(app.send_task("note").id).name == "tenant.note"


def test_the_mixin_must_come_first():
    with pytest.raises(TypeError, match="must precede"):
        type("App", (LibraryCelery, CeleryMixin), {})


def test_connecting_without_a_store_fails_like_connecting_without_a_broker():
    with pytest.raises(OSError, match="set jobqueue_dsn"):
        Celery().connection().channel()


def test_eager_mode_needs_no_store():
    app = Celery(broker="amqp://", task_always_eager=True)
    assert app.task(twice, shared=False).delay(3).get() == 6


def test_an_unavailable_store_raises_the_error_of_an_unavailable_broker():
    app = Celery(broker="redis://127.0.0.1:1", task_publish_retry_policy={"max_retries": 0})
    with pytest.raises(OperationalError):
        app.send_task("note")


def test_a_job_shows_the_name_id_and_arguments_of_its_task(app):
    job = app.queue.find(app.send_task("mail.send", [7], {"to": "é"}).id)
    assert (job.name, job.queue) == ("mail.send", "celery")
    assert job.arguments == {"0": 7, "to": "é"}


def test_a_secret_is_an_encrypted_argument_and_result(project, monkeypatch):
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    result = project.app.send_task("reverse_secret", [Secret.of("swordfish")])
    assert "swordfish" not in str(project.queue.find(result.id).payload)
    project.work()
    assert Secret(result.get(90)).reveal() == "hsifdrows"


def test_a_revealed_secret_is_masked_in_the_error_and_the_log(project, monkeypatch):
    """Rules N11 and P3."""
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    id = project.app.send_task("quote_secret", [Secret.of("swordfish")]).id
    project.work()
    job = project.queue.find(id)
    assert "swordfish" not in str([job.last_error, job.history])
    assert all(f"{how} key=***" in job.history[0]["log"] for how in ("logged", "printed"))


def test_a_queue_can_be_counted_and_purged_through_kombu(app):
    app.send_task("note")
    with app.connection() as connection:
        assert connection.default_channel.queue_declare("celery").message_count == 1
        assert connection.default_channel.client.llen("celery") == 1
    assert app.control.purge() == 1


def test_the_length_and_the_purge_of_a_queue_include_blocked_tasks(app):
    app.queue.pause("celery", group="shop")
    app.send_task("note", headers={"jobqueue_group": "shop"})
    app.send_task("note")
    assert app.queue.stats("celery").blocked == 1
    with app.connection() as connection:
        assert connection.default_channel.queue_declare("celery").message_count == 2
        assert connection.default_channel.client.llen("celery") == 2
    assert app.control.purge() == 2


@pytest.mark.parametrize(
    "settings, order",
    [
        ({"broker": "redis://host", "task_queue_max_priority": 10}, "159"),
        ({"broker": "amqp://"}, "951"),
        ({"broker_write_url": "amqp://"}, "951"),
        ({"task_queue_max_priority": 10}, "951"),
        ({}, "159"),
    ],
)
def test_priorities_keep_the_order_of_the_former_broker(settings, order):
    app = Celery(jobqueue_dsn="memory:", **settings)
    for priority in 5, 9, 1:
        app.send_task(str(priority), priority=priority)
    assert "".join(app.queue.reserve().name for _ in order) == order


@pytest.mark.parametrize(
    "options, order",
    [
        ({}, "21039"),
        ({"priority_steps": [0, 1]}, "09321"),
        ({"priority_steps": list(range(11))}, "01239"),
    ],
)
def test_priorities_have_the_levels_of_the_redis_transport(options, order):
    app = Celery(jobqueue_dsn="memory:", broker="redis://host", broker_transport_options=options)
    for priority in 9, 3, 2, 1, 0:
        app.send_task(str(priority), priority=priority)
    assert "".join(app.queue.reserve().name for _ in order) == order


@pytest.mark.parametrize("broker", ["redis://host", "amqp://"])
def test_a_task_can_be_put_ahead_of_those_without_a_priority(broker):
    """Rule F14."""
    app = Celery(jobqueue_dsn="memory:", broker=broker)
    *_, last = [app.send_task("export").id for _ in range(3)]
    app.queue.reschedule(last, priority=9)
    assert app.queue.reserve().id == last


def test_reschedule_takes_the_store_of_the_application(project):
    id = project.app.send_task("note", countdown=3600).id
    project.run("jobqueue", "reschedule", "--app=application:app", id, "--delay=0")
    assert project.app.queue.find(id).state == "ready"


def test_a_task_cannot_be_postponed_past_its_expiry():
    """Rule F14."""
    app = Celery(jobqueue_dsn="memory:")
    id = app.send_task("export", expires=3600).id
    with pytest.raises(ActionIncomplete, match="past its deadline in the framework"):
        app.queue.reschedule(id, delay=7200)
    assert app.queue.reschedule(id, delay=1800) == 1

    app.queue.cancel(id)
    app.queue.retry(id)  # this ends the expiry
    assert app.queue.reschedule(id, delay=7200) == 1


def test_the_worker_of_celerys_test_helpers_runs_the_jobs():
    app = Celery(broker="memory://", backend="cache+memory://", worker_hijack_root_logger=False)
    double = app.task(twice, shared=False)
    with start_worker(app, perform_ping_check=False, shutdown_timeout=90):
        assert (double.s(1) | double.s()).delay().get(90, interval=0.02) == 4
        # The result precedes the acknowledgement, which Celery 5.2 omits once it has to stop.
        deadline = time.monotonic() + 90
        while app.queue.stats("celery").backlog and time.monotonic() < deadline:
            time.sleep(0.02)
    assert app.queue.stats("celery").backlog == 0


def test_the_workers_of_celerys_fixtures_run_the_tasks(project):
    plugins = "-pcelery.contrib.pytest", "-pjobqueue.pytest_plugin", "-pno:cacheprovider"
    assert "4 passed" in project.run("pytest", *plugins, FIXTURES / "fixture_cases.py")


def test_ping_finds_only_live_workers(project):
    control = project.app.control
    assert control.ping() == []
    worker = project.start(*WORK)
    try:
        project.app.send_task("note", ["ran"]).get(90, interval=0.02)
        assert control.inspect().ping() == {f"celery@{socket.gethostname()}": {"ok": "pong"}}
        assert control.ping(["celery@elsewhere"]) == []
        assert "1 node online" in project.run("celery", "-Aapplication", "status")
    finally:
        worker.terminate()
        worker.communicate(timeout=90)
    assert control.ping() == []


def test_the_options_of_a_pool_override_celerys_settings(project):
    project.settings["worker_concurrency"] = 1
    output = project.run("jobqueue", "work", "--app=extended:worker", "--stop-when-empty")
    assert "(3 processes)" in output


def test_native_tasks_share_the_worker(project):
    project.app.send_task("note", ["celery"])
    project.queue.push("native", {"text": "native"})
    project.run("jobqueue", "work", "--app=extended:worker", "--stop-when-empty")
    assert sorted(project.ledger()) == ["celery", "native"]


def test_ping_does_not_take_the_caller_of_revoke_for_a_worker(project):
    project.app.control.revoke("id")
    assert project.app.control.ping() == []


def test_native_tasks_in_task_modules_are_registered(project):
    project.settings["include"] = ["native"]
    project.queue.push("native", {"text": "native"})
    project.work()
    assert project.ledger() == ["native"]


def test_the_job_tester_replaces_the_store_of_the_application(project):
    project.settings["result_expires"] = 0  # or the daily cleanup could come due as well
    plugins = "-pjobqueue.pytest_plugin", "-pno:cacheprovider"
    assert "3 passed" in project.run("pytest", *plugins, FIXTURES / "tester_cases.py")
    assert project.queue.queues() == []


def test_manage_py_finds_the_store_and_the_tasks(project):
    project.app.send_task("note", ["ran"])
    project.run("django", "jobqueue", "work", "--stop-when-empty", "--settings=django_settings")
    assert project.ledger() == ["ran"]


def test_manage_py_deletes_a_result_with_its_job(project):
    id = project.app.send_task("note", ["ran"]).id
    project.work()
    assert project.app.AsyncResult(id).state == "SUCCESS"
    project.run("django", "jobqueue", "delete", id, "--settings=django_settings")
    assert project.app.AsyncResult(id).state == "PENDING"


# ---- guarantees --------------------------------------------------------------------------------


def test_reject_on_worker_lost_ends_after_three_crashes(project):
    project.settings |= {"task_acks_late": True, "task_reject_on_worker_lost": True}
    result = project.app.send_task("crash")
    project.run_until(lambda: project.queue.jobs(state="dead") and result.ready(), *WORK)
    assert project.ledger() == ["redelivered=False", "redelivered=True", "redelivered=True"]
    assert isinstance(result.result, WorkerLostError)


def test_children_inherit_connections_and_run_the_after_fork_hooks(project):
    """Rule K5."""
    with socket.create_server(("127.0.0.1", 0)) as service:
        project.settings |= {"include": ["connects"], "service": service.getsockname()}
        project.app.send_task("send", ["ran"])
        output = project.work()
        with service.accept()[0] as connection:
            assert connection.recv(100) == b"ran"
    assert "closed in each child" not in output
    assert project.ledger() == ["loaded", "hook", "signal"]


@pytest.mark.parametrize("acks_late, state", [(False, "dead"), (True, "ready")])
def test_a_forced_shutdown_ends_a_task_that_catches_every_exception(project, acks_late, state):
    project.settings["task_acks_late"] = acks_late
    result = project.app.send_task("hang")
    project.run_until(project.ledger, *WORK, "--drain=0.1")
    assert project.ledger() == ["started"]
    assert (project.queue.find(result.id).state, result.state) == (state, "PENDING")


@pytest.mark.parametrize("limit_mb, tolerated_mb", [(340, 50), (100, 1)])
def test_the_memory_limit_counts_the_application_but_leaves_room(project, limit_mb, tolerated_mb):
    project.settings |= {"include": ["leaks"], "worker_max_memory_per_child": limit_mb * 1024}
    for megabytes in tolerated_mb, 90, 0:
        project.app.send_task("leak", [megabytes])
    project.work()
    first, second, third = project.ledger()
    assert first == second != third


def test_a_hard_time_limit_is_located_in_the_task(project):
    result = project.app.send_task("hang", time_limit=2)
    project.work()
    assert "application.py" in project.queue.find(result.id).last_error["location"]


def test_the_timeout_of_the_worker_is_a_hard_time_limit(project):
    result = project.app.send_task("hang")
    project.work("--timeout=2")
    assert (type(result.result).__name__, result.result.args[0] >= 2) == ("TimeLimitExceeded", True)


def test_retrying_a_dead_task_continues_its_chain(project):
    (project.app.signature("read", ["file"]) | project.app.signature("note")).delay()
    project.work()
    (project.directory / "file").write_text("repaired")
    assert project.queue.retry(name="read") == 1
    project.work()
    assert project.ledger() == ["repaired"]


def test_a_chain_continues_after_an_outage_of_the_store(project):
    project.settings["broker"] += "?read_timeout=0.2"
    (project.app.signature("lock_store", [3]) | project.app.signature("note")).delay()
    project.run_until(lambda: project.ledger() or project.queue.jobs(state="dead"), *WORK)
    assert project.ledger() == ["continued"]


def test_an_unknown_task_waits_for_a_deployment(project):
    result = project.app.send_task("new")
    project.work()
    assert project.queue.find(result.id).state in ("delayed", "ready")


def test_a_job_that_is_no_celery_message_is_dead_with_the_cause(project):
    id = project.queue.push("note", {"text": "native"})
    project.work()
    assert "as a Celery message" in project.queue.find(id).last_error["message"]


def test_a_revocation_needs_no_running_worker(project):
    project.app.send_task("note", ["waiting"]).revoke()
    project.app.control.revoke("unpublished")
    project.app.send_task("note", ["unpublished"], task_id="unpublished")
    project.run_until(lambda: len(project.queue.jobs(state="dead", reason="cancelled")) == 2, *WORK)
    assert project.ledger() == []


@pytest.mark.parametrize("countdown", [0, 86400])
def test_revoking_a_running_task_stops_its_retry(project, countdown):
    project.app.send_task("revoke_and_retry", [countdown])
    project.run_until(lambda: project.queue.jobs(state="dead", reason="cancelled"), *WORK)
    assert project.ledger() == ["started"]


@pytest.mark.parametrize("task", ["note", "hourly", "note_after_retry"])
@pytest.mark.parametrize("expires", [None, 0.001])
def test_retrying_a_job_ends_its_revocation_and_its_expiry(project, task, expires):
    project.app.send_task(task, ["ran"], task_id="chosen", expires=expires).revoke()
    project.run_until(lambda: project.queue.jobs(state="dead", reason="any"), *WORK)
    project.settings["task_annotations"] = {"hourly": {"rate_limit": "100/s"}}
    project.queue.remove_limit("celery", "task:hourly")
    assert project.queue.retry(queue="celery", reason="any") == 1
    project.run_until(
        lambda: project.ledger() or project.queue.jobs(state="dead", reason="any"), *WORK
    )
    assert (project.ledger(), project.app.AsyncResult("chosen").state) == (["ran"], "SUCCESS")


def test_a_retried_task_can_be_revoked_again(project):
    project.app.send_task("revoke_and_retry", [0], task_id="chosen").revoke()
    project.queue.retry("chosen")
    project.run_until(
        lambda: project.queue.jobs(state="dead", reason="any") or project.ledger()[1:], *WORK
    )
    assert project.ledger() == ["started"]


def test_a_rate_limit_covers_all_workers_and_producers_that_lack_the_task(project):
    for text in "first", "second":
        project.app.send_task("hourly", [text])
        project.work()
    assert project.ledger() == ["first"]
    assert [job.blocked_by for job in project.queue.jobs("celery", "blocked")] == ["group_rate"]


def test_a_task_with_a_rate_limit_cannot_be_published_to_a_group(app):
    task = app.task(twice, rate_limit="1/s", shared=False)
    with pytest.raises(ImproperlyConfigured, match="both a rate_limit and a group"):
        task.apply_async([1], headers={"jobqueue_group": "shop:1"})


def test_removing_a_rate_limit_releases_the_waiting_tasks(project):
    for text in "first", "second":
        project.app.send_task("hourly", [text])
    project.work()
    project.settings["task_annotations"] = {"hourly": {"rate_limit": None}}
    project.work()
    assert project.queue.limits() == []
    project.run_until(lambda: len(project.ledger()) == 2, *WORK)


def test_a_task_obeys_the_limit_of_its_group(project):
    project.queue.limit("celery", "shop:*", rate=1, per=3600)
    for group in "shop:1", "shop:1", "shop:2":
        project.app.send_task("note", [group], headers={"jobqueue_group": group})
    project.work()
    assert sorted(project.ledger()) == ["shop:1", "shop:2"]


def test_a_busy_queue_does_not_starve_the_next(project):
    for queue in ["busy"] * 50 + ["next"]:
        project.app.send_task("note", [queue], queue=queue)
    project.work("--queue=busy,next", "--prefetch=0")
    assert project.ledger().index("next") < 50


# ---- schedules ---------------------------------------------------------------------------------


def start_schedule(app, timing):
    """Returns the worker, and a list to which each run adds an item."""
    runs = []

    @app.task(shared=False)
    def run():
        runs.append(1)

    app.add_periodic_task(timing, run.s(), name="entry")
    worker = app.create_worker()
    worker.run_next()
    worker.store_schedules()
    return worker, runs


def test_a_crontab_uses_the_time_zone_of_the_application(app):
    app.conf.timezone = "Asia/Kolkata"
    start_schedule(app, crontab(minute=30, hour=7, day_of_week="sun"))
    due = app.queue.next_runs("beat:entry")[0].astimezone(ZoneInfo("Asia/Kolkata"))
    assert f"{due:%w %H:%M}" == "0 07:30"


@pytest.mark.parametrize("weekday, matching_day", [("sat", 5), ("sun", 6), ("mon", 7)])
def test_a_crontab_needs_both_of_its_days_to_match(app, weekday, matching_day):
    worker, runs = start_schedule(app, crontab(0, 0, day_of_week=weekday, day_of_month="1-7"))
    for day in range(1, 8):
        runs.clear()
        app.queue.push("beat:entry", context={"scheduled_at": f"2027-06-0{day}T00:00:00Z"})
        while worker.run_next():
            pass
        assert len(runs) == (day == matching_day)


def test_a_tick_whose_task_cannot_be_published_is_retried(app):
    worker, _ = start_schedule(app, 3600)
    app.queue.set_capacity("celery", 1)
    id = app.queue.run_schedule("beat:entry")
    worker.run_next()
    assert (app.queue.find(id).state, app.queue.find(id).failures) == ("delayed", 1)


def test_celery_beat_publishes_to_the_store_if_the_workers_leave_it_the_schedules(project):
    entry = {"task": "note", "schedule": 0.1, "args": ["tick"]}
    project.settings |= {"jobqueue_beat": False, "beat_schedule": {"entry": entry}}
    project.run_until(
        lambda: project.queue.stats("celery").ready, "celery", "-Aapplication", "beat"
    )
    project.work()
    assert "tick" in project.ledger()
    assert project.queue.schedules() == []


@pytest.mark.parametrize("runs_beat", [True, False])
def test_the_worker_says_whether_it_runs_the_schedules(project, runs_beat):
    """Rule G4."""
    project.settings |= entry_with(3600) | ({} if runs_beat else {"jobqueue_beat": False})
    assert project.work("--preload=false").count("runs beat_schedule") == runs_beat


def test_the_worker_warns_of_tasks_in_a_queue_that_it_was_not_given(project):
    """Rule N14."""
    project.settings["task_annotations"] = {"note": {"queue": "mail"}}
    project.app.send_task("note", ["a"], queue="mail")
    with project.start(*WORK, "--max-time=60") as worker:
        has_warned = any('jobs are waiting in the queue "mail"' in line for line in worker.stdout)
        worker.terminate()
    assert has_warned


# ---- what is not supported ---------------------------------------------------------------------


def entry_with(timing):
    return {"beat_schedule": {"entry": {"task": "note", "schedule": timing}}}


@pytest.mark.parametrize(
    "settings, message",
    [
        ({"task_annotations": {"*": {"Strategy": "batches:strategy"}}}, "Strategy"),
        ({"worker_pool": "gevent"}, "gevent"),
        ({"result_backend": "rpc://"}, "rpc"),
        ({"task_protocol": 1}, "task_protocol"),
        ({"worker_direct": True}, "worker_direct"),
        ({"task_queues": [Broadcast("all")]}, 'broadcast queue "all"'),
        (
            {
                "task_queues": [kombu.Queue("celery"), Broadcast("all")],
                "task_routes": {"*": {"queue": "all"}},
                **entry_with(60),
            },
            'entry.*broadcast queue "all" is not supported$',
        ),
        ({"beat_scheduler": "redbeat.RedBeatScheduler"}, "RedBeat.*jobqueue_beat=False"),
        (entry_with(0.1), "entry.*every.*jobqueue_beat=False"),
        (entry_with(schedule(timedelta(hours=1), relative=True)), "entry.*plain interval"),
    ],
)
def test_the_worker_names_an_unsupported_setting(app, settings, message):
    app.conf.update(settings)
    with pytest.raises(ValueError, match=message):
        app.create_worker().run_next()


@pytest.mark.parametrize(
    "blueprint, requires", [("consumer", []), ("worker", ["celery.worker.components:Pool"])]
)
def test_the_worker_names_a_bootstep_that_needs_celerys_worker(app, blueprint, requires):
    attributes = {"__module__": __name__, "requires": requires}
    app.steps[blueprint].add(type("Probe", (bootsteps.Step,), attributes))
    with pytest.raises(ValueError, match="bootstep.*Probe"):
        app.create_worker().run_next()


def test_the_worker_names_an_application_that_was_not_switched():
    with celery.Celery("producer", broker="redis://shared"):
        with pytest.raises(ValueError, match='"producer" would publish where no worker reads'):
            Celery(broker="redis://shared", jobqueue_dsn="memory:").create_worker().run_next()


def test_the_command_lists_all_errors_and_runs_nothing(project):
    project.app.send_task("note", ["ran"])
    project.settings |= {"worker_pool": "gevent", "worker_direct": True}
    output = project.work(code=2)
    assert "gevent" in output and "worker_direct" in output and "Traceback" not in output
    assert project.ledger() == []


def test_the_worker_warns_that_it_sends_no_events(project):
    project.settings["worker_send_task_events"] = True
    assert "events are not sent" in project.work()


@pytest.mark.parametrize(
    "options, message",
    [
        ({"exchange": "media", "routing_key": "video"}, "no queue"),
        ({"queue": kombu.Queue("all", kombu.Exchange("all", "fanout"))}, "broadcast"),
    ],
)
def test_a_task_that_no_worker_would_run_is_not_published(app, options, message):
    with pytest.raises(ImproperlyConfigured, match=message):
        app.send_task("note", **options)


@pytest.mark.parametrize("queues", [(), ("--queue=celery,all,named",)], ids=len)
def test_a_declared_broadcast_queue_causes_only_a_warning(project, queues):
    project.settings["include"] = ["broadcasts"]
    project.app.send_task("note", ["ran"])
    output = project.work(*queues)
    assert project.ledger() == ["ran"]
    assert "watching celery (" in output
    assert all(f'ignores the broadcast queue "{name}"' in output for name in ("all", "named"))


@pytest.mark.parametrize("queue", ["all", "named"])
def test_a_task_is_not_published_to_a_declared_broadcast_queue(app, queue):
    queues = kombu.Queue("celery"), Broadcast("all"), Broadcast("named", "named")
    app.conf.task_queues = queues
    with pytest.raises(ImproperlyConfigured, match="broadcast"):
        app.send_task("note", queue=queue)
    app.send_task("note")
    assert app.control.purge() == 1


def test_remote_control_names_the_command(app):
    with pytest.raises(NotImplementedError, match='remote control command "memdump"'):
        app.control.inspect().memdump()


def test_revoke_names_an_unknown_signal(app):
    with pytest.raises(ValueError, match='unknown signal "SIGNONE"'):
        app.control.revoke("id", terminate=True, signal="SIGNONE")


@pytest.mark.parametrize("command", ["rate_limit note 1/s", "cancel_consumer celery"])
def test_an_unsupported_control_command_fails(project, command):
    output = project.run("celery", "-Aapplication", "control", *command.split(), code=69)
    assert f'remote control command "{command.split()[0]}"' in output
