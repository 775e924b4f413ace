# SPDX-License-Identifier: MIT
"""Tracks the asyncio tasks of a handler that runs durable steps in parallel.

    await asyncio.gather(book_flight(job), book_hotel(job))

Here the handler has three branches: its own asyncio task, and the two that gather() creates. A task
factory records which branch (the parent) creates which (its children).

Branches matter in two cases (doc/guides/asyncio.md):

1. Knowing whether the handler has caught the failure of a step. Suppose that a step raises in
   book_flight(). If book_flight() then begins another step, it must have caught the exception. If
   book_hotel() begins one, that proves nothing, because the exception never reached it. Each branch
   therefore records the failures that it has seen: its own, those that its parent had seen when
   creating it, and those of its ended children.

2. Undoing a failed job. Suppose that the step to undo is in book_hotel(), and book_flight()
   raises its stored failure again. This would end the gather() before the undo has run, so the
   exception is delayed. It waits at the end of book_flight()'s task, by which point that task
   has released any locks that book_hotel() needs.
"""
from __future__ import annotations

import contextvars
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, NamedTuple

from .._core import Job
from ..errors import Suspended

if TYPE_CHECKING:
    import asyncio

_POLL_SECONDS = 0.01
# An exception cannot be delayed forever, because the step to undo may come after the code that
# catches it. The exception is raised once no step has run for this long.
_IDLE_SECONDS = 5.0
# The wait is shorter if each remaining branch is a creator of tasks that are unfinished. Such a
# branch is probably inside a gather(), where it cannot move until the exception is raised.
_IDLE_SECONDS_OF_CREATORS = 1.0

# The branch of the calling code. It is None outside a tracked handler, and inside a step's
# function, whose tasks cannot run steps.
current_branch: contextvars.ContextVar[_Branch | None]
current_branch = contextvars.ContextVar("branch", default=None)


