# SPDX-License-Identifier: MIT
from argparse import ArgumentParser

from django.core.management.base import BaseCommand
from shop.tasks import send_invoice, ship_order

TASKS = {"SendInvoice": send_invoice, "ShipOrder": ship_order}


class Command(BaseCommand):
    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("job", choices=TASKS)
        parser.add_argument("customer", type=int)

    def handle(self, job: str, customer: int, **options: object) -> None:
        TASKS[job].enqueue(customer=customer)
