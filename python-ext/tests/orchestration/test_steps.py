# SPDX-License-Identifier: MIT
"""Durable steps, sleeps, signals and calls of child jobs."""
from __future__ import annotations

import asyncio
import functools
import logging
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from uuid import UUID

import pytest

from jobqueue import (
    ChildFailed,
    InvalidStepValue,
    Job,
    NotFound,
    Queue,
    RetryAfter,
    SignalTimedOut,
    State,
    Step,
    StepFailed,
    StoreError,
    Suspended,
    UncommittedTransaction,
    Worker,
    task,
)
from jobqueue.testing import JobTester
from stores import STORES, fresh_store


@dataclass
class Charge:
    id: UUID
    amount: Decimal


CHARGE = Charge(UUID(int=7), Decimal("1.10"))


class Declined(Exception):
    def __init__(self, code: int, bank: str) -> None:
        self.code, self.bank = code, bank

    def __str__(self) -> str:
        return f"{self.bank} answered {self.code}"


@task("price", tries=1)
def price(cents: int) -> Decimal:
    return Decimal(cents) / 100 if cents >= 0 else {}["negative"]


@pytest.fixture
def tester() -> Iterator[JobTester]:
    with JobTester() as tester:
        tester.worker.register(price)
        yield tester


def start(tester, function, **options):
    """Registers function(job) as a task and pushes it."""
    is_async = asyncio.iscoroutinefunction(function)

    async def run_async(job: Job):
        return await function(job)

    def run(job: Job):
        return function(job)

    declared = task("parent", track=True, **options)(run_async if is_async else run)
    tester.worker.register(declared)
    return declared.delay()


def throw(error):
    raise error


def test_every_run_gets_the_declared_type_and_the_function_runs_once(tester):
    calls, seen = [], []

    def charge(amount: str) -> Charge:
        calls.append(amount)
        return Charge(UUID(int=7), Decimal(amount))

    def ship(job):
        seen.append((job.step("charge", charge, amount="1.10"), job.step("pair", lambda: (1, 2))))
        job.sleep("cool-off", timedelta(hours=1))
        return job.attempt

    handle = start(tester, ship, tries=1)
    assert [tester.run_pending(), tester.run_pending()] == [1, 0]
    assert handle.info().state is State.DELAYED
    charged, _, sleep = tester.queue.steps(handle)
    assert (charged.name, charged.kind, charged.state) == ("charge", "function", "done")
    assert charged.value == {"id": str(CHARGE.id), "amount": "1.10"}
    assert (sleep.state, sleep.due_at - sleep.started_at) == ("suspended", timedelta(hours=1))
    tester.advance(3601)
    tester.run_pending()
    assert (handle.wait(0), calls) == (1, ["1.10"])
    assert repr(seen) == repr([(CHARGE, (1, 2))] * 2)


@pytest.mark.parametrize("value", [CHARGE, State.DONE, [{"a": State.DONE}], {State.DONE: 1}])
def test_a_value_that_would_lose_its_undeclared_type_is_refused(tester, value):  # rule S2
    handle = start(tester, lambda job: job.step("charge", lambda: value))
    tester.run_pending(raise_errors=False)
    assert handle.info().state is State.DEAD
    assert "declare the return type" in str(handle.info().last_error)


def test_standard_types_need_no_declaration(tester):
    value = (Decimal("1.10"), [(UUID(int=7),)], timedelta(1), {"$py:tuple": []})
    handle = start(tester, lambda job: repr(job.step("charge", lambda: value)))
    tester.run_pending()
    assert handle.wait(0) == repr(value)


def test_a_cursor_continues_a_loop_with_its_declared_type(tester):
    rows = []

    def load(step: Step[UUID], count: int) -> int:
        for n in range(step.cursor.int + 1 if step.cursor else 0, count):
            rows.append(n)
            if rows == [0, 1, 2]:
                raise OSError("disconnected")
            step.checkpoint(UUID(int=n))
        return count

    handle = start(tester, lambda job: job.step("load", load, 4), backoff=0)
    tester.run_pending(raise_errors=False)
    assert (handle.wait(0), rows) == (4, [0, 1, 2, 2, 3])


