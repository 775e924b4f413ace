# SPDX-License-Identifier: MIT
"""The command line: `python -m jobqueue COMMAND`, the same as the program jobqueue."""
from __future__ import annotations

import importlib
import os
import platform
import signal
import sys
import traceback
from typing import Any

from . import _core
from .queue import Queue
from .worker import Worker

_told = 0  # size of sys.modules when the files were last reported for --reload


def _usage(text: str) -> int:
    """Prints a usage error to stderr and returns its exit code."""
    print(f"error: {text}", file=sys.stderr)
    return 2


def _find(module: Any, path: str) -> Any:
    for part in path.split("."):
        module = getattr(module, part)
    return module


def _load(source: str | None) -> Worker | int:
    """The Worker at MODULE:ATTR, or an exit code."""
    if not source:
        return _usage("work needs --app=MODULE:ATTR, where a jobqueue.Worker is")
    name, colon, attribute = source.partition(":")
    if not name or not colon or not attribute:
        return _usage(f'--app: MODULE:ATTR is expected, "{source}" given')
    if "" not in sys.path and "." not in sys.path:
        sys.path.insert(0, "")
    try:
        found = _find(importlib.import_module(name), attribute)
    except ModuleNotFoundError as error:
        if error.name is None or not (name + ".").startswith(error.name + "."):
            raise
        return _usage(f'--app: there is no module "{name}"')
    except AttributeError:
        if name in sys.modules and not _has(sys.modules[name], attribute):
            return _usage(f'--app: the module "{name}" has no "{attribute}"')
        raise
    if not isinstance(found, Worker):
        return _usage(f'--app: "{source}" is not a jobqueue.Worker')
    return found


def _has(module: Any, path: str) -> bool:
    try:
        _find(module, path)
    except AttributeError:
        return False
    return True


def tell_loaded() -> None:
    """Reports the loaded source files, so that `work --reload` can watch them."""
    global _told
    if not _core.console_reloads() or len(sys.modules) == _told:
        return
    _told = len(sys.modules)
    for module in list(sys.modules.values()):
        path = getattr(module, "__file__", None)
        if isinstance(path, str) and path.endswith(".py"):
            _core.console_loaded(os.path.abspath(path))


def _tell_error(error: BaseException) -> None:
    """Reports the files in a traceback, because a failed import is missing from sys.modules."""
    if isinstance(error, SyntaxError) and error.filename:
        _core.console_loaded(os.path.abspath(error.filename))
    for frame, _ in traceback.walk_tb(error.__traceback__):
        if os.path.isfile(frame.f_code.co_filename):
            _core.console_loaded(os.path.abspath(frame.f_code.co_filename))


class _Before:
    """Reads the restart generation before loading the application, so no restart is missed.

    The schema is not created here, and connection errors are left for the worker to handle.
    """

    def __init__(self, dsn: str | None) -> None:
        self.named = dsn is not None
        self.shown: str | None = None
        self.generation = -1
        try:
            queue = Queue(dsn, migrate=False)
        except ValueError:
            if dsn is not None:
                raise
        else:
            self.shown = queue.dsn
            self.generation = queue._generation()
        if dsn is not None:  # becomes the default for Queue() in the application
            os.environ["JOBQUEUE_DSN"] = dsn

    def compare(self, worker: Worker) -> int:
        """Returns 0, or an exit code if the application and command line name different stores."""
        if self.shown == worker.queue.dsn:
            if self.generation >= 0:
                worker._core.set_generation(self.generation)
        elif self.named:
            return _usage(
                "work CONNECTION: the worker of --app has a connection of its own, "
                + worker.queue.dsn
            )
        return 0


def _work(source: str | None, dsn: str | None, queues: list[str], over: Any) -> int:
    try:
        before = _Before(dsn)
    except ValueError as error:
        return _usage(str(error))
    try:
        found = _load(source)
    except BaseException as error:
        _tell_error(error)
        raise
    finally:
        tell_loaded()
    if isinstance(found, int) or (code := before.compare(found)):
        return found if isinstance(found, int) else code
    return found._run(queues, over, found._output)


def run(argv: list[str] | None = None, worker: Worker | None = None) -> int:
    """Runs one command and returns its exit code. argv[0] is the program name.

    If `worker` is given, the `work` command runs it. To give an application its own command line,
    call sys.exit(jobqueue.console.run(sys.argv, worker)).
    """
    if argv is None:
        argv = list(sys.argv)

    def work(source: str | None, dsn: str | None, queues: list[str], over: Any) -> int:
        _heed_signals()
        if worker is None:
            return _work(source, dsn, queues, over)
        if dsn is not None:
            os.environ["JOBQUEUE_DSN"] = dsn  # for queues that handlers create
            worker.queue.close()  # drops spare connections to the previous store
        tell_loaded()
        return worker._run(queues, over, worker._output)

    runtime = f"python {platform.python_version()}"
    return _core.console(argv, worker._core if worker is not None else None, work, runtime)


def _heed_signals() -> None:
    """Restores Python's usual SIGPIPE and SIGINT handling, which job handlers expect."""
    if signal.getsignal(signal.SIGPIPE) == signal.SIG_DFL:
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
    if signal.getsignal(signal.SIGINT) == signal.SIG_DFL:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def main() -> int:
    """Entry point of `python -m jobqueue`. Ctrl-C or a closed pipe ends it without a traceback."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    return run(["python -m jobqueue", *sys.argv[1:]])
