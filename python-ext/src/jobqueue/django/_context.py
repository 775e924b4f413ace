# SPDX-License-Identifier: MIT
# mypy: disable-error-code="name-defined", allow-subclassing-any
"""The first argument of a Django task that has takes_context=True."""
from __future__ import annotations

from dataclasses import dataclass

from .._core import Job
from ._api import packages, tasks
from ._immediate import job_of


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskContext(tasks.TaskContext):
    """Django's TaskContext with jobqueue's running Job.

    A task can thus call context.job.step(...), which stores a result so that a retry can reuse it.
    """

    job: Job


# Django's immediate backend runs a task without a worker, as in tests, and always creates Django's
# own TaskContext. This property makes context.job work there too: job_of() imitates a Job.
for _package in packages:
    _package.TaskContext.job = property(job_of)
