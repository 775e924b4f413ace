# SPDX-License-Identifier: MIT
"""What surrounds a switched Celery application: its commands, its probes and its former broker."""
import os
import signal
import socket
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import quote, urlsplit

import celery
import pytest
import redis
from jobqueue.celery import Celery

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE), str(HERE.parents[3] / "python-ext/tests")]
from stores import private_server  # noqa: E402
from test_celery_adapter import WORK, project, without_default_store  # noqa: E402, F401

CELERY = "celery", "-Aapplication"
WORKER = *CELERY, "worker", "--concurrency=1"
MOVE = "jobqueue.celery", "move", "-Aapplication"
HOST = socket.gethostname()


def wait_until(condition):
    deadline = time.monotonic() + 90
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return value


@contextmanager
def running(project, *command):
    process = project.start(*command)
    try:
        yield process
    finally:
        (project.directory / "gate").touch()
        process.send_signal(signal.SIGCONT)
        process.terminate()
        print(process.communicate(timeout=90)[0])


def occupy(project, **options):
    result = project.app.send_task("wait_for_file", ["gate"], **options)
    wait_until(project.ledger)
    return result


def wait_for_liveness_files(project):
    for name in "timer", "heartbeat":
        (project.directory / name).unlink(missing_ok=True)
        wait_until((project.directory / name).exists)


# ---- probes ------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "command",
    [
        WORKER,
        (*WORKER, "--pool=solo"),
        (*WORKER, "--pool=threads"),
        (*WORK, "--preload=false"),
        ("jobqueue", "work", "--app=extended:worker"),
    ],
    ids=lambda command: command[-1],
)
def test_the_probes_pass_while_the_worker_is_busy_and_paused(project, command):
    project.settings |= {"include": ["probes"], "jobqueue_worker": {"lease": 6}}
    with running(project, *command):
        result = occupy(project)
        project.queue.pause("celery")
        wait_for_liveness_files(project)
        assert "pong" in project.run(*CELERY, "inspect", "ping", "-d", f"celery@{HOST}")
        (task,) = project.app.control.inspect().active()[f"celery@{HOST}"]
        assert task["id"] == result.id
        assert (project.directory / "ready").exists()
        assert (project.directory / "received").exists()
    assert not (project.directory / "ready").exists()
    assert project.app.control.inspect().ping() is None


@pytest.mark.parametrize("pool", ["prefork", "solo", "threads"])
@pytest.mark.parametrize("number", [signal.SIGSTOP, signal.SIGKILL])
def test_the_probes_fail_if_the_main_process_is_stuck_or_dead(project, pool, number):
    project.settings |= {"include": ["probes"], "jobqueue_worker": {"lease": 2}}
    with running(project, *WORKER, f"--pool={pool}") as worker:
        wait_until((project.directory / "timer").exists)
        wait_until(project.app.control.ping)
        worker.send_signal(number)
        wait_until(lambda: not project.app.control.ping())
        (project.directory / "timer").unlink()
        assert "No nodes replied" in project.run(*CELERY, "inspect", "ping", code=69)
        assert not (project.directory / "timer").exists()


def test_a_rolling_restart_keeps_the_probes_the_pid_file_and_waiting_tasks(project):
    project.settings["include"] = ["probes"]
    options = "--concurrency=2", "--pidfile=pid", "--purge", "--beat"
    with running(project, *CELERY, "worker", *options) as worker:
        wait_until(project.queue.workers)
        occupy(project)
        project.queue.restart_workers()
        project.app.send_task("note", ["new"]).get(90, interval=0.02)
        assert int((project.directory / "ready").read_text()) != worker.pid
        assert int((project.directory / "pid").read_text()) == worker.pid
        wait_for_liveness_files(project)
        (project.directory / "gate").touch()
        assert worker.wait(90) == 0


def test_a_worker_is_ready_only_when_it_has_reached_its_store(project):
    path = project.directory / "s"
    project.settings |= {"include": ["probes"], "jobqueue_dsn": f"redis+unix://{path}"}
    with running(project, *WORKER) as worker:
        wait_until((project.directory / "timer").exists)
        assert not (project.directory / "ready").exists()
        with redis_process(project, f"port 0\nunixsocket {path}"):
            wait_until((project.directory / "ready").exists)
            wait_until(Celery(**project.settings).queue.limits)
            worker.terminate()
            worker.wait(90)


