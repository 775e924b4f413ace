# SPDX-License-Identifier: MIT
"""Runs one attempt of a job:

    find handler -> job.processing -> middleware, handler -> outcome event -> cleanups -> settle

Application code runs in protected calls (src/_core/worker/interrupt.c), and a timeout is raised only inside
those calls. Attempt._conclude turns the result of a call into the job's outcome.
"""
from __future__ import annotations

import asyncio
import contextvars
import inspect
import os
import selectors
import signal
import warnings
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Generator, Sequence
from typing import TYPE_CHECKING, Any

from . import _core, _process
from ._core import Job
from ._callbacks import await_result, check_result, generator_error
from .errors import JobStop, JobTimeout, NotRetryable, PayloadError, RecordedError, RetryAfter
from ._reporting import chain, class_name, exit_status, flush_output, log, report
from .records import Event, JobInfo
from .tasks import Task, split_options

if TYPE_CHECKING:
    from .worker import Worker

Call = Callable[..., Any]
_MISSING: Any = object()
_EVENT_OF_END = {_core.OUTCOME_RELEASED: "job.released", _core.OUTCOME_DONE: "job.processed"}


def _is_awaitable(value: Any) -> bool:
    return value is not None and inspect.isawaitable(value)


async def _ready(value: Any) -> Any:
    return value


def _is_running_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def _close_quietly(loop: asyncio.AbstractEventLoop, process: int) -> None:
    """Closes the loop when its Worker is garbage collected or the program exits."""
    if process != os.getpid() or loop.is_closed() or loop.is_running():
        return
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        try:
            if asyncio.get_event_loop() is loop:
                asyncio.set_event_loop(None)
        except RuntimeError:  # no current event loop
            pass
    try:
        loop.close()
    except (OSError, RuntimeError):  # a handler has closed its descriptors
        pass


def firing(
    listeners: Sequence[Call], event: Event, strict: bool, vetoes: Sequence[Call] | None
) -> Generator[Call, tuple[bool, Any], BaseException | None]:
    """Yields each listener, so that synchronous and async callers can share this logic.

    The caller runs the listener and sends back (True, result) or (False, exception). SystemExit, or
    any exception if `strict`, ends the iteration and is returned. Other exceptions are logged. The
    `vetoes` are called when a listener returns False.
    """
    for listener in list(listeners):
        done, error = yield listener
        if done:
            for veto in (vetoes or ()) if error is False else ():
                veto()
            continue
        if strict or isinstance(error, SystemExit):
            return error if isinstance(error, BaseException) else None
        report(f"a listener of {event.name}", error)
    return None


class _EventLoop(asyncio.SelectorEventLoop):
    """Notices when a task is cancelled while it waits for a thread, which then keeps running."""

    abandoned_thread = False

    def run_in_executor(self, executor: Any, func: Call, *args: Any) -> asyncio.Future[Any]:
        future = super().run_in_executor(executor, func, *args)
        future.add_done_callback(self._executor_call_done)
        return future

    def _executor_call_done(self, future: asyncio.Future[Any]) -> None:
        self.abandoned_thread |= future.cancelled()