def test_signals_arrive_before_or_during_the_wait_and_a_timeout_is_stored(tester):
    def approve(job):
        answers = [job.wait_for("answer", type=Charge) == CHARGE, job.wait_for("answer", 60)]
        try:
            job.wait_for("late", timeout=60)
        except SignalTimedOut:
            answers.append("timed out")
        return [*answers, job.wait_for("late")]

    handle = start(tester, approve)
    handle.signal("answer", CHARGE)
    tester.run_pending()
    tester.signal(handle, "answer")
    tester.run_pending()
    tester.advance(61)
    tester.run_pending()
    asyncio.run(handle.asignal("late", 5))
    tester.run_pending()
    assert handle.wait(0) == [True, None, "timed out", 5]
    for id in handle, "unknown":
        with pytest.raises(NotFound, match=id):
            tester.queue.signal(id, "answer")


def test_a_wait_takes_the_first_of_several_signals_and_a_key_is_used_once(tester):
    async def review(job):
        return [job.wait_for_any(["yes", "no"]), await job.await_for_any(["yes", "no"])]

    handle = start(tester, review)
    for name, key in ("no", "a"), ("no", "a"), ("yes", "b"):
        handle.signal(name, key, key=key)
        tester.run_pending()
    assert handle.wait(0) == [["no", "a"], ["yes", "b"]]


@pytest.mark.parametrize("reaction", ["return", "raise", "wrap", "fail", "step"])
def test_a_caught_suspension_still_suspends_and_is_no_error(tester, reaction, caplog):
    events = []

    def swallow(job):
        try:
            job.sleep("nap", 60)
        except Suspended as suspended:
            if reaction == "wrap":
                raise RuntimeError("wrapped") from suspended
            if reaction == "raise":
                raise
        if reaction == "fail":
            job.fail("no")
        if reaction == "step":
            job.step("next", events.append, "ran")

    for name in "job.processed", "job.exception", "job.released", "job.suspended":
        tester.worker.on(name, lambda event: events.append(event.name))
    handle = start(tester, swallow, tries=1)
    tester.run_pending()
    info = handle.info()
    assert (info.state, info.attempt, info.history) == (State.DELAYED, 1, [])
    assert events == ["job.suspended"]
    assert caplog.records == []  # Sentry reports what is logged


def test_an_exception_that_a_suspension_overrides_is_a_warning(tester, caplog):
    def swallow(job):
        with suppress(Suspended):
            job.sleep("nap", 60)
        raise KeyError("unrelated")

    start(tester, swallow)
    tester.run_pending()
    assert [(r.levelno, r.exc_info[0]) for r in caplog.records] == [(logging.WARNING, KeyError)]


@pytest.mark.parametrize(
    "error, code",
    [
        (KeyError("card"), None),
        (FileNotFoundError(2, "missing"), 2),
        (Declined("expired_card", "bank"), "expired_card"),
        (Declined(1 << 70, "bank"), None),
    ],
)
def test_every_run_sees_the_same_failure(tester, error, code):
    caught = []

    def compensate(job):
        try:
            job.step("charge", lambda: throw(AssertionError("ran again") if caught else error))
        except StepFailed as e:
            caught.append((e.step, e.error_class.split(".")[-1], str(e), e.code, e.__context__))
        job.sleep("nap", 1)

    start(tester, compensate, tries=1)
    tester.run_pending()
    tester.advance(2)
    tester.run_pending()
    assert caught == [("charge", type(error).__name__, str(error), code, None)] * 2  # rule S3


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    "error, options, tries",
    [
        (OSError("reset"), {}, 3),
        (OSError("reset"), {"tries": 5}, 5),
        (RetryAfter(0), {"backoff": 3600}, 3),
        (KeyError("card"), {}, 1),
    ],
)
def test_a_step_is_retried_and_the_dead_job_shows_its_error(
    tester, is_async, error, options, tries, caplog
):
    retried = []

    def pay(job):
        job.using(**options).step("charge", throw, error)

    async def apay(job):
        await task_group(job.using(**options).astep("charge", throw, error))

    tester.worker.on("job.suspended", lambda event: retried.append(event.data["exception"]))
    handle = start(tester, apay if is_async else pay, tries=3, backoff=0, dont_retry=[KeyError])
    tester.run_pending(raise_errors=False)
    assert [record.name for record in caplog.records].count("jobqueue.attempts") == tries
    assert retried == [error] * (tries - 1)
    stored = handle.info().last_error
    assert stored["class"].endswith(type(error).__name__) and stored["message"] == str(error)
    assert 'step "charge"' in stored["location"] and "in throw" in stored["trace"]


