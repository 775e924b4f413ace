# SPDX-License-Identifier: MIT
"""Worker: handler registration, and the job loop that runs inline or in each child."""
from __future__ import annotations

import asyncio
import gc
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple, NoReturn

from . import _core, _process
from ._attempt import Attempt, Hook, Runner
from ._callbacks import is_async, refuse_generator, synchronous
from ._reporting import exit_status, flush_output, report
from .queue import Listener, Queue
from .records import Event
from .tasks import Task, split_options
from ._concurrent import Together

Handler = Callable[..., Any]


class _Handler(NamedTuple):
    name: str
    call: Handler
    failed: Handler | None
    together: bool = False  # several of its jobs may run at once in a child


class Worker:
    """Runs jobs: Worker(queue, tasks=[send_invoice], processes=4).run(["high", "default"]).

    Options are those of doc/reference/configuration.md; run() may override them.
    """

    def __init__(
        self, queue: Queue, *, tasks: Iterable[Task[..., Any]] = (), **options: Any
    ) -> None:
        self._output, options = _take_output(options)
        self._core = _core.Worker(queue, options)
        self.queue = queue
        self._runner = Runner(self._core)
        self._handlers: list[_Handler] = []
        self._middleware: list[Handler] = []
        self._listeners: dict[str, list[Listener]] = {}
        self._resolver: Callable[[str], Any] | None = None
        self._folder: str | None = None
        self._stopped = False  # by stop() in this process, not by a signal
        self._reloads = _core.console_reloads()
        self._is_child = False
        self._started = False  # child.started was fired in this process, inline
        if isinstance(tasks, str) or not hasattr(tasks, "__iter__"):
            _core.refuse_type("tasks", tasks, "an iterable of tasks is expected")
        self.register(*tasks)

    # ---- registration ------------------------------------------------------------------------

    def handle(self, name: str, handler: Handler, version: int = 1, **options: Any) -> Worker:
        """Registers handler(job, payload), which may be async, for a job name and version.

        The option `failed` sets a hook, failed(info, error), that runs when such a job becomes
        dead. It receives the JobInfo and the last error as a RecordedError, or None.
        """
        call = self._callable(handler)
        refuse_generator(handler, f'the handler of "{name}"')
        function = handler
        if isinstance(handler, Task):
            function, options = handler.function, {**handler.options, **options}
        failed, together, options = split_options(name, function, options)
        self._core.handle(name, version, options)
        self._handlers.append(_Handler(name, call, failed, together))
        return self

    def register(self, *tasks: Task[..., Any]) -> Worker:
        """Registers functions decorated with @task."""
        for one in tasks:
            if not isinstance(one, Task):
                raise TypeError("a task is what @task makes of a function; use handle() for others")
            self.handle(one.name, one, one.version)
        return self

    def _callable(self, handler: Any) -> Handler:
        if isinstance(handler, Task):
            return handler.run
        if not callable(handler):
            raise TypeError("a handler must be callable as handler(job, payload)")
        found: Handler = handler
        return found

    def resolver(self, resolver: Callable[[str], Any]) -> Worker:
        """Sets resolver(name), which returns a callable, a task or None for an unregistered name.

        It is called for every such job, and once more for the first job of a name. A task keeps
        its options except async_concurrency; the options of a name must not change during a run.
        """
        if not callable(resolver):
            raise TypeError("a resolver must be callable as resolver(name)")
        refuse_generator(resolver, "the resolver")
        self._resolver = resolver
        self._core.set_resolver(True)
        return self

    def middleware(self, *middleware: Handler) -> Worker:
        """Wraps every handler: fn(job, payload, call_next), outermost first; may be async."""
        for one in middleware:
            if not callable(one):
                raise TypeError("a middleware must be callable as fn(job, payload, call_next)")
            refuse_generator(one, "a middleware")
            if self._middleware and is_async(self._middleware[-1]) and not is_async(one):
                raise TypeError(
                    "a plain middleware cannot stand inside of an async one: it could "
                    "not wait for its handler"
                )
            self._middleware.append(one)
        return self

    def on(self, event: str, listener: Listener) -> Worker:
        """Adds listener(Event) for an event. The events are listed in doc/reference/behaviour.md."""
        if event == "job.pushed":
            raise ValueError('"job.pushed" is an event of a Queue, not of a Worker')
        if event not in _core.events():
            near = _core.event_nearest(event)
            known = [name for name in _core.events() if name != "job.pushed"]
            hint = (
                f', did you mean "{near}"?'
                if near in known
                else f"; a Worker has {', '.join(known)}"
            )
            raise ValueError(f'unknown event "{event}"{hint}')
        if not callable(listener):
            raise TypeError("on(): the listener must be callable")
        refuse_generator(listener, f"a listener of {event}")
        self._core.listen(event)
        self._listeners.setdefault(event, []).append(listener)
        return self

    # ---- control and status ------------------------------------------------------------------

    def stop(self) -> None:
        """Stops the worker after the running jobs. Any of its processes may call this."""
        self._stopped = True
        self._core.stop()

    def ready(self) -> bool:
        """Returns whether the worker is currently accepting jobs."""
        return self._core.ready()

    def id(self) -> str:
        """Returns the worker's id, in the form host:pid:random."""
        return self._core.id()

    def statistics(self) -> dict[str, int]:
        """Returns the worker's counters, summed over its processes."""
        return self._core.statistics()

    # ---- running -----------------------------------------------------------------------------

    def run(self, queues: str | Iterable[str] = (), **options: Any) -> int:
        """Processes jobs until the worker is stopped or reaches a limit. Returns the exit code.

        stop_when_empty=True stops the worker when it is idle and no job is ready. It does not wait
        for delayed jobs or for retries in backoff. To include retries, set stop_when_empty_for to
        more than the longest backoff.
        """
        output, options = _take_output(options)
        return self._run(queues, options, output if output is not None else self._output)

    def run_next(self, queues: str | Iterable[str] = ()) -> bool:
        """Runs at most one job in this process, without output. Returns whether there was one.

        After a termination signal, the job finishes and then KeyboardInterrupt is raised.

        If the job times out or is stopped, its outcome is stored and QueueError (error_code
        "restart_required") is raised, now and on every later call. StoreError is raised when the
        store stays unavailable.
        """
        self._claim()
        self._stopped = False
        previous = signal.signal(signal.SIGURG, _core.interrupt)
        try:
            self._core.start(queues, None, True)
            _, jobs, status = self._run_inline(silent=True)
        finally:
            signal.signal(signal.SIGURG, previous or signal.SIG_DFL)
            _core.unclaim()
        if status is not None:
            sys.exit(status or _core.EXIT_INTERRUPTED)
        if self._core.ended()[0] == "asked to shut down" and not self._stopped:
            raise KeyboardInterrupt
        return jobs > 0

    def _claim(self) -> None:
        if threading.current_thread() is not threading.main_thread():
            raise RuntimeError("a worker runs in the main thread only")
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            pass
        else:
            raise RuntimeError("a worker does not run inside of an event loop: it has its own")
        if not _core.claim():
            raise RuntimeError("a worker is running in this process already")

    def _run(self, queues: Any, over: Any, output: Any) -> int:
        self._check_together()
        self._claim()
        previous = signal.signal(signal.SIGURG, _core.interrupt)
        status: int | None = None
        try:
            self._apply_output(output)
            if not self._core.is_spawned():
                self._fire_or_leave("worker.starting")
            flush_output()
            role, code = self._core.start(queues, over, False)
            if role == _core.ROLE_CHILD:
                self._live_as_child()
            if role == _core.ROLE_INLINE:
                code, _, status = self._run_inline(silent=False)
        finally:  # a child never comes here
            signal.signal(signal.SIGURG, previous or signal.SIG_DFL)
            _core.unclaim()
            self._core.output(None)
        reason, jobs = self._core.ended()
        self._fire_or_leave("worker.stopping", {"reason": reason, "code": code, "jobs": jobs})
        if status is not None:
            sys.exit(status or _core.EXIT_INTERRUPTED)
        return code

    def _runs_together(self) -> bool:
        return any(handler.together for handler in self._handlers)

    def _check_together(self) -> None:
        if self._runs_together() and not all(is_async(one) for one in self._middleware):
            raise TypeError(
                "a plain middleware cannot stand before handlers with async_concurrency: while it "
                "waited for one, no other could go on"
            )

    def _apply_output(self, output: Any) -> None:
        if output is None:
            return
        if callable(output):
            self._core.output(_line_function(synchronous(output, "the output callable")))
            return
        output.flush()
        self._core.output(output.fileno())

    def _fire(self, name: str, data: dict[str, Any] | None = None) -> BaseException | None:
        listeners = self._listeners.get(name)
        if not listeners:
            return None
        return self._runner.fire(
            listeners, Event(name, connection=self.queue.connection, data=data or {})
        )

    def _fire_child_stopping(self) -> None:
        # After an interruption a listener could commit the transaction that the job left open.
        if not self._core.needs_restart():
            self._fire("child.stopping")

    def _fire_or_leave(self, name: str, data: dict[str, Any] | None = None) -> None:
        error = self._fire(name, data)
        if error is not None:
            raise error

    # ---- the loop ----------------------------------------------------------------------------

    def _loop(self, child: bool) -> tuple[int, int | None]:
        """Returns the number of jobs run and, if an inline job called sys.exit(), its status."""
        jobs = 0
        while True:
            step = self._core.next()
            if step[0] == _core.STEP_STOP:
                return jobs, None
            if step[0] == _core.STEP_EVENT:
                self._deliver(*step[1:])
                continue
            kind = Attempt if step[0] == _core.STEP_JOB else Hook
            jobs += kind is Attempt
            attempt = kind(self, step[1], step[2], step[3])
            del step  # do not keep the payload alive after the job
            attempt.run()
            if self._reloads:
                _tell_loaded()
            if attempt.exited is not None and not child:
                return jobs, attempt.exited
            del attempt

    def _run_one(self, attempt: Attempt) -> None:
        attempt.run()
        self._note_loaded()

    def _note_loaded(self) -> None:
        if self._reloads:
            _tell_loaded()

    def _deliver(self, name: str, job: Any, queue: str | None, data: dict[str, Any]) -> None:
        """Passes an event from the library to its listeners."""
        event = Event(name, job, queue, self.queue.connection, data)
        vetoes = [self._core.veto] if name == "looping" else None
        error = self._runner.fire(self._listeners.get(name, ()), event, vetoes=vetoes)
        if isinstance(error, SystemExit):
            self._core.retire("a listener called sys.exit()")

    def _note_folder(self) -> None:
        try:
            self._folder = os.getcwd()
        except OSError:
            self._folder = None

    def _run_inline(self, silent: bool) -> tuple[int, int, int | None]:
        """Returns (exit code, number of jobs run, status passed to sys.exit() or None)."""
        error: BaseException | None = None
        jobs, status = 0, None
        self._note_folder()
        try:
            if not silent or not self._started:
                self._started = True
                error = self._fire("child.started")
            if isinstance(error, SystemExit):
                status = exit_status(error)
            else:
                jobs, status = self._loop(child=False)
            if not silent:
                self._fire_child_stopping()
        finally:
            if not silent:
                self._runner.close()
            code = self._core.finish()
        return code, jobs, status

    def _live_as_child(self) -> NoReturn:
        """Runs a child until it exits. It must never return into the stack of the master."""
        self._is_child = True
        try:
            if not self._core.is_spawned():
                gc.freeze()  # the collector would copy the memory pages shared with the master
                _process.disown_inherited(self._core.finish)
            os.register_at_fork(after_in_child=_as_any_process)
            _line_buffered()
            self._note_folder()
            error = self._fire("child.started")
            if isinstance(error, SystemExit):
                self._core.retire("a listener of child.started called sys.exit()")
            if self._runs_together():
                Together(self).run()
            else:
                self._loop(child=True)
            if self._core.begin_exit():
                _process.roll_back_sqlite()
            self._fire_child_stopping()
            self._runner.close()
        except BaseException as error:
            report("the worker itself", error)
        flush_output()
        try:
            _process.exit_child(self._core.finish, interrupted=self._core.begin_exit())
        finally:
            os._exit(1)