@pytest.mark.parametrize("pool", ["prefork", "solo", "threads"])
def test_a_bootstep_that_cannot_start_ends_the_worker(project, pool):
    project.settings |= {"include": ["probes"], "probe_fails": True}
    project.app.send_task("note", ["ran"])
    assert "the probe cannot start" in project.run(*WORKER, f"--pool={pool}", code=1)
    assert project.ledger() == []


@pytest.mark.parametrize("command", [(*WORKER, "-n", "mail@%h"), (*WORK, f"--name=mail@{HOST}")])
def test_a_task_finds_only_itself_among_the_active_tasks_of_its_node(project, command):
    results = [project.app.send_task("list_active") for _ in range(30)]
    with running(project, *command):
        for result in results:
            assert result.get(90, interval=0.02) == [result.id]
        assert project.app.control.ping() == [{f"mail@{HOST}": {"ok": "pong"}}]


class Exploit:
    def __init__(self, path):
        self.path = path

    def __reduce__(self):
        return os.mkdir, (str(self.path),)


def test_neither_the_worker_nor_inspect_unpickles_what_is_not_accepted(project):
    exploit = Exploit(project.directory / "unpickled")
    for countdown in 0, 3600:
        project.app.send_task("note", [exploit], serializer="pickle", countdown=countdown)
    with running(project, *WORK):
        assert (
            "ContentDisallowed"
            in wait_until(lambda: project.queue.jobs(state="dead"))[0].last_error["message"]
        )
        (entry,) = project.app.control.inspect().scheduled()[f"celery@{HOST}"]
    assert "Exploit" in entry["request"]["args"]
    assert not exploit.path.exists()


# ---- commands ----------------------------------------------------------------------------------


def test_the_solo_pool_neither_forks_nor_has_time_limits(project):
    project.settings |= {"worker_pool": "solo", "include": ["probes"]}
    with running(project, "jobqueue", "work", "--app=application:app") as worker:
        result = occupy(project, time_limit=1, soft_time_limit=0.5)
        for _ in range(2):  # the heartbeats are two seconds apart
            wait_for_liveness_files(project)
    assert (result.get(90), worker.returncode) == (worker.pid, 0)


def test_celery_worker_applies_its_options(project):
    project.app.send_task("note", ["purged"], queue="a")
    options = "-Qa,b,c -Xc --autoscale=3,2 --soft-time-limit=0.2 --purge -Ofair -Iprobes"
    with running(project, *WORKER, *options.split()):
        (worker,) = wait_until(project.queue.workers)
        result = occupy(project, queue="a")
        wait_until(result.ready)
    assert (sorted(worker["queues"]), worker["processes"]) == (["a", "b"], 2)
    assert type(result.result).__name__ == "SoftTimeLimitExceeded"
    assert project.queue.find(result.id).reason == "timed_out"  # rule D10
    assert project.ledger() == ["started"]


def test_celery_worker_logs_why_it_cannot_start(project):
    assert "1001 threads" in project.run(*WORKER, "-Pthreads", "-c1001", "--logfile=log", code=2)
    assert "1001 threads" in (project.directory / "log").read_text()


def test_celery_worker_executes_itself_again_after_sighup(project):
    with running(project, *WORKER, "--pidfile=pid") as worker:
        (old,) = wait_until(project.queue.workers)
        worker.send_signal(signal.SIGHUP)
        (new,) = wait_until(lambda: [w for w in project.queue.workers() if w["id"] != old["id"]])
        assert new["pid"] == worker.pid


def test_celery_multi_starts_and_stops_workers(project):
    nodes = "one", "two", "-c", "1", "--pidfile=%n.pid", "--logfile=%n%I.log", "--loglevel=INFO"
    project.run("celery", "-A", "application", "multi", "start", *nodes)
    try:
        wait_until(lambda: len(project.app.control.ping()) == 2)
        assert f"two@{HOST}: OK" in project.run(*CELERY, "status")
        project.app.send_task("note", ["ran"]).get(90, interval=0.02)
    finally:
        project.run(*CELERY, "multi", "stop", *nodes)
    wait_until(lambda: not list(project.directory.glob("*.pid")))
    assert project.app.control.ping() == []
    assert "succeeded" in "".join(log.read_text() for log in project.directory.glob("*.log"))


