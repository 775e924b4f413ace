# SPDX-License-Identifier: MIT
import os

INSTALLED_APPS = ["jobqueue.django", "shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["DB_DATABASE"]}}
TASKS = {"default": {"BACKEND": "jobqueue.django.Backend"}}
