# SPDX-License-Identifier: MIT
"""Tests of an application that uses django-tasks whatever the Django version, as Wagtail does."""
from unittest.mock import Mock

from django.test import TestCase, override_settings
from django_tasks import signals, task

from jobqueue.django.testing import job_tester

IMMEDIATE = {"default": {"BACKEND": "django_tasks.backends.immediate.ImmediateBackend"}}


@task()
def reindex():
    pass


with override_settings(TASKS=IMMEDIATE):  # as with test settings; the task gets another class

    @task(takes_context=True)
    def publish(context):
        return context.job.step("publish", lambda: "published")


class BackportTest(TestCase):
    def test_the_worker_runs_its_tasks_and_sends_its_signals(self):
        jobs, calls = self.enterContext(job_tester()), Mock()
        for signal in signals.task_enqueued, signals.task_started, signals.task_finished:
            signal.connect(lambda **kwargs: calls(), weak=False)
        reindex.enqueue(), publish.enqueue()
        self.assertEqual((jobs.run_pending(), calls.call_count), (2, 6))

    @override_settings(TASKS=IMMEDIATE)
    def test_steps_run_on_its_immediate_backend(self):
        self.assertEqual(publish.enqueue().return_value, "published")
