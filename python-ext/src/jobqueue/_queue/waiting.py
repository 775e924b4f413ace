# SPDX-License-Identifier: MIT
"""Implements Queue.wait() and Queue.await_(), which wait for the result of a job."""
from __future__ import annotations

import functools
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import timedelta
from typing import TYPE_CHECKING, Any

from .. import _core
from ..errors import WaitTimeout

if TYPE_CHECKING:
    from ..queue import Queue, Seconds

_MAX_IDLE_CONNECTIONS = 4
# A Ctrl-C that arrives just before a blocking call into C does not interrupt that call. wait()
# therefore returns to Python this often.
_MAX_BLOCK_SECONDS = 1.0
_MEMORY_POLL_SECONDS = 0.01  # the memory store has no notifications
_MIN_POLL_SECONDS, _MAX_POLL_SECONDS = 0.01, 1.0  # between two checks by await_()
_LAST_CHECK_SECONDS = 1.0  # how long after its timeout await_() still accepts the store's reply


class Waiter:
    """Waits on extra connections of one Queue, and keeps a few of them open for later waits."""

    def __init__(self) -> None:
        self._idle: list[_core.Queue] = []

    def wait(self, queue: Queue, id: str, timeout: Seconds) -> Any:
        deadline = _deadline(timeout)
        timeout_seconds = deadline - time.monotonic()
        with self._separate_connection(queue) as connection:
            # The memory store has only one connection. Blocking on it would lock out other threads.
            must_poll = connection is queue
            while True:
                remaining = max(0.0, deadline - time.monotonic())
                block_seconds = 0 if must_poll else min(remaining, _MAX_BLOCK_SECONDS)
                try:
                    return connection._administer("wait", id, block_seconds)
                except WaitTimeout as error:
                    if remaining == 0:  # only the check at the deadline is final
                        raise _wait_timeout(error.id, timeout_seconds) from None
                if must_poll:
                    time.sleep(_MEMORY_POLL_SECONDS)

    @contextmanager
    def _separate_connection(self, queue: Queue) -> Iterator[_core.Queue]:
        """Provides a separate connection, so that a long call does not block other threads."""
        if queue.driver == "memory":  # a memory store cannot be opened twice
            yield queue
            return
        idle = self._idle
        connection = idle.pop() if idle else queue._clone()
        try:
            yield connection
        finally:
            if len(self._idle) < _MAX_IDLE_CONNECTIONS:
                self._idle.append(connection)

    def close(self) -> None:
        idle, self._idle = self._idle, []
        for connection in idle:
            connection.close()


async def poll_result(queue: Queue, id: str, timeout: Seconds) -> Any:
    import asyncio

    deadline = _deadline(timeout)
    started = time.monotonic()
    with suppress(TimeoutError):
        async with asyncio.timeout(deadline - started + _LAST_CHECK_SECONDS):
            # Check once in the thread for ordinary calls. The thread "waits" may have many
            # polls queued, which would delay the result of a job that has already finished.
            with suppress(WaitTimeout):
                check = functools.partial(queue._administer, "wait", id, 0)
                return await queue._thread("calls").call(check)
            while (now := time.monotonic()) < deadline:
                interval = min(max((now - started) / 10, _MIN_POLL_SECONDS), _MAX_POLL_SECONDS)
                await asyncio.sleep(min(interval, deadline - now))
                with suppress(WaitTimeout):
                    return await queue._thread("waits").call(lambda: queue.wait(id, 0))
    raise _wait_timeout(id, deadline - started)


def _deadline(timeout: Seconds) -> float:
    seconds = timeout.total_seconds() if isinstance(timeout, timedelta) else timeout
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"timeout: expected a number of seconds, got {type(timeout).__name__}")
    if not seconds >= 0:  # also rejects NaN
        raise ValueError("timeout must be a number of seconds, 0 or more")
    return time.monotonic() + seconds


def _wait_timeout(id: str, seconds: float) -> WaitTimeout:
    kind = "flow" if id.startswith("flow~") else "job"
    error = WaitTimeout(f'{kind} "{id}" did not finish within {max(0.0, seconds):.3g} s')
    error.id, error.error_code, error._retryable = id, "pending", True
    return error
