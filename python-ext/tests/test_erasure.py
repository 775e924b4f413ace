# SPDX-License-Identifier: MIT
"""The erasure of one person's jobs. Checks rule F10."""
from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import Program, wait_for
from store_dump import dump_store
from stores import STORES, fresh_store

from jobqueue import ActionIncomplete, Job, Queue, Worker

ADDRESSES = {"ada": "ada@example.com", "bob": "ada@example.com.au"}
TAGS = {"ada": "customer:42", "bob": "customer:421"}
FILTERS: dict[str, Any] = {
    "tag": {"tag": TAGS["ada"]},
    "arg": {"arg": f"to={ADDRESSES['ada']}"},
    "search": {"search": ADDRESSES["ada"]},
}
CALLBACKS: Any = {role: ("callback", role) for role in ("then", "catch", "finally_")}


@pytest.fixture(params=STORES)
def store_dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


def item(person: str, name: str, label: str = "job", **options: Any) -> Any:
    """Every value that belongs to the person begins with the job's mark."""
    payload = {"to": ADDRESSES[person], "mark": f"MARK-{person}-{label}"}
    return name, payload, {"tags": [TAGS[person]], **options}


def push(queue: Queue, /, person: str, name: str, label: str = "job", **options: Any) -> str:
    name, payload, options = item(person, name, label, **options)
    return queue.push(name, payload, **options)


def fail(job: Job, payload: Any) -> None:
    job.log(f"{payload['mark']}-log")
    job.progress(1, f"{payload['mark']}-progress")
    raise ValueError(f"{payload['mark']}-error")


def call(job: Job, payload: Any) -> None:
    job.call("call", "succeed", {"mark": f"{payload['mark']}-child"})


def order(job: Job, payload: Any) -> None:
    """Only their parent links the child jobs to the person."""
    mark = payload["mark"]
    job.step("step", lambda: f"{mark}-step")
    children: Any = [(name, {"mark": f"{mark}-{name}"}) for name in ("fail", "call")]
    job.call_all("call", [*children, ("succeed", {"mark": f"{mark}-waiting"}, {"queue": "idle"})])


def add(job: Job, payload: Any) -> None:
    for queue in "default", "idle":
        job.add_members([("succeed", {"mark": f"{payload['mark']}-{queue}"}, {"queue": queue})])


def work(queue: Queue, *queues: str) -> list[Any]:
    """Returns the payloads of the callbacks and failure hooks that have run."""
    called: list[Any] = []
    worker = Worker(queue, processes=0, tries=1, output="quiet")
    worker.handle(
        "succeed",
        lambda job, payload: f"{payload['mark']}-result",
        failed=lambda *_: called.append("hook"),
    )
    worker.handle("callback", lambda job, payload: called.append(payload))
    for handler in fail, call, order, add:
        worker.handle(handler.__name__, handler)
    worker.run(["default", *queues], stop_when_empty=True)
    return called


def marks(dsn: str, person: str) -> set[str]:
    found = re.findall(rb"MARK-%s-([a-z-]+)" % person.encode(), dump_store(dsn))
    return {mark.decode() for mark in found}


def erase(queue: Queue, by: str = "tag", **options: Any) -> int:
    return queue.forget(state="any", **FILTERS[by], **options)


def push_all_kinds(queue: Queue, person: str) -> None:
    mark = f"MARK-{person}"
    push(queue, person, "succeed", "delayed", delay=600, unique=f"{mark}-key")
    push(queue, person, "succeed", "blocked", queue="idle", group="shop")
    push(queue, person, "succeed", "summary", group="shop")
    push(queue, person, "succeed", "tracked", track=True, context={"a": f"{mark}-context"})
    push(queue, person, "succeed", "once", id=f"{mark}-id", idempotent=True)
    push(queue, person, "fail", "dead")
    push(queue, person, "fail", "retrying", tries=2, backoff=600)
    push(queue, person, "call", "done-parent")
    queue.signal(push(queue, person, "order", "parent"), "unused", f"{mark}-signal")
    queue.cancel(push(queue, person, "succeed", "cancelled", queue="idle"))
    chain = [item(person, "succeed", "first"), item(person, "succeed", "second", queue="idle")]
    callbacks: Any = {role: ("callback", f"{mark}-callback") for role in CALLBACKS}
    queue.chain([*chain, item(person, "succeed", "third")], id=f"{mark}-flow", **callbacks)


