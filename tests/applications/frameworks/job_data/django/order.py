# SPDX-License-Identifier: MIT
"""Places the orders on standard input."""
import json
from datetime import timedelta

import django
from django.tasks import default_task_backend as backend
from django.utils import timezone
from jobqueue import Secret
from services import mark, place_orders


def place(kind, customer, text):
    django.setup()  # here, so that an error in the settings is reported too
    from shop import tasks

    def parcel(name, queue="default"):
        return backend.message(tasks.deliver.using(queue_name=queue), mark(customer, name))

    receipt = backend.message(tasks.send_receipt, customer, text)
    match kind:
        case "note":
            return tasks.save_note.enqueue(json.loads(text)).id
        case "label":
            return tasks.print_label.enqueue(text).id
        case "report":
            return tasks.build_report.enqueue(text).id
        case "secret":
            return tasks.connect_account.enqueue(customer, Secret.of(text)).id
        case "chain":
            members = [receipt, parcel("member", "idle"), parcel("last")]
            return backend.queue.chain(members, catch=parcel("catch"))
        case "booking":
            return tasks.book_trip.enqueue(text).id
        case "mailing":
            later = backend.message(tasks.send_receipt.using(queue_name="idle"), customer, text)
            return backend.queue.chain([receipt, later, later], catch=parcel("catch"))
        case "callback":
            return backend.queue.batch([receipt], then=parcel("callback", "idle"))
    task = {
        "invoice": tasks.send_invoice,
        "receipt": tasks.send_receipt,
        "reminder": tasks.send_receipt.using(run_after=timezone.now() + timedelta(hours=1)),
        "charge": tasks.charge_card,
        "sync": tasks.sync_account,
        "shipment": tasks.ship_order,
        "export": tasks.export_data,
    }[kind]
    return task.enqueue(customer, email=text).id


place_orders(place)