class _Branch:
    """One asyncio task of the handler. `parent` is None for the handler's own task."""

    def __init__(self, job: Job, tree: Branches, parent: _Branch | None) -> None:
        self.job, self.tree, self.parent = job, tree, parent
        self.depth: int = parent.depth + 1 if parent else 0
        # The failed steps that this branch has seen, by handle. A child starts with a copy. The
        # handler's own branch shares its set with untracked code.
        self.failures: set[int] = set(parent.failures) if parent else tree.root_failures
        self.children: set[_Branch] = set()  # those that have not ended
        self.has_steps = False  # whether it, or a child that has ended, has begun a step

    def end(self, task: object) -> None:
        """Hands this branch's failures and unfinished children over to its parent.

        This is the task's first done callback, so it runs before the code that awaits the task.
        """
        assert self.parent is not None
        self.tree.unfinished.discard(self)
        self.parent.children.discard(self)
        self.parent.children |= self.children
        self.parent.failures |= self.failures
        self.parent.has_steps |= self.has_steps
        for child in self.children:
            child.parent = self.parent

    async def run_delaying_errors(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Wraps the task's coroutine (case 2). A task without steps raises as usual."""
        try:
            return await coroutine
        except (Exception, Suspended, BaseExceptionGroup) as error:
            if self.has_steps:
                await self.tree.delay(self.job, self, error)
            raise


class _DelayedError(NamedTuple):
    branch: _Branch | None  # None in a task that is not tracked
    priority: tuple[int, bool]  # the highest is raised first; see Branches.delay()


class _TaskFactory:
    """Gives each task that a branch creates its own branch. Wraps the application's factory."""

    def __init__(self, previous: Any) -> None:
        self.previous = previous
        self.users = 0  # the tracked handlers that are running on this event loop

    def __call__(self, loop: Any, coroutine: Any, **options: Any) -> Any:
        import asyncio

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
        import asyncio

        if self.previous is not None:
            return self.previous(loop, coroutine, **options)
        return asyncio.Task(coroutine, loop=loop, **options)


@contextmanager
def _task_factory_installed() -> Iterator[None]:
    import asyncio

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
        # Case 1 at the top of this file: caught failures.
        self.root_failures: set[int] = set()  # the `failures` of the handler's own branch
        self._is_tracked = False

        # Case 2: delayed exceptions.
        self.is_undoing = False  # whether this run only serves to reach an undo
        self.unfinished: set[_Branch] = set()  # without the handler's own
        self._running_steps = running_steps  # counted_as_running() keeps this set up to date
        self._delayed: dict[asyncio.Event, _DelayedError] = {}  # setting the event ends the delay
        self._idle_seconds = 0.0  # since a step last ran, or a delay began or ended
        self._timer: asyncio.TimerHandle | None = None  # of the next _release_due_errors()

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

    # ---- 1. caught failures --------------------------------------------------------------------

    def _failures_seen_by_caller(self) -> set[int]:
        branch = self._current()
        return branch.failures if branch else self.root_failures

    def note_failure(self, handle: int) -> None:
        self._failures_seen_by_caller().add(handle)

    def begin_step(self, job: Job) -> None:
        """Notes that the calling code begins a step, and so has caught the failures it has seen.

        Any thread may call it.
        """
        self._idle_seconds = 0
        if branch := self._current():
            branch.has_steps = True
        if self._is_tracked:
            job._steps_caught(tuple(self._failures_seen_by_caller()))

    # ---- 2. delaying exceptions until the undo has run -----------------------------------------

    async def delay_in_step(self, job: Job, error: BaseException) -> None:
        """Delays a step's exception at the step, if the end of the branch would be too late.

        Suppose that a step raises inside `async with TaskGroup()`. Leaving that block would cancel
        the branch's children, one of which may be on its way to the undo.
        """
        import asyncio

        if not self.is_undoing:
            return
        if branch := self._current():
            has_other_tasks = bool(branch.children)
        else:  # the caller is not tracked, so any task could be its child
            has_other_tasks = len(asyncio.all_tasks()) > 1
        if has_other_tasks:
            await self.delay(job, branch, error)

    async def delay(self, job: Job, branch: _Branch | None, error: BaseException) -> None:
        """Waits until this run's undo has ended, or no branch seems to be approaching the undo.

        The caller then raises `error`.
        """
        import asyncio

        # Exceptions of deeper branches are raised first. At the same depth, a failure goes first,
        # because the handler may catch it and continue to the undo. Suspended, which is not an
        # Exception, would only end the run.
        depth, is_failure = (branch.depth if branch else 0), isinstance(error, Exception)
        released = asyncio.Event()
        self._delayed[released] = _DelayedError(branch, priority=(depth, is_failure))
        self._idle_seconds = 0
        try:
            if self._timer is None:
                self._release_due_errors(job)
            await released.wait()
        finally:
            self._delayed.pop(released, None)

    def _release_due_errors(self, job: Job) -> None:
        """Ends the delays that are over, and repeats itself on a timer while others remain.

        It measures idle time by counting its calls. A clock would also count the time during which
        a busy branch blocks the event loop.
        """
        import asyncio

        self._timer = None
        self._idle_seconds = 0 if self._running_steps else self._idle_seconds + _POLL_SECONDS
        for released in self._due(job):
            del self._delayed[released]
            released.set()
            self._idle_seconds = 0
        if self._delayed:
            self._timer = asyncio.get_running_loop().call_later(
                _POLL_SECONDS, self._release_due_errors, job
            )

    def _due(self, job: Job) -> list[asyncio.Event]:
        if self._running_steps or not self._delayed:
            return []
        if _has_ended_run(job):
            return list(self._delayed)
        if self._idle_seconds < self._idle_limit():
            return []
        highest = max(priority for _, priority in self._delayed.values())
        return [event for event, (_, priority) in self._delayed.items() if priority == highest]

    def _idle_limit(self) -> float:
        """Returns how many seconds to wait for another branch to begin a step."""
        delayed_branches = {error.branch for error in self._delayed.values()}
        if None in delayed_branches:  # a task is not tracked, so there may be unknown others
            return _IDLE_SECONDS
        remaining = self.unfinished - delayed_branches
        if all(branch.children for branch in remaining):
            return _IDLE_SECONDS_OF_CREATORS
        return _IDLE_SECONDS


def is_replaying_to_undo(job: Job) -> bool:
    """Whether the caller is a branch of a job that is being undone, outside the undo itself."""
    branch = current_branch.get()
    return branch is not None and branch.job is job and branch.tree.is_undoing


def _has_ended_run(job: Job) -> bool:
    """Whether no further step can begin in this run. The end of an undo suspends the job."""
    try:
        return job.is_suspended()
    except RuntimeError:  # its outcome has been stored
        return True
