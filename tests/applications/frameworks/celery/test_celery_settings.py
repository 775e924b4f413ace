# SPDX-License-Identifier: MIT
"""Each setting of Celery is honoured, is irrelevant, or is named when the worker starts.

The tests with the fixture `either` also run under Celery's own worker. They cover the settings that
the other test files do not.
"""
import importlib
import os
import re
import sys
import tomllib
from contextlib import contextmanager
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

import celery
import pytest
import redis
from celery.app import defaults
from celery.bin.celery import celery as celery_command

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE))
from test_celery_adapter import project, without_default_store  # noqa: E402, F401
from test_celery_deployment import redis_url, running, wait_until  # noqa: E402, F401

CLASSES = tomllib.loads((HERE / "celery_settings.toml").read_text())
WORKER = "celery", "-Aeither", "worker", "--concurrency=1", "--without-mingle", "--without-gossip"


def names_in_celery():
    yield from defaults.DEFAULTS
    for name, value in vars(celery.Task).items():
        if not (name.startswith("_") or callable(value) or hasattr(value, "__get__")):
            yield f"Task.{name}"
    for option in celery_command.params + celery_command.commands["worker"].params:
        yield "--" + option.name.replace("_", "-")
    variable = r"""(?:environ\.get\(|environ\[|getenv\()\s*['"](\w+)"""
    for path in Path(celery.__file__).parent.rglob("*.py"):
        yield from (f"${name}" for name in re.findall(variable, path.read_text()))


def test_every_setting_is_classified_once():
    lists = [CLASSES[key] for key in ("applied_by_celery", "honoured", "refused")]
    patterns = " ".join([*lists, *CLASSES["warned"], *CLASSES["irrelevant"].values()]).split()
    counts = {name: sum(fnmatchcase(name, each) for each in patterns) for name in names_in_celery()}
    assert {name: count for name, count in counts.items() if count != 1} == {}


def test_the_worker_names_the_settings_that_it_ignores(project, monkeypatch):
    project.settings |= {"jobqueue_beat": True, "jobqueue_worker": {"stop_when_empty": True}}
    command = ["celery", "-Aapplication", "worker", "--concurrency=1"]
    [start] = project.run(*command).splitlines()
    assert "watching celery" in start

    for name, value in CLASSES["warned"].items():
        if name.startswith("$"):
            monkeypatch.setenv(name[1:], value)
        elif name.startswith("--"):
            command.append(name if value is True else f"{name}={value}")
        else:
            project.settings[name] = value
    project.run(*command)
    log = (project.directory / "log").read_text()
    assert [name for name in CLASSES["warned"] if name not in log] == []


@pytest.fixture(params=["celery", "jobqueue.celery"])
def either(project, redis_url, request, monkeypatch):
    """The project of celery_adapter/either.py, before and after the switch."""
    redis.from_url(redis_url).flushall()
    monkeypatch.setenv("LIBRARY", request.param)
    project.settings |= {"broker": redis_url, "worker_proc_alive_timeout": 90}
    with importlib.import_module(request.param).Celery(**project.settings) as project.app:
        yield project


@contextmanager
def working(project, *options):
    with running(project, *WORKER, *options) as worker:
        yield
        worker.kill()  # Celery's own shutdown can hang after a time limit


def call(project, name, argument, **options):
    """Returns the task's result or exception."""
    result = project.app.send_task(name, [argument], **options)
    return result.get(90, interval=0.02, propagate=False)


@pytest.mark.parametrize(
    "name, error", [("time_limit", "TimeLimitExceeded"), ("soft_time_limit", "SoftTimeLimit")]
)
def test_a_default_time_limit_applies_unless_the_call_has_one(either, name, error):
    either.settings[f"task_{name}"] = 0.5
    with working(either):
        assert repr(call(either, "sleep", 20)).startswith(error)
        assert isinstance(call(either, "sleep", 1, **{name: 90}), int)


