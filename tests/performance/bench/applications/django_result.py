# SPDX-License-Identifier: MIT
"""Usage: django_result.py (stock | jobqueue) (postgresql | mysql) PORT

Acts as requests that make one query and poll a waiting task. Each line of the input names the
parts of a request to run: begin, read and end.
"""
import sys

import django
import pymysql
from django.conf import settings
from django.core.management import call_command
from django.core.signals import request_finished, request_started
from django.db import connection

side, engine, port = sys.argv[1:]
app, backend = {
    "stock": ("django_tasks.backends.database", "DatabaseBackend"),
    "jobqueue": ("jobqueue.django", "Backend"),
}[side]
database = {"NAME": "jobqueue", "USER": "jobqueue", "HOST": "127.0.0.1", "PORT": port}
pymysql.install_as_MySQLdb()
settings.configure(
    INSTALLED_APPS=["django_tasks", app],
    DATABASES={"default": {"ENGINE": f"django.db.backends.{engine}", **database}},
    TASKS={"default": {"BACKEND": f"{app}.{backend}"}},
)
django.setup()

from django_tasks import task  # noqa: E402 (it reads the settings)


@task()
def export() -> None:
    pass


call_command("migrate", verbosity=0)
result_id = export.enqueue().id
for line in sys.stdin:
    if "begin" in line:
        request_started.send(None)
        connection.cursor().execute("SELECT 1")
    if "read" in line:
        export.get_result(result_id)
    if "end" in line:
        request_finished.send(None)
    print("[]", flush=True)
