# SPDX-License-Identifier: MIT
"""A project on Django 5.2 in which django-tasks is missing, or has the version $BACKPORT."""
import os
import sys

if "BACKPORT" in os.environ:
    import django_tasks

    django_tasks.__version__ = os.environ["BACKPORT"]
else:
    sys.modules["django_tasks"] = None

SECRET_KEY = "test"
INSTALLED_APPS = ["jobqueue.django"]
ROOT_URLCONF = "jobqueue.django.urls"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}}
if "TASK_BACKEND" in os.environ:
    TASKS = {"default": {"BACKEND": os.environ["TASK_BACKEND"]}}
