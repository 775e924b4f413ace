# SPDX-License-Identifier: MIT
"""Tests listing, cancelling, retrying and deleting jobs by a filter (rule F7)."""
from __future__ import annotations

import socket
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest
from conftest import Program, wait_for
from stores import STORES, fresh_store

from jobqueue import ActionIncomplete, Job, JobInfo, Queue, QueueFull, Worker

STATES = ["dead", "reserved", "ready", "blocked", "delayed", "done"]


@pytest.fixture(params=STORES)
def store(request: pytest.FixtureRequest, directory: Path) -> Iterator[Queue]:
    for dsn in fresh_store(request.param, directory):
        with Queue(dsn) as queue:
            queue.migrate()
            yield queue


@pytest.fixture
def mixed(store: Queue) -> Iterator[Queue]:
    """Users 4 and 42 have a job in each state, in the queue that is named after the state."""
    options: dict[str, Any] = {"blocked": {"group": "shop"}, "delayed": {"delay": 600}}
    for state in STATES:
        for user in (4, 42):
            store.push("mail", queue=state, tags=[f"user:{user}"], **options.get(state, {}))
    Worker(store, processes=0, output="quiet").handle("mail", lambda *_: None).run(
        ["done"], stop_when_empty=True
    )
    while job := store.reserve("dead"):
        job.fail("no")
    running = [store.reserve("reserved") for _ in range(2)]
    yield store
    del running


def states(jobs: list[JobInfo]) -> list[str]:
    return [job.state for job in jobs]


def ids(jobs: list[JobInfo]) -> list[str]:
    return [job.id for job in jobs]


def test_a_cursor_continues_across_queues_and_states(mixed: Queue) -> None:
    found: list[JobInfo] = []
    while page := mixed.jobs(tag="user:4", limit=1, after=found[-1].cursor if found else None):
        found += page
    assert states(found) == STATES


def test_cancelling_selects_waiting_jobs_by_default(mixed: Queue) -> None:
    assert mixed.cancel(tag="user:4", dry_run=True) == 3
    assert mixed.cancel(tag="user:4") == 3
    assert states(mixed.jobs(tag="user:4")) == ["dead"] * 4 + ["reserved", "done"]
    assert states(mixed.jobs(tag="user:42")) == STATES


@pytest.mark.smoke
def test_deleting_reports_the_running_job_that_it_leaves(mixed: Queue) -> None:
    with pytest.raises(ActionIncomplete, match="5 would be deleted, 1 would be skipped"):
        mixed.delete(state="any", tag="user:4", dry_run=True)
    with pytest.raises(ActionIncomplete, match="5 deleted, 1 skipped: .* is running") as raised:
        mixed.delete(state="any", tag="user:4")
    assert (raised.value.affected, raised.value.skipped) == (5, 1)
    assert states(mixed.jobs(tag="user:4")) == ["reserved"]
    assert states(mixed.jobs(tag="user:42")) == STATES


@pytest.mark.parametrize("action", ["cancel", "delete"])
def test_no_job_of_a_limited_group_is_missed(store: Queue, action: str) -> None:
    store.limit("default", "shop", concurrency=1)
    store.push_many([("mail", i, {"group": "shop"}) for i in range(900)])
    job = store.reserve()
    assert job
    job.release()
    assert getattr(store, action)(state="waiting", group="shop") == 900
    assert store.stats("default").backlog == 0


def test_an_action_covers_many_pages_and_batches(store: Queue) -> None:
    store.push_many([("odd" if i % 2 else "even", i, {"delay": 600}) for i in range(1000)])
    assert store.retry(state="delayed", name="odd") == 500
    assert store.delete(state="waiting", name="even") == 500
    assert store.stats("default").backlog == 500


def test_a_host_selects_the_jobs_that_its_workers_hold_or_have_attempted(store: Queue) -> None:
    for job_id in ("dead", "retrying", "reserved", "new"):
        store.push("mail", id=job_id, backoff=600)
    dead, retrying, reserved = (store.reserve() for _ in range(3))
    assert dead and retrying and reserved
    dead.fail("no")
    retrying.retry(error=RuntimeError("no"))
    host = socket.gethostname()
    assert ids(store.jobs(worker=host)) == ["dead", "reserved", "retrying"]
    assert store.jobs(worker=host[:-1]) == []
    assert store.cancel(worker=host) == 1
    assert store.retry(worker=host) == 1


