# SPDX-License-Identifier: MIT
"""Commands that the workers run (rule L8). Tests with `either` also run Celery's own worker."""
import json
import signal
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
from jobqueue.celery import Celery

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import project, without_default_store  # noqa: E402, F401
from test_celery_deployment import redis_url, running, wait_until  # noqa: E402, F401
from test_celery_events import only_jobqueue, plain_app  # noqa: E402
from test_celery_results import read_log  # noqa: E402
from test_celery_settings import either  # noqa: E402, F401

CELERY = "celery", "-Acontrolled"
NODE, QUEUE = "build:large@host", "build:large"
POOLS = "prefork", "threads", "solo"


@contextmanager
def working(project, *options, queues=QUEUE):
    project.settings["task_default_queue"] = project.app.conf.task_default_queue = QUEUE
    command = *CELERY, "worker", f"-n{NODE}", f"-Q{queues}", "-c1", "--without-mingle", *options
    with running(project, *command) as worker:
        wait_until(lambda: plain_app(project).control.ping([NODE]))
        yield worker


def ask(project, command, **arguments):
    (reply,) = project.app.control.broadcast(command, arguments, [NODE], reply=True, timeout=90)
    return reply[NODE]


def run_task(project, name, *args, **options):
    return project.app.send_task(name, args, **options).get(90, interval=0.02, propagate=False)


# ---- the application's commands ----------------------------------------------------------------


@pytest.mark.parametrize("pool", POOLS)
def test_commands_run_in_order_in_the_main_process(either, pool):
    with working(either, f"--pool={pool}", "--max-tasks-per-child=1") as worker:
        either.app.control.broadcast("load_plugin", name="git", version=2)
        either.app.control.broadcast("load_plugin", {"name": "other"}, ["another@host"])
        either.app.control.broadcast("load_plugin", name="other", pattern="a*", matcher="glob")
        assert ask(either, "load_plugin", name="yara") == {"ok": f"{NODE} has loaded yara"}
        plugins = [["git", 2], ["yara", 1]]
        reply = ask(either, "list_plugins")
        assert reply == {"plugins": plugins, "pid": worker.pid, "is_app": True}
        wait_until(lambda: run_task(either, "read_plugins") == plugins)  # in a later child
        either.app.control.broadcast("send_note", text="sent")
        assert wait_until(either.ledger) == ["sent"]


def test_the_command_line_converts_the_arguments(either):
    with working(either):
        options = "--timeout=90", f"--destination={NODE}"
        output = either.run(*CELERY, "control", *options, "load_plugin", "git", "2")
        assert f"{NODE} has loaded git" in output
        output = either.run(*CELERY, "inspect", *options, "--json", "list_plugins")
        assert json.loads(output)[NODE]["plugins"] == [["git", 2]]


def test_an_error_is_logged_and_becomes_the_reply(either):
    with working(either, "--logfile=log"):
        assert ask(either, "refuse") == {"error": "OSError('no space')"}
        assert ask(either, "unknown") == {"error": "KeyError('unknown')"}
        assert "TypeError" in ask(either, "load_plugin")["error"]
        assert ask(either, "list_plugins")["plugins"] == []
    assert "OSError: no space" in read_log(either)


def test_a_command_can_replace_one_of_celerys_for_monitors(either):
    with working(either):
        reply = plain_app(either).control.inspect([NODE], timeout=90).conf()
        assert reply == {NODE: {"error": "the settings are secret"}}


def test_a_command_can_stop_the_worker(either):
    with working(either) as worker:
        either.app.control.broadcast("leave")
        assert worker.wait(90) == 0


@only_jobqueue
def test_a_slow_command_delays_no_timeout_and_leaves_no_child_locked(either):
    with working(either, "--logfile=log"):
        either.app.control.broadcast("hold_lock", until="gate")
        wait_until(either.ledger)
        result = either.app.send_task("wait", ["never"], time_limit=0.2)
        wait_until(lambda: either.app.queue.find(result.id).reason == "timed_out")
        assert plain_app(either).control.ping([NODE], timeout=90)
        next_task = either.app.send_task("note", ["next"])
        assert plain_app(either).control.ping([NODE], timeout=90)
        (either.directory / "gate").touch()
        next_task.get(90, interval=0.02)  # it needs the lock
        assert type(result.get(90, propagate=False)).__name__ == "TimeLimitExceeded"
    assert "failed at startup" not in read_log(either)


@only_jobqueue
@pytest.mark.parametrize("pool", POOLS)
def test_a_warm_shutdown_waits_for_the_running_command(either, pool):
    with working(either, f"--pool={pool}", "--logfile=log") as worker:
        either.app.control.broadcast("hold_lock", until="gate")
        wait_until(either.ledger)
        worker.terminate()
        wait_until(lambda: "command is still running" in read_log(either))
        (either.directory / "gate").touch()
        assert worker.wait(90) == 0
    assert either.ledger() == ["locked", "unlocked"]


