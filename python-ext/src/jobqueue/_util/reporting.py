# SPDX-License-Identifier: MIT
"""Converts exceptions to stored job errors, and logs failures and uncaught exceptions."""
from __future__ import annotations

import logging
import os
import re
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import FunctionType, TracebackType
from typing import TYPE_CHECKING

from ..errors import RecordedError, RetryAfter, StepFailed, Suspended

if TYPE_CHECKING:
    from .._core import Job
    from ..records import JobInfo

# ---- describing an exception -------------------------------------------------------------------

_PACKAGE_DIRECTORY = os.path.dirname(os.path.dirname(os.path.abspath(__file__))) + os.sep
# Tracebacks quote source lines, which may contain a URL with a password.
_PASSWORD = re.compile(r"(\w://[^\s:/@'\"]*):[^\s@'\"]+@")
_FRAME = re.compile(r'^  File "(.*)", line (\d+), in (.*)$', re.MULTILINE)
_MAX_FRAMES = 100
_MAX_STACK_CHARACTERS = 60 * 1024
_MAX_CACHED_STACKS = 64
# Formatting a stack parses the source of every frame, which takes longer than ten short jobs. When
# a service is down, thousands of jobs fail at the same few places.
_stack_cache: dict[tuple[object, ...], str] = {}


def class_name(cls: type) -> str:
    """Returns a name such as shop.errors.NoStock or ValueError."""
    module = cls.__module__
    return cls.__qualname__ if module == "builtins" else f"{module}.{cls.__qualname__}"


def message_of(error: BaseException) -> str:
    try:
        return str(error)
    except BaseException:  # recording an error must not fail
        return "<exception str() failed>"


def _skip_internal_frames(trace: TracebackType | None) -> TracebackType | None:
    while (
        trace and trace.tb_next and trace.tb_frame.f_code.co_filename.startswith(_PACKAGE_DIRECTORY)
    ):
        trace = trace.tb_next
    return trace


def _location(error: BaseException) -> str:
    """Returns the innermost file:line, outside this package if possible."""
    frames = traceback.walk_tb(error.__traceback__)
    places = [f"{frame.f_code.co_filename}:{line}" for frame, line in frames]
    for place in reversed(places):
        if not place.startswith(_PACKAGE_DIRECTORY):
            return place
    return places[-1] if places else ""


def _format_stack(trace: TracebackType) -> str:
    positions: list[object] = []
    entry: TracebackType | None = trace
    while entry:
        code = entry.tb_frame.f_code
        positions += code, code.co_filename, entry.tb_lasti, entry.tb_lineno
        entry = entry.tb_next
    key = tuple(positions)
    if (text := _stack_cache.get(key)) is None:
        if len(_stack_cache) >= _MAX_CACHED_STACKS:
            _stack_cache.clear()
        frames = traceback.format_tb(trace, limit=-_MAX_FRAMES)
        text = "".join(frames)[:_MAX_STACK_CHARACTERS]
        _stack_cache[key] = text
    return text


def _format_exception(error: BaseException) -> str:
    """Like traceback.format_exception(), but uses the cached stack for a simple exception."""
    trace = _skip_internal_frames(error.__traceback__)
    # A group has nested tracebacks. For NameError and AttributeError, Python needs the frames to
    # add its hint "Did you mean".
    needs_full_formatting = isinstance(error, (BaseExceptionGroup, NameError, AttributeError))
    is_chained = error.__cause__ is not None or error.__context__ is not None
    if trace and not needs_full_formatting and not is_chained:
        summary = "".join(traceback.format_exception_only(type(error), error))
        return f"Traceback (most recent call last):\n{_format_stack(trace)}{summary}"
    return "".join(traceback.format_exception(type(error), error, trace, limit=-_MAX_FRAMES))


def _format_traceback(error: BaseException) -> str:
    try:
        text = _format_exception(error)  # the library truncates it, after masking secrets
        return _PASSWORD.sub(r"\1:***@", text) if "://" in text else text
    except BaseException:  # a failing __repr__, or a stack overflow
        return ""


def _underlying_error(error: BaseException) -> BaseException:
    cause = error.__cause__
    return cause if isinstance(error, RetryAfter) and cause is not None else error


def describe_error(error: BaseException) -> tuple[str, str, str, str]:
    """Returns the class, message, file:line and traceback. Variable values are left out."""
    # Report the exception of the step's function, which may have been raised in an earlier run.
    if isinstance(error, StepFailed) and error.error_class:
        return error.error_class, str(error), error._location, error._trace
    cause = _underlying_error(error)
    return class_name(type(cause)), message_of(cause), _location(cause), _format_traceback(error)


def error_with_frames(message: str, trace: str) -> RecordedError:
    """Rebuilds the traceback of a process that died, so that logs and Sentry show its frames."""
    entry = None
    for file, line, name in reversed(_FRAME.findall(trace)):
        # A traceback needs frame objects, which have no constructor. So give an empty generator
        # function this file, name and line. Calling it creates a frame without running any code.
        code = (lambda: (yield)).__code__
        code = code.replace(co_filename=file, co_name=name, co_firstlineno=int(line))
        generator = FunctionType(code, {})()
        entry = TracebackType(entry, generator.gi_frame, -1, int(line))
    return RecordedError(message).with_traceback(entry)


def _utf8(text: str) -> bytes:
    return text.encode(errors="backslashreplace")


