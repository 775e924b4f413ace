# SPDX-License-Identifier: MIT
"""Native tasks and undos under Django's immediate and dummy backends."""
import asyncio
from importlib import import_module

from asgiref.sync import sync_to_async
from django.conf import settings
from django.test import TestCase, override_settings

import jobqueue
from jobqueue.django import default_queue, message, task
from jobqueue.django.testing import job_tester
from shop.models import notes
from shop.tasks import native_note, note

DUMMY = {"BACKEND": f"{settings.TASK_API}.backends.dummy.DummyBackend"}


@jobqueue.task(track=True, queue="math", failed=lambda info, error: note.func(error.class_name))
def invert(n: int) -> float:
    return 1 / n


def stream_one(step: jobqueue.Step) -> int:
    step.preview(0)
    return 1


@jobqueue.task(track=True)
def with_steps(job: jobqueue.Job) -> float:
    job.sleep("nap", 3600)
    return job.step("one", stream_one) + job.call_all("children", [invert.message(2)])[0]


@jobqueue.task(debounce=60, unique=True)
async def outer(text: str) -> None:
    await native_note.adelay(text)


@jobqueue.task()
def note_result(job: jobqueue.Job) -> None:
    note.func(str(job.result_of()))


@override_settings(TASKS={"default": settings.TASKS["reference"]})
class NativeTaskTest(TestCase):
    def test_the_handle_has_the_result(self):
        self.assertEqual(invert.using(delay=60).delay(4).wait(0), 0.25)

    def test_a_failure_is_logged_and_stored(self):
        with self.assertLogs("jobqueue"):
            handle = invert.delay(0)
        self.assertRaisesMessage(jobqueue.QueueError, "division by zero", handle.wait, 0)
        self.assertEqual(notes(), ["ZeroDivisionError"])

    def test_steps_run_in_place(self):
        self.assertEqual(with_steps.delay().wait(0), 1.5)

    def test_a_flow_runs_to_its_end(self):
        members = [native_note.message("a"), invert.message(2), note_result]
        default_queue().chain(members, then=message(note, "b"))
        self.assertEqual(notes(), ["a", "0.5", "b"])

    async def test_async_tasks_use_the_transaction_of_the_test(self):
        await outer.adelay("a")
        await sync_to_async(outer.delay)("a")
        self.assertEqual(await sync_to_async(notes)(), ["a", "a"])

    async def test_delay_works_in_a_coroutine(self):
        self.assertEqual(invert.delay(4).wait(0), 0.25)

    @override_settings(TASKS={"default": DUMMY})
    def test_the_dummy_backend_only_stores_the_job(self):
        self.assertIs(native_note.delay("a").info().state, jobqueue.State.READY)
        self.assertEqual(notes(), [])


def undo(step, name):
    note.func(f"undo {name} {step.result == step.key}")


def run_saga(get_job, end):
    get_job().step("a", lambda step, _: step.key, "a", undo=undo)
    get_job().commit()
    get_job().step("b", lambda step, _: step.key, "b", undo=undo)
    get_job().call("c", invert, 2, undo=lambda step: note.func(f"undo c {step.result}"))
    get_job().step("d", list, undo=lambda: 1 / (end != "undo fails"))
    if end == "fail":
        return get_job().fail("no")
    if end == "not retryable":
        raise jobqueue.NotRetryable
    assert end != "bug"
    get_job().using(tries=1).step("e", int, "e", undo=undo)


@task(takes_context=True)
def django_saga(context, end):
    run_saga(lambda: context.job, end)


@jobqueue.task()
def native_saga(job: jobqueue.Job, end: str) -> None:
    run_saga(lambda: job, end)


@task(takes_context=True)
async def async_saga(context):
    async with asyncio.TaskGroup() as group:
        group.create_task(context.job.astep("a", int, "a", undo=sync_to_async(undo)))


@task(takes_context=True)
def parent_saga(context):
    context.job.call("child", django_saga, "step")


@override_settings(TASKS={"default": settings.TASKS["reference"]})
class UndoTest(TestCase):
    UNDONE = ["undo e False", "undo c 0.5", "undo b True"]

    def test_a_django_task_is_undone(self):
        self.assertEqual(django_saga.enqueue("step").status, "FAILED")
        self.assertEqual(notes(), self.UNDONE)

    def test_a_child_job_is_undone(self):
        parent_saga.enqueue()
        self.assertEqual(notes(), self.UNDONE)

    def test_a_native_task_is_undone(self):
        native_saga.delay("step")
        native_saga.delay("fail")
        self.assertEqual(notes(), self.UNDONE + self.UNDONE[1:])

    async def test_an_async_task_is_undone(self):
        await async_saga.aenqueue()
        self.assertEqual(await sync_to_async(notes)(), ["undo a False"])

    def test_not_retryable_gives_up(self):
        django_saga.enqueue("not retryable")
        native_saga.delay("not retryable")
        self.assertEqual(notes(), self.UNDONE[1:] * 2)

    def test_a_bug_undoes_nothing(self):
        django_saga.enqueue("bug")
        self.assertEqual(notes(), [])

    def test_a_failed_undo_ends_the_undoing(self):
        errors = django_saga.enqueue("undo fails").errors
        self.assertIs(errors[-1].exception_class, jobqueue.UndoFailed)
        self.assertEqual(notes(), self.UNDONE[:1])

    def test_a_worker_reports_the_failure_once_after_the_undos(self):
        def receive(task_result, **kwargs):
            note.func(f"{task_result.status} {task_result.errors[-1].exception_class_path}")

        finished = import_module(f"{settings.TASK_API}.signals").task_finished
        finished.connect(receive)
        self.addCleanup(finished.disconnect, receive)
        with job_tester() as jobs:
            jobs.worker.register(invert)
            result = django_saga.enqueue("step")
            jobs.run_pending(raise_errors=False)
            result.refresh()
        self.assertEqual(notes(), [*self.UNDONE, "FAILED builtins.ValueError"])
        self.assertEqual(result.status, "FAILED")
        self.assertEqual([error.exception_class for error in result.errors], [ValueError])