@only_jobqueue
def test_a_cold_shutdown_does_not_wait_for_it(either):
    with working(either) as worker:
        either.app.control.broadcast("hold_lock", until="never")
        wait_until(either.ledger)
        worker.send_signal(signal.SIGQUIT)
        assert worker.wait(90) == 0


@pytest.mark.parametrize("command", ["load_plugin", "cancel_consumer"])
def test_a_command_for_the_workers_needs_a_redis_broker(project, command):
    with pytest.raises(NotImplementedError, match=f'"{command}": it needs Redis as broker_url'):
        project.app.control.broadcast(command)


def test_a_test_with_the_memory_broker_can_send_a_command():
    assert Celery(broker="memory://").control.broadcast("load_plugin", name="git") is None


# ---- cancel_consumer and add_consumer ----------------------------------------------------------


@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_a_task_can_make_itself_the_last_of_its_worker(either, pool):
    either.settings |= {"task_acks_late": True, "worker_prefetch_multiplier": 1}
    with working(either, f"--pool={pool}"):
        last = either.app.send_task("be_last", [QUEUE])
        wait_until(either.ledger)
        next_task = either.app.send_task("note", ["next"])
        (either.directory / "gate").touch()
        assert last.get(90) == [{NODE: {"ok": f"no longer consuming from {QUEUE}"}}]
        inspect = either.app.control.inspect([NODE], timeout=90)
        assert inspect.active_queues() == inspect.reserved() == {NODE: []}
        assert either.ledger() == ["started"]
        assert ask(either, "add_consumer", queue=QUEUE) == {"ok": f"add consumer {QUEUE}"}
        next_task.get(90, interval=0.02)
        assert [queue["name"] for queue in inspect.active_queues()[NODE]] == [QUEUE]


@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_the_first_task_of_a_worker_can_send_it_a_command(either, pool):
    first = either.app.send_task("be_only", [QUEUE], queue=QUEUE)
    with working(either, f"--pool={pool}"):
        assert first.get(90) == [{NODE: {"ok": f"no longer consuming from {QUEUE}"}}]


@only_jobqueue
@pytest.mark.parametrize("pool", POOLS)
def test_a_paused_worker_leaves_its_tasks_to_others_and_can_stop(either, pool):
    with working(either, f"--pool={pool}") as worker:
        last = either.app.send_task("be_last", [QUEUE])
        wait_until(either.ledger)
        either.app.send_task("note", ["next"])
        (either.directory / "gate").touch()
        assert "ok" in last.get(90)[0][NODE]
        wait_until(lambda: either.app.queue.stats(QUEUE).ready)
        wait_until(lambda: [each["state"] for each in either.app.queue.workers()] == ["paused"])
        assert either.app.control.ping()
        worker.terminate()
        assert worker.wait(90) == 0
    assert either.ledger() == ["started"]


@only_jobqueue
@pytest.mark.parametrize("pool", ["prefork", "threads"])
def test_a_rolling_restart_ends_the_pause_and_hands_the_commands_over(either, pool):
    with working(either, f"--pool={pool}", "-c2") as worker:
        either.app.send_task("wait", ["gate"])
        wait_until(either.ledger)
        assert "ok" in ask(either, "cancel_consumer", queue=QUEUE)
        either.app.queue.restart_workers()
        run_task(either, "note", "next")
        replies = wait_until(lambda: either.app.control.broadcast("list_plugins", reply=True))
        assert [reply[NODE]["pid"] != worker.pid for reply in replies] == [True]


@only_jobqueue
@pytest.mark.parametrize(
    "queues, command, queue",
    [
        (f"{QUEUE},mail", "cancel_consumer", QUEUE),
        (QUEUE, "cancel_consumer", "mail"),
        (QUEUE, "add_consumer", "mail"),
    ],
)
def test_a_worker_refuses_to_change_its_queues(either, queues, command, queue):
    with working(either, "--logfile=log", queues=queues):
        error = ask(either, command, queue=queue)["error"]
        assert error.startswith(f'cannot run {command} of "{queue}": the worker serves "{QUEUE}"')
        run_task(either, "note", "ran")
    assert error in read_log(either)


@only_jobqueue
def test_only_the_named_pool_of_a_queue_answers_for_it(either):
    control = either.app.control
    with running(either, "jobqueue", "work", "--app=controlled_pools:worker"):
        wait_until(lambda: len(control.broadcast("list_plugins", reply=True)) == 2)
        for command in control.cancel_consumer, control.add_consumer:
            replies = wait_until(lambda: command("builds", reply=True))
            assert [list(answer) for reply in replies for answer in reply.values()] == [["ok"]]
