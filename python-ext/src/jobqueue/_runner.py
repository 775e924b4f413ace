# SPDX-License-Identifier: MIT
"""Calls application code, synchronous or async, in a way that a timeout can interrupt.

A worker runs handlers, listeners and hooks through its Runner. A timeout raises an exception in
synchronous code, but only inside the C extension's core.call(), so that it never hits the worker's
own code. Async code is cancelled instead. Each call returns (True, result) or (False, exception).
"""
from __future__ import annotations

import asyncio
import contextvars
import functools
import inspect
import os
import warnings
import weakref
from collections.abc import Awaitable, Callable, Generator, Sequence
from contextlib import suppress
from typing import Any

from . import _core
from ._callbacks import await_result, check_result, generator_error, is_awaitable
from ._core import Job
from ._process import exit_fork
from ._reporting import class_name, log_exception, message_of
from .records import Event

Callback = Callable[..., Any]


def _close_quietly(loop: asyncio.AbstractEventLoop, pid: int) -> None:
    """Closes the loop when its Worker is garbage collected or the program exits."""
    if pid != os.getpid() or loop.is_closed() or loop.is_running():
        return
    with warnings.catch_warnings(), suppress(RuntimeError):  # there may be no current loop
        warnings.simplefilter("ignore")
        if asyncio.get_event_loop() is loop:
            asyncio.set_event_loop(None)
    loop.close()


def _run_in_executor(
    runner: Callable[[], Runner | None], run: Callback, executor: Any, func: Callback, *args: Any
) -> Any:
    """Wraps loop.run_in_executor() to notice a cancelled call, which keeps running in a thread."""

    def done(future: asyncio.Future[Any]) -> None:
        if future.cancelled() and (owner := runner()):
            owner._abandoned_thread = True

    future = run(executor, func, *args)
    future.add_done_callback(done)
    return future


class Runner:
    """Calls application code, and runs coroutines on a private event loop."""

    def __init__(self, core: _core.Worker) -> None:
        self._core = core
        # Whether an interrupt has cancelled the job's task. Attempt.run() reads and resets it.
        self.cancelled = False
        # Set while a coroutine calls Worker.run_next(). Its event loop is then blocked, and no
        # other can run in this thread, so nothing can be awaited.
        self.blocks_caller_loop = False
        # Whether async code has run. The worker resets it before each job, and reads it to decide
        # whether to look for open transactions in Django's thread for async code.
        self.awaited = False
        self._loop: Any = None
        self._abandoned_thread = False  # a task was cancelled while it waited for a thread

    def call(self, function: Callback, *args: Any) -> tuple[bool, Any]:
        """Returns (True, result) or (False, exception), after awaiting an async function."""
        ok, value = self._core.call(function, args)
        try:
            return self.complete(value) if ok else (False, value)
        finally:
            del value  # avoids a reference cycle through the exception's traceback

    def complete(self, result: Any) -> tuple[bool, Any]:
        """Awaits a callback's result if it is awaitable. A generator counts as a failure."""
        if is_awaitable(result):
            return self.wait(result)
        error = generator_error(result)
        return (True, result) if error is None else (False, error)

    def wait(self, value: Awaitable[Any]) -> tuple[bool, Any]:
        """Runs an awaitable as a task and returns (ok, result or exception).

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
        task = loop.create_task(await_result(value), context=context)
        self._core.set_cancel_callback(lambda: self._cancel(task))
        try:
            return self._core.call(loop.run_until_complete, (task,))
        finally:
            self._core.set_cancel_callback(None)
            # If a signal handler has raised in the loop's own code, the task would otherwise
            # continue during the next job.
            if task.cancel():
                self._core.call(loop.run_until_complete, (task,))
            # Libraries keep their clients in context variables, which must outlive the task.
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

    def event_loop(self) -> asyncio.AbstractEventLoop:
        """Returns the private loop, which is replaced if a handler has closed it."""
        if self._loop is None or self._loop.is_closed():
            loop = self._loop = asyncio.new_event_loop()  # follows the policy, such as uvloop's
            run = functools.partial(_run_in_executor, weakref.ref(self), loop.run_in_executor)
            vars(loop)["run_in_executor"] = run
            asyncio.set_event_loop(loop)
            weakref.finalize(self, _close_quietly, loop, os.getpid())
        else:
            # An interrupted run_until_complete() can leave a callback that would stop the loop
            # during the next job. stop() and run_forever() run one iteration, which consumes it.
            self._loop.stop()
            self._core.call(self._loop.run_forever, ())
        return self._loop  # type: ignore[no-any-return]

    def forget_loop(self) -> None:
        """Keeps a forked child from using the master's loop, whose descriptors it would share."""
        self._loop = None

    def close(self) -> None:
        """Cancels the remaining tasks and closes the loop."""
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

    def fire(
        self, listeners: Sequence[Callback], event: Event, stop_on_error: bool = False
    ) -> BaseException | None:
        """Calls the listeners in order. Returns the exception that ended the calls, or None.

        An exception is normally logged, and the next listener is called. The calls end at
        SystemExit, and at any exception if `stop_on_error` is set.

        Two events are preconditions for running jobs: child.started (a process has started) and
        `looping` (it is about to take jobs). An exception there also ends the calls, and the
        process waits before it tries again. A `looping` listener that returns False keeps jobs from
        starting until the next such event.
        """
        calls_to_make = self._each_listener(listeners, event, stop_on_error)
        try:
            listener = next(calls_to_make)
            while True:
                listener = calls_to_make.send(self.call(listener, event))
        except StopIteration as end:
            error: BaseException | None = end.value
            return error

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
            if os.getpid() != pid:  # a process forked by the application has returned
                exit_fork(None if ok else value)
            return ok, value
        finally:
            del value

    async def afire(
        self, listeners: Sequence[Callback], event: Event, stop_on_error: bool = False
    ) -> BaseException | None:
        """fire() for code that already runs on the event loop."""
        calls_to_make = self._each_listener(listeners, event, stop_on_error)
        try:
            listener = next(calls_to_make)
            while True:
                listener = calls_to_make.send(await self.acall(listener, event))
        except StopIteration as end:
            error: BaseException | None = end.value
            return error

    def _each_listener(
        self, listeners: Sequence[Callback], event: Event, stop_on_error: bool
    ) -> Generator[Callback, tuple[bool, Any], BaseException | None]:
        """Yields each listener to fire() or afire(), which calls it and sends back the result."""
        for listener in list(listeners):
            ok, value = yield listener
            if ok:
                if value is False and event.name == "looping":
                    self._core.veto()
            elif stop_on_error or isinstance(value, SystemExit):
                error: BaseException = value
                return error
            elif event.name in ("looping", "child.started"):
                error = value
                cause = f"{class_name(type(error))}: {message_of(error)}"
                is_first_failure = self._core.back_off(cause.encode(errors="replace"))
                if is_first_failure:
                    log_exception(f"a listener of {event.name}", error)
                return error
            else:
                log_exception(f"a listener of {event.name}", value)
        return None