def test_a_rescued_job_is_found_by_the_worker_that_lost_it(store: Queue) -> None:
    store.push("mail", id="lost")
    lost = store.reserve(lease=2)
    worker = store.jobs()[0].reserved_by
    assert worker
    wait_for(store.reserve, "the rescue").fail("no")
    for text in (worker, worker[-6:], worker.rpartition(":")[0]):
        assert ids(store.jobs(worker=text)) == ["lost"]
    assert ids(store.jobs(search=worker)) == ["lost"]
    assert store.jobs(search=worker.split(":")[1]) == []
    del lost


def test_large_payloads_are_selected_by_size(store: Queue) -> None:
    store.push("mail", "x" * 900, id="small")
    store.push("mail", "x" * 1100, id="large")
    assert ids(store.jobs(larger_than=1000)) == ["large"]
    assert store.delete(state="waiting", larger_than=1000) == 1
    assert ids(store.jobs()) == ["small"]


def test_ids_are_limited_to_a_state(queue: Queue) -> None:
    job_id = queue.push("mail", delay=600)
    with pytest.raises(ActionIncomplete, match="it is delayed"):
        queue.retry(job_id, state="dead")
    with pytest.raises(ActionIncomplete, match="it is delayed"):
        queue.delete(job_id, state="dead")
    assert queue.delete(job_id, state="waiting") == 1


def test_a_retained_job_is_listed_once_with_its_result(queue: Queue) -> None:
    queue.push("sum", track=True)
    Worker(queue, processes=0, output="quiet").handle("sum", lambda *_: 7).run(stop_when_empty=True)
    assert [job.result for job in queue.jobs(name="sum")] == [7]


@pytest.mark.parametrize(
    ("filter", "expected"),
    [
        ({"name": "App\\Mail"}, ["old"]),
        ({"name": "laravel:App\\Mail"}, ["old"]),
        ({"name": "Mail"}, []),
        ({"search": "ADA@"}, ["old"]),
        ({"search": "42"}, ["old"]),
        ({"search": '"user":421'}, ["new"]),
        ({"search": '"user":42'}, ["old"]),
        ({"older_than": 600}, ["old"]),
        ({"newer_than": 600}, ["new"]),
        ({"group": "shop"}, ["new"]),
        ({"group": "shop", "search": "ada@"}, []),
    ],
)
def test_lists_and_actions_select_the_same_jobs(filter: Any, expected: list[str]) -> None:
    queue = Queue("memory:")
    queue.push("laravel:App\\Mail", {"to": "ada@example.com", "user": 42}, id="old")
    queue._advance_time(3600)
    queue.push("report", {"user": 421, "hash": "a42f"}, id="new", group="shop")
    assert ids(queue.jobs(**filter)) == expected
    queue.cancel(**filter)
    assert ids(queue.jobs(state="dead", reason="cancelled")) == expected


def test_a_time_divides_the_jobs_by_their_push_or_death() -> None:
    queue = Queue("memory:")
    for id in "old", "died-early", "died-late":
        queue.push("mail", id=id)
    queue.cancel("died-early")
    queue._advance_time(3600)
    queue.push("mail", id="new")
    queue.cancel("died-late")
    time = queue.jobs(search="new")[0].enqueued_at.astimezone(timezone(timedelta(hours=-5)))
    queue._advance_time(3600)
    assert sorted(ids(queue.jobs(older_than=time))) == ["died-early", "old"]
    assert sorted(ids(queue.jobs(newer_than=time))) == ["died-late", "new"]
    assert queue.cancel(newer_than=time) == 1
    assert ids(queue.jobs(state="ready")) == ["old"]


def test_a_time_applies_to_every_state(mixed: Queue) -> None:
    hour_ago = datetime.now(timezone.utc) - timedelta(hours=1)
    assert ids(mixed.jobs(newer_than=hour_ago)) == ids(mixed.jobs())
    assert mixed.jobs(older_than=hour_ago) == []
    assert mixed.cancel(older_than=hour_ago) == 0


