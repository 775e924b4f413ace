# SPDX-License-Identifier: MIT
"""Reports the application's source files to `work --reload`, which restarts when one changes."""
from __future__ import annotations

import os
import sys
import traceback

from .. import _core

_module_count = 0  # size of sys.modules when the files were last reported


def watch_loaded_modules() -> None:
    """Reports the files of all imported modules. Does nothing without --reload."""
    global _module_count
    if len(sys.modules) == _module_count:
        return
    _module_count = len(sys.modules)
    if not _core.console_reloads():
        return
    for module in list(sys.modules.values()):
        path = getattr(module, "__file__", None)
        if isinstance(path, str) and path.endswith(".py"):
            _core.console_watch_file(os.path.abspath(path))


def watch_traceback(error: BaseException) -> None:
    """Reports the files in a traceback, because a failed import is missing from sys.modules."""
    if isinstance(error, SyntaxError) and error.filename:
        _core.console_watch_file(os.path.abspath(error.filename))
    for frame, _ in traceback.walk_tb(error.__traceback__):
        if os.path.isfile(frame.f_code.co_filename):
            _core.console_watch_file(os.path.abspath(frame.f_code.co_filename))