@pytest.mark.parametrize("name", ["SIGKILL", "QUIT", "2"])
def test_celery_control_terminates_with_any_signal(project, name):
    with running(project, *WORKER):
        result = occupy(project)
        project.run(*CELERY, "control", "terminate", name, result.id)
        wait_until(lambda: project.queue.jobs(state="dead", reason="cancelled"))


@pytest.mark.parametrize("pool", ["prefork", "solo", "threads"])
def test_shutdown_ends_the_selected_workers_after_their_tasks(project, pool):
    """Rule L6."""
    with (
        running(project, *WORKER, "-nbusy@host", "-c2", f"--pool={pool}") as busy,
        running(project, *WORKER, "-nidle@host", "-Qother", f"--pool={pool}") as idle,
    ):
        result = occupy(project)
        wait_until(lambda: len(project.app.control.ping()) == 2)
        assert project.app.control.shutdown(destination=["idle@host"]) is None
        assert idle.wait(90) == 0
        assert [worker["state"] for worker in project.queue.workers()] == ["running"]
        assert "busy@host: OK" in project.run(*CELERY, "control", "shutdown")
        (project.directory / "gate").touch()
        assert (busy.wait(90), result.state) == (0, "SUCCESS")


SCHEDULE = {
    "beat_schedule": {"entry": {"task": "note", "schedule": 1, "args": ["tick"]}},
    "task_serializer": "pickle",
    "accept_content": ["pickle"],
}


def test_celery_worker_leaves_the_schedules_to_celery_beat(project):
    project.settings |= SCHEDULE
    with running(project, *WORKER), running(project, *CELERY, "beat"):
        wait_until(project.ledger)
        assert project.queue.schedules() == []


def test_celery_worker_embeds_beat(project):
    project.settings |= SCHEDULE
    with running(project, *WORKER, "--beat") as worker:
        wait_until(project.ledger)
    assert worker.returncode == 0


def test_celery_beat_skips_what_a_worker_sends(project):
    project.settings |= SCHEDULE
    with running(project, *WORK):
        wait_until(project.ledger)
        with running(project, *CELERY, "beat", "--loglevel=INFO") as beat:
            assert "beat skips" in next(line for line in beat.stdout if "entry" in line)


def test_the_warning_about_events_appears_once(project):
    project.settings |= {"task_send_sent_event": True, "worker_max_tasks_per_child": 1}
    for _ in range(2):
        project.app.send_task("note_after_retry", ["ran"])
    assert project.work().count("events are not sent") == 1


# ---- the former broker -------------------------------------------------------------------------


@pytest.fixture(scope="module")
def redis_url():
    with private_server("redis") as url:
        yield url


@pytest.fixture(params=[{}, {"global_keyprefix": "shop:", "sep": ":", "priority_steps": [0, 1, 5]}])
def unswitched(project, redis_url, request):
    """A plain Celery producer on the project's broker, which is not the project's store."""
    redis.from_url(redis_url).flushall()
    broker = {"broker": redis_url, "broker_transport_options": request.param}
    project.settings |= {"jobqueue_dsn": project.settings["broker"], **broker}
    with celery.Celery(**broker, set_as_current=False) as app:
        yield app


def test_a_running_worker_reports_the_tasks_of_an_unswitched_producer(project, unswitched):
    with running(project, *WORKER, "--logfile=log"):
        wait_until(project.queue.workers)
        unswitched.send_task("note", ["ran"], priority=6)
        wait_until(lambda: '1 in "celery"' in (project.directory / "log").read_text())
        assert "celery: moved 1" in project.run(*MOVE)
        wait_until(project.ledger)