def _tell_loaded() -> None:
    from .console import tell_loaded

    tell_loaded()


# A child ignores these signals because they are meant for the master.
_UNHEEDED = ("SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP", "SIGUSR1", "SIGUSR2", "SIGCONT")


def _as_any_process() -> None:
    """Restores signal handling in a handler's own fork, so multiprocessing can terminate it."""
    signal.signal(signal.SIGURG, signal.SIG_DFL)
    for number in (getattr(signal, name) for name in _UNHEEDED):
        handler = signal.getsignal(number)
        if handler is not None:
            signal.signal(number, handler)


def _line_buffered() -> None:
    """Enables line buffering, so that complete lines are not lost if the process is killed."""
    for stream in (sys.stdout, sys.stderr):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(line_buffering=True)


def _take_output(options: dict[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Returns the `output` option if it is a stream or callable (else None), and the rest."""
    output = options.get("output")
    if output is None or isinstance(output, (str, bytes)):
        return None, options
    if not callable(output):
        try:
            output.fileno()
        except (AttributeError, OSError, ValueError):
            raise TypeError(
                "output: auto, jobs, summary, json, quiet, a path with a slash, an open "
                "stream with a file descriptor, or a callable is expected"
            ) from None
    return output, {key: value for key, value in options.items() if key != "output"}


def _line_function(output: Callable[[str], Any]) -> Callable[[str], None]:
    def line(text: str) -> None:
        try:
            output(text)
        except BaseException as error:  # an output error must not stop the worker
            report("the output callable", error)
        flush_output()  # otherwise each child forked later would print the buffered text again

    return line
