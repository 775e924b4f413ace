# SPDX-License-Identifier: MIT
"""The shop in plain Python."""
import logging.config

import services
from jobqueue import Job, Secret, task
from services import mark

logging.config.dictConfig(services.LOGGING)
TAGS = ["customer:{customer}"]


def note_failure(info, error):
    services.record("failure hook")


@task()
def send_invoice(customer: int, email: str) -> None:
    services.record(f"invoice {customer}")


@task(tags=TAGS, track=True)
def send_receipt(customer: int, email: str) -> str:
    return mark(customer, "result")


@task(tags=TAGS, failed=note_failure)
def charge_card(customer: int, email: str) -> None:
    services.charge(customer)


@task(tags=TAGS, tries=3, backoff=3600, failed=note_failure)
def sync_account(customer: int, email: str) -> None:
    services.call_supplier(customer)


@task(failed=note_failure)
def deliver(parcel: str) -> str:
    return services.deliver(parcel)


@task(tags=TAGS, failed=note_failure)
def ship_order(job: Job, customer: int, email: str) -> None:
    job.step("address", mark, customer, "step")
    parcels = [
        deliver.message(mark(customer, "delivered")),
        deliver.message(mark(customer, "refused")),
        deliver.using(queue="idle").message(mark(customer, "child")),
    ]
    job.call_all("parcels", parcels)


@task(backoff=0, failed=note_failure)
def book_trip(job: Job, ending: str) -> None:
    services.book(job, ending)


@task(tags=TAGS)
def export_data(customer: int, email: str) -> None:
    services.export()


@task(failed=note_failure)
def build_report(fault: str) -> None:
    services.build_report(fault)


@task()
def connect_account(customer: int, token: Secret) -> None:
    services.connect(token.reveal())


@task()
def save_note(value):
    services.save_note(value)


@task(tags=["{text}", "shop"], unique="text")
def print_label(text):
    pass
