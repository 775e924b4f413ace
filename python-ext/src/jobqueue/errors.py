# SPDX-License-Identifier: MIT
"""Exceptions. Invalid arguments raise ValueError or TypeError; other errors are QueueErrors."""
from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .records import JobInfo


class QueueError(Exception):
    """Base class of jobqueue errors. error_code is a stable, machine-readable code."""

    error_code: str = "queue"
    _retryable: bool = False

    def is_retryable(self) -> bool:
        """Returns whether the same call may succeed later."""
        return self._retryable


class StoreError(QueueError):
    """The store could not be reached, failed, or did not respond in time."""


class OutcomeUnknown(QueueError):
    """The store's reply was lost, so the job with this id may or may not have been stored."""

    id: str = ""


class DuplicateJob(QueueError):
    """The id, or with on_duplicate="error" the unique key, is in use by the job named in `id`."""

    id: str = ""


class QueueFull(QueueError):
    """The queue has reached its capacity, so the job was not stored."""

    queue: str = ""
    capacity: int = 0


class GuardFailed(QueueError):
    """The condition in a push's `guard` option was false, so the job was not stored.

    Experimental: guards may change in any release.
    """


class PushIncomplete(QueueError):
    """Queue.push_many() could not push every job. The jobs that it has accepted remain stored.

    `results` has the id or exception of each job, in input order. __cause__ is the first rejection,
    or the store's failure if that has ended the call early. The rest of a list then have that
    failure as their results. The rest of a generator is not read, and has none.
    """

    error_code = "incomplete"
    results: list[str | Exception] = []


class JobDead(QueueError):
    """Raised by Queue.wait() if the job failed permanently or was cancelled.

    `reason` is the same as JobInfo.reason, and `info` is the dead job. For a flow, `reason` is its
    state and `info` is None.
    """

    id: str = ""
    reason: str | None = None
    info: JobInfo | None = None


class WaitTimeout(QueueError, TimeoutError):
    """Raised by Queue.wait() if the job has not finished within the timeout."""

    id: str = ""


class ActionIncomplete(QueueError):
    """An action, such as a retry by filter, took effect only in part.

    It changed `affected` jobs and left `skipped`. The message gives the reason and the remedy.
    `reasons` maps the ids of the first 1000 skipped jobs to "not_found", "wrong_state", "duplicate"
    (another job has the unique key), "pending_undos", "undone" or "refused".
    """

    affected: int = 0
    skipped: int = 0
    reasons: Mapping[str, str] = {}


class LeaseLost(QueueError):
    """This attempt no longer owns the job, so the store rejected the operation."""


class PayloadError(QueueError):
    """A payload cannot be encoded or decoded. `path` locates the offending value."""

    path: str = ""
    # The payload cannot be decoded into the task's arguments, so the job fails without retries.
    _argument_mismatch: bool = False


class NotFound(QueueError):
    """A job, flow or other object does not exist. For a job or flow, `ids` has its id."""

    ids: list[str] = []


class JobTimeout(QueueError):
    """Raised in a handler that exceeds its timeout. If it keeps running, its process is killed."""


class JobStop(QueueError):
    """Raised in a handler when the worker stops and cannot wait for it, or after a cancellation.

    error_code is "stopped" or "cancelled". A stopped job is requeued without using a try.
    """


class RecordedError(QueueError):
    """The last stored error of a dead job. It is passed to the `failed` hook.

    class_name is None if there was no exception because the process crashed or was killed.
    location is "file:line", and recorded_trace is the formatted traceback.
    """

    error_code = "recorded"
    class_name: str | None = None
    location: str | None = None
    recorded_trace: str | None = None


class RetryAfter(QueueError):
    """Raise this in a handler to fail the attempt and retry after `seconds`.

    The delay replaces the backoff. Unlike Job.release(), this uses a try. With
    `raise RetryAfter(...) from error`, that error is stored and logged as the attempt's failure.
    """

    def __init__(self, seconds: float, message: str = "") -> None:
        if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
            raise TypeError("RetryAfter: seconds must be a number")
        if not 0 <= seconds < 1e9:
            raise ValueError("RetryAfter: seconds must be 0 or more")
        super().__init__(message or f"retry after {seconds:g} s")
        self.seconds = seconds

    def __reduce__(self) -> tuple[type[RetryAfter], tuple[float, str]]:
        return type(self), (self.seconds, str(self))


class NotRetryable(Exception):
    """Base class for exceptions that make the job dead, without retries, when a handler raises.

    As after Job.fail(), the pending undos of the job's steps run first.
    """


class UncommittedTransaction(QueueError, NotRetryable):
    """The error of a job that returned inside a transaction that it had begun explicitly.

    It is also raised by a durable step inside an open transaction.
    """

    error_code = "uncommitted_transaction"


class Suspended(BaseException):
    """Raised by a step to end the handler's run, so that the job can continue later.

    It is not a failure, and `except Exception` does not catch it. The job is suspended even if the
    handler catches it.
    """


class StepError(QueueError, NotRetryable):
    """Base class of the failures of a step, a wait and a child job.

    If the handler does not catch one, the job gives up: its undos run, and it becomes dead.
    """


