# SPDX-License-Identifier: MIT
"""A Django project that has Celery and no task backend."""
import application  # noqa: F401

SECRET_KEY = "test"
INSTALLED_APPS = ["jobqueue.django"]
