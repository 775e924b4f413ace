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
    """Django's TaskContext with the running Job, for durable steps: context.job.step(...)."""

    job: Job


# Django's immediate backend always creates Django's own TaskContext. This property makes
# context.job work there too, with an imitation of a Job.
for _package in packages:
    _package.TaskContext.job = property(job_of)