def test_errors_class_stores_no_message_of_a_step(queue):
    worker = Worker(queue, processes=0, output="quiet", errors="class")
    worker.handle("pay", lambda job, _: job.step("charge", throw, ValueError("card 4111")))
    id = queue.push("pay")
    worker.run_next()
    [step] = queue.steps(id)
    assert step.error_class.endswith("ValueError") and not step.error_message


def test_a_failure_that_cannot_be_stored_raises_the_error_of_the_store(tmp_path):
    def decline():
        other.execute("BEGIN IMMEDIATE")
        raise ValueError

    with Queue(f"sqlite:{tmp_path}/queue.db?read_timeout=0.1") as queue:
        queue.push("pay")
        job, other = queue.reserve("default", lease=1), sqlite3.connect(tmp_path / "queue.db")
        with pytest.raises(StoreError):
            job.using(tries=1).step("charge", decline)
        other.close()
        assert [(step.state, step.error_class) for step in queue.steps(job.id)] == [
            ("running", None)
        ]


def test_retry_keeps_steps_unless_it_is_fresh(tester):
    calls = []
    handle = start(tester, lambda job: job.step("a", calls.append, 1) or 1 / 0, tries=1)
    for fresh, count in (False, 1), (True, 1), (False, 2):
        tester.run_pending(raise_errors=False)
        assert len(calls) == count
        tester.queue.retry(handle, fresh=fresh)


def unsupported() -> threading.Thread:
    raise AssertionError("the function must not run")


def mistyped() -> int:
    return "one"


@pytest.mark.parametrize(
    "handler, error, message",
    [
        (lambda job: job.step("a", lambda: job.sleep("b", 1)), RuntimeError, 'inside step "a"'),
        (lambda job: job.using(within=1).step("a", list), TypeError, '"within" does not apply'),
        (lambda job: job.using(tries=-1), ValueError, "tries"),
        (lambda job: job.step("a", 5), TypeError, "requires a function, got int"),
        (lambda job: job.step("", list), ValueError, "name"),
        (lambda job: job.step("a", unsupported), TypeError, 'step "a", result: the type Thread'),
        (lambda job: job.step("a", asyncio.sleep, 0), TypeError, "await astep"),
        (lambda job: job.sleep("a", float("nan")), ValueError, "seconds"),
        (lambda job: job.call("a", print), TypeError, "expected a jobqueue task or a job name"),
        (lambda job: job.call_all("a", "price"), TypeError, "expected a list or dict"),
    ],
)
def test_misuse_is_a_clear_error_and_keeps_earlier_steps(tester, handler, error, message):
    handle = start(tester, lambda job: job.step("first", lambda: None) or handler(job))
    with pytest.raises(error, match=message):
        tester.run_pending()
    assert [step.name for step in tester.queue.steps(handle) if step.state == "done"] == ["first"]


@pytest.mark.parametrize("function", [lambda: object(), lambda: "x" * 2**21, mistyped])
def test_step_whose_result_cannot_be_stored_neither_fails_nor_repeats(tester, function):
    def saga(job):
        try:
            job.step("mail", counted)
        except Exception:
            job.step("undo", calls.append, "undo")

    calls = []
    counted = functools.wraps(function)(lambda: calls.append(1) or function())
    handle = start(tester, saga)
    for _ in range(2):
        with pytest.raises(InvalidStepValue, match='the step "mail" ran'):
            tester.run_pending()
        assert tester.queue.find(handle).reason == "not_retryable"
        tester.queue.retry(handle)
    assert calls == [1] and [step.state for step in tester.queue.steps(handle)] == ["done"]


@pytest.mark.parametrize("duration", [float, lambda seconds: timedelta(seconds=seconds)])
def test_later_run_may_compute_a_negative_duration(tester, duration):
    def until_deadline(job):
        answer = job.wait_for("answer", duration(30 - now))
        job.sleep("until the deadline", duration(60 - now))
        return answer

    now = 0
    handle = start(tester, until_deadline)
    handle.signal("answer", "yes")
    tester.run_pending()
    tester.advance(now := 61)
    tester.run_pending()
    assert handle.wait(0) == "yes"


