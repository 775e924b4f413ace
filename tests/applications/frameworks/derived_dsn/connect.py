# SPDX-License-Identifier: MIT
"""connect.py CLIENT SETTINGS: like connect.php, for Django and Celery."""
import json
import sys


def django_clients(database):
    import pymysql
    from django.conf import settings
    from django.db import connection

    pymysql.install_as_MySQLdb()
    settings.configure(DATABASES={"default": database})

    from jobqueue import Queue
    from jobqueue.django._dsn import dsn_of

    return connection.ensure_connection, lambda: Queue(dsn_of(connection)).push("job")


def celery_clients(settings):
    import celery

    import jobqueue.celery

    return (
        lambda: celery.Celery(**settings).connection_for_write().ensure_connection(max_retries=0),
        lambda: jobqueue.celery.Celery(**settings).queue.push("job"),
    )


def attempt(connect):
    try:
        connect()
    except Exception as error:
        return str(error)
    return "ok"


clients = {"django": django_clients, "celery": celery_clients}[sys.argv[1]]
print(json.dumps([attempt(connect) for connect in clients(json.loads(sys.argv[2]))]))
