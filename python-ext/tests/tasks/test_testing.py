# SPDX-License-Identifier: MIT
"""jobqueue.testing and its pytest fixtures: a test must fail when its jobs do."""
from __future__ import annotations

import asyncio
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import timedelta
from uuid import UUID

import pytest

from jobqueue import Job, JobTimeout, PayloadError, Queue, QueueError, State, Worker, task, tasks
from jobqueue.pytest_plugin import job_tester, job_worker  # noqa: F401
from jobqueue.testing import JobTester


@task("add", queue="math", track=True)
def add(a: int, b: int = 0) -> int:
    return a + b


@task("broken", tries=2, backoff=600)
def broken() -> None:
    raise KeyError("broken")


@task("broken.async")
async def broken_async() -> None:
    await asyncio.sleep(0)
    raise KeyError("broken")


@pytest.fixture(params=["run_pending", "arun_pending"])
def run(request, job_tester):
    """Runs the pending jobs in either way."""
    job_tester.worker.register(add, broken, broken_async)
    if request.param == "run_pending":
        return job_tester.run_pending
    return lambda **options: asyncio.run(job_tester.arun_pending(**options))


def test_the_members_of_a_flow_count_as_pushed(job_tester) -> None:
    """This includes members that wait for others, but not callbacks, which may never run."""
    jobs = [add.message(1), add.using(priority=3).message(2), "other"]
    id = job_tester.queue.chain(jobs, catch=broken)

    assert [job.name for job in job_tester.pushed()] == ["add", "add", "other"]
    assert job_tester.assert_pushed(add, a=1).state is State.READY
    second = job_tester.assert_pushed(add, a=2)
    assert (second.state, second.queue, second.priority) == (State.BLOCKED, "math", 3)
    assert second.flow_id == id
    job_tester.worker.register(add).handle("other", lambda job, payload: None)
    job_tester.run_pending()
    assert job_tester.queue.find(second.id).result == 2


def test_assertions(job_tester) -> None:
    job_tester.assert_not_pushed()
    id = add.using(priority=3).delay(1, b=2)
    job_tester.queue.push_many([("other", {"items": [1, 2]})])

    job = job_tester.assert_pushed(add, a=1)
    assert (job.id, job.queue, job.priority) == (id, "math", 3)
    job_tester.assert_pushed("other", items=(1, 2))
    job_tester.assert_not_pushed(add, a=2)
    with pytest.raises(AssertionError, match=r"add with {'a': 2} was not pushed.*\n  add {'a': 1"):
        job_tester.assert_pushed(add, a=2)
    with pytest.raises(AssertionError, match="unexpected jobs"):
        job_tester.assert_not_pushed("other")
    with pytest.raises(TypeError, match="expected a @task or a job name, got function"):
        job_tester.assert_not_pushed(add.function)


def test_assertions_accept_typed_arguments(job_tester) -> None:
    @task("typed")
    def typed(id: UUID, other: int) -> None:
        ...

    typed.delay(UUID(int=1), 2)
    job_tester.assert_pushed(typed, id=UUID(int=1))
    job_tester.assert_not_pushed(typed, id=UUID(int=2))


def test_runs_all_queues_and_follow_up_jobs(job_tester, run) -> None:
    job_tester.worker.handle("parent", lambda job, payload: add.delay(1, 2))
    assert run() == 0
    job_tester.queue.push("parent")
    assert run() == 2
    assert job_tester.queue.wait(job_tester.assert_pushed(add).id, 0) == 3


@pytest.mark.parametrize("failing", [broken, broken_async])
def test_raises_the_exception_of_a_task(run, failing) -> None:
    failing.delay()
    with pytest.raises(KeyError, match="broken"):
        run()


@pytest.mark.parametrize(
    "name, error, message",
    [
        ("unknown", AssertionError, "has no handler"),
        ("add", PayloadError, "requires this argument"),
        ("fails", AssertionError, "failed"),
        ("cleanup", AssertionError, "cleanup"),
    ],
)
def test_raises_other_failures(job_tester, run, name, error, message) -> None:
    job_tester.worker.handle("fails", lambda job, payload: job.fail("no"))
    job_tester.worker.handle("cleanup", lambda job, payload: job.defer(lambda: 1 / 0) and None)
    job_tester.queue.push(name)
    with pytest.raises(error, match=message):
        run()