def test_keyed_children_may_change_their_order(tester):
    def compare(job):
        order = [100, 300, 200] if job.deliveries == 1 else [300, 200, 100]
        prices = job.call_all("prices", {cents: price.message(cents) for cents in order})
        return [[cents, str(value)] for cents, value in prices.items()]

    handle = start(tester, compare)
    tester.run_pending()
    assert handle.wait(0) == [[300, "3"], [200, "2"], [100, "1"]]


@pytest.mark.parametrize("where", ["step", "sleep", "function", "checkpoint"])
def test_progress_is_not_stored_inside_a_transaction(tester, where):
    def write(job):
        def insert(step: Step):
            db.execute("INSERT INTO t VALUES (1)")
            if where == "checkpoint":
                step.checkpoint(1)

        job.step("committed", lambda: db.executescript("CREATE TABLE t (n)") and None)
        if where in ("function", "checkpoint"):
            job.step("a", insert)
        db.execute("BEGIN")
        job.step("a", lambda: 1 / 0) if where == "step" else job.sleep("a", 1)

    with closing(sqlite3.connect(":memory:")) as db:
        tester.worker.add_connection(db)
        handle = start(tester, write)
        with pytest.raises(UncommittedTransaction, match='step "a": a transaction .* sqlite3'):
            tester.run_pending()
        assert not db.in_transaction
    assert [step.name for step in tester.queue.steps(handle)] == ["committed"]


def test_the_transaction_of_a_failed_step_is_rolled_back(tester):
    def write(job):
        with suppress(StepFailed):
            job.step("a", lambda: db.execute("BEGIN") and 1 / 0)
        return job.step("undo", lambda: db.in_transaction)

    with closing(sqlite3.connect(":memory:")) as db:
        tester.worker.add_connection(db)
        handle = start(tester, write, tries=1)
        tester.run_pending()
    assert handle.wait(0) is False


def test_a_reserved_job_can_run_steps():
    with Queue("memory:") as queue:
        id = queue.push("a")
        job = queue.reserve()
        assert job.step("a", lambda: 1) == 1
        pytest.raises(Suspended, job.wait_for, "go")
        assert job.is_suspended()
        job.release()
        assert queue.reserve() is None
        queue.signal(id, "go", 2)
        job = queue.reserve()
        assert (job.step("a", lambda: 0), job.wait_for("go")) == (1, 2)
        job.done()
        pytest.raises(RuntimeError, job.step, "b", list)


# ---- children --------------------------------------------------------------------------------


def test_children_return_their_declared_types(tester):
    results = []

    def order(job):
        one = job.call("one", price.using(queue="other"), cents=110)
        named = job.call("named", "price", {"cents": 5}, priority=3)
        many = job.call_all("many", (price.message(n) for n in (1, 2)))
        keyed = job.call_all("keyed", {"a": price.message(3), "b": ("price", {"cents": 4})})
        results.extend([one, named, many, keyed, job.call_all("none", [])])

    start(tester, order)
    tester.run_pending()
    many, keyed = [Decimal("0.01"), Decimal("0.02")], {"a": Decimal("0.03"), "b": "0.04"}
    assert results == [Decimal("1.1"), "0.05", many, keyed, []]


def test_a_failed_child_is_reported_with_the_results_of_the_others(tester):
    failures = []

    async def order(job):
        try:
            await job.acall_all("prices", {"good": price.message(100), "bad": price.message(-1)})
        except ChildFailed as failure:
            failures.append(failure)
        return await job.acall("again", price, 200) == 2

    handle = start(tester, order)
    tester.run_pending(raise_errors=False)
    assert handle.wait(0) is True
    assert len(failures) == 2
    for failure in failures:
        assert (failure.reason, failure.results) == ("attempts_exhausted", {"good": Decimal(1)})
        assert failure.errors == {"bad": "KeyError: 'negative'"}
        assert tester.queue.find(failure.id).state is State.DEAD


def test_a_call_times_out(tester):
    handle = start(tester, lambda job: job.using(within=60).call("a", "waits"))
    tester.worker.handle("waits", lambda job, payload: job.wait_for("never"))
    tester.run_pending()
    tester.advance(61)
    assert pytest.raises(ChildFailed, tester.run_pending).value.reason == "call_timed_out"
    assert handle.info().reason == "not_retryable"


def test_children_cannot_change_their_keys(tester):
    start(tester, lambda job: job.call_all("a", {job.deliveries: price.message(1)}))
    pytest.raises(ValueError, tester.run_pending).match("keys")


# ---- asyncio ---------------------------------------------------------------------------------