class Runner:
    """Calls application code, and runs coroutines on a private event loop."""

    def __init__(self, core: _core.Worker) -> None:
        self._core = core
        self.cancelled = False  # the current job was interrupted by cancelling its task
        self._loop: _EventLoop | None = None
        self._selector: selectors.EpollSelector | None = None

    def call(self, function: Call, *args: Any) -> tuple[bool, Any]:
        """Returns (True, result) or (False, exception), after awaiting an async function."""
        pair = self._core.call(function, args)
        try:
            return self.complete(pair[1]) if pair[0] else pair
        finally:
            del pair  # avoids a reference cycle through the exception's traceback

    def complete(self, result: Any, context: contextvars.Context | None = None) -> tuple[bool, Any]:
        """Awaits a callback's result if it is awaitable. A generator counts as a failure."""
        if _is_awaitable(result):
            return self.wait(result, context)
        error = generator_error(result)
        return (True, result) if error is None else (False, error)

    def wait(
        self, value: Awaitable[Any], context: contextvars.Context | None = None
    ) -> tuple[bool, Any]:
        """Runs an awaitable. An interrupt cancels the task, because raising would break the
        loop."""
        loop = self._own_loop()
        task = loop.create_task(await_result(value), context=context)
        self._core.cancel_by(lambda: self._cancel(task))
        try:
            return self._core.call(loop.run_until_complete, (task,))
        finally:
            self._core.cancel_by(None)

    def _cancel(self, task: asyncio.Task[Any]) -> None:
        self.cancelled = True
        task.get_loop().call_soon_threadsafe(task.cancel)

    def allow_reuse(self, job: Job) -> None:
        """Cancelling a task leaves the process usable, unless a thread goes on with its work."""
        if self._loop is not None and not self._loop.abandoned_thread:
            job._set_cooperative()

    def _own_loop(self) -> asyncio.AbstractEventLoop:
        if self._loop is None or self._loop.is_closed() or not self._is_whole():
            self._selector = selectors.EpollSelector()
            self._loop = _EventLoop(self._selector)
            asyncio.set_event_loop(self._loop)
            weakref.finalize(self, _close_quietly, self._loop, os.getpid())
        return self._loop

    def _is_whole(self) -> bool:
        """Checks that no handler has closed or replaced the loop's epoll descriptor."""
        if self._selector is None:
            return False
        try:
            return "[eventpoll]" in os.readlink(f"/proc/self/fd/{self._selector.fileno()}")
        except OSError:
            return False

    def close(self) -> None:
        """Cancels the remaining tasks and closes the loop."""
        loop, self._loop = self._loop, None
        if loop is None or loop.is_closed():
            return
        asyncio.set_event_loop(None)
        left = asyncio.all_tasks(loop)
        for task in left:
            task.cancel()
        try:
            if left:
                loop.run_until_complete(asyncio.wait(left, timeout=1))
            loop.run_until_complete(loop.shutdown_asyncgens())
            loop.close()
        except (OSError, RuntimeError):  # a handler has closed its descriptors
            pass

    def fire(
        self,
        listeners: Sequence[Call],
        event: Event,
        strict: bool = False,
        vetoes: Sequence[Call] | None = None,
    ) -> BaseException | None:
        """Calls the listeners in order. See firing() for the return value."""
        steps = firing(listeners, event, strict, vetoes)
        try:
            listener = next(steps)
            while True:
                listener = steps.send(self.call(listener, event))
        except StopIteration as end:
            answer: BaseException | None = end.value
            return answer


