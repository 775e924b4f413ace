# SPDX-License-Identifier: MIT
"""Usage: django_app.py push JOBS MICROSECONDS | work PROCESSES"""
import os
import sys

import django
from django.conf import settings
from django.core.management import execute_from_command_line

options = {"DSN": os.environ["BENCH_DSN"], "IMPORTS": ["django_app_tasks"]}
settings.configure(
    INSTALLED_APPS=["jobqueue.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    TASKS={"default": {"BACKEND": "jobqueue.django.Backend", "OPTIONS": options}},
)
django.setup()

if sys.argv[1] == "push":
    from django_app_tasks import sleep

    for _ in range(int(sys.argv[2])):
        sleep.enqueue(int(sys.argv[3]))
else:
    execute_from_command_line(["manage.py", "jobqueue", "work", f"--processes={sys.argv[2]}"])