def test_the_epoch_is_a_bound_like_any_other(queue: Queue) -> None:
    queue.push("mail")
    assert queue.cancel(older_than=datetime.fromtimestamp(0, timezone.utc)) == 0


def test_a_time_needs_a_time_zone(queue: Queue) -> None:
    with pytest.raises(ValueError, match="newer_than: a naive datetime"):
        queue.jobs(newer_than=datetime(2026, 11, 30))


@pytest.mark.parametrize(
    ("action", "arguments", "message"),
    [
        ("cancel", {"tag": None}, 'option "all"'),
        ("cancel", {"tag": ""}, "must not be empty"),
        ("cancel", {"all": True, "hard": True}, "running or any"),
        ("cancel", {"state": "dead"}, "only waiting and running"),
        ("cancel", {"reason": "expired"}, "only to dead jobs"),
        ("delete", {"state": "any"}, 'option "all"'),
        ("delete", {"state": "any", "search": ""}, "1 to 256 bytes"),
        ("delete", {"state": "waiting", "tags": "a"}, "unexpected keyword argument 'tags'"),
        ("delete", {"state": "waiting", "ids": []}, "the list is empty"),
        ("retry", {"state": "waiting"}, "retrying or delayed, got waiting"),
    ],
)
def test_an_invalid_selection_changes_nothing(
    queue: Queue, action: str, arguments: Any, message: str
) -> None:
    queue.push("mail", delay=600)
    with pytest.raises((ValueError, TypeError), match=message):
        getattr(queue, action)(**arguments)
    assert states(queue.jobs()) == ["delayed"]


def fill(queue: Queue) -> int:
    """Returns how many jobs still fitted."""
    for count in range(100):
        try:
            queue.push("filler")
        except QueueFull:
            return count
    raise AssertionError("the queue has no capacity")


@pytest.mark.smoke
def test_cancelled_jobs_occupy_no_capacity(store: Queue) -> None:
    """Checks rule B4."""
    store.set_capacity("default", 30)
    assert fill(store) == 30
    assert store.cancel(name="filler") == 30
    store.push("mail")
    cancelled = ids(store.jobs(state="dead", reason="cancelled"))
    assert store.retry(cancelled[:5]) == 5
    assert store.delete(cancelled[5:10]) == 5
    assert fill(store) == 24


def test_a_retry_by_id_keeps_the_order_of_a_group(store: Queue) -> None:
    """Checks rule U5."""
    pushed = [str(id) for id in store.push_many([("post", i, {"group": "a"}) for i in range(450)])]
    store.cancel(group="a")
    assert store.retry(pushed[::-1]) == 450
    assert ids(store.jobs(state="blocked", limit=450)) == pushed


def test_a_retry_skips_the_jobs_that_would_not_run() -> None:
    """Checks rule F4."""
    queue = Queue("memory:")
    soon = datetime.now(timezone.utc) + timedelta(seconds=600)
    queue.push("mail", id="expired", expires=soon)
    queue.push("mail", expires=600)
    queue.push("mail", retry_until=soon)
    flow = queue.batch(["mail", ("mail", None, {"delay": 600})])
    while job := queue.reserve():
        job.fail("no")
    queue.cancel(flow)
    queue._advance_time(3600)
    with pytest.raises(ActionIncomplete, match="expires has passed"):
        queue.retry("expired")
    with pytest.raises(ActionIncomplete, match="2 retried, 2 skipped") as raised:
        queue.retry(all=True)
    assert "expires has passed" in str(raised.value) and "is cancelled" in str(raised.value)
    ran: list[str] = []
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("mail", lambda job, _: ran.append(job.id)).run(stop_when_empty=True)
    assert len(ran) == 2


def test_retry_skips_a_child_job_whose_failure_its_parent_will_read(store: Queue) -> None:
    """Checks rule S12."""
    worker = Worker(store, processes=0, tries=1, output="quiet")
    worker.handle("parent", lambda job, _: job.call("call", "child"))
    parent = store.push("parent")
    assert worker.run_next()
    assert store.cancel(name="child") == 1
    assert store.cancel(parent)
    with pytest.raises(ActionIncomplete, match="1 retried, 1 skipped"):
        store.retry(reason="cancelled")


