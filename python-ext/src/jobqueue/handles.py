# SPDX-License-Identifier: MIT
"""JobHandle, which pushing a task returns."""
from __future__ import annotations

from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

if TYPE_CHECKING:
    from .queue import Queue, Seconds
    from .records import JobInfo
    from .tasks import Task

R = TypeVar("R", covariant=True)


class JobHandle(str, Generic[R]):
    """The id of a task's job, with methods that wait for the job, inspect, signal and cancel it.

    It is a string, so it can be stored or passed wherever an id is expected. Pickling or copying
    it gives a plain string, from which Task.get_handle() makes a handle again.
    """

    _queue: Queue
    _task: Task[..., Any]
    _tracked: bool  # pushed with track=True, so the store keeps its result

    def __new__(
        cls, id: str, queue: Queue, task: Task[..., Any], *, tracked: bool
    ) -> JobHandle[Any]:
        handle = super().__new__(cls, id)
        handle._queue, handle._task, handle._tracked = queue, task, tracked
        return handle

    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        return str, (self.id,)

    @property
    def id(self) -> str:
        """The job's id as a plain string."""
        return str(self)

    def wait(self, timeout: Seconds = 60) -> R:
        """Waits for the job and returns its result as the task's return type.

        Raises ValueError at once unless the job was pushed with track=True. Otherwise raises the
        errors of Queue.wait(), and PayloadError if the result does not have the return type.
        """
        self._require_tracked()
        return cast(R, self._task._arguments.decode_result(self._queue.wait(self.id, timeout)))

    async def await_(self, timeout: Seconds = 60) -> R:
        """wait() for asyncio; see Queue.await_()."""
        self._require_tracked()
        stored = await self._queue.await_(self.id, timeout)
        return cast(R, self._task._arguments.decode_result(stored))

    def info(self) -> JobInfo | None:
        """Returns the job's state, progress and errors, or None if it is no longer stored."""
        return self._queue.find(self.id)

    def preview(self) -> Any:
        """Returns the partial result of the job's running step, or None; see Queue.preview()."""
        return self._queue.preview(self.id)

    async def apreview(self) -> Any:
        """preview() for asyncio."""
        return await self._queue.apreview(self.id)

    def cancel(self, hard: bool = False) -> bool:
        """Cancels the job, or returns False if it has ended; see Queue.cancel().

        A running job is only asked to stop, unless `hard` is set, which interrupts it.
        """
        return self._queue._cancel_unless_ended(self.id, hard=hard) > 0

    def signal(self, name: str, value: Any = None, *, key: str | None = None) -> bool:
        """Sends a signal for the job's wait_for(name); see Queue.signal()."""
        return self._queue.signal(self.id, name, value, key=key)

    async def asignal(self, name: str, value: Any = None, *, key: str | None = None) -> bool:
        """signal() for asyncio."""
        return await self._queue.asignal(self.id, name, value, key=key)

    def _require_tracked(self) -> None:
        if not self._tracked:
            raise ValueError(
                f'cannot wait for the task "{self._task.name}", because its result is not kept; '
                "add track=True to @task, or push it with using(track=True)"
            )

    if not TYPE_CHECKING:  # type checkers would accept every attribute

        def __getattr__(self, name):
            celery = {"get": "wait()", "revoke": "cancel()", "state": "info()", "ready": "info()"}
            hint = f"; use {celery[name]}" if name in celery else ""
            raise AttributeError(f'a JobHandle has no attribute "{name}"{hint}')
