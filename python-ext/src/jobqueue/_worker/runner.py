# SPDX-License-Identifier: MIT
"""Calls application code, synchronous or async, in a way that a timeout can interrupt.

A timeout raises an exception in synchronous code, but only inside the C extension's core.call(),
so that it never hits the worker's own code. Async code is cancelled instead. Each call returns
(True, result) or (False, exception).
"""
from __future__ import annotations

import asyncio
import contextvars
import inspect
import os
import warnings
import weakref
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any

from .. import _core
from .._core import Job
from .._util.callbacks import await_result, check_result, generator_error, is_awaitable
from .._util.reporting import class_name, log_exception, message_of
from ..errors import Suspended
from ..records import Event
from .process import exit_fork

Callback = Callable[..., Any]


def current_loop() -> asyncio.AbstractEventLoop | None:
    with warnings.catch_warnings(), suppress(RuntimeError):  # there may be no current loop
        warnings.simplefilter("ignore")
        return asyncio.get_event_loop()
    return None


def _close_quietly(loop: asyncio.AbstractEventLoop, pid: int) -> None:
    """Closes the loop when its Worker is garbage collected or the program exits."""
    if pid != os.getpid() or loop.is_closed() or loop.is_running():
        return
    if current_loop() is loop:
        asyncio.set_event_loop(None)
    loop.close()


def _watch_for_abandoned_threads(loop: Any, runner_ref: weakref.ref[Runner]) -> None:
    """Wraps loop.run_in_executor() to tell the Runner when such a call is cancelled.

    If a job times out in `await asyncio.to_thread(upload)`, the task ends but upload() keeps
    running. The reference is weak so that the loop does not keep the Runner alive.
    """
    original = loop.run_in_executor

    def on_done(future: asyncio.Future[Any]) -> None:
        if future.cancelled() and (runner := runner_ref()):
            runner._abandoned_thread = True

    def run_in_executor(executor: Any, func: Callback, *args: Any) -> Any:
        future = original(executor, func, *args)
        future.add_done_callback(on_done)
        return future

    vars(loop)["run_in_executor"] = run_in_executor


async def _await_catching(awaitable: Awaitable[Any], errors: list[BaseException]) -> Any:
    """Keeps an exception out of the task, to which its traceback would refer (rule G16)."""
    try:
        return await await_result(awaitable)
    except (Exception, Suspended, BaseExceptionGroup) as error:
        errors.append(error)
        return None