class Attempt:
    """The state of one attempt to run a job."""

    def __init__(self, worker: Worker, job: Job, index: int, problem: BaseException | None) -> None:
        self.worker = worker
        self.core = worker._core
        self.runner = worker._runner
        self.job = job
        self.index = index
        self.problem = problem
        self.handler: Call | None = None
        self.failure_hook: Call | None = None
        self.ending = _core.OUTCOME_DONE
        self.delay_ms = -1
        self.error: BaseException | None = None
        self.decided = False
        self.exited: int | None = None  # the status passed to sys.exit()
        self.over = False
        self.continuations: tuple[Coroutine[Any, Any, Any], ...] = ()  # returned by call_next()

    def run(self) -> None:
        """Runs the handler, listeners and cleanups, then settles the job."""
        worker = self.worker
        if _core.interrupt_handler() is not _core.interrupt:  # a handler replaced it
            signal.signal(signal.SIGURG, _core.interrupt)
        if self._check() and self._find():
            self._run_handler()
            self._seal()
            if worker._listeners:
                self._fire_end()
            self._run_cleanups()
        failed = self.error is not None or self.runner.cancelled
        if self.runner.cancelled:
            self.runner.cancelled = False
            self.runner.allow_reuse(self.job)
        self.over = True
        self.error = self.handler = None  # run finalizers before the job is settled
        if failed and worker._is_child and _process.in_transaction():
            self.core.abandon_transaction()
        self._go_back(worker._folder)
        flush_output()
        self._settle()

    # ---- outcome -----------------------------------------------------------------------------

    def _end(self, ending: int, delay_ms: int = -1) -> None:
        self.ending = ending
        self.delay_ms = delay_ms

    def _seal(self) -> None:
        """Fixes the outcome. A handler that swallowed an interruption has not completed its job."""
        if self._interrupt()[0] and not self.decided:
            self.ending = self.job._resolve_ending(self.ending)
        self.job._seal(self.ending)

    def _take_decision(self) -> bool:
        """Applies release(), fail() or delete(), which override a later return or exception."""
        decision = self.job._decision
        if decision is None:
            return False
        self._end(*decision)
        self.decided = True
        return True

    def _conclude(self, done: bool, value: Any) -> bool:
        """Sets the outcome if a call failed. Returns whether the attempt continues."""
        if done:
            return True
        if isinstance(value, SystemExit):
            self._conclude_exit(value)
        else:
            self._conclude_raise(value)
        return False

    def _conclude_raise(self, error: BaseException) -> None:
        kind, instead = self._interrupt()
        if instead is not None and isinstance(error, asyncio.CancelledError):
            error = instead.with_traceback(error.__traceback__)
        self.error = error
        if self._take_decision():
            report("the handler, after it had decided the job's end,", error)
            return
        self.job._set_error(error)
        self._end_by(error, kind)

    def _interrupt(self) -> tuple[int, BaseException | None]:
        """Returns the kind of interrupt that the job received and the matching exception."""
        kind = self.core.interrupted()
        return kind, self.core.interrupt_error() if kind else None

    def _retire(self, text: str) -> None:
        """Makes this child exit instead of running another job."""
        self.core.retire(text)

    def _not_retried(self) -> list[str]:
        return self.core.dont_retry()

    def _end_by(self, error: BaseException, kind: int) -> None:
        if isinstance(error, PayloadError) and error.misfit:
            self._end(_core.OUTCOME_UNDECODABLE)
        elif kind == _core.INTERRUPT_TIMEOUT and self._is_ours(error, JobTimeout):
            self._end(_core.OUTCOME_TIMED_OUT)
        elif kind == _core.INTERRUPT_STOP and self._is_ours(error, JobStop):
            self._end(_core.OUTCOME_STOPPED)
        elif self._is_not_retryable(error):
            self._end(_core.OUTCOME_NOT_RETRYABLE)
        elif isinstance(error, RetryAfter):
            self._end(_core.OUTCOME_FAILED, int(error.seconds * 1000 + 0.5))
        else:
            self._end(_core.OUTCOME_FAILED)

    @staticmethod
    def _is_ours(error: BaseException, kind: type[BaseException]) -> bool:
        """Returns whether our interrupt caused the error. A library may have wrapped a timeout."""
        if kind is JobStop:
            return isinstance(error, JobStop)
        return any(isinstance(one, (kind, asyncio.CancelledError)) for one in chain(error))

    def _is_not_retryable(self, error: BaseException) -> bool:
        """Returns whether the error is a NotRetryable or matches the dont_retry option."""
        if isinstance(error, NotRetryable):
            return True
        names = set(self._not_retried())
        if not names:
            return False
        return any(
            names & {kind.__name__, kind.__qualname__, class_name(kind)}
            for kind in type(error).__mro__
        )

    def _keep(self, result: Any) -> None:
        """Records the result. If that fails, the error is logged and the job is still done."""
        if result is None:
            return
        error = self.job._take_result(result)
        if error is not None:
            log.error("the result of %s %s cannot be kept: %s", self.job.name, self.job.id, error)

    def _conclude_exit(self, error: SystemExit) -> None:
        self.exited = exit_status(error)
        text = f"the handler called sys.exit({self.exited})"
        self._retire(text)
        if not self._take_decision():
            said = f": {error.code}" if isinstance(error.code, str) and error.code else ""
            self.job._set_error(text + said)
            self._end(_core.OUTCOME_EXITED)

    # ---- steps -------------------------------------------------------------------------------

    def _check(self) -> bool:
        """Ends the attempt and returns False if the payload could not be decoded."""
        if self.problem is None:
            return True
        self.job._set_error(self.problem)
        memory = isinstance(self.problem, MemoryError)
        self._end(_core.OUTCOME_FAILED if memory else _core.OUTCOME_UNDECODABLE)
        return False

    def _find(self) -> bool:
        worker = self.worker
        if self.index >= 0:
            self.handler = worker._handlers[self.index].call
            self.failure_hook = worker._handlers[self.index].failed
            return True
        if worker._resolver is not None:
            done, found = self.runner.call(worker._resolver, self.job.name)
            if not self._conclude(done, found):
                return False
            if found is not None:
                done, may_run = self.runner.call(self._use_resolved, found)
                return self._conclude(done, may_run) and bool(may_run)
        known = any(handler.name == self.job.name for handler in worker._handlers)
        self._end(_core.OUTCOME_UNSUPPORTED_VERSION if known else _core.OUTCOME_UNKNOWN_NAME)
        return False

    def _use_resolved(self, handler: Any) -> bool:
        """Reports the options of the resolver's handler. Returns whether it may run now."""
        self.handler = self.worker._callable(handler)
        concurrent = False
        options: dict[str, Any] = {}
        if isinstance(handler, Task):
            if handler.version != self.job.version and not isinstance(self, Hook):
                self._end(_core.OUTCOME_UNSUPPORTED_VERSION)
                return False
            self.failure_hook, concurrent, options = split_options(
                handler.name, handler.function, handler.options
            )
        if self.core.set_resolved_options(options):
            return True
        if concurrent:
            log.warning(
                'task "%s" comes from a resolver, so each child runs one such job at a time; '
                "register the task to use async_concurrency",
                self.job.name,
            )
        self._end(_core.OUTCOME_UNSTARTED)
        return False

    def _event(self, name: str, data: dict[str, Any] | None = None) -> Event:
        return Event(name, self.job, self.job.queue, self.worker.queue.connection, data or {})

    def _run_handler(self) -> None:
        listeners = self.worker._listeners.get("job.processing", ())
        error = (
            self.runner.fire(listeners, self._event("job.processing"), True) if listeners else None
        )
        if error is not None:
            self._conclude(False, error)
            return
        if listeners and self.core.interrupted():  # a listener swallowed the interruption
            return
        context = contextvars.copy_context()
        done, value = self.core.call(context.run, self._entry())
        try:
            if value is not None and done:
                done, value = self.runner.complete(value, context)
            if done and self.continuations:
                done, value = self._check_awaited(value)
            if self._conclude(done, value) and not self._take_decision():
                self._keep(value)
        finally:
            del value  # see Runner.call

    def _entry(self) -> tuple[Any, ...]:
        """Returns the handler or the middleware chain, followed by its arguments."""
        if self.worker._middleware:
            return (self._chain, 0, self.job.payload)
        return (self.handler, self.job, self.job.payload)

    def _check_awaited(self, result: Any) -> tuple[bool, Any]:
        """Fails the job if an async middleware returned while its handler had not finished."""
        if all(inspect.getcoroutinestate(c) == inspect.CORO_CLOSED for c in self.continuations):
            return True, result
        return False, TypeError(
            f'a middleware did not await call_next(), so the handler of "{self.job.name}" '
            "did not finish"
        )

    def _chain(self, position: int, payload: Any) -> Any:
        """Calls the middleware at `position`, or the handler after the last middleware."""
        if position == len(self.worker._middleware):
            assert self.handler is not None
            return self.handler(self.job, payload)

        def call_next(job: Job | None = None, other: Any = _MISSING) -> Any:
            if self.over:
                raise RuntimeError("the job has ended: its middleware cannot go on")
            return self._await_here(
                self._chain(position + 1, payload if other is _MISSING else other)
            )

        return self.worker._middleware[position](self.job, payload, call_next)

    def _await_here(self, result: Any) -> Any:
        """Returns the final result to a plain middleware and an awaitable to an async one."""
        if not _is_awaitable(result):
            check_result(result)
            return _ready(result) if _is_running_loop() else result
        if _is_running_loop():
            self.continuations += (await_result(result),)
            return self.continuations[-1]
        done, value = self.runner.wait(result, contextvars.copy_context())
        try:
            if not done:
                raise value
            return value
        finally:
            del value

    def _fire_end(self) -> None:
        listeners, event = self._end_event()
        if event is not None:
            self._heard(self.runner.fire(listeners, event))

    def _end_event(self) -> tuple[Sequence[Call], Event | None]:
        """Returns the listeners and the event for the attempt's outcome."""
        name = _EVENT_OF_END.get(self.ending)
        data: dict[str, Any] = {}
        if self.error is not None and not self.decided:
            name = "job.exception"
            data = {"exception": self.error, "outcome": _core.outcome_word(self.ending)}
        listeners = self.worker._listeners.get(name or "", ())
        if not name or not listeners:
            return (), None
        if self.ending == _core.OUTCOME_RELEASED:
            data["delay"] = max(self.delay_ms, 0) / 1000
        return listeners, self._event(name, data)

    def _heard(self, error: BaseException | None) -> None:
        if isinstance(error, SystemExit):
            self.exited = exit_status(error)
            self._retire("a listener called sys.exit()")

    # ---- cleanups, freeing -------------------------------------------------------------------

    def _run_cleanups(self) -> None:
        """Runs deferred cleanups in reverse order. A cleanup may defer another one."""
        while (cleanup := self.job._next_defer()) is not None:
            done, error = self.runner.call(cleanup)
            if not done:
                self._conclude_cleanup(error)

    def _conclude_cleanup(self, error: BaseException) -> None:
        """Fails the job after a cleanup error, unless it already has a more severe outcome."""
        if isinstance(error, SystemExit):
            self.exited = exit_status(error)
            self.job._set_error(f"a deferred cleanup called sys.exit({self.exited})")
        else:
            self.job._set_error(error)
            report("a deferred cleanup", error)
        self._retire("a deferred cleanup failed")
        if self.ending in (_core.OUTCOME_DONE, _core.OUTCOME_RELEASED, _core.OUTCOME_FAILED):
            self._end(_core.OUTCOME_CLEANUP_FAILED)

    def _go_back(self, folder: str | None) -> None:
        """Restores the working directory, so that chdir() does not affect the next job."""
        if folder is None:
            return
        try:
            if os.getcwd() != folder:
                os.chdir(folder)
        except OSError:
            try:
                os.chdir(folder)
            except OSError as error:
                report("going back to the folder before the job", error)

    def _settle(self) -> None:
        try:
            self.core.settle(self.ending, self.delay_ms)
        except Exception as error:
            report(f"settling job {self.job.id}", error)
        _process.reopen_standard_streams()


