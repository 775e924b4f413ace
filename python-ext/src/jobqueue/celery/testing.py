# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""A JobTester for Celery tasks, which lets a test inspect and run the published tasks.

The pytest fixture `job_tester` uses it for a Celery application.
"""
from __future__ import annotations

import inspect
from typing import Any
from unittest import mock

from celery import Task, signals
from kombu.serialization import prepare_accept_content

from .. import testing
from .._core import OUTCOME_FAILED
from .._worker.attempt import Attempt
from ..records import JobInfo
from ._message import Message
from ._worker import CeleryWorker


class JobTester(testing.JobTester):
    """JobTester(app.create_worker()). Eager mode must be off, because it publishes nothing."""

    worker: CeleryWorker

    def __enter__(self) -> testing.JobTester:
        if self.worker.app.conf.task_always_eager:
            raise RuntimeError("a JobTester cannot see eager tasks; set task_always_eager to False")

        # Celery catches a task's exception, so collect it here for run_pending() to raise.
        def collect_error(sender: Any, exception: BaseException, **details: Any) -> None:
            if not sender.request.is_eager:
                self._errors.append(exception)

        signals.task_failure.connect(collect_error)
        self._at_exit.callback(signals.task_failure.disconnect, collect_error)
        # The fixture celery_session_worker may still run, and must not get this test's tasks.
        self._at_exit.enter_context(mock.patch.object(self.worker.app, "_fixture_app", None))
        return super().__enter__()

    def _is_expected(self, attempt: Attempt) -> bool:
        """As in Celery's eager mode, a task that calls retry() does not fail the test."""
        is_task = attempt.job.name in self.worker.app.tasks
        # retry() makes the handler itself end the attempt as failed, with another to follow.
        is_retry = is_task and attempt.job._outcome == OUTCOME_FAILED
        return is_retry or super()._is_expected(attempt)

    def pushed(self, task: object = None, /, **arguments: Any) -> list[JobInfo]:
        """Returns the pushed jobs of a task that have these arguments: pushed(charge, invoice=7).

        An argument matches by its parameter's name, even if it was passed by position.
        """
        declared = self.worker.app.tasks.get(task.name if isinstance(task, Task) else str(task))
        if declared is None:
            return super().pushed(task, **arguments)
        signature = inspect.signature(declared.run)
        signature.bind_partial(**arguments)  # raises TypeError for a misspelled name
        accept = prepare_accept_content(self.worker.app.conf.accept_content)

        def matches(job: JobInfo) -> bool:
            args, kwargs, _ = Message(job, accept=accept).payload
            call = signature.bind_partial(*args)
            call.apply_defaults()
            return arguments.items() <= {**call.arguments, **kwargs}.items()

        return list(filter(matches, super().pushed(declared.name)))