@pytest.mark.parametrize("pool", ["prefork", "solo", "threads"])
def test_a_probe_that_has_only_the_brokers_url_gets_an_answer(project, unswitched, redis_url, pool):
    def ping(node=f"celery@{HOST}"):
        return unswitched.control.ping([node])

    with running(project, *WORKER, f"--pool={pool}", "--max-tasks-per-child=1") as worker:
        assert wait_until(ping) == [{f"celery@{HOST}": {"ok": "pong"}}]
        for _ in range(2):  # children are forked while the connection is open
            project.app.send_task("list_active").get(90, interval=0.02)
        occupy(project)
        assert wait_until(ping) and not ping("other@host")
        redis.from_url(redis_url).client_kill_filter(_type="pubsub")
        wait_until(ping)
        worker.send_signal(signal.SIGSTOP)
        assert not ping()


def test_tasks_that_celerys_workers_hold_are_moved_only_on_request(project, unswitched):
    unswitched.send_task("note", ["ran"])
    with unswitched.connection() as connection:
        assert connection.default_channel.basic_get("celery")
        assert '1 in "celery"' in project.work()
        assert "--unacked" in project.run(*MOVE, code=1)
        project.run(*MOVE, "--unacked")
    assert "plain Celery" not in project.work()
    assert project.ledger() == ["ran"]


def test_a_move_names_what_it_leaves(project, unswitched):
    unswitched.send_task("note", queue="other")
    with unswitched.connection() as connection:
        connection.Producer().publish("text", routing_key="celery")
        unswitched.send_task("note")
        output = project.run(*MOVE, code=1)
        assert connection.default_channel.basic_get("celery", no_ack=True).payload == "text"
    assert '1 in "other"' in output and "not a task" in output and "moved 1" in output


def test_interrupted_moves_store_each_task_once_and_in_order(project, unswitched):
    ids = [unswitched.send_task("note", serializer="pickle").id for _ in range(500)]
    project.queue.set_capacity("celery", 10)
    assert "did not finish" in project.run(*MOVE, code=1)
    project.queue.set_capacity("celery", 0)
    for count in 50, 200, 350:
        with running(project, *MOVE, "--follow") as mover:
            wait_until(lambda: project.queue.stats("celery").ready > count)
            mover.kill()
    project.run(*MOVE)
    assert [job.id for job in project.queue.jobs("celery", "ready", 1000)] == ids


def test_tasks_are_moved_from_another_kind_of_broker(project):
    (folder := project.directory / "broker").mkdir()
    names = "data_folder_in", "data_folder_out", "control_folder"
    options = {"broker_transport_options": dict.fromkeys(names, str(folder))}
    project.settings |= options
    with celery.Celery(broker="filesystem://", **options, set_as_current=False) as app:
        app.send_task("note", ["ran"])
    project.run(*MOVE, "--broker=filesystem://")
    project.work()
    assert project.ledger() == ["ran"]


@contextmanager
def redis_process(project, configuration, *arguments):
    path = project.directory / "redis.conf"
    path.write_text(configuration)
    command = ["redis-server", path, *arguments]
    with subprocess.Popen(command, cwd=project.directory) as process:
        try:
            yield
        finally:
            process.kill()


def test_sentinel_settings_select_the_store_and_the_former_broker(project):
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    login = f":{quote('m@ster/', safe='')}@"
    settings = {
        "broker": f"sentinel://{login}127.0.0.1:1/3;sentinel://{login}127.0.0.1:{port}/3",
        "broker_transport_options": {
            "master_name": "shop",
            "sentinel_kwargs": {"password": "s&cret"},
            "global_keyprefix": "shop:",
        },
    }
    project.settings |= settings
    with private_server("redis") as url:
        redis.from_url(url).config_set("requirepass", "m@ster/")
        configuration = f"""
            bind 127.0.0.1
            port {port}
            requirepass s&cret
            sentinel monitor shop 127.0.0.1 {urlsplit(url).port} 1
            sentinel auth-pass shop m@ster/
        """
        with redis_process(project, configuration, "--sentinel"):
            for kind, text in (celery.Celery, "old"), (Celery, "new"):
                with kind(**settings, set_as_current=False) as app:
                    app.send_task("note", [text], retry_policy={"max_retries": 100})
            output = project.work()
            assert '1 in "celery"' in output and "connection" not in output
            project.run(*MOVE)
            project.work()
    assert project.ledger() == ["new", "old"]
