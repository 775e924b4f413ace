# SPDX-License-Identifier: MIT
"""The Django project in shop/."""
import django
from django.core.management import call_command
from django.db import transaction
from django.test import override_settings

from harness import notes, program, require_celery
from shop.celery import app

django.setup()
call_command("migrate", run_syncdb=True, verbosity=0)

from shop.models import Order  # noqa: E402
from shop.tasks import confirm, describe_settings, was_connected  # noqa: E402


def confirmations(item):
    """Returns what the only child has confirmed after running every task sent so far."""
    describe_settings.delay().get()
    return notes(item)


@program
def autodiscovered_task_with_namespaced_settings():
    return app.send_task("shop.tasks.describe_settings").get()


@program
def task_updates_a_model():
    Order.objects.create(item="book")
    return confirm.delay("book").get(), Order.objects.get(item="book").confirmed


@program
def delay_on_commit_waits_for_the_commit():
    require_celery(5, 4)
    with transaction.atomic():
        Order.objects.create(item="pen")
        returned = confirm.delay_on_commit("pen")
        before = confirmations("pen")
    return returned, before, confirmations("pen")


@program
def rollback_discards_delay_on_commit():
    require_celery(5, 4)
    with transaction.atomic():
        confirm.delay_on_commit("ink")
        transaction.set_rollback(True)
    return {"confirmations": confirmations("ink")}


@program
def rollback_does_not_discard_delay():
    with transaction.atomic():
        confirm.delay("cup")
        transaction.set_rollback(True)
    return confirmations("cup")


@program
def connection_is_closed_between_tasks():
    return [was_connected.delay().get() for _ in range(2)]


@program
def eager_mode_through_override_settings():
    with override_settings(CELERY_TASK_ALWAYS_EAGER=True):
        return type(confirm.delay("map")), notes("map")
