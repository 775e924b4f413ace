# SPDX-License-Identifier: MIT
"""Converts exceptions to stored job errors, and terminates processes forked by a handler."""
from __future__ import annotations

import logging
import os
import re
import sys
import traceback
from types import TracebackType
from typing import NoReturn

_CONTROL_TO_SPACE = dict.fromkeys([*range(0x20), *range(0x7F, 0xA0)], " ")


def _replace_control_characters(record: logging.LogRecord) -> bool:
    """Keeps stored names, ids and error messages from controlling a terminal or forging lines."""
    if isinstance(record.args, tuple):
        record.args = tuple(
            arg.translate(_CONTROL_TO_SPACE) if isinstance(arg, str) else arg for arg in record.args
        )
    return True


log = logging.getLogger("jobqueue")
log.addFilter(_replace_control_characters)
_HERE = os.path.dirname(os.path.abspath(__file__)) + os.sep
_TRACE_MAX = 60 * 1024
# Tracebacks quote source lines, which may contain a URL with a password.
_PASSWORD = re.compile(r"(\w://[^\s:/@'\"]*):[^\s@'\"]+@")
_CHAIN_MAX = 16


def class_name(kind: type) -> str:
    """Returns a name such as shop.errors.NoStock or ValueError."""
    module = kind.__module__
    return kind.__qualname__ if module == "builtins" else f"{module}.{kind.__qualname__}"


def message_of(error: BaseException) -> str:
    """Returns str(error), or a placeholder if __str__ raises."""
    try:
        return str(error)
    except BaseException:  # recording an error must not fail
        return "<the exception's text cannot be made>"


def _own(trace: TracebackType | None) -> TracebackType | None:
    """Skips the leading frames that belong to this package."""
    while trace and trace.tb_next and trace.tb_frame.f_code.co_filename.startswith(_HERE):
        trace = trace.tb_next
    return trace


def _where(error: BaseException) -> str:
    trace = error.__traceback__
    while trace and trace.tb_next:
        trace = trace.tb_next
    return f"{trace.tb_frame.f_code.co_filename}:{trace.tb_lineno}" if trace else ""


def _trace(error: BaseException) -> str:
    try:
        told = traceback.TracebackException(
            type(error), error, _own(error.__traceback__), limit=-100, compact=True
        )
        return _PASSWORD.sub(r"\1:***@", "".join(told.format())[:_TRACE_MAX])
    except BaseException:  # a failing __repr__, or a stack overflow
        return ""


def record(error: BaseException) -> tuple[str, str, str, str]:
    """Class, message, file:line and trace, without the values of variables."""
    return class_name(type(error)), message_of(error), _where(error), _trace(error)


def chain(error: BaseException) -> list[BaseException]:
    """Returns the exception followed by its causes."""
    found: list[BaseException] = []
    step: BaseException | None = error
    while step is not None and step not in found and len(found) < _CHAIN_MAX:
        found.append(step)
        step = step.__cause__ or step.__context__
    return found


def report(where: str, error: BaseException) -> None:
    """Logs an exception that cannot be propagated to the application."""
    text = message_of(error)
    try:
        log.error("%s raised %s: %s", where, class_name(type(error)), text, exc_info=error)
    except BaseException:  # a log handler failed, so the error cannot be reported
        pass


def exit_status(error: SystemExit) -> int:
    """Returns the exit status that the interpreter would use."""
    if error.code is None:
        return 0
    return error.code if isinstance(error.code, int) else 1


def flush_output() -> None:
    """Flushes stdout and stderr, ignoring errors such as a broken pipe."""
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except Exception:  # closed, replaced, or full
            pass


def leave_fork(error: BaseException | None) -> NoReturn:
    """Exits a process that was forked inside a handler and has returned from that handler."""
    status = 0
    if isinstance(error, SystemExit):
        status = exit_status(error)
    elif error is not None:
        status = 1
        try:
            sys.excepthook(type(error), error, error.__traceback__)
        except BaseException:
            pass
    flush_output()
    os._exit(status & 255)
