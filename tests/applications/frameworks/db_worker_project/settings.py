# SPDX-License-Identifier: MIT
"""The settings before the switch. The tests append those of the page."""
SECRET_KEY = "test"
INSTALLED_APPS = ["django_tasks", "django_tasks.backends.database", "shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}}
TASKS = {
    "default": {
        "BACKEND": "django_tasks.backends.database.DatabaseBackend",
        "QUEUES": ["default", "mail"],
    }
}
