# SPDX-License-Identifier: MIT
"""Places the orders on standard input."""
import json
from datetime import datetime

import shop
from jobqueue import Queue, Secret
from services import mark, place_orders

TASKS = {
    "invoice": shop.send_invoice,
    "receipt": shop.send_receipt,
    "charge": shop.charge_card,
    "sync": shop.sync_account,
    "shipment": shop.ship_order,
    "export": shop.export_data,
}


def place(kind, customer, text):
    def parcel(name, queue="default"):
        return shop.deliver.using(queue=queue).message(mark(customer, name))

    receipt = shop.send_receipt.message(customer, text)
    match kind:
        case "reminder":
            fields = {"unique": mark(customer, "key"), "context": {"by": mark(customer, "context")}}
            return shop.send_receipt.using(delay=3600, **fields).delay(customer, text)
        case "note":
            return shop.save_note.delay(json.loads(text))
        case "meeting":
            return shop.save_note.delay(datetime.fromisoformat(text))
        case "label":
            return shop.print_label.delay(text)
        case "report":
            return shop.build_report.delay(text)
        case "secret":
            return shop.connect_account.delay(customer, Secret.of(text))
        case "chain":
            members = [receipt, parcel("member", "idle"), parcel("last")]
            return Queue().chain(members, catch=parcel("catch"))
        case "booking":
            return shop.book_trip.delay(text)
        case "mailing":
            later = shop.send_receipt.using(queue="idle").message(customer, text)
            return Queue().chain([receipt, later, later], catch=parcel("catch"))
        case "callback":
            return Queue().batch([receipt], then=parcel("callback", "idle"))
    return TASKS[kind].delay(customer, text)


place_orders(place)