def test_retries_and_failure_hook(job_tester, run) -> None:
    dead = []
    job_tester.worker.handle("hooked", broken, failed=lambda info, error: dead.append(info.id))
    id = job_tester.queue.push("hooked")
    assert run(raise_errors=False) == 1
    assert run(raise_errors=False) == 0
    job_tester.advance(timedelta(hours=1))
    assert run(raise_errors=False) == 1
    assert dead == [id] and job_tester.queue.find(id).state == State.DEAD


def test_advance(job_tester, run) -> None:
    add.using(delay=3600).delay(1)
    expiring = add.using(delay=3600, expires=4000).delay(2)
    job_tester.advance(3000)
    assert run() == 0
    job_tester.advance(3000)
    assert run() == 1
    assert job_tester.queue.find(expiring).reason == "expired"
    with pytest.raises(ValueError):
        job_tester.advance(-1)


def test_timeout_of_an_async_handler(job_tester, run) -> None:
    job_tester.worker.handle("slow", lambda job, payload: asyncio.sleep(60), timeout=0.1)
    job_tester.queue.push("slow")
    with pytest.raises(JobTimeout):
        run()


@pytest.mark.asyncio
async def test_async_handlers_use_the_loop_of_the_test(job_tester) -> None:
    loops = []

    async def handler(job: Job, payload: None) -> None:
        loops.append(asyncio.get_running_loop())
        await add.adelay(1)

    job_tester.worker.register(add).handle("a", handler)
    job_tester.worker.middleware(lambda job, payload, call_next: call_next())
    await job_tester.queue.apush("a")
    with pytest.raises(RuntimeError, match="arun_pending"):
        job_tester.run_pending()
    assert await job_tester.arun_pending() == 2
    assert loops == [asyncio.get_running_loop()]


@pytest.mark.asyncio
async def test_cancelling_a_run(job_tester) -> None:
    started = asyncio.Event()

    async def handler(job: Job, payload: None) -> None:
        started.set()
        await asyncio.sleep(600)

    job_tester.worker.handle("a", handler, timeout=600)
    job_tester.queue.push("a")
    running = asyncio.create_task(job_tester.arun_pending())
    await started.wait()
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running


def test_each_use_of_a_worker_starts_empty() -> None:
    worker, default = Worker(Queue("memory:"), tasks=[add]), tasks._default
    for _ in range(2):
        with JobTester(worker) as tester:
            add.delay(1)
            assert tester.run_pending() == 1
            left = tester.queue.find(add.delay(2))
            assert left.enqueued_at.timestamp() < time.time() + 3600
            assert len(tester.pushed()) == 2
            tester.advance(86400)
    assert tasks._default is default


def test_each_test_has_its_own_stand_in_handler() -> None:
    worker = Worker(Queue("memory:"), tasks=[add])
    for answer in "first", "second":
        with JobTester(worker) as tester:
            add.delay(1)
            tester.run_pending()
            worker.handle("mail.send", lambda job, payload, answer=answer: answer)
            id = tester.queue.push("mail.send", track=True)
            tester.run_pending()
            assert tester.queue.wait(id, 0) == answer
    with JobTester(worker) as tester:
        tester.queue.push("mail.send")
        with pytest.raises(AssertionError, match="has no handler"):
            tester.run_pending()


def test_a_tests_middleware_listeners_and_schedules_end_with_it() -> None:
    worker, calls = Worker(Queue("memory:"), tasks=[add]), []
    with JobTester(worker):
        worker.middleware(lambda job, payload, call_next: calls.append("middleware"))
        worker.on("job.processed", lambda event: calls.append("listener"))
        worker.register(task("tick", every=60)(lambda: calls.append("schedule")))
    with JobTester(worker) as tester:
        add.delay(1)
        tester.advance(60)
        assert tester.run_pending() == 1
    assert calls == []


def test_a_timeout_does_not_stop_the_worker_of_later_tests() -> None:
    worker = Worker(Queue("memory:"), tasks=[add])
    with JobTester(worker) as tester:
        worker.handle("hang", lambda job, payload: time.sleep(3600), timeout=0.05)
        tester.queue.push("hang")
        with pytest.raises(QueueError, match="timed out"):
            tester.run_pending()
    with JobTester(worker) as tester:
        add.delay(1)
        assert tester.run_pending() == 1


def test_ignores_the_declared_limits(queue: Queue) -> None:
    """Rule U11."""
    with JobTester(Worker(queue, tasks=[add]).limit("math", rate=1, per=3600)) as tester:
        add.delay(1)
        add.delay(2)
        assert tester.run_pending() == 2


