# SPDX-License-Identifier: MIT
"""The durable steps that wait, such as job.sleep() and job.wait_for().

No process blocks during the wait. Instead, the handler runs twice from the top, and reaches the
step each time. Wait.begin() calls the C library, which stores the steps, and Wait.finish() acts
on the reply. For job.sleep("pause", 3600):

    run at   begin()                          finish()
    10:00    stores the wake-up time, 11:00   raises Suspended, which ends the handler
    11:00    finds that the time has come     returns, and the handler continues
"""
from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from .._arguments.annotations import Scope
from .._arguments.conversion import Conversion
from .._core import Job
from ..errors import SignalTimedOut, StepError, Suspended
from ..queue import Seconds
from .outcome import outcome_or_suspend
from .run import Run, begin_in_branch, counted_as_running, wait_before_raising
from .step import Step, aexecute, check_may_begin, execute, in_seconds


class Wait(NamedTuple):
    """A step that suspends the job: a sleep, a wait for a signal, or a call of child jobs.

    `undoable` is set for a call that has an undo.
    """

    job: Job
    name: str
    begin: Callable[[], Any]
    finish: Callable[[Any], Any]
    undoable: Step[Any] | None = None

    def run(self) -> Any:
        begun = begin_in_branch(self.job, self.begin)
        return self.finish(execute(self.undoable, begun) if self.undoable else begun)

    async def arun(self) -> Any:
        run = Run.of(self.job)
        overlaps_other_wait = run.active_waits > 0

        def begin() -> Any:
            # A job can wait for only one thing at a time. If another wait has just suspended it,
            # _reject_wait() raises and makes the job fail permanently.
            if overlaps_other_wait and self.job.is_suspended() and not self.job.is_undoing():
                self.job._reject_wait(self.name)
            return begin_in_branch(self.job, self.begin)

        run.active_waits += 1
        try:
            begun = await run.in_thread(begin)
            if self.undoable:
                with counted_as_running(self.job):
                    begun = await aexecute(self.undoable, begun)
            return self.finish(begun)
        except (Suspended, StepError) as error:
            # The exception may end the handler, so let other branches store their steps first.
            await wait_before_raising(self.job, error)
            # In gather(asleep(...), asleep(...)), the second begin() may still be queued in the
            # thread. Waiting for an empty call behind it lets it be rejected before the run ends.
            await run.in_thread(lambda: None)
            raise
        finally:
            run.active_waits -= 1


def sleep_step(job: Job, name: str, options: dict[str, Any], seconds: Seconds) -> Wait:
    check_may_begin(job, name, options)
    begin = functools.partial(job._sleep, name, not_negative(seconds))
    return Wait(job, name, begin, functools.partial(outcome_or_suspend, name))


def signal_step(
    job: Job, signals: Iterable[str], options: dict[str, Any], timeout: Seconds | None, type: Any
) -> Wait:
    """Returns a Wait whose result is the name and value of the first of the signals to arrive."""
    if isinstance(signals, str) or not (names := list(signals)):
        raise ValueError(f"names: expected a list of at least one signal name, got {signals!r}")
    if isinstance(signals, set | frozenset):  # its order differs between processes
        names.sort()
    check_may_begin(job, names[0], options)
    subject = "signal " + " or ".join(f'"{name}"' for name in names)
    conversion = Conversion(subject, "value", type, Scope(Step))

    def finish(reply: Any) -> Any:
        fields, signal_index = reply
        outcome = outcome_or_suspend(names[0], fields)
        if outcome.state == "timed_out":
            Run.of(job).branches.note_failure(outcome.handle)
            raise SignalTimedOut(f"the {subject} did not arrive in time")
        return names[signal_index], conversion.decode(outcome.value)

    return Wait(job, names[0], lambda: job._wait_for(names, not_negative(timeout)), finish)


def not_negative(duration: Any) -> Any:
    """A handler may pass `deadline - now`, which is negative in a run after the deadline."""
    seconds = in_seconds(duration)
    return 0 if isinstance(seconds, (int, float)) and seconds < 0 else duration
