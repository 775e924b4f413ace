# SPDX-License-Identifier: MIT
"""What the jobs of the three Python shops do, whatever runs them. services.php is its twin."""
import json
import logging
import os
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

from jobqueue import NotRetryable, StepFailed

DIRECTORY = Path(os.environ["SHOP_DIRECTORY"])
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {
        name: {"class": "logging.FileHandler", "filename": DIRECTORY / f"{name}.log"}
        for name in ("default", "audit", "payments")
    },
    "root": {"handlers": ["default"]},
    "loggers": {name: {"handlers": [name], "propagate": False} for name in ("audit", "payments")},
}

log = logging.getLogger("shop")


def record(line):
    with open(DIRECTORY / "ledger", "a") as ledger:
        ledger.write(f"{line}\n")


def mark(customer, place):
    """Returns a personal value that neither the customer's number nor their address selects."""
    return f"private{customer}x{place}"


def charge(customer):
    log.warning("charging %s", mark(customer, "log"))
    logging.getLogger("audit").warning("line of the audit log")
    logging.getLogger("payments").warning("line of the payments log")
    raise RuntimeError(f"declined {mark(customer, 'error')}")


def call_supplier(customer, page=1):
    record(f"page {page}")
    log.warning("calling the supplier for %s", mark(customer, "retrylog"))
    raise OSError(f"the supplier is down for {mark(customer, 'retryerror')}")


def deliver(parcel):
    record(f"deliver {parcel}")
    if parcel.endswith("refused"):
        raise RuntimeError(f"{parcel}error")
    return f"{parcel}result"


def export():
    record("exporting")
    while not (DIRECTORY / "gate").exists():
        time.sleep(0.05)


def build_report(fault):
    record(f"report {fault}")
    if fault.startswith("SIG"):
        os.kill(os.getpid(), signal.Signals[fault])
    if fault == "blocked":
        sum(range(1 << 60))  # no Unix signal interrupts this call
    rows = b"x" * (300 << 20 if fault == "max_memory" else 1)
    while rows:
        time.sleep(1)


def book(job, ending):
    """Completes a step that has an undo, and then ends in the given way."""

    def pay():
        record("pay")
        raise RuntimeError("declined")

    job.step("reserve", lambda: record("reserve"), undo=lambda: record("release"))
    match ending:
        case "bug":
            raise RuntimeError("declined")
        case "not_retryable":
            raise NotRetryable("declined")
        case "fail":
            job.fail("declined")
        case "fail_in_step":
            with suppress(Exception):
                job.step("pay", lambda: job.fail("declined"))
            record("continued")
        case "step_failure":
            job.step("pay", pay)
        case "wrapped_step_failure":
            try:
                job.step("pay", pay)
            except StepFailed as error:
                raise RuntimeError("declined") from error
        case "caught_step_failure":
            with suppress(StepFailed):
                job.step("pay", pay, undo=lambda: record("refund"))
        case "nested_step":
            job.step("outer", lambda: job.step("pay", pay))
        case "lost_result":
            job.step("connect", lambda: sys.stdin).close()
            job.step("pay", pay)


def connect(token):
    log.warning("requesting /orders?key=%s", token)
    raise RuntimeError(f"503 for /orders?key={token}") from OSError(f"rejected {token}")


def save_note(value):
    if isinstance(value, dict) and "badKey" in value:
        raise RuntimeError(f"the key {value['badKey']} was rejected")


def sign_in(customer, password):
    record(f"password {password}")
    if not customer:
        raise RuntimeError(f"no customer has the password {password}")


def place_orders(place):
    """Calls place() for each order on standard input, and prints the ids."""
    try:
        print(json.dumps([place(*order) for order in json.load(sys.stdin)]))
    except Exception as error:
        report(error)
        raise


def report(error):
    """Stores the event that Sentry's default settings would send."""
    import sentry_sdk

    def store(event, hint):
        (DIRECTORY / "sentry.json").write_text(json.dumps(event))

    sentry_sdk.init("http://key@localhost/1", before_send=store, auto_enabling_integrations=False)
    sentry_sdk.capture_exception(error)
