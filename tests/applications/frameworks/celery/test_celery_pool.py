# SPDX-License-Identifier: MIT
# ruff: noqa: F811
"""The size of a worker's pool, and how its children start. `either` includes Celery's worker."""
import os
import sys
from pathlib import Path
from typing import Any

import celery
import pytest

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import Project, project, without_default_store  # noqa: E402, F401
from test_celery_deployment import redis_url, wait_until  # noqa: E402, F401
from test_celery_settings import call, either, working  # noqa: E402, F401

needs_5_7 = pytest.mark.skipif(celery.VERSION < (5, 7), reason="needs Celery 5.7")
SPAWN = {"worker_pool_start_method": "spawn"}


def wait_for_fact(shop: Project, name: str) -> str:
    [path] = wait_until(lambda: list(shop.directory.glob(f"{name}=*")))
    return path.name.partition("=")[2]


@needs_5_7
@pytest.mark.parametrize(
    "settings, options, is_spawned",
    [
        ({}, [], sys.platform != "linux"),
        (SPAWN, [], True),
        ({}, ["--pool-start-method=spawn"], True),
        (SPAWN, ["--pool-start-method=fork"], sys.platform != "linux"),
    ],
    ids=str,
)
def test_the_start_method_decides_whether_a_child_loads_the_application(
    either: Project, settings: dict[str, Any], options: list[str], is_spawned: bool
) -> None:
    either.settings |= {"include": ["pool_facts"], **settings}
    with working(either, *options):
        assert call(either, "has_imported", None) is is_spawned


def test_jobqueue_work_follows_the_start_method(project: Project, monkeypatch: Any) -> None:
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    project.settings |= {"include": ["pool_facts"], **SPAWN}
    result = project.app.send_task("has_imported", [None])
    project.run("jobqueue", "work", "--app=either:app", "--processes=1", "--stop-when-empty")
    assert result.result is True


def test_an_unknown_start_method_is_refused(project: Project) -> None:
    project.settings["worker_pool_start_method"] = "forkserver"
    assert 'must be "fork" or "spawn"' in project.work(code=2)


@needs_5_7
@pytest.mark.skipif(not hasattr(os, "sched_setaffinity"), reason="needs CPU affinity")
@pytest.mark.parametrize("pool", ["prefork", "threads"])
@pytest.mark.parametrize("option", ["auto", "0"])  # 0 leaves it to the setting
def test_automatic_concurrency_counts_the_available_cpus(
    either: Project, pool: str, option: str, request: Any
) -> None:
    either.settings |= {"include": ["pool_facts"], "worker_concurrency": "auto"}
    cpus = os.sched_getaffinity(0)
    request.addfinalizer(lambda: os.sched_setaffinity(0, cpus))
    os.sched_setaffinity(0, {max(cpus)})  # the worker inherits it
    with working(either, f"--concurrency={option}", f"--pool={pool}"):
        call(either, "sleep", 0)
        assert wait_for_fact(either, "concurrency") == "1"


def test_the_sender_of_worker_process_init_is_celerys(either: Project) -> None:
    either.settings["include"] = ["pool_facts"]
    with working(either, "--hostname=mail@shop"):
        sender = wait_for_fact(either, "sender")
    assert sender == ("mail@shop" if celery.VERSION >= (5, 7) else "None")
