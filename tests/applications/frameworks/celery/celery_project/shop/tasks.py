# SPDX-License-Identifier: MIT
from celery import shared_task
from django.db import connection

from harness import note
from shop.models import Order


@shared_task
def confirm(item):
    note(item, Order.objects.filter(item=item).update(confirmed=True))


@shared_task(bind=True)
def describe_settings(self):
    return self.request.delivery_info["routing_key"], self.acks_late, str(self.app.timezone)


@shared_task
def was_connected():
    connected = connection.connection is not None
    Order.objects.count()
    return connected
