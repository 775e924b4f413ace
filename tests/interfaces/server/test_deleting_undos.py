# SPDX-License-Identifier: MIT
"""No way of deleting jobs takes one with pending undos, unless it is told to (rule F7)."""
from __future__ import annotations

import subprocess
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import pytest
from openapi import Api
from serving import PROGRAM, Server
from stores import STORES

from jobqueue import ActionIncomplete, Job, Queue, State, Suspended

on_all_stores = pytest.mark.parametrize("dsn", STORES, indirect=True)
REMEDIES = "pending undos.*cancel ID.*--without-undo"


def start(queue: Queue, has_undo: bool = True) -> Job:
    """Reserves the next job and runs a step."""
    job = queue.reserve()
    assert job is not None
    job.step("charge", lambda: 1, undo=(lambda: None) if has_undo else None)
    return job


def add_jobs(queue: Queue, state: str) -> None:
    """Stores three jobs, of which only "saga" has a pending undo."""
    for job_id in "saga", "committed", "plain":
        queue.push("order", id=job_id, tags=["ada"], tries=1)
    jobs = [start(queue), start(queue), queue.reserve()]
    for job in filter(None, jobs):
        if job.id == "committed":
            job.commit()
        if state == "dead":
            job.fail("bug", undo=False)
        else:
            job.release(3600 if state == "delayed" else 0)


def stored(queue: Queue) -> list[str]:
    return sorted(job.id for job in queue.jobs())


def call_child(job: Job) -> None:
    with pytest.raises(Suspended):
        job.call("ship", "parcel")
    job.release()


def assert_can_be_undone(queue: Queue, job_id: str) -> None:
    queue.cancel(job_id)
    undone = []
    job = queue.reserve()
    assert job is not None and job.id == job_id
    with suppress(Suspended):
        job.step("charge", lambda: 1, undo=lambda: undone.append(job_id))
    job.release()
    assert undone == [job_id]


DELETIONS: dict[str, tuple[str, Callable[..., int]]] = {
    "ids": ("dead", lambda queue, **options: queue.delete(stored(queue), **options)),
    "dead": ("dead", lambda queue, **options: queue.delete(all=True, **options)),
    "waiting": ("delayed", lambda queue, **options: queue.delete(state="waiting", **options)),
    "tag": ("ready", lambda queue, **options: queue.delete(state="any", tag="ada", **options)),
    "clear": ("ready", lambda queue, **options: queue.clear("default", **options)),
    "prune": ("dead", lambda queue, **options: queue.delete(older_than=0, **options)),
}


@on_all_stores
@pytest.mark.parametrize("how", DELETIONS)
def test_job_with_a_pending_undo_is_skipped(queue: Queue, how: str) -> None:
    state, delete = DELETIONS[how]
    add_jobs(queue, state)
    if how != "clear":
        with pytest.raises(ActionIncomplete, match="2 would be deleted, 1 would be skipped"):
            delete(queue, dry_run=True)
        assert delete(queue, dry_run=True, without_undo=True) == 3
    with pytest.raises(ActionIncomplete, match=f"saga.*{REMEDIES}") as caught:
        delete(queue)
    assert (caught.value.affected, caught.value.skipped, stored(queue)) == (2, 1, ["saga"])
    assert (delete(queue, without_undo=True), stored(queue)) == (1, [])


def test_done_job_is_deleted(dsn: str) -> None:
    queue = Queue(dsn, keep_done=3600)
    queue.push("order", id="saga")
    start(queue).done()
    assert queue.delete(state="done", dry_run=True) == 1
    assert queue.delete("saga") == 1


def test_undone_job_is_deleted(queue: Queue) -> None:
    add_jobs(queue, "dead")
    assert_can_be_undone(queue, "saga")
    assert queue.delete("saga", state="any") == 1


