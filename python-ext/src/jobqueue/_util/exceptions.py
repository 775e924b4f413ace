# SPDX-License-Identifier: MIT
"""Classifies exceptions for the C library, which decides what they mean for a job."""
from __future__ import annotations

from typing import NamedTuple

from .. import _core, errors
from .._core import Job
from .reporting import MAX_CHAINED_EXCEPTIONS, class_name, describe_error, exception_chain

_TRAITS_OF_CLASSES = {
    _core.EXCEPTION_NOT_RETRYABLE: (errors.NotRetryable,),
    _core.EXCEPTION_RETRY_AFTER: (errors.RetryAfter,),
    _core.EXCEPTION_LIBRARY: (errors.QueueError,),
    _core.EXCEPTION_STOP: (errors.JobStop,),
    _core.EXCEPTION_EXIT: (SystemExit,),
    _core.EXCEPTION_STEP_MISUSE: (errors.InvalidStepValue, errors.UncommittedTransaction),
}


class Description(NamedTuple):
    """The library's struct jobq_exception."""

    traits: int
    retry_after_ms: int
    class_names: bytes  # for dont_retry and retry_on; each ends with a NUL
    texts: tuple[bytes, ...] = (b"",) * 4  # class, message, location, traceback


class Effects(NamedTuple):
    is_retryable: bool
    gives_up: bool
    fails_step: bool


def classify(error: BaseException) -> Description:
    """Returns the description without its texts, which take long to format."""
    traits = sum(trait for trait, of in _TRAITS_OF_CLASSES.items() if isinstance(error, of))
    if _is_caused_by_step(error):
        traits |= _core.EXCEPTION_FROM_STEP
    if _is_caused_by_timeout(error):
        traits |= _core.EXCEPTION_TIMEOUT
    if _contains(error, errors.Suspended):
        traits |= _core.EXCEPTION_SUSPENSION
    if isinstance(error, errors.PayloadError) and error._argument_mismatch:
        traits |= _core.EXCEPTION_BAD_PAYLOAD

    delay_ms = int(error.seconds * 1000 + 0.5) if isinstance(error, errors.RetryAfter) else 0
    names = (f"{c.__name__}\0{c.__qualname__}\0{class_name(c)}\0" for c in type(error).__mro__)
    return Description(traits, delay_ms, "".join(names).encode(errors="replace"))


def describe(error: BaseException, message: str = "") -> Description:
    """Returns the whole description. `message` replaces the error's own."""
    cls, own_message, location, trace = describe_error(error)
    texts = cls, message or own_message, location, trace
    return classify(error)._replace(texts=tuple(t.encode(errors="backslashreplace") for t in texts))


def effects(job: Job, error: BaseException) -> Effects:
    return Effects(*_core.exception_effects(classify(error), job))


def deliberate_failure(job: Job, error: BaseException) -> BaseException | None:
    """Returns the error, or the member of its group, with which the job gives up."""
    if isinstance(error, ExceptionGroup):
        for member in error.exceptions:
            if (failure := deliberate_failure(job, member)) is not None:
                return failure
    return error if effects(job, error).gives_up else None


def _contains(error: BaseException, cls: type[BaseException]) -> bool:
    """Also looks into groups, because an asyncio.TaskGroup wraps the exceptions of job.astep()."""
    if isinstance(error, BaseExceptionGroup):
        return any(_contains(member, cls) for member in error.exceptions)
    return isinstance(error, cls)


def _is_caused_by_timeout(error: BaseException) -> bool:
    """Searches the whole chain, because a library may wrap the timeout in its own exception."""
    import asyncio

    timeouts = errors.JobTimeout, asyncio.CancelledError
    return any(isinstance(each, timeouts) for each in exception_chain(error))


def _is_caused_by_step(error: BaseException) -> bool:
    """Follows only `raise ... from`, because a bug in an `except` block also has a __context__."""
    for _ in range(MAX_CHAINED_EXCEPTIONS):
        if _contains(error, errors.StepError):
            return True
        if error.__cause__ is None:
            break
        error = error.__cause__
    return False
