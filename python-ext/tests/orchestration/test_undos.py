# SPDX-License-Identifier: MIT
"""Undos of steps and calls, and idempotency keys."""
from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from decimal import Decimal
from uuid import UUID

import pytest

from jobqueue import (
    ActionIncomplete,
    JobUndone,
    NotRetryable,
    Queue,
    State,
    Step,
    StepError,
    Suspended,
    UndoFailed,
    Worker,
)
from test_steps import CHARGE, Charge, price, start, task_group, tester, throw  # noqa: F401


def test_undos_get_the_arguments_key_and_result_of_their_steps_newest_first(tester):
    keys, undone = [], []

    def charge(step: Step, order: int, *, fails: bool) -> Charge:
        keys.append(step.key)
        return throw(OSError("no reply")) if fails else CHARGE

    def refund(step: Step, order: int, *, fails: bool) -> object:
        undone.append((order, step.key, step.result))
        return object()

    def saga(job):
        job.step("first", charge, 1, fails=False, undo=refund)
        job.step("second", charge, 2, fails=True, undo=refund)

    handle = start(tester, saga, tries=1)
    error = pytest.raises(JobUndone, tester.run_pending).value
    assert (error.error_class, str(error)) == ("OSError", "no reply")
    assert error.reason == "attempts_exhausted"
    assert undone == [(2, keys[1], None), (1, keys[0], CHARGE)]
    assert handle.info().last_error["class"] == "OSError"
    tester.queue.retry(handle)
    tester.run_pending(raise_errors=False)
    assert len(set(map(UUID, keys))) == 4


def test_an_unannotated_step_parameter_receives_the_step_unless_it_is_supplied(tester):
    seen = []

    def note(step, *others):
        seen.append((step.name if isinstance(step, Step) else step, *others))

    def saga(job):
        job.step("a", lambda step: note(step), undo=lambda step: note(step))
        job.step("b", lambda step, n: note(step, n), 1, undo=lambda step, n: note(step, n))
        job.step("c", lambda n: note(n), 2, undo=lambda step: note(step))
        job.step("d", lambda step: note(step), 3, undo=lambda step: note(step))
        job.step("e", lambda step=4: note(step), undo=lambda step=4: note(step))
        job.step("f", note, step=5, undo=lambda: note(None))
        job.fail("no")

    start(tester, saga)
    pytest.raises(JobUndone, tester.run_pending)
    assert seen[:6] == [("a",), ("b", 1), (2,), (3,), (4,), (5,)]
    assert seen[6:] == [(None,), (4,), (3,), ("c",), ("b", 1), ("a",)]


@pytest.mark.parametrize("method, target", [("step", abs), ("call", price)])
@pytest.mark.parametrize(
    "undo, message",
    [
        (5, "requires a function"),
        (lambda a, b: None, "must take .* missing a required argument"),
        (asyncio.sleep, "is async"),
        (lambda: (yield), "generator"),
    ],
)
def test_an_unusable_undo_is_refused_before_its_step(tester, method, target, undo, message):
    handle = start(tester, lambda job: getattr(job, method)("a", target, 1, undo=undo))
    pytest.raises(TypeError, tester.run_pending).match(message)
    assert tester.queue.steps(handle) == []


def test_a_result_that_no_longer_converts_fails_the_undo_and_retry_continues(tester):
    def changed() -> int:
        raise AssertionError

    def saga(job):
        function = changed if job.is_undoing() and is_broken else lambda: "text"
        job.step("a", function, undo=lambda step: undone.append(step.result))
        job.fail("no")

    undone, is_broken = [], True
    handle = start(tester, saga, tries=1)
    pytest.raises(UndoFailed, tester.run_pending)
    assert (handle.info().reason, undone) == ("undo_failed", [])
    is_broken = False
    tester.queue.retry(handle)
    pytest.raises(JobUndone, tester.run_pending)
    assert undone == ["text"]


def test_an_undo_has_its_own_cursor_and_tries(tester):
    def undo(step: Step[UUID]):
        cursors.append(step.cursor)
        step.checkpoint(CHARGE.id)
        assert len(cursors) == 2

    def saga(job):
        job.using(tries=2, backoff=0).step("a", lambda step: step.checkpoint(1), undo=undo)
        job.fail("no")

    cursors = []
    start(tester, saga, tries=1)
    tester.run_pending(raise_errors=False)
    assert cursors == [None, CHARGE.id]