class SignalTimedOut(StepError, TimeoutError):
    """Raised by Job.wait_for(). The timeout is stored, so a retry could not succeed."""

    error_code = "signal_timed_out"


class InvalidStepValue(PayloadError, NotRetryable):
    """A step's result or checkpoint cannot be stored.

    If it is the result, the step still counts as done, so its function does not run again.
    """

    error_code = "invalid_step_value"


class InvalidSecret(QueueError, ValueError, NotRetryable):
    """The ciphertext of a Secret is malformed or was changed."""

    error_code = "invalid_secret"


class StepFailed(StepError):
    """The function of the step named `step` has failed permanently. Every later run gets this too.

    The message is the original exception's, and `error_class` names its class, such as "KeyError"
    or "shop.Declined". `code` is its `code` or `errno`, if that is an integer or a string. If
    the last try was interrupted, `error_class` is its outcome, such as "timed_out" or "crashed".
    """

    error_code = "step_failed"
    step: str = ""
    error_class: str = ""
    code: int | str | None = None
    _location = _trace = ""


class ChildFailed(StepError):
    """A child job of Job.call() or call_all() did not succeed.

    `id` and `reason` are of the first such job. `results` has the results of the child jobs that
    succeeded, and `errors` the error messages of the others. Both have the child jobs' keys or
    positions as their keys.
    """

    error_code = "child_failed"
    id: str = ""
    reason: str = ""
    results: dict[Any, Any] = {}
    errors: dict[Any, str] = {}


class JobUndone(QueueError, NotRetryable):
    """The failure of a job whose last undo has run. Listeners and tests see it, not the handler.

    `reason` is the same as JobInfo.reason. The message and `error_class` are those of the error
    with which the job gave up. The class is empty if there was no exception.
    """

    error_code = "job_undone"
    reason: str = ""
    error_class: str = ""


class UndoFailed(QueueError, NotRetryable):
    """Like JobUndone, but an undo has failed for good or was not reached, so effects remain."""

    error_code = "undo_failed"
    reason: str = ""
    error_class: str = ""


# ---- creating exceptions for the C extension -------------------------------------------------

_STORE_CODES = "connect", "io", "timeout", "busy", "protocol", "interrupted", "configuration"
# By error_code: the class, and its attribute for the job id, queue or payload path concerned.
_CLASSES: dict[str, tuple[type[QueueError], str | None]] = {
    **dict.fromkeys(_STORE_CODES, (StoreError, None)),
    "outcome_unknown": (OutcomeUnknown, "id"),
    "duplicate": (DuplicateJob, "id"),
    "lease_lost": (LeaseLost, None),
    "payload": (PayloadError, "path"),
    "limit": (PayloadError, "path"),
    "not_found": (NotFound, None),
    "queue_full": (QueueFull, "queue"),
    "guard_failed": (GuardFailed, None),
    "job_dead": (JobDead, "id"),
    "incomplete": (ActionIncomplete, None),
    "pending": (WaitTimeout, "id"),
    "uncommitted_transaction": (UncommittedTransaction, None),
    "invalid_step_value": (InvalidStepValue, None),
    "timed_out": (JobTimeout, None),
    "stopped": (JobStop, None),
    "cancelled": (JobStop, None),
}


def _make(
    code: str,
    message: str,
    subject: str = "",
    native: int = 0,
    retryable: bool = False,
    driver: str = "",
) -> Exception:
    """Returns the exception for an error of the C library (struct jobq_error).

    `subject` is the job id, queue or payload path concerned. `native` is a numeric detail, which
    for a full queue is its capacity. `driver` is empty unless the error comes from a store.
    """
    # A driver's configuration error (wrong password, newer schema) is not a usage error.
    if code == "invalid_argument" or (code == "configuration" and not driver):
        return ValueError(message)
    if code == "invalid_state":
        return RuntimeError(message)
    if code == "out_of_memory":
        return MemoryError(message)
    cls, attribute = _CLASSES.get(code, (QueueError, None))
    error = cls(message)
    error.error_code, error._retryable = code, retryable
    if attribute:
        setattr(error, attribute, subject or ("payload" if cls is PayloadError else ""))
    if isinstance(error, QueueFull):
        error.capacity = native
    return error


def _interruption(code: str, timeout_ms: int = 0) -> Exception:
    """Returns the exception that tells a handler to end."""
    messages = {
        "timed_out": f"the job exceeded its timeout of {timeout_ms / 1000:g} s",
        "stopped": "the worker is stopping and cannot wait for the job",
        "cancelled": "the job was cancelled",
        "lease_lost": "the job's lease was lost, so its outcome cannot be stored",
    }
    return _make(code, messages[code])


def _payload_error(problem: str, keys: Iterable[Any], undecodable: bool = False) -> PayloadError:
    """Returns a PayloadError for the value at the path `keys`, such as ["payload", "ids", 0].

    With `undecodable`, raising it in a handler fails the job without retries.
    """
    path = ".".join(str(key)[:200] for key in keys)
    path = "".join(c if c.isprintable() else "?" for c in path)
    error = PayloadError(f"{path}: {problem}")
    error.error_code, error.path, error._argument_mismatch = "payload", path, undecodable
    return error