async def gather(*awaitables):
    await asyncio.gather(*awaitables)


async def task_group(*awaitables):
    async with asyncio.TaskGroup() as group:
        for awaitable in awaitables:
            group.create_task(awaitable)


@pytest.mark.parametrize("together", [gather, task_group])
def test_a_failure_is_raised_after_its_sibling_steps_have_replayed(tester, together):
    async def saga(job):
        async def pay():
            for name in "abcde":
                done.append(await job.astep(name, str.upper, name))

        done = []
        try:
            await together(job.using(tries=1).astep("ship", throw, KeyError()), pay())
        except* StepFailed:
            undone.extend(done)

    undone = []
    start(tester, saga)
    tester.run_pending()
    assert undone == list("ABCDE")


def test_the_timeout_of_an_async_step_spares_its_siblings(tester):
    async def saga(job):
        await asyncio.gather(
            job.using(timeout=0.05).astep("ship", asyncio.sleep, 3600),
            job.astep("charge", asyncio.sleep, 0.2),
        )

    handle = start(tester, saga, tries=1)
    tester.run_pending(raise_errors=False)
    steps = [(step.state, step.error_class) for step in tester.queue.steps(handle)]
    assert steps == [("failed", "timed_out"), ("done", None)]


@pytest.mark.parametrize("together", [gather, task_group])
@pytest.mark.parametrize("on_test_loop", [False, True])
def test_running_steps_store_their_results_before_a_suspension(
    tester, together, on_test_loop, caplog
):
    calls = []

    async def fetch(step: Step[int], name: str) -> Charge:
        calls.append(name)
        await asyncio.sleep(0.02)
        await step.acheckpoint(1) if name == "b" else None
        return CHARGE

    async def crawl(job):
        await together(job.astep("a", fetch, "a"), job.asleep("nap", 60))
        return await job.astep("b", fetch, "b") == CHARGE

    def run():
        return asyncio.run(tester.arun_pending()) if on_test_loop else tester.run_pending()

    handle = start(tester, crawl, tries=1)
    assert run() == 1  # the stored result does not end the sleep
    assert [step.state for step in tester.queue.steps(handle)] == ["done", "suspended"]
    tester.advance(61)
    run()
    assert (handle.wait(0), calls, caplog.records) == (True, ["a", "b"], [])


@pytest.mark.parametrize("together", [gather, task_group])
@pytest.mark.parametrize("count, state", [(1, State.DELAYED), (2, State.DEAD)])
def test_concurrent_waits_are_an_error_but_one_in_finally_is_not(tester, together, count, state):
    async def review(job):
        try:
            await together(*(job.await_for(f"answer {n}") for n in range(count)))
        finally:
            await job.asleep("cleanup", 1)

    handle = start(tester, review)
    tester.run_pending(raise_errors=False)
    assert handle.info().state is state


def test_the_steps_of_another_task_do_not_make_a_failure_permanent(tester):
    ended = asyncio.Event()

    async def flaky(job):
        await asyncio.sleep(0.01)
        ended.set()
        return 1 / (job.deliveries - 1)

    async def both(job):
        failing = asyncio.create_task(job.astep("flaky", flaky, job))

        async def other():
            await job.astep("first", ended.wait)
            await job.astep("second", lambda: None)

        results = await asyncio.gather(failing, other(), return_exceptions=True)
        return throw(results[0]) if isinstance(results[0], Exception) else results[0]

    handle = start(tester, both, backoff=0)
    tester.run_pending(raise_errors=False)
    assert handle.wait(0) == 1


@pytest.mark.parametrize("concurrency", [1, 2])
def test_a_failed_step_does_not_abandon_the_others_in_gather(program, concurrency):
    id = program.queue.push("a")
    run = program.run(
        """
        @on("a")
        async def a(job, payload):
            slow = job.astep("slow", asyncio.sleep, 0.1, "stored")
            await asyncio.gather(slow, job.astep("broken", lambda: 1 / 0))
        """,
        async_concurrency=concurrency,
    )
    assert run.dead("a").last_error["class"] == "ZeroDivisionError"
    assert {s.name: s.value for s in run.queue.steps(id)} == {"slow": "stored", "broken": None}


