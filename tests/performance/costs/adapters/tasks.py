# SPDX-License-Identifier: MIT
"""Usage: tasks.py django|celery DSN PUSHES (see ./run)"""
import os
import sys

framework, dsn, pushes = sys.argv[1:]


def send_invoice(id, email, amount):
    pass


if framework == "celery":
    from jobqueue.celery import Celery

    push = Celery(jobqueue_dsn=dsn).task(send_invoice).delay
else:
    import django
    from django.conf import settings

    settings.configure(
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
        TASKS={"default": {"BACKEND": "jobqueue.django.Backend", "OPTIONS": {"DSN": dsn}}},
    )
    django.setup()
    from django_tasks import task

    push = task(send_invoice).enqueue

for _ in "warm-up", "measured":
    for i in range(int(pushes)):
        push(i, "user@example.com", amount=3.14)
    os.getloadavg()
