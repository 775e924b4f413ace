# SPDX-License-Identifier: MIT
from django.tasks import task
from job import run_job


@task
def record(name):
    run_job(name)
