# SPDX-License-Identifier: MIT
"""Extends the native Queue with listeners, waiting, bulk pushes and asyncio methods."""
from __future__ import annotations

import asyncio
import functools
import os
import threading
import time
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime, timedelta
from typing import Any, Concatenate, ParamSpec, TypeVar, Union

from . import _core
from ._callbacks import check_listener, synchronous
from ._reporting import log_exception
from .errors import WaitTimeout
from .records import Event

P = ParamSpec("P")
R = TypeVar("R")

Seconds = Union[int, float, timedelta]
Deadline = Union[int, float, timedelta, datetime, str]  # relative, or a datetime or RFC 3339
Backoff = Union[int, float, str, list[Any], tuple[Any, ...]]
Message = Union[tuple[str], tuple[str, Any], tuple[str, Any, dict[str, Any]]]
PushResult = Union[str, Exception]  # an id, or the exception that push() would raise
Listener = Callable[[Event], Any]
Value = Union[None, bool, int, float, str, bytes]
# "SQL", or [SQL (on Redis: a script), parameters]
Statement = Union[str, tuple[str], tuple[str, Sequence[Value]], list[Any]]

_MAX_IDLE_HANDLES = 4  # spare connections (native Queue objects) kept for the next wait()
_WAIT_THREADS = 32  # threads for await_(); additional calls are queued
_MEMORY_POLL_SECONDS = 0.01  # the memory store has no notifications
_wait_executor: ThreadPoolExecutor | None = None


def _get_wait_executor() -> ThreadPoolExecutor:
    global _wait_executor
    if _wait_executor is None:
        _wait_executor = ThreadPoolExecutor(_WAIT_THREADS, "jobqueue-wait")
    return _wait_executor


def _reset_wait_executor() -> None:
    global _wait_executor
    _wait_executor = None


os.register_at_fork(after_in_child=_reset_wait_executor)  # threads do not survive a fork


def _deadline(timeout: Seconds) -> float:
    seconds = timeout.total_seconds() if isinstance(timeout, timedelta) else timeout
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"timeout: expected a number of seconds, got {type(timeout).__name__}")
    if not seconds >= 0:
        raise ValueError("timeout must be a number of seconds, 0 or more")
    return time.monotonic() + seconds