class Runner:
    """Calls application code, and runs coroutines on a private event loop."""

    def __init__(self, core: _core.Worker) -> None:
        self._core = core
        # Whether an interrupt has cancelled the job's task. Attempt.run() reads and resets it.
        self.cancelled = False
        # Set while the application calls Worker.run_next() from a coroutine. A thread can run only
        # one event loop, so the private loop cannot start, and nothing can be awaited.
        self.blocks_caller_loop = False
        # Whether async code has run. The worker resets it before each job, and reads it to decide
        # whether to look for open transactions in Django's thread for async code.
        self.awaited = False
        self._loop: Any = None
        self._abandoned_thread = False  # a task was cancelled while it waited for a thread

    # ---- calling a function --------------------------------------------------------------------

    def call(self, function: Callback, *args: Any) -> tuple[bool, Any]:
        ok, value = self._core.call(function, args)
        try:
            return self.complete(value) if ok else (False, value)
        finally:
            del value  # avoids a reference cycle through the exception's traceback

    async def acall(self, function: Callback, *args: Any) -> tuple[bool, Any]:
        """call() for code that already runs on the event loop."""
        pid = os.getpid()
        ok, value = self._core.call(function, args)
        try:
            if ok and is_awaitable(value):
                value = await await_result(value)
            elif ok:
                check_result(value)
        except BaseException as error:  # must not affect the other jobs
            ok, value = False, error
        try:
            # If the function has called os.fork(), the child must not go on as a second worker.
            if os.getpid() != pid:
                exit_fork(None if ok else value)
            return ok, value
        finally:
            del value  # avoids a reference cycle, as in call()

    def complete(self, result: Any) -> tuple[bool, Any]:
        """Awaits a callback's result if it is awaitable. A generator counts as a failure."""
        if is_awaitable(result):
            return self.wait(result)
        error = generator_error(result)
        return (True, result) if error is None else (False, error)

    def wait(self, value: Awaitable[Any]) -> tuple[bool, Any]:
        """Runs an awaitable as a task.

        A timeout or forced stop cancels the task. Raising from the signal handler, as for
        synchronous code, could hit the event loop's own code and break the loop.
        """
        if self.blocks_caller_loop:
            if inspect.iscoroutine(value):
                value.close()
            return False, RuntimeError(
                "a callback returned an awaitable, which run_next() cannot await inside a running "
                "event loop; in a test, use jobqueue.testing.JobTester.arun_pending()"
            )
        loop = self.event_loop()
        self.awaited = True
        context = contextvars.copy_context()
        errors: list[BaseException] = []
        task = loop.create_task(_await_catching(value, errors), context=context)
        self._core.set_cancel_callback(lambda: self._cancel(task))
        try:
            outcome = self._core.call(loop.run_until_complete, (task,))
            return (False, errors.pop()) if errors and outcome[0] else outcome
        finally:
            outcome = False, None  # avoids a reference cycle, as in call()
            self._core.set_cancel_callback(None)
            # An exception from a signal handler can end run_until_complete() before the task has
            # finished. The task must end now, or it would continue during the next job.
            was_unfinished = task.cancel()
            if was_unfinished:
                self._core.call(loop.run_until_complete, (task,))
            # The task ran in a copy of the context. Its variables are copied back, so that later
            # jobs can use, for example, a database client that an async listener has stored there.
            for variable, current in context.items():
                variable.set(current)

    def _cancel(self, task: asyncio.Task[Any]) -> None:
        self.cancelled = True
        task.get_loop().call_soon_threadsafe(task.cancel)

    def allow_reuse(self, job: Job) -> None:
        """Declares that an interrupted job stopped cleanly, so this process need not be replaced.

        Does nothing if a task was cancelled while it waited for a thread, which may still run.
        """
        if self._loop is not None and not self._abandoned_thread:
            job._set_cooperative()

    # ---- the private event loop ----------------------------------------------------------------

    def event_loop(self) -> asyncio.AbstractEventLoop:
        """Returns the private loop, ready to run. A loop that a handler has closed is replaced."""
        if self._loop is None or self._loop.is_closed():
            loop = self._loop = asyncio.new_event_loop()  # follows the policy, such as uvloop's
            _watch_for_abandoned_threads(loop, weakref.ref(self))
            asyncio.set_event_loop(loop)
            weakref.finalize(self, _close_quietly, loop, os.getpid())
        else:
            self._discard_pending_stop(self._loop)
        return self._loop  # type: ignore[no-any-return]

    def _discard_pending_stop(self, loop: asyncio.AbstractEventLoop) -> None:
        """Runs one iteration of the loop, to use up a leftover callback that stops the loop.

        An interrupted run_until_complete() can leave such a callback, which would end the next job.
        """
        loop.stop()  # makes the following run_forever() return after one iteration
        self._core.call(loop.run_forever, ())

    def forget_loop(self) -> None:
        """Keeps a forked child from using the master's loop, whose descriptors it would share."""
        self._loop = None

    def close(self) -> None:
        loop, self._loop = self._loop, None
        if loop is None or loop.is_closed():
            return
        asyncio.set_event_loop(None)
        tasks = asyncio.all_tasks(loop)
        for task in tasks:
            task.cancel()
        with suppress(RuntimeError):  # a handler may have stopped the loop
            if tasks:
                loop.run_until_complete(asyncio.wait(tasks, timeout=1))
            loop.run_until_complete(loop.shutdown_asyncgens())
            loop.close()

    # ---- calling an event's listeners ----------------------------------------------------------

    def fire(
        self, listeners: Sequence[Callback], event: Event, stop_on_error: bool = False
    ) -> BaseException | None:
        """Calls the listeners in order. Returns the exception that ended the calls, or None.

        An exception is normally logged, and the next listener is called. The calls end at
        SystemExit, and at any exception if `stop_on_error` is set.

        Two events are preconditions for running jobs: child.started and `looping`. An exception
        there also ends the calls, and the process waits before it tries again. A `looping`
        listener that returns False keeps jobs from starting until the next such event.
        """
        for listener in list(listeners):
            error = self._handle_listener_result(self.call(listener, event), event, stop_on_error)
            if error is not None:
                return error
        return None

    async def afire(
        self, listeners: Sequence[Callback], event: Event, stop_on_error: bool = False
    ) -> BaseException | None:
        """fire() for code that already runs on the event loop."""
        for listener in list(listeners):
            error = self._handle_listener_result(
                await self.acall(listener, event), event, stop_on_error
            )
            if error is not None:
                return error
        return None

    def _handle_listener_result(
        self, result: tuple[bool, Any], event: Event, stop_on_error: bool
    ) -> BaseException | None:
        """Applies the rules of fire(). Returns the exception that ends the calls, or None."""
        ok, value = result
        if ok:
            if value is False and event.name == "looping":
                self._core.veto()
            return None

        error: BaseException = value
        if stop_on_error or isinstance(error, SystemExit):
            return error
        if event.name in ("looping", "child.started"):
            cause = f"{class_name(type(error))}: {message_of(error)}"
            is_first_failure = self._core.back_off(cause.encode(errors="replace"))
            if is_first_failure:
                log_exception(f"a listener of {event.name}", error)
            return error
        log_exception(f"a listener of {event.name}", error)
        return None
