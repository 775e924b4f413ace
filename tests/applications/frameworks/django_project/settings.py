# SPDX-License-Identifier: MIT
"""Settings of the test project. Each test supplies the database and the backend's options."""
import json
import os

import django

_test = json.loads(os.environ["TEST_SETTINGS"])
if _test["database"]["ENGINE"].endswith("mysql"):
    import pymysql

    pymysql.install_as_MySQLdb()

SECRET_KEY = "test"
USE_TZ = _test["use_tz"]
INSTALLED_APPS = ["jobqueue.django", "shop"]
TASK_API = "django.tasks" if django.VERSION >= (6, 0) else "django_tasks"
DATABASES = {"default": _test["database"]}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
QUEUES = ["default", "mail"]
TASKS = {
    "default": {
        "BACKEND": "jobqueue.django.Backend",
        "QUEUES": QUEUES,
        "OPTIONS": _test["options"],
    },
    "reference": {"BACKEND": f"{TASK_API}.backends.immediate.ImmediateBackend", "QUEUES": QUEUES},
}
