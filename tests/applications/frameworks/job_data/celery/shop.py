# SPDX-License-Identifier: MIT
"""The shop in Celery."""
import logging.config

import services
from celery.signals import task_failure
from jobqueue import Secret
from jobqueue.celery import Celery
from services import mark

logging.config.dictConfig(services.LOGGING)
app = Celery("shop")
app.conf.update(task_default_queue="default", jobqueue_job_loggers=["payments"])
TAGS = ["customer:{customer}"]


@task_failure.connect
def note_failure(**details):
    services.record("failure hook")


@app.task
def send_invoice(customer, email):
    services.record(f"invoice {customer}")


@app.task(jobqueue_tags=TAGS)
def send_receipt(customer, email):
    return mark(customer, "result")


@app.task(jobqueue_tags=TAGS)
def charge_card(customer, email):
    services.charge(customer)


@app.task(jobqueue_tags=TAGS, autoretry_for=[OSError], max_retries=2, default_retry_delay=3600)
def sync_account(customer, email):
    services.call_supplier(customer)


@app.task(jobqueue_tags=TAGS, bind=True, max_retries=2)
def import_pages(self, customer, email, page=1):
    try:
        services.call_supplier(customer, page)
    except OSError as error:
        raise self.retry(exc=error, countdown=3600, kwargs={"email": email, "page": page + 1})


@app.task
def deliver(parcel):
    return services.deliver(parcel)


@app.task(jobqueue_tags=TAGS)
def ship_order(customer, email):
    deliver.delay(mark(customer, "delivered"))
    deliver.delay(mark(customer, "refused"))
    deliver.apply_async([mark(customer, "child")], queue="idle")


@app.task(jobqueue_tags=TAGS)
def export_data(customer, email):
    services.export()


@app.task
def build_report(fault):
    services.build_report(fault)


@app.task
def connect_account(customer, token):
    services.connect(Secret(token).reveal())


@app.task
def sign_in(customer, password):
    services.sign_in(customer, password)


@app.task
def save_note(value):
    services.save_note(value)


@app.task(jobqueue_tags=["{text}", "shop"])
def print_label(text):
    pass