@pytest.mark.parametrize("end", [lambda job: job.fail("no", undo=False), lambda job: 1 / 0])
def test_a_job_that_dies_without_giving_up_is_not_undone(tester, end):
    undone = []
    handle = start(
        tester, lambda job: job.step("a", int, 0, undo=undone.append) or end(job), tries=1
    )
    tester.run_pending(raise_errors=False)
    assert (handle.info().state, undone) == (State.DEAD, [])


@pytest.mark.parametrize("is_async", [False, True])
def test_steps_before_a_commit_are_not_undone(tester, is_async):
    async def saga(job):
        await job.astep("a", int, 1, undo=undone.append)
        await job.acommit() if is_async else job.commit()
        await job.astep("b", int, 2, undo=undone.append)
        await task_group(job.await_for("approved", 0))

    undone = []
    start(tester, saga)
    pytest.raises(JobUndone, tester.run_pending)
    assert undone == [2]


@pytest.mark.parametrize("is_async", [False, True])
def test_the_undo_of_a_call_gets_the_results_of_the_successful_children(tester, is_async):
    def undo(step):
        undone.append(step.result)

    async def aundo(step):
        undo(step)

    def saga(job):
        job.using(tries=2, within=60).call("one", price, 100, undo=undo)
        with suppress(StepError):
            job.call("none", price, -1, undo=undo)
        job.call_all("some", [price.message(-1), price.message(200)], undo=undo)

    async def asaga(job):
        await job.using(timeout=60).acall("one", price, 100, undo=aundo)
        await job.acall_all("some", {0: price.message(-1), 1: price.message(200)}, undo=aundo)

    undone = []
    start(tester, asaga if is_async else saga)
    tester.run_pending(raise_errors=False)
    assert undone == [{1: Decimal(2)}, Decimal(1)]


@pytest.mark.parametrize(
    "cause, reason, errors",
    [
        ("step", "attempts_exhausted", 1),
        ("fail", "failed_by_handler", 1),
        ("cancel", "cancelled", 0),
        ("undo", "undo_failed", 1),
    ],
)
def test_the_failure_is_reported_once_after_the_undos(tester, caplog, cause, reason, errors):
    def saga(job):
        with suppress(Suspended):
            job.step("a", list, undo=lambda: events.append("undo") or 1 / (cause != "undo"))
            job.wait_for("go")
            job.step("b", throw, KeyError()) if cause == "step" else job.fail("no")

    events = []
    for name in "job.processed", "job.exception", "job.failed":
        tester.worker.on(name, lambda event: events.append(event.name))
    handle = start(tester, saga, tries=1)
    tester.run_pending()
    tester.queue.cancel(handle) if cause == "cancel" else handle.signal("go")
    tester.run_pending(raise_errors=False)
    assert (events, handle.info().reason) == (["undo", "job.exception", "job.failed"], reason)
    assert [record.levelno for record in caplog.records].count(logging.ERROR) == errors
    assert cause != "step" or "in throw" in caplog.text


def test_a_cancellation_does_not_fail_a_test(tester):
    undone = []
    handle = start(
        tester, lambda job: job.step("a", int, 0, undo=undone.append) or job.wait_for("b")
    )
    tester.run_pending()
    tester.queue.cancel(handle)
    tester.run_pending()
    assert undone == [0]


def test_a_run_that_skips_all_steps_is_no_success(tester):
    def saga(job):
        if job.deliveries == 1:
            job.step("a", list, undo=list)
            job.sleep("nap", 1)

    handle = start(tester, saga)
    tester.run_pending()
    tester.advance(2)
    pytest.raises(UndoFailed, tester.run_pending)
    assert handle.info().state is State.DEAD


def test_an_error_before_the_undo_is_retried(tester):
    def saga(job):
        assert job.deliveries != 2
        job.step("a", int, 1, undo=undone.append)
        job.fail("no")

    undone = []
    handle = start(tester, saga, tries=2, backoff=0)
    tester.run_pending(raise_errors=False)
    assert (undone, handle.info().reason) == ([1], "failed_by_handler")


