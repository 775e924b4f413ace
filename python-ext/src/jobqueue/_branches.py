# SPDX-License-Identifier: MIT
"""Tracks the branches of a run: the asyncio task of its handler, and the tasks created from it.

A task factory tells which task creates which. That serves two rules (doc/guides/asyncio.md):

- A branch has seen the failures that were raised in it, those that its creator had seen when it was
  created, and those of its children that have ended. Only its steps make them count as caught.
- While the job is undone, an exception is delayed at the end of its branch, so that it does not end
  a gather() or TaskGroup in which another branch will run the next undo. By then the branch has
  released its locks and semaphores, which the other one may need.
"""
from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from typing import Any

from ._core import Job
from .errors import Suspended

_POLL_SECONDS = 0.01
# The next undo may also follow the code that catches a delayed exception, so that is raised after
# so many seconds without a step. The shorter time applies if only creators of tasks are left.
_IDLE_SECONDS = 5.0
_IDLE_SECONDS_OF_CREATORS = 1.0

# It is None inside a step's function, whose tasks cannot run steps.
current_branch: contextvars.ContextVar[_Branch | None]
current_branch = contextvars.ContextVar("branch", default=None)


class _Branch:
    def __init__(self, job: Job, tree: Branches, parent: _Branch | None) -> None:
        self.job, self.tree, self.parent = job, tree, parent
        self.depth: int = parent.depth + 1 if parent else 0
        self.failures: set[int] = set(parent.failures) if parent else tree.failures
        self.children: set[_Branch] = set()  # those that have not ended
        self.has_steps = False  # itself, or in a child that has ended

    def end(self, task: object) -> None:
        """The task's first done callback, so it runs before the code that awaits the task."""
        assert self.parent is not None
        self.tree.unfinished.discard(self)
        self.parent.children.discard(self)
        self.parent.children |= self.children
        self.parent.failures |= self.failures
        self.parent.has_steps |= self.has_steps
        for child in self.children:
            child.parent = self.parent

    async def run_delaying_errors(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        try:
            return await coroutine
        except (Exception, Suspended, BaseExceptionGroup) as error:
            if self.has_steps:
                await self.tree.delay(self.job, self, error)
            raise


class _TaskFactory:
    """Gives each task that a branch creates its own branch. Wraps the application's factory."""

    def __init__(self, previous: Any) -> None:
        self.previous = previous
        self.users = 0

    def __call__(self, loop: Any, coroutine: Any, **options: Any) -> Any:
        parent = current_branch.get()
        if parent is None or not asyncio.iscoroutine(coroutine):
            return self._create(loop, coroutine, options)
        branch = _Branch(parent.job, parent.tree, parent)
        token = current_branch.set(branch)  # the task copies the context
        try:
            if branch.tree.is_undoing:
                task = self._create(loop, branch.run_delaying_errors(coroutine), options)
                task.add_done_callback(lambda _: coroutine.close())  # if cancelled before its start
            else:
                task = self._create(loop, coroutine, options)
        finally:
            current_branch.reset(token)
        parent.children.add(branch)
        branch.tree.unfinished.add(branch)
        task.add_done_callback(branch.end)
        return task

    def _create(self, loop: Any, coroutine: Any, options: dict[str, Any]) -> Any:
        if self.previous is not None:
            return self.previous(loop, coroutine, **options)
        return asyncio.Task(coroutine, loop=loop, **options)


@contextmanager
def _task_factory_installed() -> Iterator[None]:
    loop = asyncio.get_running_loop()
    factory: Any = loop.get_task_factory()
    if not isinstance(factory, _TaskFactory):
        factory = _TaskFactory(factory)
        loop.set_task_factory(factory)
    factory.users += 1
    try:
        yield
    finally:
        factory.users -= 1
        if factory.users == 0 and loop.get_task_factory() is factory:
            loop.set_task_factory(factory.previous)


class Branches:
    """The branches of one run. Outside tracked(), all code counts as the handler's own task."""

    def __init__(self, running_steps: set[asyncio.Future[None]]) -> None:
        self.failures: set[int] = set()  # handles of the steps whose failure the handler has seen
        self.unfinished: set[_Branch] = set()  # without the handler's own
        self.is_undoing = self._is_tracked = False
        self._running_steps = running_steps
        self._delayed: dict[asyncio.Event, tuple[_Branch | None, tuple[int, bool]]] = {}
        self._idle_seconds = 0.0
        self._timer: asyncio.TimerHandle | None = None

    @contextmanager
    def tracked(self, job: Job) -> Iterator[None]:
        """Makes the calling task the handler's branch."""
        self._is_tracked = True
        token = current_branch.set(_Branch(job, self, None))
        try:
            with _task_factory_installed():
                yield
        finally:
            current_branch.reset(token)

    def _current(self) -> _Branch | None:
        branch = current_branch.get()
        return branch if branch and branch.tree is self else None

    def note_failure(self, handle: int) -> None:
        branch = self._current()
        (branch.failures if branch else self.failures).add(handle)

    def begin_step(self, job: Job) -> None:
        """Marks the failures that the calling code has seen as caught. Any thread may call it."""
        self._idle_seconds = 0
        if branch := self._current():
            branch.has_steps = True
        if self._is_tracked:
            job._steps_caught(tuple(branch.failures if branch else self.failures))

    async def delay_in_step(self, job: Job, error: BaseException) -> None:
        """Delays a step's exception if it could end other tasks before it leaves this branch."""
        branch = self._current()
        if self.is_undoing and (branch.children if branch else len(asyncio.all_tasks()) > 1):
            await self.delay(job, branch, error)

    async def delay(self, job: Job, branch: _Branch | None, error: BaseException) -> None:
        """Waits until this run's undo has ended, or no branch seems to reach it."""
        # Inner branches go first. A failure precedes Suspended, because the handler may catch it.
        priority = branch.depth if branch else 0, isinstance(error, Exception)
        released = asyncio.Event()
        self._delayed[released] = branch, priority
        self._idle_seconds = 0
        try:
            if self._timer is None:
                self._poll(job)
            await released.wait()
        finally:
            self._delayed.pop(released, None)

    def _poll(self, job: Job) -> None:
        """Counts polls instead of reading a clock, because a branch may block the event loop."""
        self._timer = None
        self._idle_seconds = 0 if self._running_steps else self._idle_seconds + _POLL_SECONDS
        for released in self._due(job):
            del self._delayed[released]
            released.set()
            self._idle_seconds = 0
        if self._delayed:
            self._timer = asyncio.get_running_loop().call_later(_POLL_SECONDS, self._poll, job)

    def _due(self, job: Job) -> list[asyncio.Event]:
        if self._running_steps or not self._delayed:
            return []
        if _has_ended_run(job):
            return list(self._delayed)
        delayed = {branch for branch, _ in self._delayed.values()}
        has_others = None in delayed or any(not b.children for b in self.unfinished - delayed)
        if self._idle_seconds < (_IDLE_SECONDS if has_others else _IDLE_SECONDS_OF_CREATORS):
            return []
        highest = max(priority for _, priority in self._delayed.values())
        return [event for event, (_, priority) in self._delayed.items() if priority == highest]


def is_replaying_to_undo(job: Job) -> bool:
    """Whether the caller is a branch of a job that is being undone, outside the undo itself."""
    branch = current_branch.get()
    return branch is not None and branch.job is job and branch.tree.is_undoing


def _has_ended_run(job: Job) -> bool:
    try:
        return job.is_suspended()
    except RuntimeError:  # it has been settled
        return True
