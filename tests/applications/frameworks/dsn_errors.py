# SPDX-License-Identifier: MIT
"""dsn_errors.py CASE: causes an error with $DSN, and prints the event that Sentry would send."""
import json
import os
import sys

import sentry_sdk

from jobqueue import Queue, Worker, console


def dsn(query=""):
    return os.environ["DSN"] + query


def celery_app(**settings):
    from jobqueue.celery import Celery

    return Celery("shop", **settings)


def configure_django(database=None, **options):
    from django.conf import settings

    settings.configure(
        INSTALLED_APPS=["django_tasks", "jobqueue.django"],
        DATABASES={
            "default": database or {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
        },
        TASKS={"default": {"BACKEND": "jobqueue.django.Backend", "OPTIONS": options}},
    )


def use_django():
    import django

    django.setup()
    from jobqueue.django import default_queue

    default_queue().push("job")


def invalid_queue():
    Queue(dsn("?timout=5"))


def unavailable_store():
    Worker(Queue(dsn())).queue.push("job")


def command_line():
    sys.argv[1:] = ["work", "--app=.relative:worker", f"--dsn={dsn()}"]
    console.main()


def celery_rabbitmq():
    celery_app(broker=dsn().replace("redis", "amqp")).send_task("mail")


def celery_sentinel():
    celery_app(broker=dsn().replace("redis", "sentinel")).send_task("mail")


def celery_unavailable_store():
    celery_app(broker=dsn()).send_task("mail", retry=False)


def celery_worker():
    celery_app(broker=dsn(), jobqueue_dsn="memory:", worker_concurrency="many").create_worker()


def celery_move():
    from jobqueue.celery.__main__ import main

    sys.argv[1:] = ["move", "-A", ".relative:app", f"--broker={dsn()}"]
    main()


def django_invalid_dsn():
    configure_django(DSN=dsn("?timout=5"), ENQUEUE="on_commit")
    use_django()


def django_mistyped_key():
    configure_django(dsn=dsn())
    use_django()


def django_database():
    configure_django(
        {
            "ENGINE": "django.db.backends.postgresql",
            "NAME": "shop",
            "PASSWORD": dsn(),
            "OPTIONS": {"read_timeout": "never"},
        }
    )
    use_django()


def main():
    sentry_sdk.init(
        "http://key@127.0.0.1:9/1",
        auto_enabling_integrations=False,
        before_send=lambda event, hint: print(json.dumps(event)),
    )
    try:
        globals()[sys.argv[1]]()
    except Exception:
        sentry_sdk.capture_exception()


if __name__ == "__main__":
    main()
