"""Run by `manage.py test`, to show that each test starts with an empty store of its own."""
from django.test import TestCase, TransactionTestCase, tag

from jobqueue.django.testing import EmptyStoreMixin

from .api import default_task_backend as backend
from .models import notes
from .tasks import native_note, note, ship


class TaskTest(EmptyStoreMixin, TransactionTestCase):
    def test_jobs_run(self):
        self.assertEqual((backend.queue.stats("default").backlog, backend.queue.limits()), (0, []))
        note.enqueue("django")
        native_note.delay(text="native")
        worker = backend.create_worker()
        while worker.run_next():
            pass
        self.assertEqual(notes(), ["django", "native"])
        note.enqueue("left over")
        backend.queue.limit("default", concurrency=1)

    test_jobs_run_again = test_jobs_run


class RollbackTest(TestCase):
    def test_a_job_is_rolled_back_with_the_test(self):
        if backend.in_transaction:
            note.enqueue("rolled back")
            self.assertEqual(backend.queue.stats("default").backlog, 0)
            backend.queue.close()


class EnqueueTest(EmptyStoreMixin, TestCase):
    def test_enqueue(self):
        note.enqueue("rolled back")

    test_enqueue_again = test_enqueue


@tag("memory")
class MemoryStoreTest(EmptyStoreMixin, TestCase):
    def test_job_runs_inside_the_transaction_of_the_test(self):
        self.assertEqual((backend.queue.stats("default").backlog, notes()), (0, []))
        native_note.delay(text="run"), native_note.delay(text="left over")
        backend.create_worker().run_next()
        self.assertEqual(notes(), ["run"])

    test_job_runs_again = test_job_runs_inside_the_transaction_of_the_test

    def test_steps_run_inside_the_transaction_of_the_test(self):
        result, worker = ship.enqueue(1), backend.create_worker()
        backend.queue.signal(result.id, "approved", "yes")
        while worker.run_next():
            pass
        result.refresh()
        self.assertEqual((result.return_value, notes()), (["yes", 1], ["shipping 1", "label"]))
