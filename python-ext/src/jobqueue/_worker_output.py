# SPDX-License-Identifier: MIT
"""Supports a stream or a callable as a Worker's `output` option, which receives its log lines.

The C library handles the other values, such as "json" or a path, like any other option.
"""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import _core, _streams
from ._callbacks import synchronous
from ._reporting import log_exception


def split_output(options: dict[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Separates an `output` that is a stream or callable from the options for the library."""
    output = options.get("output")
    if output is None or isinstance(output, (str, bytes)):
        return None, options
    if not callable(output):
        try:
            output.fileno()
        except (AttributeError, OSError, ValueError):
            raise TypeError(
                "output: expected auto, jobs, summary, json, quiet, a path with a slash, an open "
                f"stream with a file descriptor, or a callable, got {type(output).__name__}"
            ) from None
    return output, {key: value for key, value in options.items() if key != "output"}


def apply_output(core: _core.Worker, output: Any) -> None:
    if callable(output):
        core.set_output(_safe_output(synchronous(output, "the output callable")))
    elif output is not None:
        output.flush()
        core.set_output(output.fileno())


def _safe_output(output: Callable[[str], Any]) -> Callable[[str], None]:
    def write_line(line: str) -> None:
        try:
            output(line)
        except BaseException as error:  # an output error must not stop the worker
            log_exception("the output callable", error)
        _streams.flush_files()  # or each child forked later would repeat the buffered output

    return write_line
