# SPDX-License-Identifier: MIT
from django.conf import settings
from jobqueue.django import TaskContext, task


def record(line: str) -> None:
    with open(settings.BASE_DIR / "ledger", "a") as ledger:
        print(line, file=ledger)


@task(tries=1)
def send_invoice(customer: int) -> None:
    record(f"invoice {customer}")
    if not (settings.BASE_DIR / "../repaired").exists():
        raise ConnectionError("the mail server is down")


@task(takes_context=True)
def ship_order(context: TaskContext, customer: int) -> None:
    record(f"approved by {context.job.wait_for('approved')}")
