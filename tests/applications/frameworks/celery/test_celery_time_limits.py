# SPDX-License-Identifier: MIT
# ruff: noqa: F811
"""Whether a task with acks_late runs again after its hard time limit (rule C16).

The tests with `either` also run under Celery's own worker. `./dev upcoming celery` runs them with
Celery 5.7, which has separate settings for failures and timeouts.
"""
import sys
from pathlib import Path
from typing import Any

import celery
import pytest

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import Project, project, without_default_store  # noqa: E402, F401
from test_celery_deployment import private_server, redis_url, wait_until  # noqa: E402, F401
from test_celery_settings import call, either, working  # noqa: E402, F401

HAS_SEPARATE_SETTINGS = hasattr(celery.Task, "acks_on_timeout")
OLD, ON_TIMEOUT = "task_acks_on_failure_or_timeout", "task_acks_on_timeout"
# The settings, and whether the task runs again.
CASES: list[tuple[dict[str, Any], bool]] = [
    ({}, False),
    ({OLD: False}, True),
    ({"task_acks_on_failure": False}, False),
    ({ON_TIMEOUT: False}, HAS_SEPARATE_SETTINGS),
    ({ON_TIMEOUT: True, OLD: False}, not HAS_SEPARATE_SETTINGS),
    ({"task_annotations": {"hang": {"acks_on_timeout": False}}}, HAS_SEPARATE_SETTINGS),
]


def send(shop: Any, hangs: int) -> Any:
    shop.settings["include"] = ["time_limits"]
    return shop.app.send_task("hang", [hangs], link_error=shop.app.signature("errback"))


@pytest.fixture(scope="module")
def reports_of_a_time_limit(tmp_path_factory: Any) -> int:
    """How often Celery's own worker reports one hard time limit, which in 5.7.0 is twice."""
    shop = Project(tmp_path_factory.mktemp("stock"))
    with private_server("redis") as url, pytest.MonkeyPatch.context() as patch:
        patch.setenv("LIBRARY", "celery")
        shop.settings |= {"broker": url, "worker_proc_alive_timeout": 90}
        with celery.Celery(**shop.settings, set_as_current=False) as shop.app:
            result = send(shop, hangs=1)
            with working(shop):
                wait_until(result.failed)
                call(shop, "sleep", 0)
    assert "task_failure" in shop.ledger()
    return shop.ledger().count("task_failure")


@pytest.mark.parametrize("settings, runs_again", CASES, ids=str)
def test_the_settings_decide_whether_a_task_runs_again(
    either: Any, settings: dict[str, Any], runs_again: bool, reports_of_a_time_limit: int
) -> None:
    either.settings |= settings
    id, state = send(either, hangs=1).id, "SUCCESS" if runs_again else "FAILURE"
    with working(either):
        # A result would cache the FAILURE that Celery 5.6 stores before the repetition.
        wait_until(lambda: either.app.AsyncResult(id).state == state)
        call(either, "sleep", 0)  # a repetition would precede this task
    assert either.ledger().count("started") == (2 if runs_again else 1)
    if not runs_again:
        assert either.ledger().count("task_failure") == reports_of_a_time_limit


@pytest.mark.parametrize("either", ["jobqueue.celery"], indirect=True)
def test_a_task_that_always_times_out_fails_after_its_last_try(
    either: Any, reports_of_a_time_limit: int
) -> None:
    either.settings[OLD] = False
    result = send(either, hangs=99)
    with working(either):
        wait_until(result.failed)
        call(either, "sleep", 0)
    reports = ["errback", "task_failure"] * reports_of_a_time_limit
    assert either.ledger() == ["started"] * 3 + (reports if HAS_SEPARATE_SETTINGS else ["errback"])


def test_a_time_limit_of_none_keeps_the_workers(either: Any) -> None:
    """Rule I1."""
    either.settings["include"] = ["time_limits"]
    with working(either, "--time-limit=0.5"):
        assert repr(call(either, "sleep_with_none", 20)).startswith("TimeLimitExceeded")
