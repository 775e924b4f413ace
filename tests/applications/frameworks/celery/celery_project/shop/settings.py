# SPDX-License-Identifier: MIT
from harness import DEADLINE, REDIS

SECRET_KEY = "test"
INSTALLED_APPS = ["shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.db"}}
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
TIME_ZONE = "Europe/Paris"

CELERY_BROKER_URL = CELERY_RESULT_BACKEND = REDIS
CELERY_TASK_DEFAULT_QUEUE = "shop"
CELERY_TASK_ACKS_LATE = True
CELERY_WORKER_PROC_ALIVE_TIMEOUT = DEADLINE
