# SPDX-License-Identifier: MIT
"""A PHP job class and a Python task rebuild each other's typed arguments (see typed_jobs.php)."""
import os
import subprocess
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from enum import Enum
from pathlib import Path
from uuid import UUID
from zoneinfo import ZoneInfo

from jobqueue import Queue, Worker, task


class Currency(Enum):
    EURO = "EUR"
    DOLLAR = "USD"


@dataclass
class Money:
    amount: Decimal
    currency: Currency


@dataclass
class Line:
    price: Money
    discount: Money | None


SAMPLE = (
    UUID("0192f0c1-7b3a-7c00-8000-00000000002a"),
    Currency.DOLLAR,
    datetime(2026, 11, 30, 10, 0, 0, 123456, ZoneInfo("Europe/Berlin")),
    [Line(Money(Decimal("1.10"), Currency.EURO), None)],
)


def php(*arguments):
    extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
    script = Path(__file__).with_name("typed_jobs.php")
    command = [os.environ["TEST_PHP_EXECUTABLE"], extension, script, *arguments]
    return subprocess.check_output(command, text=True, timeout=120)


def test_typed_arguments_cross_between_php_and_python(tmp_path):
    dsn, received = f"sqlite:{tmp_path}/queue.db", []

    @task("invoice.book")
    def book(key: UUID, currency: Currency, issued: datetime, lines: list[Line]) -> None:
        received.append((key, currency, issued, lines))

    with Queue(dsn) as queue:
        php("push", dsn)
        Worker(queue, tasks=[book], processes=0).run_next()
        assert repr(received) == repr([SAMPLE])  # == would accept 1.1 for 1.10

        book.push(queue, *SAMPLE)
        assert php("work", dsn) == "equal"
