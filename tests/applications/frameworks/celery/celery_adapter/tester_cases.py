# SPDX-License-Identifier: MIT
"""An application's tests with the fixture job_tester. test_celery_adapter.py runs them."""
import pytest
from application import note, read


def test_a_task_is_selected_by_its_arguments(job_tester):
    note.delay("a")
    job_tester.assert_pushed(note, text="a")
    job_tester.assert_not_pushed(note, text="b")


def test_a_countdown_elapses(job_tester):
    note.apply_async(["a"], countdown=3600)
    assert job_tester.run_pending() == 0
    job_tester.advance(3600)
    assert job_tester.run_pending() == 1


def test_the_exception_of_a_task_is_raised(job_tester):
    read.delay("missing")
    with pytest.raises(FileNotFoundError):
        job_tester.run_pending()
