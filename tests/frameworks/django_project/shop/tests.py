# SPDX-License-Identifier: MIT
"""Run by `manage.py test`, to show that jobs go to the test database."""
from django.tasks import default_task_backend
from django.test import TransactionTestCase

from .models import notes
from .tasks import native_note, note


class TaskTest(TransactionTestCase):
    def test_jobs_run(self):
        self.addCleanup(default_task_backend.queue.close)
        note.enqueue("django")
        native_note.delay(text="native")
        worker = default_task_backend.create_worker()
        while worker.run_next():
            pass
        self.assertEqual(notes(), ["django", "native"])