def test_a_step_that_waits_for_the_store_does_not_block_the_event_loop(program):
    """The handler holds the store's write lock, which only the event loop can release."""
    id = program.queue.push("a", track=True)
    run = program.run(
        """
        @on("a")
        async def a(job, payload):
            code = "import sqlite3; db = sqlite3.connect('queue.db'); db.execute('BEGIN IMMEDIATE')"
            code += "; print(flush=True); input()"
            holder = await asyncio.create_subprocess_exec(
                sys.executable, "-c", code, stdin=subprocess.PIPE, stdout=subprocess.PIPE
            )
            await holder.stdout.readline()
            step = asyncio.create_task(job.astep("a", lambda: 1))
            await asyncio.sleep(0.1)
            record(step.done())
            await holder.communicate(b"\\n")
            return await step
        """,
        async_concurrency=2,
    )
    assert (run.records(), run.queue.wait(id, 0)) == ([False], 1)


@pytest.fixture
def dsn(request, directory):
    yield from fresh_store(getattr(request, "param", "sqlite"), directory)


@pytest.mark.parametrize("dsn", ["postgres"], indirect=True)
def test_a_step_that_waits_for_the_store_does_not_block_other_jobs(program):
    """The row of one job stays locked until another job has stored a step and is settled."""
    pytest.importorskip("psycopg")
    ids = [program.queue.push(name, program.dsn, track=True) for name in ("blocked", "free")]
    run = program.run(
        """
        import psycopg
        is_blocked, free_task = asyncio.Event(), []

        @on("blocked")
        async def blocked(job, dsn):
            address, schema = dsn.split("schema=")
            waiters = "SELECT FROM pg_locks WHERE pg_backend_pid() = ANY(pg_blocking_pids(pid))"
            while not free_task:
                await asyncio.sleep(0.01)
            with psycopg.connect(address[:-1]) as db:
                db.execute(f"SELECT FROM {schema}.jobqueue_job WHERE id = %s FOR UPDATE", [job.id])
                step = asyncio.create_task(job.astep("a", lambda: 1))
                while not db.execute(waiters).rowcount:
                    await asyncio.sleep(0.01)
                is_blocked.set()
                await free_task[0]
                record(step.done())
            return await step

        @on("free")
        async def free(job, dsn):
            free_task.append(asyncio.current_task())
            await is_blocked.wait()
            return await job.astep("a", lambda: 2)
        """,
        tries=2,
        async_concurrency=2,  # the start of a final attempt is stored, which would also wait for the row
    )
    assert run.records() == [False], run.err
    assert [run.queue.wait(id, 0) for id in ids] == [1, 2]


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_concurrent_jobs_keep_their_own_steps_and_children(program):
    ids = [program.queue.push("parent", n, track=True) for n in range(20)]
    run = program.run(
        """
        worker.handle("double", lambda job, n: 2 * n)

        @on("parent")
        async def parent(job, n):
            async def work(part):
                await asyncio.sleep(0.001)
                record(n, part)
                return n
            a, b = await asyncio.gather(job.astep("a", work, "a"), job.astep("b", work, "b"))
            await job.asleep("nap", 0.05)
            return a + b + await job.acall("child", "double", n)

        @functools.partial(worker.on, "job.processed")
        def stop(event, done=[]):
            done += [event.job.name]
            if done.count("parent") == 20:
                worker.stop()
        """,
        stop_when_empty=False,
        async_concurrency=10,
    )
    assert [run.queue.wait(id, 0) for id in ids] == [4 * n for n in range(20)], run.err
    assert sorted(run.records()) == [[n, part] for n in range(20) for part in "ab"]


def test_a_stopping_worker_suspends_at_a_checkpoint_and_a_crash_keeps_it(program):
    id = program.queue.push("load", track=True)
    source = """
        @on("load", max_crashes=3, tries=3, backoff=0)
        def load(job, payload):
            def rows(step: Step[int]):
                for n in range((step.cursor or 0) + 1, 5):
                    record(n)
                    if n == 1:
                        worker.stop()
                        while not job.is_stopping():
                            time.sleep(0.01)
                    step.checkpoint(n)
                    if n == 3:
                        os.kill(os.getpid(), signal.SIGKILL)
            job.step("first", lambda: record("first"))
            job.step("rows", rows)
            worker.stop()
            return job.attempt
        """
    assert program.run(source, stop_when_empty=False).records() == ["first", 1]
    run = program.run(source, stop_when_empty=False)
    assert (run.records(), run.queue.wait(id, 0)) == (["first", 1, 2, 3, 4], 1)
