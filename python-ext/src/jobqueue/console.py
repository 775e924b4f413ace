# SPDX-License-Identifier: MIT
"""The command line. `jobqueue` and `python -m jobqueue` offer the commands of the C program."""
from __future__ import annotations

import importlib
import operator
import os
import platform
import signal
import sys
from typing import Any

from . import _core, _databases
from ._reload import watch_loaded_modules, watch_traceback
from .queue import Queue
from .worker import Worker


def _usage_error(message: str) -> int:
    """Prints a usage error to stderr and returns its exit code."""
    print(f"error: {message}", file=sys.stderr)
    return 2


def _load(source: str | None) -> Worker | int:
    """Imports the Worker at MODULE:ATTR. Returns an exit code after a usage error."""
    if not source:
        return _usage_error("work: use --app=MODULE:ATTR to name the jobqueue.Worker to run")
    name, colon, attribute = source.partition(":")
    if not name or not colon or not attribute:
        return _usage_error(f'--app: expected MODULE:ATTR, got "{source}"')
    if "" not in sys.path and "." not in sys.path:
        sys.path.insert(0, "")
    try:
        module = importlib.import_module(name)
    except ModuleNotFoundError as error:
        if error.name is None or not (name + ".").startswith(error.name + "."):
            raise
        return _usage_error(f'--app: no module named "{name}"')
    try:
        worker = operator.attrgetter(attribute)(module)
    except AttributeError:
        return _usage_error(f'--app: the module "{name}" has no attribute "{attribute}"')
    if not isinstance(worker, Worker):
        return _usage_error(f'--app: "{source}" is not a jobqueue.Worker')
    return worker


class _SelectedStore:
    """The store that the command line or the environment selects.

    Its restart mark is read before the application is loaded, so that a restart requested during
    loading is not missed.
    The schema is not created here, and connection errors are left for the worker to handle.
    """

    def __init__(self, dsn: str | None) -> None:
        self.explicit = dsn is not None
        self.masked_dsn: str | None = None
        self.mark = (-1, -1)  # unknown
        try:
            queue = Queue(dsn, migrate=False)
        except ValueError:
            if dsn is not None:
                raise
        else:
            self.masked_dsn = queue.dsn
            self.mark = queue._restart_mark()
        if dsn is not None:  # becomes the default for Queue() in the application
            os.environ["JOBQUEUE_DSN"] = dsn

    def apply_to(self, worker: Worker) -> int:
        """Passes the mark to the worker. Returns an exit code if it uses another store."""
        if self.masked_dsn == worker.queue.dsn:
            if self.mark[0] >= 0:
                worker._core.set_restart_mark(self.mark)
        elif self.explicit:
            return _usage_error(
                "work: the connection on the command line differs from the one that the "
                f"application's worker uses ({worker.queue.dsn})"
            )
        return 0


def _run_worker(worker: Worker, queues: list[str], overrides: Any) -> int:
    try:
        return worker._run(queues, overrides, worker._output)
    except ValueError as error:  # options that contradict each other are found only now
        return _usage_error(str(error))


def _work(source: str | None, dsn: str | None, queues: list[str], overrides: Any) -> int:
    try:
        store = _SelectedStore(dsn)
    except ValueError as error:
        return _usage_error(str(error))
    _databases.watch()  # to learn which threads own the connections that the application opens
    try:
        worker = _load(source)
    except BaseException as error:
        watch_traceback(error)
        raise
    finally:
        watch_loaded_modules()
    if isinstance(worker, int):
        return worker
    return store.apply_to(worker) or _run_worker(worker, queues, overrides)


def run(argv: list[str] | None = None, worker: Worker | None = None) -> int:
    """Runs one command and returns its exit code. argv defaults to sys.argv.

    If `worker` is given, the `work` command runs it. To give an application its own command line,
    call sys.exit(jobqueue.console.run(sys.argv, worker)).
    """
    if argv is None:
        argv = list(sys.argv)

    def work(source: str | None, dsn: str | None, queues: list[str], overrides: Any) -> int:
        _restore_python_signals()
        if worker is None:
            return _work(source, dsn, queues, overrides)
        if dsn is not None:
            os.environ["JOBQUEUE_DSN"] = dsn  # for queues that handlers create
            worker.queue.close()  # drops spare connections to the previous store
        watch_loaded_modules()
        return _run_worker(worker, queues, overrides)

    runtime = f"python {platform.python_version()}"
    if worker is None:
        return _core.console(argv, None, work, runtime, False)
    return _core.console(argv, worker._core, work, runtime, worker._limits_per_child)


def _restore_python_signals() -> None:
    """Restores Python's usual SIGPIPE and SIGINT handling, which job handlers expect."""
    if signal.getsignal(signal.SIGPIPE) == signal.SIG_DFL:
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
    if signal.getsignal(signal.SIGINT) == signal.SIG_DFL:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def main(program: str = "jobqueue") -> int:
    """Runs the command in sys.argv. Ctrl-C or a closed pipe ends it without a traceback.

    `program` is the name that help texts and hints show.
    """
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    return run([program, *sys.argv[1:]])
