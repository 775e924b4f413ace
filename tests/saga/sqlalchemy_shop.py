# SPDX-License-Identifier: MIT
"""Usage: sqlalchemy_shop.py DSN BOOKS (work | undo)"""
import sys

import saga
from sqlalchemy import Column, Integer, Text, create_engine
from sqlalchemy.orm import declarative_base, scoped_session, sessionmaker

from jobqueue import Queue, Worker

dsn, books, command = sys.argv[1:]
Session = scoped_session(sessionmaker(create_engine(f"sqlite:///{books}")))


class Entry(declarative_base()):
    __tablename__ = "entries"
    id = Column(Integer, primary_key=True)
    text = Column(Text)


def book(row, fault):
    """Leaves the rollback to the worker. Some steps have not flushed at their fault."""
    Session.add(Entry(text=row))
    if row.endswith(("charge", "refund")):
        Session.flush()
    fault()
    Session.commit()


if command == "work":
    worker = Worker(Queue(dsn), processes=1)
    worker.add_connection(Session)
    worker.handle("order.place", lambda job, order: saga.place_order(job, order, book)).run()
else:
    saga.undo_cancelled(Queue(dsn), "order.place", book)
