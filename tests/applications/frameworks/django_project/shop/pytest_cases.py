# SPDX-License-Identifier: MIT
"""An application's tests, which test_django.py runs with pytest-django."""
import pytest
from django.db import transaction
from django.test import TestCase

from jobqueue.django import testing

from .api import SUCCESSFUL
from .models import notes
from .tasks import anote, native_note, note, ship


@pytest.mark.parametrize(
    "_",
    [pytest.param(real, marks=pytest.mark.django_db(transaction=real)) for real in (False, True)],
)
def test_tasks_follow_the_transactions_of_the_application(_, job_tester):
    job_tester.assert_not_pushed()
    note.using(backend="reference").enqueue("plain")
    for text in "committed", "rolled back":
        with transaction.atomic():
            note.enqueue(text), native_note.delay(text)
            transaction.set_rollback(text == "rolled back")
    for task in note, "shop.tasks.note", native_note:
        pytest.raises(AssertionError, job_tester.assert_not_pushed, task, text="committed")
        pytest.raises(TypeError, job_tester.assert_not_pushed, task, txet="committed")
        job_tester.assert_not_pushed(task, text="rolled back")
    job_tester.run_pending()
    assert notes() == ["plain", "committed", "committed"]


def test_an_async_task_uses_the_connection_of_the_test(db, job_tester, django_assert_num_queries):
    with django_assert_num_queries(1):
        anote.enqueue("async")
        job_tester.run_pending()


def test_a_child_counts_as_pushed(db, job_tester):
    ship.enqueue(1)
    job_tester.run_pending()
    assert len(job_tester.pushed()) == 2


def test_an_assertion_about_a_replaced_backend_raises(settings, job_tester):
    settings.TASKS = {"default": {"BACKEND": f"{settings.TASK_API}.backends.dummy.DummyBackend"}}
    pytest.raises(RuntimeError, job_tester.assert_not_pushed)


class CallbackTest(TestCase):
    def test_captured_callbacks_do_not_repeat_a_push(self):
        jobs = self.enterContext(testing.job_tester())
        with self.captureOnCommitCallbacks(execute=True), transaction.atomic():
            result = note.enqueue("once")
        self.assertEqual(jobs.run_pending(), 1)
        result.refresh()
        self.assertEqual(result.status, SUCCESSFUL)