@pytest.mark.parametrize("end", ["fail", "retry", "renamed"])
def test_a_reserved_job_is_undone(end):
    undone = []
    with Queue("memory:") as queue:
        id = queue.push("a", tries=1)
        while (job := queue.reserve()) and job.deliveries < 9:
            try:
                name = "b" if end == "renamed" and job.is_undoing() else "a"
                job.step(name, int, 1, undo=undone.append)
                job.wait_for("approved", 0)
            except Suspended:
                job.release()
            except StepError as error:
                job.retry(error=error) if end == "retry" else job.fail(error)
        assert (undone, queue.find(id).state) == ([] if end == "renamed" else [1], State.DEAD)


@pytest.mark.parametrize("processes, concurrency", [(0, 1), (1, 1), (1, 3)])
def test_every_kind_of_worker_undoes_jobs(program, processes, concurrency):
    for n in range(3):
        program.queue.push("a", n)
    run = program.run(
        """
        @on("a")
        async def a(job, n):
            await job.astep("a", list, undo=lambda: record(n, "a"))
            await job.astep("b", lambda: 1 / n, undo=lambda: record(n, "b"))
            job.fail("no") if n == 1 else await job.await_for("approved", 0)

        worker.on("job.exception", lambda e: record(e.job.payload, e.data["exception"].error_class))
        """,
        processes=processes,
        async_concurrency=concurrency,
    )
    for n, cause in enumerate(["ZeroDivisionError", "", "jobqueue.SignalTimedOut"]):
        assert [what for job, what in run.records() if job == n] == ["b", "a", cause], run.err
    assert len(run.queue.jobs(state="dead")) == 3


@pytest.mark.parametrize("has_fallback", [False, True])
def test_caught_failure_undoes_its_own_step_before_the_job_goes_on(tester, has_fallback):
    calls = []

    def saga(job):
        job.step("reserve", int, undo=lambda: calls.append("release"))
        try:
            job.step("card", throw, OSError("no reply"), undo=lambda: calls.append("refund"))
        except StepError:
            if has_fallback:
                job.step("invoice", calls.append, "invoice")

    start(tester, saga, tries=1)
    tester.run_pending()
    assert calls == ["refund"] + ["invoice"] * has_fallback


def test_failed_undo_of_a_caught_failure_stops_the_job_until_it_is_retried(tester):
    calls, replies = [], []

    def saga(job):
        with suppress(StepError):
            job.step("card", throw, OSError("no reply"), undo=lambda: calls.append(replies.pop()))
        job.step("invoice", calls.append, "invoice")

    handle = start(tester, saga, tries=1)
    pytest.raises(UndoFailed, tester.run_pending)
    assert (handle.info().reason, calls) == ("undo_failed", [])
    pytest.raises(ActionIncomplete, tester.queue.retry, handle, fresh=True).match("not finished")
    replies.append("refund")
    tester.queue.retry(handle)
    tester.run_pending()
    assert calls == ["refund", "invoice"]


@pytest.mark.parametrize("options", [{"fresh": True}, {"step": "card"}])
def test_caught_failure_that_was_undone_runs_again_with_a_new_key(tester, options):
    charged, refunded = [], []

    def charge(step: Step) -> None:
        charged.append(step.key)
        raise OSError("no reply")

    def saga(job):
        with suppress(StepError):
            job.step("card", charge, undo=lambda step: refunded.append(step.key))
        job.step("invoice", throw, OSError("refused"))

    handle = start(tester, saga, tries=1)
    tester.run_pending(raise_errors=False)
    tester.queue.retry(handle, **options)
    tester.run_pending(raise_errors=False)
    assert charged == refunded and len(set(charged)) == 2


def test_run_that_returns_before_a_step_with_a_pending_undo_does_not_complete(tester):
    def saga(job):
        job.step("reserve", int, undo=int)
        if job.deliveries == 1:
            job.step("charge", int, undo=int)
            job.release(0)

    handle = start(tester, saga)
    pytest.raises(UndoFailed, tester.run_pending).match('without reaching step "charge"')
    assert handle.info().state == State.DEAD


