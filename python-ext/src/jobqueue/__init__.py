# SPDX-License-Identifier: MIT
"""Background jobs on SQLite, Redis, PostgreSQL, MariaDB or MySQL, with a native worker.

Example:

    from jobqueue import Queue, Worker, Job, task

    @task("invoice.send", queue="mail", tries=5, timeout=60)
    def send_invoice(job: Job, invoice: int) -> None: ...

    send_invoice.push(Queue("sqlite:queue.db"), invoice=7)
"""
import importlib as _importlib
import typing as _typing

from . import _client_libraries  # noqa: F401 - must precede every import of _core
from . import steps  # noqa: F401 - adds the step methods to Job
from ._arguments.converters.builder import register_type
from ._core import Job, version as __version__
from ._current_job import current_job
from ._arguments.secret import Secret
from ._steps.step import Step
from .dashboard import Dashboard
from .errors import (
    ActionIncomplete,
    ChildFailed,
    DuplicateJob,
    GuardFailed,
    InvalidSecret,
    InvalidStepValue,
    JobDead,
    JobStop,
    JobTimeout,
    JobUndone,
    LeaseLost,
    NotFound,
    NotRetryable,
    OutcomeUnknown,
    PayloadError,
    PushIncomplete,
    QueueError,
    QueueFull,
    RecordedError,
    RetryAfter,
    SignalTimedOut,
    StepError,
    StepFailed,
    StoreError,
    Suspended,
    UncommittedTransaction,
    UndoFailed,
    WaitTimeout,
)
from .handles import JobHandle
from .pools import check_pools, run_pools
from .queue import Queue
from .records import Event, FlowInfo, JobInfo, QuotaInfo, State, Stats, StepInfo
from .tasks import Task, set_default, task

if _typing.TYPE_CHECKING:
    from . import console
    from .worker import Worker
else:
    # A process that only pushes jobs does not load the worker, which needs asyncio (rule G17).
    def __getattr__(name: str) -> object:
        if name == "console":
            return _importlib.import_module(".console", __name__)
        if name == "Worker":
            return _importlib.import_module(".worker", __name__).Worker
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return list({*globals(), *__all__})


# The reference has this order, so the main names come first.
__all__ = [
    "task",
    "Task",
    "JobHandle",
    "Queue",
    "Worker",
    "Job",
    "ActionIncomplete",
    "ChildFailed",
    "Dashboard",
    "DuplicateJob",
    "Event",
    "FlowInfo",
    "GuardFailed",
    "InvalidSecret",
    "InvalidStepValue",
    "JobDead",
    "JobInfo",
    "JobStop",
    "JobTimeout",
    "JobUndone",
    "LeaseLost",
    "NotFound",
    "NotRetryable",
    "OutcomeUnknown",
    "PayloadError",
    "PushIncomplete",
    "QueueError",
    "QueueFull",
    "QuotaInfo",
    "RecordedError",
    "RetryAfter",
    "Secret",
    "SignalTimedOut",
    "State",
    "Stats",
    "Step",
    "StepError",
    "StepFailed",
    "StepInfo",
    "StoreError",
    "Suspended",
    "UncommittedTransaction",
    "UndoFailed",
    "WaitTimeout",
    "__version__",
    "check_pools",
    "console",
    "current_job",
    "register_type",
    "run_pools",
    "set_default",
]

# Show the public import path in tracebacks and stored errors.
for _name in __all__:
    if getattr(globals().get(_name), "__module__", "").startswith("jobqueue."):
        globals()[_name].__module__ = "jobqueue"
del _name
