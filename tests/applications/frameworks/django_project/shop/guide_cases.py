# SPDX-License-Identifier: MIT
"""The guides' code in an application's tests, for `manage.py test` and for pytest-django."""
import asyncio

from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import transaction
from django.test import TestCase, TransactionTestCase, override_settings

import jobqueue
from jobqueue.django import task
from jobqueue.django.testing import job_tester

from .api import default_task_backend as backend
from .models import Note, notes
from .tasks import aleave_atomic_open, anote, aship, index, native_note, note, ship


@task(tries=5, backoff=[10, 60, 300], timeout=30, retry_on=[OSError], unique=True)
async def count():
    return await Note.objects.acount()


@jobqueue.task("count.native", track=True)
async def native_count() -> int:
    return await Note.objects.acount()


@task(takes_context=True)
def note_previous(context):
    note.func(context.job.result_of())


@task(cron="30 2 * * *", timezone="UTC")
def report():
    note.func("report")


@task(timeout=1, tries=1)
async def time_out():
    await asyncio.sleep(600)


@task(takes_context=True)
def report_progress(context):
    job = context.job
    job.progress(50, "half"), job.keep_alive(), job.raise_if_interrupted()
    return job.is_cancelled() or job.is_stopping()


def value_of(result):
    result.refresh()
    return result.return_value


class WorkerCases:
    def setUp(self):
        self.jobs = self.enterContext(job_tester())

    def run_jobs(self):
        self.jobs.run_pending()

    async def arun_jobs(self):
        await self.jobs.arun_pending()

    def test_async_tasks_see_the_rows_of_the_test(self):
        note.func("row")
        result, handle = count.enqueue(), native_count.delay()
        self.run_jobs()
        self.assertEqual((value_of(result), handle.wait(1)), (1, 1))

    async def test_an_async_test_runs_tasks(self):
        await note.aenqueue("sync"), await anote.aenqueue("async")
        await native_note.adelay("native")
        await self.arun_jobs()
        self.assertEqual(await sync_to_async(notes)(), ["sync", "async", "native"])

    def test_only_the_queries_of_tasks_are_counted(self):
        with self.assertNumQueries(3):
            note.enqueue("sync"), anote.enqueue("async"), native_note.delay("native")
            self.run_jobs()

    def test_tasks_run_after_their_transaction(self):
        for text in "rolled back", "committed":
            with transaction.atomic():
                transaction.atomic(note.enqueue)(text)
                self.assertEqual(notes(), [])
                transaction.set_rollback(text == "rolled back")
        self.run_jobs()
        self.assertEqual(notes(), ["committed"])

    def test_a_chain_passes_results(self):
        backend.queue.chain([backend.message(anote, text="a"), backend.message(note_previous)])
        self.run_jobs()
        self.assertEqual(notes(), ["a", "a"])

    def test_steps_wait_for_a_signal(self):
        for result in ship.enqueue(1), aship.enqueue(2):
            self.run_jobs()
            backend.queue.signal(result.id, "approved", "yes")
            self.run_jobs()
            self.assertEqual(value_of(result), ["yes", 1])

    def test_a_debounced_task_and_a_schedule_come_due(self):
        result = index.enqueue(1, "text")
        self.jobs.advance(86400)
        self.jobs.run_pending()
        self.assertEqual((value_of(result), notes()), ("text", ["report"]))


class RollbackTest(WorkerCases, TestCase):
    def test_an_async_task_times_out(self):
        time_out.enqueue(), note.enqueue("next")
        self.assertRaises(jobqueue.JobTimeout, self.jobs.run_pending)
        self.assertEqual(self.jobs.run_pending(), 1)


class CommitTest(WorkerCases, TransactionTestCase):
    def test_an_async_task_must_end_its_transaction(self):
        aleave_atomic_open.enqueue()
        self.assertRaises(jobqueue.UncommittedTransaction, self.jobs.run_pending)


class ImmediateCases(WorkerCases):
    def setUp(self):
        super().setUp()
        self.jobs.run_immediately()

    def run_jobs(self):
        pass

    async def arun_jobs(self):
        pass


class ImmediateRollbackTest(ImmediateCases, TestCase):
    pass


class ImmediateCommitTest(ImmediateCases, TransactionTestCase):
    pass


@override_settings(TASKS={"default": settings.TASKS["reference"]})
class ImmediateBackendTest(TestCase):
    def test_options_are_accepted(self):
        self.assertEqual(count.enqueue().return_value, 0)

    def test_a_task_may_report_progress(self):
        self.assertIs(report_progress.enqueue().return_value, False)

    def test_a_job_method_that_needs_a_worker_names_the_remedy(self):
        self.assertIn("run_immediately()", note_previous.enqueue().errors[0].traceback)

    def test_a_native_task_runs_at_once(self):
        native_note.delay("a")
        self.assertEqual(notes(), ["a"])

    def test_the_job_tester_replaces_the_backend(self):
        self.enterContext(job_tester()).run_immediately()
        backend.queue.chain([backend.message(note, "a"), native_note.message("b")])
        self.assertEqual(notes(), ["a", "b"])


class NoSettingTest(TestCase):
    @override_settings()
    def test_the_job_tester_needs_no_setting(self):
        del settings.TASKS
        with job_tester() as jobs:
            note.enqueue("a")
            self.assertEqual(jobs.run_pending(), 1)
