# SPDX-License-Identifier: MIT
"""Places the orders on standard input."""
import json
from datetime import datetime

import shop
from jobqueue import Secret
from services import mark, place_orders

TASKS = {
    "invoice": shop.send_invoice,
    "receipt": shop.send_receipt,
    "charge": shop.charge_card,
    "sync": shop.sync_account,
    "import": shop.import_pages,
    "shipment": shop.ship_order,
    "export": shop.export_data,
}


def place(kind, customer, text):
    def parcel(name, queue="default"):
        return shop.deliver.si(mark(customer, name)).set(queue=queue)

    receipt = shop.send_receipt.s(customer, text)
    match kind:
        case "reminder":
            return receipt.apply_async(countdown=3600, headers={"by": mark(customer, "context")}).id
        case "note":
            return shop.save_note.delay(json.loads(text)).id
        case "meeting":
            return shop.save_note.delay(datetime.fromisoformat(text)).id
        case "label":
            return shop.print_label.delay(text).id
        case "report":
            return shop.build_report.delay(text).id
        case "secret":
            return shop.connect_account.delay(customer, Secret.of(text)).id
        case "argsrepr":
            return shop.sign_in.apply_async([customer, text], argsrepr="(hidden)").id
        case "kwargsrepr":
            return shop.sign_in.apply_async([customer], {"password": text}, kwargsrepr="{}").id
        case "chain":
            chain = receipt | parcel("member", "idle") | parcel("last")
            return chain.on_error(parcel("catch")).delay().id
        case "mailing":
            later = shop.send_receipt.si(customer, text).set(queue="idle")
            return (receipt | later | later).on_error(parcel("catch")).delay().id
        case "callback":
            return receipt.apply_async(link=parcel("callback", "idle")).id
    return TASKS[kind].delay(customer, email=text).id


place_orders(place)