@pytest.mark.parametrize("by", FILTERS)
def test_nothing_of_the_person_remains_and_everything_of_another(store_dsn: str, by: str) -> None:
    queue = Queue(store_dsn)
    shared = []
    for person in ADDRESSES:
        push_all_kinds(queue, person)
        shared += [item(person, name, "member") for name in ("fail", "succeed")]
        shared += [item(person, "succeed", "waiting-member", queue="idle")]
    queue.batch(shared, catch=("callback", None, {"queue": "idle"}))
    work(queue)
    before = {person: marks(store_dsn, person) for person in ADDRESSES}
    for expected in "dead-log", "parent-call-child-result", "member-result", "signal", "third":
        assert any(mark.startswith(expected) for mark in before["ada"]), expected
    jobs_of_bob = {job.id: job.state for job in queue.jobs(tag=TAGS["bob"], limit=100)}

    assert erase(queue, by, dry_run=True) > 0
    assert marks(store_dsn, "ada") == before["ada"]
    erase(queue, by)

    assert marks(store_dsn, "ada") == set()
    assert not re.search(rb"ada@example\.com(?!\.au)|customer:42(?!1)", dump_store(store_dsn))
    assert marks(store_dsn, "bob") == before["bob"]
    assert {job.id: job.state for job in queue.jobs(limit=100)} == jobs_of_bob
    assert sorted(work(queue, "idle")) == ["MARK-bob-callback"] * 2 + ["hook"]
    assert marks(store_dsn, "ada") == set()


def test_results_are_found_after_the_summaries_are_gone(queue: Queue, dsn: str) -> None:
    push(queue, "ada", "call")
    queue.batch([item("ada", "fail"), item("ada", "succeed"), item("bob", "succeed")])
    work(queue)
    queue.forget(state="any", all=True)
    assert erase(queue, "arg") == 3
    assert marks(dsn, "ada") == set() and marks(dsn, "bob")


def test_a_shared_batch_continues_without_the_erased_members(queue: Queue) -> None:
    members = [item(person, "succeed") for person in ADDRESSES] * 150
    flow = queue.batch(members, on_failure="cancel", **CALLBACKS)
    assert erase(queue) == 150
    assert sorted(work(queue)) == ["finally_", "then"]
    info = queue.find_flow(flow)
    assert info and (info.state, info.done, info.skipped) == ("done", 150, 150)


def test_the_callback_of_a_shared_flow_that_an_erasure_ends_is_reported(queue: Queue) -> None:
    flow = queue.batch([item("bob", "succeed"), item("ada", "succeed", delay=600)], **CALLBACKS)
    work(queue)
    with pytest.raises(ActionIncomplete, match=flow):
        erase(queue)
    assert work(queue) == []


def test_a_member_that_waited_for_an_erased_one_is_kept_and_reported(
    queue: Queue, dsn: str
) -> None:
    flow = queue.chain([item("ada", "succeed"), item("bob", "succeed")], catch="callback")
    with pytest.raises(ActionIncomplete, match=flow):
        erase(queue)
    assert work(queue) == [] and marks(dsn, "bob") and not marks(dsn, "ada")
    assert queue.forget(flow) == 1


def test_a_running_child_job_is_named_and_the_next_erasure_finds_it(queue: Queue, dsn: str) -> None:
    push(queue, "ada", "order")
    work(queue)
    child = queue.reserve("idle")
    assert child
    with pytest.raises(ActionIncomplete, match=f"running jobs.*{child.id}"):
        erase(queue, "search")
    child.fail("MARK-ada-late")
    erase(queue, "search")
    assert marks(dsn, "ada") == set() and queue.flows() == []


def test_a_parent_that_has_the_result_of_an_erased_child_job_is_named(queue: Queue) -> None:
    def call_and_wait(job: Job, payload: None) -> None:
        job.call_all("call", [item("ada", "succeed")])
        job.wait_for("end")

    parent = queue.push("parent")
    worker = Worker(queue, processes=0, output="quiet").handle("parent", call_and_wait)
    worker.handle("succeed", lambda *_: "result").run(stop_when_empty=True)
    with pytest.raises(ActionIncomplete, match=parent):
        erase(queue)


@pytest.mark.parametrize("by", FILTERS)
def test_a_schedule_is_named(queue: Queue, by: str) -> None:
    name, payload, options = item("ada", "succeed")
    queue.schedule("digest", name, payload, every=3600, **options)
    with pytest.raises(ActionIncomplete, match='schedule "digest"'):
        erase(queue, by)


@pytest.mark.slow
@pytest.mark.parametrize("by", ["tag", "arg"])
@pytest.mark.parametrize(
    "options", [{}, {"track": True}, {"id": "MARK-ada-id", "idempotent": True}]
)
def test_the_summary_of_a_job_that_has_just_ended_is_erased(
    program: Program, dsn: str, by: str, options: Any
) -> None:
    process = program.start('on("succeed")(lambda *_: record(1))', stop_when_empty=False)
    try:
        push(program.queue, "ada", "succeed", **options)
        wait_for(program.records, "the job")
        wait_for(lambda: program.queue.stats("default").reserved == 0, "its end")
        erase(program.queue, by)
    finally:
        process.terminate()
        program.wait(process)
    assert marks(dsn, "ada") == set()


@pytest.mark.parametrize("by", FILTERS)
def test_added_members_are_erased_with_the_member_that_added_them(store_dsn: str, by: str) -> None:
    queue = Queue(store_dsn)
    queue.batch([item(person, "add") for person in ADDRESSES])
    work(queue)
    queue.forget(state="any", **FILTERS[by])
    assert marks(store_dsn, "ada") == set()
    assert {"job-default-result", "job-idle"} <= marks(store_dsn, "bob")
