# SPDX-License-Identifier: MIT
"""The settings of the shop in Django."""
import os

import services

SECRET_KEY = "test"
INSTALLED_APPS = ["jobqueue.django", "shop"]
DATABASES = {
    "default": {"ENGINE": "django.db.backends.sqlite3", "NAME": services.DIRECTORY / "app.db"}
}
LOGGING = services.LOGGING
TASKS = {
    "default": {
        "BACKEND": "jobqueue.django.Backend",
        "QUEUES": ["default", "idle"],
        "OPTIONS": {"DSN": os.environ["JOBQUEUE_DSN"], "WORKER": {"job_loggers": ["payments"]}},
    }
}
