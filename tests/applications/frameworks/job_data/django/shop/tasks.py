# SPDX-License-Identifier: MIT
"""The shop in Django."""
import services
from django import tasks
from django.dispatch import receiver
from django.tasks.signals import task_finished
from jobqueue import Secret
from jobqueue.django import message, task
from services import mark

TAGS = ["customer:{customer}"]


@receiver(task_finished)
def note_failure(task_result, **details):
    if task_result.status == tasks.TaskResultStatus.FAILED:
        services.record("failure hook")


@tasks.task
def send_invoice(customer, email):
    services.record(f"invoice {customer}")


@task(tags=TAGS)
def send_receipt(customer, email):
    return mark(customer, "result")


@task(tags=TAGS)
def charge_card(customer, email):
    services.charge(customer)


@task(tags=TAGS, tries=3, backoff=3600)
def sync_account(customer, email):
    services.call_supplier(customer)


@tasks.task
def deliver(parcel):
    return services.deliver(parcel)


@task(tags=TAGS, takes_context=True)
def ship_order(context, customer, email):
    context.job.step("address", mark, customer, "step")
    parcels = [
        message(deliver, mark(customer, "delivered")),
        message(deliver, mark(customer, "refused")),
        message(deliver.using(queue_name="idle"), mark(customer, "child")),
    ]
    context.job.call_all("parcels", parcels)


@task(backoff=0, takes_context=True)
def book_trip(context, ending):
    services.book(context.job, ending)


@task(tags=TAGS)
def export_data(customer, email):
    services.export()


@tasks.task
def build_report(fault):
    services.build_report(fault)


@tasks.task
def connect_account(customer, token):
    services.connect(Secret(token).reveal())


@tasks.task
def save_note(value):
    services.save_note(value)


@task(tags=["{text}", "shop"], unique="text")
def print_label(text):
    pass