def test_a_flow_can_be_cancelled_right_after_the_retry_of_a_member(store: Queue) -> None:
    """Checks rules V5, V6."""
    flow = store.chain(["first", "second"])
    assert store.cancel(name="first") == 1
    assert store.retry(reason="cancelled") == 1
    assert store.cancel(flow)
    assert store.reserve() is None


def test_a_child_job_is_retried_only_with_its_parent(store: Queue) -> None:
    """Checks rule S12."""
    divisors = [1, 0]
    worker = Worker(store, processes=0, tries=1, output="quiet")
    worker.handle("parent", lambda job, _: job.call("call", "child"))
    worker.handle("child", lambda *_: 7 // divisors.pop())
    parent = store.push("parent", track=True)
    worker.run(stop_when_empty=True)
    with pytest.raises(ActionIncomplete, match=f'0 retried, 1 skipped: .* its parent "{parent}"'):
        store.retry(name="child")
    assert store.retry(all=True) == 2
    worker.run(stop_when_empty=True)
    assert store.wait(parent, timeout=0) == 7


@pytest.mark.parametrize("options", [{}, {"group": "shop"}])
def test_a_child_job_stays_dead_if_its_parent_cannot_get_its_key(
    store: Queue, options: Any
) -> None:
    """Checks rules B6, S12."""
    worker = Worker(store, processes=0, tries=1, output="quiet")
    worker.handle("parent", lambda job, number: job.call("call", "child", number))
    worker.handle("child", lambda *_: 1 // 0)
    for number in 1, 2:
        store.push("parent", number, unique="key", **options)
        worker.run(stop_when_empty=True)
    with pytest.raises(ActionIncomplete, match="2 retried, 2 skipped: .* unique key"):
        store.retry(all=True)
    assert [job.payload for job in store.jobs(state="dead")] == [2, 2]


@pytest.mark.slow
def test_cancelling_tells_prefetched_jobs_from_a_running_one(
    program: Program, queue: Queue
) -> None:
    queue.push("block", tries=1)
    queue.push_many([("block", i) for i in range(20)])
    source = """
        @on("block")
        def block(job, payload):
            record("started")
            time.sleep(3600)
    """
    process = program.start(source, processes=1, prefetch=10, lease=3600, timeout=0)
    try:
        wait_for(program.records, "the first job")
        assert queue.cancel(name="block") == 20
        assert queue.cancel(name="block", state="any", hard=True) == 1
        wait_for(lambda: queue.stats("default").cancelled == 21, "the interruption")
    finally:
        process.kill()
        process.communicate()
    assert len(program.records()) == 1


@pytest.fixture
def broken(store: Queue) -> Queue:
    """Has the retries "due", "failed" and "step", and three jobs that are delayed on purpose."""

    def fail(job: Job) -> None:
        job.log("sending")
        raise TypeError("broken")

    def handle(job: Job, payload: Any) -> None:
        if job.id == "released":
            job.release(600)
        elif job.id == "step":
            job.step("send", lambda: fail(job))
        elif job.id == "sleeping" and job.failures:
            job.sleep("wait", 600)
        else:
            fail(job)

    store.push("mail", id="planned", delay=600)
    for id, backoff in {"failed": 600, "step": 600, "released": 600, "sleeping": 0}.items():
        store.push("mail", id=id, tries=5, backoff=backoff)
    Worker(store, processes=0, output="quiet").handle("mail", handle).run(stop_when_empty=True)
    store.push("mail", id="due", tries=5)
    store.reserve().retry(0, TypeError("broken"))
    return store


def test_retrying_lists_the_jobs_that_wait_after_a_failure(broken: Queue) -> None:
    assert sorted(ids(broken.jobs(state="retrying"))) == ["due", "failed", "step"]
    assert len(broken.jobs(state="retrying", search="TypeError")) == 3
    assert "sending" in broken.find("failed").history[-1]["log"]
    assert "sending" in broken.find("step").log


@pytest.mark.parametrize(("action", "count"), [("retry", 2), ("cancel", 3), ("delete", 3)])
def test_an_action_on_retries_leaves_other_delayed_jobs(
    broken: Queue, action: str, count: int
) -> None:
    assert getattr(broken, action)(state="retrying") == count
    assert sorted(ids(broken.jobs(state="delayed"))) == ["planned", "released", "sleeping"]
