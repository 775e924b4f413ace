# SPDX-License-Identifier: MIT
import os

from harness import Celery

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
app = Celery("shop")
app.config_from_object("django.conf:settings", namespace="CELERY")
app.autodiscover_tasks()
WORKER = {"processes": 1}