class Hook(Attempt):
    """Reports a dead job to the log, the job.failed listeners and the handler's `failed` hook.

    The hook runs as a separate internal job, which is tried up to three times.
    """

    def __init__(self, worker: Worker, job: Job, index: int, info: JobInfo | None) -> None:
        super().__init__(worker, job, index, None)
        self.info = info

    def _check(self) -> bool:
        return self.info is not None

    def _run_handler(self) -> None:
        assert self.info is not None
        error = self._recorded(self.info)
        # Report on the first try, and again after a crash, which may have prevented the report.
        if self.job.failures == 0 and not self._tell(self.info, error):
            return
        if self.failure_hook is not None and not self.core.interrupted():
            self._conclude(*self.runner.call(self.failure_hook, self.info, error))

    def _tell(self, info: JobInfo, error: RecordedError | None) -> bool:
        message = str(error or "") or info.reason or ""
        log.error("Queue job %s %s failed permanently: %.2000s", info.name, info.id, message)
        listeners = self.worker._listeners.get("job.failed", ())
        data = {"id": info.id, "reason": info.reason, "info": info, "exception": error}
        event = Event("job.failed", None, info.queue, self.worker.queue.connection, data)
        failed = self.runner.fire(listeners, event)
        return failed is None or self._conclude(False, failed)

    @staticmethod
    def _recorded(info: JobInfo) -> RecordedError | None:
        """Rebuilds the error from the stored record; the original exception no longer exists."""
        last = info.last_error
        if last is None:
            return None
        error = RecordedError(last["message"] or "")
        error.class_name, error.location = last["class"], last["location"]
        error.recorded_trace = last["trace"]
        return error

    def _fire_end(self) -> None:
        """Failure hooks have no outcome event."""