def _async_variant(
    method: Callable[Concatenate[Any, P], R]
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, R]]:
    """Creates a coroutine method with the same signature that calls `method` in a thread."""
    name = method.__name__

    @functools.wraps(method)
    async def variant(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return await asyncio.to_thread(getattr(self, name), *args, **kwargs)

    variant.__name__, variant.__qualname__ = f"a{name}", f"Queue.a{name}"
    variant.__doc__ = f"{name}() for asyncio. The call, and any callback, runs in a thread."
    return variant


class Queue(_core.Queue):
    """A client for a job store: Queue("sqlite:queue.db", read_timeout=5).

    The first argument is a DSN or a connection name. It defaults to $JOBQUEUE_DSN, then to
    sqlite:jobqueue.db. Keyword arguments are the connection options in
    doc/reference/configuration.md. An invalid DSN or option raises ValueError or TypeError.

    A Queue connects on first use. Threads may share it, and their calls run one at a time. After a
    fork, the new process opens its own connection. Methods that access the store raise StoreError
    if it is unavailable. Each has an asyncio variant with the prefix "a", such as apush().
    """

    _listeners: list[Listener]
    _idle_handles: list[_core.Queue] | None = None

    def close(self) -> None:
        """Closes the connection; the next call opens it again."""
        super().close()
        idle, self._idle_handles = self._idle_handles or [], None
        for handle in idle:
            handle.close()

    def __enter__(self) -> Queue:
        return self

    def __exit__(self, *exc_info: object) -> None:
        self.close()

    async def __aenter__(self) -> Queue:
        return self

    async def __aexit__(self, *exc_info: object) -> None:
        await self.aclose()

    # ---- listeners ---------------------------------------------------------------------------

    def on(self, event: str, listener: Listener) -> Queue:
        """Adds listener(Event) for "job.pushed", the only event of a Queue. Returns self.

        The listener runs in the pushing thread after each job that this object has stored. It
        cannot be async, and its exceptions are logged.
        """
        check_listener(event, listener, "Queue")
        if not hasattr(self, "_listeners"):
            self._listeners = []
            self._on_pushed(self._fire_pushed)
        self._listeners.append(synchronous(listener, "a listener of job.pushed"))
        return self

    def _fire_pushed(self, id: str, name: str, queue: str) -> None:
        event = Event(
            "job.pushed", queue=queue, connection=self.connection, data={"id": id, "name": name}
        )
        for listener in list(self._listeners):
            try:
                listener(event)
            except Exception as error:
                log_exception("a listener of job.pushed", error)

    # ---- waiting -----------------------------------------------------------------------------

    def wait(self, id: str, timeout: Seconds) -> Any:
        """Waits for a job that was pushed with track=True and returns its result.

        The timeout is in seconds or a timedelta, and 0 checks once. Other threads can use this
        Queue during the wait.

        Raises JobDead if the job failed permanently or was cancelled, WaitTimeout if it did not
        finish in time, NotFound if it does not exist or was not retained, and PayloadError if its
        result could not be stored.
        """
        deadline = _deadline(timeout)
        return self._wait_until(id, deadline, deadline - time.monotonic(), None)

    def _wait_until(
        self, id: str, deadline: float, timeout: float, stop: threading.Event | None
    ) -> Any:
        """Waits in short intervals to notice `stop` and signals that the native call missed."""
        with self._separate_handle() as handle:
            while True:
                remaining = max(0.0, deadline - time.monotonic())
                interval = _MEMORY_POLL_SECONDS if handle is self else min(remaining, 1.0)
                try:
                    return handle._wait(id, 0 if handle is self else interval)
                except WaitTimeout as error:
                    if remaining <= interval or (stop is not None and stop.is_set()):
                        # Report the total wait rather than the last interval.
                        error.args = (
                            f'job "{id}" did not finish within {max(0.0, timeout):.3g} s',
                        )
                        raise
                if handle is self:
                    time.sleep(interval)

    @contextmanager
    def _separate_handle(self) -> Iterator[_core.Queue]:
        """Provides a separate connection, so that a long call does not block other threads."""
        if self.driver == "memory":  # a memory store cannot be opened twice
            yield self
            return
        idle = self._idle_handles or []
        handle = idle.pop() if idle else self._clone()
        try:
            yield handle
        finally:
            if self._idle_handles is None:
                self._idle_handles = []
            if len(self._idle_handles) < _MAX_IDLE_HANDLES:
                self._idle_handles.append(handle)

    async def await_(self, id: str, timeout: Seconds) -> Any:
        """wait() for asyncio. Uses a dedicated thread pool instead of the loop's executor."""
        stop = threading.Event()
        deadline = _deadline(timeout)
        timeout = deadline - time.monotonic()  # the call may have to wait for a free thread
        try:
            return await asyncio.get_running_loop().run_in_executor(
                _get_wait_executor(), self._wait_until, id, deadline, timeout, stop
            )
        finally:
            stop.set()

    # ---- bulk pushes -------------------------------------------------------------------------

    def push_many(
        self,
        jobs: Iterable[Message],
        on_chunk: Callable[[list[PushResult]], Any] | None = None,
    ) -> list[PushResult]:
        """Pushes any number of jobs in chunks. Each job is accepted or rejected individually.

        A job is (name, payload) or (name, payload, {option: value}); an item that is not a tuple
        raises TypeError. Returns the id or exception of each job, in input order. If on_chunk is
        given, it receives the results of each chunk and the method returns [], so that memory use
        stays constant.
        """
        results: list[PushResult] = []
        chunk: list[Message] = []
        deliver = results.extend if on_chunk is None else synchronous(on_chunk, "on_chunk")

        def send() -> None:
            sent, chunk[:] = list(chunk), []
            deliver(self._push_chunk(sent))

        try:
            for job in jobs:
                if not isinstance(job, tuple) or not job:
                    raise TypeError(
                        "push_many(): expected a tuple (name, payload, {option: value}), "
                        f"got {type(job).__name__}"
                    )
                chunk.append(job)
                if len(chunk) >= _core.PUSH_CHUNK:
                    send()
        finally:  # if the iterable raises, still push the jobs that it has yielded
            if chunk:
                send()
        return results

    # ---- asyncio -----------------------------------------------------------------------------

    apush = _async_variant(_core.Queue.push)
    apush_statement = _async_variant(_core.Queue.push_statement)
    apush_many = _async_variant(push_many)
    areserve = _async_variant(_core.Queue.reserve)
    astats = _async_variant(_core.Queue.stats)
    aall_stats = _async_variant(_core.Queue.all_stats)
    aset_capacity = _async_variant(_core.Queue.set_capacity)
    aqueues = _async_variant(_core.Queue.queues)
    afind = _async_variant(_core.Queue.find)
    ajobs = _async_variant(_core.Queue.jobs)
    adead = _async_variant(_core.Queue.dead)
    aretry = _async_variant(_core.Queue.retry)
    aforget = _async_variant(_core.Queue.forget)
    aflush = _async_variant(_core.Queue.flush)
    aprune = _async_variant(_core.Queue.prune)
    apause = _async_variant(_core.Queue.pause)
    aresume = _async_variant(_core.Queue.resume)
    arestart_workers = _async_variant(_core.Queue.restart_workers)
    acancel = _async_variant(_core.Queue.cancel)
    aclear = _async_variant(_core.Queue.clear)
    aworkers = _async_variant(_core.Queue.workers)
    adoctor = _async_variant(_core.Queue.doctor)
    amigrate = _async_variant(_core.Queue.migrate)
    aping = _async_variant(_core.Queue.ping)
    aclose = _async_variant(close)