@pytest.mark.parametrize("brokers", [["URL"], ["READ_URL", "WRITE_URL"]])
def test_the_environment_configures_the_worker(either, monkeypatch, brokers):
    (either.directory / "recycling.py").write_text("worker_max_tasks_per_child = 1")
    monkeypatch.syspath_prepend(either.directory)
    monkeypatch.setenv("CELERY_CONFIG_MODULE", "recycling")
    monkeypatch.setenv("CELERY_WORKER_QUEUES", "mail")
    monkeypatch.setenv("CELERY_RESULT_BACKEND", either.settings["backend"])
    for name in brokers:
        monkeypatch.setenv(f"CELERY_BROKER_{name}", either.settings["broker"])
    either.settings |= {"broker": "amqp://nowhere", "backend": "rpc://"}
    with working(either):
        assert len({call(either, "sleep", 0, queue="mail") for _ in range(2)}) == 2


@pytest.mark.parametrize("redirects", [True, False])
def test_the_logging_settings_apply(either, redirects):
    either.settings |= {
        "worker_hijack_root_logger": False,
        "worker_redirect_stdouts": redirects,
        "worker_redirect_stdouts_level": "ERROR",
    }
    with working(either, "--loglevel=ERROR"):
        call(either, "say", "hello")
    log = (either.directory / "root.log").read_text()
    assert ("printed hello" in log, "logged hello" in log) == (redirects, False)


def test_rate_limits_can_be_disabled(either):
    either.settings |= {"task_default_rate_limit": "1/h", "worker_disable_rate_limits": True}
    with working(either):
        for _ in range(3):
            call(either, "sleep", 0)


def test_a_redelivered_task_that_has_succeeded_is_skipped(either):
    either.settings |= {
        "task_acks_late": True,
        "task_reject_on_worker_lost": True,
        "worker_deduplicate_successful_tasks": True,
        "worker_lost_wait": 0.1,
    }
    with working(either, "--loglevel=INFO", "--logfile=log"):
        call(either, "say", "crash")
        # Celery 5.7's own worker notices the result before it delivers the task again.
        skipped = re.compile("already completed|succeeded before the worker was lost")
        wait_until(lambda: skipped.search((either.directory / "log").read_text()))
    assert either.ledger() == ["crash"]


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_accepts_pickle_only_if_forced(either, monkeypatch):
    either.settings |= {"accept_content": ["pickle"], "jobqueue_worker": {"stop_when_empty": True}}
    monkeypatch.setenv("C_FORCE_ROOT", "")
    with either.start(*WORKER) as worker:
        assert "C_FORCE_ROOT" in worker.stdout.read()
    assert worker.returncode != 0


def run_backlog(project: Any, *command: str) -> str:
    """Runs 20 tasks "b" of priority 9 and 10 tasks "U" of priority 0. Returns their order."""
    for count, letter, queue, priority in (20, "b", "reports", 9), (10, "U", "mail", 0):
        for _ in range(count):
            project.app.send_task("say", [letter], queue=queue, priority=priority)
    project.settings["worker_prefetch_multiplier"] = 1
    with running(project, *command) as worker:
        wait_until(lambda: len(project.ledger()) == 30)
        worker.terminate()
    return "".join(project.ledger())


@pytest.mark.parametrize("queues", ["reports,mail", "mail,reports"])
def test_priorities_act_between_queues(either: Any, queues: str) -> None:  # rule W9
    order = run_backlog(either, *WORKER, f"--queues={queues}")
    assert order.rstrip("b").count("b") <= 3, order


def test_a_strict_order_of_queues_ignores_priorities(project: Any, monkeypatch: Any) -> None:
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    project.settings["broker_transport_options"] = {"queue_order_strategy": "priority"}
    assert run_backlog(project, *WORKER, "--queues=reports,mail") == "b" * 20 + "U" * 10


@pytest.mark.parametrize(
    "settings, options",
    [
        ({"jobqueue_worker": {"weights": [1, 1]}}, []),
        ({}, ["--weights=1,1"]),
        ({"broker": "amqp://127.0.0.1:1"}, []),  # only selects RabbitMQ's order
    ],
    ids=["setting", "command", "rabbitmq"],
)
def test_queues_take_turns_whatever_their_priorities(  # rule W9
    project: Any, monkeypatch: Any, settings: dict[str, Any], options: list[str]
) -> None:
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    project.settings |= {"jobqueue_dsn": project.settings["broker"], **settings}
    work = "jobqueue", "work", "--app=either:app", "--processes=0", "--queue=reports,mail"
    assert run_backlog(project, *work, *options)[:20] in ("bU" * 10, "Ub" * 10)
