# SPDX-License-Identifier: MIT
"""Failed tasks take at most about a tenth of Redis's memory (rule F15)."""
# The tests' parameters name imported fixtures.
# ruff: noqa: F811
import re
import sys
from pathlib import Path

import pytest
import redis
from jobqueue import Queue
from jobqueue.celery import Celery

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE), str(HERE.parents[3] / "python-ext/tests")]
from stores import private_server  # noqa: E402
from test_celery_adapter import project, without_default_store  # noqa: E402, F401

# Two such tasks fit into the budget. Each is larger than the step after which a check is due.
DOCUMENT = "x" * 1_200_000
MAXMEMORY = "30mb"
WEEK = 7 * 86400


@pytest.fixture
def server(project):
    with private_server("redis") as url, redis.from_url(url) as client:
        client.config_set("maxmemory", MAXMEMORY)
        use_store(project, url)
        yield client


def use_store(project, dsn):
    project.settings["jobqueue_dsn"] = dsn
    project.app = Celery(**project.settings)
    project.queue = project.app.queue


def send(project, count, document=DOCUMENT):
    return [project.app.send_task("refuse", [document]).id for _ in range(count)]


def fail(project, count, *options):
    ids = send(project, count)
    project.output = project.work(*options)
    return ids


def dead(project):
    """Returns the ids of the dead jobs, oldest first."""
    return [job.id for job in project.queue.jobs(state="dead", reason="any")][::-1]


def test_the_oldest_failed_tasks_are_deleted_with_a_warning(project, server):
    ids = fail(project, 5)
    fail(project, 1)
    assert dead(project)[0] == ids[-1] and len(dead(project)) == 2
    assert "Deleted the oldest failed tasks" in project.output


def test_tasks_that_exceed_their_soft_time_limit_are_deleted_too(project, server):
    ids = []
    for count in 3, 1:
        ids += [project.app.send_task("stall", [DOCUMENT]).id for _ in range(count)]
        project.work()
    assert ids[0] not in dead(project) and ids[-1] in dead(project)


def test_the_results_of_deleted_tasks_stay(project, server):
    ids = fail(project, 3) + fail(project, 1)
    assert ids[0] not in dead(project)
    assert {project.app.AsyncResult(id).state for id in ids} == {"FAILURE"}


def test_several_processes_delete_each_task_once(project, server):
    fail(project, 12, "--processes=4")
    output = project.output
    fail(project, 1)
    counts = re.findall(r"oldest failed tasks \((\d+)\)", output + project.output)
    assert (len(dead(project)), sum(map(int, counts))) == (2, 11)


def test_a_task_above_the_budget_does_not_displace_the_others(project, server):
    first = fail(project, 1)
    send(project, 1, 3 * DOCUMENT)
    project.work()
    last = fail(project, 1)
    assert dead(project) == first + last


@pytest.mark.parametrize("seconds", [0, 3600, WEEK])
def test_keep_dead_in_the_dsn_keeps_the_tasks(project, server, seconds):
    use_store(project, f"{project.settings['jobqueue_dsn']}?keep_dead={seconds}")
    assert fail(project, 3) + fail(project, 1) == dead(project)


def test_keep_dead_of_one_worker_holds_against_the_others(project, server):
    kept = fail(project, 3, f"--keep-dead={WEEK}")
    fail(project, 3)
    assert dead(project)[:3] == kept


def test_a_revoked_task_stays(project, server):
    [id] = send(project, 1)
    project.app.control.revoke(id)
    fail(project, 4)
    assert dead(project)[0] == id


def test_a_job_that_is_no_celery_task_stays(project, server):
    id = project.queue.push("invoice", queue="native")
    project.queue.reserve("native").fail("no")
    fail(project, 4)
    assert dead(project)[0] == id


def test_a_task_stays_until_its_failure_has_been_stored(project, server):
    id = project.app.send_task("refuse", [""], queue="other").id
    project.queue.reserve("other").fail("no")
    fail(project, 4)
    assert dead(project)[0] == id
    project.work("--queue=other")
    fail(project, 1)
    assert id not in dead(project)


def test_a_worker_that_starts_on_a_full_server_makes_room(project, server):
    server.config_set("maxmemory", 0)
    ids = fail(project, 12)
    server.config_set("maxmemory", "14mb")
    with pytest.raises(redis.ResponseError):
        server.set("session", "x")
    project.work()
    assert dead(project) == ids[-1:]
    server.set("session", "x")


def test_another_store_keeps_every_task(project):
    send(project, 2, 15 * DOCUMENT)
    project.work()
    fail(project, 1)
    assert Queue(project.queue.dsn).delete(state="dead", dry_run=True) == 3