def test_replaces_the_store_of_the_worker(queue: Queue) -> None:
    real = add.push(queue, 1)
    with JobTester(Worker(queue, tasks=[add])) as tester:
        handle = add.push(queue, 2)
        assert tester.run_pending() == 1
        assert handle.wait(0) == 2
    assert real.info().state is State.READY
    assert handle.info() is None
    assert tester.worker.run_next("math") and real.wait(0) == 1


def test_keeps_the_options_of_the_queue(tmp_path) -> None:
    with Queue(f"sqlite:{tmp_path}/queue.db?queue=mail", synchronous="full") as queue:
        with JobTester(Worker(queue)) as tester:
            queue.push("a")
            assert tester.assert_pushed("a").queue == "mail"


@pytest.mark.parametrize("method, jobs", [("push", "a"), ("push_many", [("a",)]), ("chain", ["a"])])
def test_refuses_a_push_to_another_store(job_tester, queue: Queue, method, jobs) -> None:
    with pytest.raises(RuntimeError, match="override the fixture job_worker"):
        getattr(queue, method)(jobs)


@pytest.mark.parametrize(
    "options", [{"processes": 2}, {"max_processes": 4}, {"weights": [3, 2, 1]}]
)
def test_accepts_the_options_of_a_pool(options) -> None:
    worker = Worker(Queue("memory:"), tasks=[add], **options).pools({"a": {"processes": 2}})
    with JobTester(worker) as tester:
        add.delay(1)
        assert tester.run_pending() == 1


def test_the_push_of_a_handler_that_closes_without_a_commit_is_undone(job_tester, run) -> None:
    """Rule B8."""

    def handler(job: Job, payload: None) -> None:
        with closing(sqlite3.connect(":memory:")) as connection:
            add.push(job_tester.queue.using(connection), 1)
            add.delay(2)

    job_tester.worker.handle("a", handler)
    job_tester.queue.push("a")
    assert run() == 2
    assert [job.payload for job in job_tester.pushed(add)] == [{"a": 2}]


def test_a_handler_can_execute_its_done_statement(job_tester) -> None:
    """Rule O1."""

    def handler(job: Job, payload: None) -> None:
        with closing(sqlite3.connect(":memory:")) as connection, connection:
            connection.execute(*job.done_statement(result=7))

    job_tester.worker.handle("a", handler)
    id = job_tester.queue.push("a", track=True)
    job_tester.run_pending()
    assert job_tester.queue.wait(id, 0) == 7


@pytest.fixture(params=["delay", "adelay", "delay in a coroutine"])
def push_immediately(request, job_tester):
    """Pushes a task in immediate mode, in each way."""
    job_tester.worker.register(add, broken, broken_async)
    job_tester.run_immediately()

    async def push(task, *args):
        return await task.adelay(*args) if request.param == "adelay" else task.delay(*args)

    return tasks.Task.delay if request.param == "delay" else lambda *args: asyncio.run(push(*args))


def test_an_immediate_push_runs_its_job(push_immediately) -> None:
    assert push_immediately(add, 1, 2).wait(0) == 3


def test_an_immediate_push_works_in_another_thread(push_immediately) -> None:
    with ThreadPoolExecutor(1) as thread:
        assert thread.submit(push_immediately, add, 1, 2).result().wait(0) == 3


@pytest.mark.parametrize("failing", [broken, broken_async])
def test_an_immediate_push_raises_the_exception_of_its_job(push_immediately, failing) -> None:
    with pytest.raises(KeyError, match="broken"):
        push_immediately(failing)


def test_an_immediate_push_runs_follow_up_jobs(job_tester, push_immediately) -> None:
    @task("parent")
    async def parent() -> None:
        await add.adelay(1, 2)

    job_tester.worker.register(parent)
    push_immediately(parent)
    assert job_tester.queue.wait(job_tester.assert_pushed(add).id, 0) == 3


def test_immediate_mode_runs_flows(job_tester) -> None:
    job_tester.worker.register(add)
    job_tester.run_immediately()
    assert job_tester.queue.wait(job_tester.queue.chain([add.message(1), add.message(2)]), 0)


def test_immediate_mode_ends_with_the_tester() -> None:
    with JobTester() as tester:
        tester.run_immediately()
    assert add.push(tester.queue, 1).info().state is State.READY