@on_all_stores
@pytest.mark.parametrize("by_tag", [False, True])
def test_member_of_a_flow_can_still_be_undone(queue: Queue, by_tag: bool) -> None:
    flow = queue.batch([("order", None, {"tags": ["ada"]})] * 2, on_failure="continue")
    saga = start(queue)
    saga.fail("bug", undo=False)
    start(queue, has_undo=False).fail("bug")
    assert queue.reserve() is None
    selection: dict[str, Any] = {"state": "any", "tag": "ada"} if by_tag else {"ids": flow}
    with pytest.raises(ActionIncomplete, match=f"{saga.id}.*{REMEDIES}") as caught:
        queue.delete(**selection)
    assert (caught.value.affected, stored(queue)) == (1, [saga.id])
    assert_can_be_undone(queue, saga.id)


@pytest.mark.parametrize("selection", [{"ids": "saga"}, {"name": "order"}])
def test_child_of_a_skipped_job_runs(queue: Queue, selection: dict[str, Any]) -> None:
    queue.push("order", id="saga", tags=["ada"])
    call_child(start(queue))
    with pytest.raises(ActionIncomplete, match=REMEDIES):
        queue.delete(state="any", **selection)
    assert start(queue).name == "parcel"


def test_child_of_a_deleted_job_can_still_be_undone(queue: Queue) -> None:
    queue.push("order", {"customer": "ada"}, id="parent")
    call_child(start(queue, has_undo=False))
    child = start(queue)
    child.release(3600)
    assert queue.delete(state="any", search="ada") == 1
    assert_can_be_undone(queue, child.id)


@pytest.mark.parametrize(
    "state, command",
    [
        ("dead", "delete saga"),
        ("ready", "delete saga --state=any"),
        ("dead", "delete saga --dry-run"),
        ("dead", "delete --all --dry-run"),
        ("dead", "delete --older-than=0"),
        ("delayed", "clear default --force"),
    ],
)
def test_command_fails(queue: Queue, dsn: str, state: str, command: str) -> None:
    add_jobs(queue, state)
    arguments = [PROGRAM, *command.split(), f"--dsn={dsn}"]
    refusal = subprocess.run(arguments, capture_output=True, text=True, check=False)
    assert refusal.returncode == 1 and "saga" in stored(queue)
    assert 'job "saga": it has pending undos' in refusal.stdout + refusal.stderr
    subprocess.run([*arguments, "--without-undo"], check=True)
    assert ("saga" in stored(queue)) == ("--dry-run" in command)


@pytest.mark.parametrize(
    "path, name", [("jobs/{id}/delete", "saga"), ("queues/{name}/clear", "default")]
)
def test_request_is_a_conflict(server: Server, queue: Queue, path: str, name: str) -> None:
    add_jobs(queue, "ready")
    refusal = Api(server).request("POST", path, name)
    while '"complete":false' in refusal.text:  # the request's time ran out first (rule X4)
        refusal = Api(server).request("POST", path, name)
    assert refusal.status == 409 and "pending undos" in refusal.text
    while not Api(server).post(path, name, without_undo="true").get("complete", True):
        pass
    assert "saga" not in stored(queue)


def test_bulk_request_reports_the_job(server: Server, queue: Queue) -> None:
    add_jobs(queue, "dead")
    pages = Api(server).pages("bulk/delete", "POST", all="true")
    assert sum(page["affected"] for page in pages) == 2
    [reply] = [page for page in pages if page["skipped"]]
    assert reply["skipped"] == 1 and "saga" in reply["skip_reason"]
    assert Api(server).apply("delete", all="true", without_undo="true") == 1


@on_all_stores
def test_lists_mark_a_dead_job_with_pending_undos(queue: Queue, dsn: str, server: Server) -> None:
    add_jobs(queue, "dead")
    for reply in Api(server).get("jobs", state="dead"), Api(server).get("newest"):
        assert [job["id"] for job in reply["jobs"] if job.get("undos_pending")] == ["saga"]
    table = subprocess.check_output([PROGRAM, "jobs", "--state=dead", f"--dsn={dsn}"], text=True)
    assert [row.split()[0] for row in table.splitlines() if "undos pending" in row] == ["saga"]