@pytest.mark.parametrize("undo", [None, lambda: None])
@pytest.mark.parametrize(
    "error, options, reason",
    [
        (OSError, {"tries": 2, "backoff": 0}, "attempts_exhausted"),
        (NotRetryable, {"tries": 1}, "not_retryable"),
        (OSError, {"backoff": 7200, "retry_until": 3600}, "deadline_passed"),
    ],
)
def test_the_reason_of_death_is_that_of_a_job_without_steps(tester, undo, error, options, reason):
    """Rule S3."""
    handle = start(tester, lambda job: job.step("a", throw, error(), undo=undo), **options)
    tester.run_pending(raise_errors=False)
    assert handle.info().reason == reason


def wrap_a_failure(job, error, is_explicit=True):
    try:
        job.step("ship", throw, OSError())
    except StepError as failure:
        if is_explicit:
            raise error from failure
        throw(error)


ENDINGS = {
    "NotRetryable": (lambda job: throw(NotRetryable()), {}, "not_retryable"),
    "dont_retry": (lambda job: throw(KeyError()), {"dont_retry": [KeyError]}, "not_retryable"),
    "wrapped": (lambda job: wrap_a_failure(job, KeyError()), {}, "attempts_exhausted"),
    "wrapped as final": (lambda job: wrap_a_failure(job, NotRetryable()), {}, "not_retryable"),
    "bug in except": (lambda job: wrap_a_failure(job, KeyError(), is_explicit=False), {}, None),
    "bug with retry_on": (lambda job: 1 / 0, {"retry_on": [OSError]}, None),
    "invalid result": (lambda job: job.step("b", lambda: object()), {}, None),
}


@pytest.mark.parametrize("how", ENDINGS)
def test_only_a_deliberate_exception_starts_the_undos(tester, how):
    """Rule S17."""
    end, options, reason = ENDINGS[how]
    undone = []

    def saga(job):
        job.step("a", int, 0, undo=undone.append)
        end(job)

    handle = start(tester, saga, backoff=0, **options)
    tester.run_pending(raise_errors=False)
    assert handle.info().state == State.DEAD
    assert (handle.info().reason if undone else None) == reason


@pytest.mark.parametrize("together", [asyncio.gather, task_group])
def test_a_concurrent_task_gives_up_with_not_retryable(tester, together):
    async def saga(job):
        async def decline():
            await job.astep("a", str, "a", undo=undone.append)
            raise NotRetryable("declined")

        await together(decline(), job.astep("b", str, "b", undo=undone.append))

    undone = []
    start(tester, saga)
    pytest.raises(JobUndone, tester.run_pending).match("declined")
    assert undone == ["b", "a"]


def test_a_resumed_job_gives_up_before_its_first_step(tester):
    def saga(job):
        if job.fence > 1 and not job.is_undoing():
            raise NotRetryable("the order is closed")
        job.step("a", int, 0, undo=undone.append)
        job.release()

    undone = []
    start(tester, saga)
    pytest.raises(JobUndone, tester.run_pending)
    assert undone == [0]


def test_the_log_tells_what_the_steps_did():
    def order(job, payload):
        job.step("charge", int, undo=lambda: None)
        job.call("check", "check")
        job.wait_for("approved")
        job.step("ship", throw, OSError("no courier"), undo=lambda: None)

    lines = []
    with Queue("memory:") as queue:
        worker = Worker(queue, processes=0, tries=2, backoff=0, output=lines.append)
        worker.handle("order", order).handle("check", lambda job, payload: None)
        worker.on("job.suspended", lambda e: e.job.fence == 2 and queue.signal("42", "approved"))
        queue.push("order", id="42")
        worker.run(stop_when_empty=True)
    lines = "\n".join(lines).splitlines()
    assert [line.partition("] ")[2] for line in lines if "order 42" in line] == [
        'Suspended: order 42 waiting for the child jobs of step "check"',
        'Suspended: order 42 waiting for signal "approved"',
        'Failed: order 42 step "ship" failed on try 1, retrying in 0 s: OSError: no courier',
        'Failed: order 42 step "ship" failed for good on try 2: OSError: no courier',
        "Undoing: order 42: OSError: no courier",
        'Undoing: order 42 step "ship" was undone',
        'Failed: order 42 step "charge" was undone; the job is dead (attempts_exhausted): '
        "OSError: no courier",
    ]
    assert lines[-1] == "Ran 2 jobs and 6 continuations of suspended jobs"