def record_error(job: Job, error: str | BaseException) -> None:
    """Sets the error that is stored with the job's outcome."""
    if isinstance(error, str):
        cls, message, location, trace = "", error, "", ""
    else:
        cls, message, location, trace = describe_error(error)
    job._set_error(
        _utf8(cls) or None, _utf8(message), _utf8(location) or None, _utf8(trace) or None
    )


MAX_CHAINED_EXCEPTIONS = 16


def exception_chain(error: BaseException) -> list[BaseException]:
    found: list[BaseException] = []
    current: BaseException | None = error
    while current is not None and current not in found and len(found) < MAX_CHAINED_EXCEPTIONS:
        found.append(current)
        current = current.__cause__ or current.__context__
    return found


# ---- logging -----------------------------------------------------------------------------------

# If a job is dead for one of these reasons, its last attempt normally logs the error.
# log_dead_job() then only warns, so that error trackers do not report it twice.
REASONS_LOGGED_BY_ATTEMPT = (
    "attempts_exhausted",
    "crashed",
    "deadline_passed",
    "not_retryable",
    "timed_out",
    "undecodable",
    "undo_failed",
)
_CONTROL_TO_SPACE = dict.fromkeys([*range(0x20), *range(0x7F, 0xA0)], " ")


def _replace_control_characters(record: logging.LogRecord) -> bool:
    """Keeps stored names, ids and error messages from controlling a terminal or forging lines."""
    if isinstance(record.args, tuple):
        record.args = tuple(
            a.translate(_CONTROL_TO_SPACE) if isinstance(a, str) and not a.isprintable() else a
            for a in record.args
        )
    return True


def _get_logger(name: str) -> logging.Logger:
    logger = logging.getLogger(name)
    logger.addFilter(_replace_control_characters)
    return logger


log = logging.LoggerAdapter(_get_logger("jobqueue"))  # so that log_under() reaches its importers
_attempt_log = _get_logger("jobqueue.attempts")
# The worker's output already shows failed attempts. Without any handler, logging would repeat them
# on standard error.
_attempt_log.addHandler(logging.NullHandler())


def log_under(parent: str) -> None:
    """Replaces the loggers "jobqueue" and "jobqueue.attempts" with descendants of `parent`."""
    global _attempt_log
    log.logger = _get_logger(f"{parent}.jobqueue")
    _attempt_log = _get_logger(f"{parent}.jobqueue.attempts")


def log_exception(source: str, error: BaseException) -> None:
    """Logs an exception that cannot be propagated to the application.

    `source` names the code that raised it, such as "a deferred cleanup".
    """
    message = message_of(error)
    with suppress(BaseException):  # a log handler failed, so the error cannot be reported
        log.error("%s raised %s: %s", source, class_name(type(error)), message, exc_info=error)


@contextmanager
def logging_errors(operation: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        log_exception(operation, error)


def log_ignored_exception(job: Job, error: BaseException) -> None:
    """Warns of an exception raised after a step has suspended the job, which will run again."""
    # Of a group, only the members other than Suspended matter. split() returns them second.
    others = error.split(Suspended)[1] if isinstance(error, BaseExceptionGroup) else error
    if others is None or any(isinstance(e, Suspended) for e in exception_chain(others)):
        return  # the exception is the suspension itself, or was caused by it
    message = "Queue job %s %s is suspended, so its exception is ignored"
    log.warning(message, job.name, job.id, exc_info=others)


def log_open_transaction(connection: str) -> None:
    """Logs the rollback of an explicit transaction that no job's error reports."""
    log.error("a transaction was left open on %s, so it was rolled back", connection)


def log_failed_attempt(job: Job, outcome: str, cause: BaseException | str) -> None:
    """Logs a failed attempt. `cause` is the exception, or a description if there is none."""
    error = None if isinstance(cause, str) else _underlying_error(cause)
    with suppress(BaseException):  # a failing log handler must not change the job's outcome
        if error is None or isinstance(error, RecordedError):  # no original exception to name
            description = str(cause)
        else:
            description = f"{class_name(type(error))}: {message_of(error)}"
        _attempt_log.log(
            logging.WARNING if isinstance(error, RetryAfter) else logging.ERROR,
            "Queue job %s %s failed on attempt %d: %.2000s",
            job.name,
            job.id,
            job.attempt,
            description,
            exc_info=None if error is None else (type(error), error, error.__traceback__),
            extra={
                "job_id": job.id,
                "job_name": job.name,
                "job_queue": job.queue,
                "job_attempt": job.attempt,
                "job_outcome": outcome,
            },
        )


def _last_attempt_logged_error(info: JobInfo) -> bool:
    """Whether log_failed_attempt() has already logged a dead job's failure at the level ERROR."""
    last = info.history[-1] if info.history else {}
    return bool(
        info.reason in REASONS_LOGGED_BY_ATTEMPT
        and last.get("outcome") in ("failed", "timed_out", "crashed", "exited", "cleanup_failed")
        and last["class"] != class_name(RetryAfter)  # which is only logged as a warning
    )


def log_dead_job(info: JobInfo, cause: str) -> None:
    """Logs a permanent failure as an error, or as a warning if the last attempt logged an error."""
    if info.reason == "cancelled":  # someone asked for this, possibly for a whole backlog
        log.info("Queue job %s %s was cancelled", info.name, info.id)
        return
    level = logging.WARNING if _last_attempt_logged_error(info) else logging.ERROR
    log.log(level, "Queue job %s %s failed permanently: %.2000s", info.name, info.id, cause)
