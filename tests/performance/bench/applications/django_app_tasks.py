# SPDX-License-Identifier: MIT
"""The task of django_app.py."""
from django.tasks import task
from job import sleep_and_record


@task
def sleep(microseconds: int) -> None:
    sleep_and_record(microseconds)
