# SPDX-License-Identifier: MIT
"""Usage: sqlalchemy_shop.py --dsn=DSN --books=FILE --processes=N [--timeout=SECONDS]"""
import sys

from saga import Saga, report_failure
from sqlalchemy import Column, Integer, Text, create_engine
from sqlalchemy.orm import declarative_base, scoped_session, sessionmaker

from jobqueue import Queue, Worker

options = dict(argument.removeprefix("--").split("=", 1) for argument in sys.argv[1:])
dsn, books = options.pop("dsn"), options.pop("books")
Session = scoped_session(sessionmaker(create_engine(f"sqlite:///{books}?timeout=60")))


class Entry(declarative_base()):
    __tablename__ = "entries"
    id = Column(Integer, primary_key=True)
    text = Column(Text)


def book(row, fault):
    """Leaves the rollback to the worker. Some steps have not flushed at their fault."""
    Session.add(Entry(text=row))
    if row.split()[1] in ("charge", "refund"):
        Session.flush()
    fault()
    Session.commit()


worker = Worker(Queue(dsn), **{name: int(value) for name, value in options.items()})
worker.add_connection(Session)
worker.handle(
    "order.place",
    lambda job, order: Saga(job, book).place_order(order),
    failed=lambda info, error: report_failure(info.payload, error),
)
worker.handle("order.check", lambda job, order: Saga(job, book).check_order(order))
worker.run()
