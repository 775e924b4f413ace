# SPDX-License-Identifier: MIT
"""A Celery application that uses SQLAlchemy's pool while it loads. Redis acts as the database."""
import os
import socket

from jobqueue.celery import Celery
from sqlalchemy.pool import QueuePool

app = Celery(broker=os.environ["BROKER_URL"])


def connect():
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(os.environ["BROKER_URL"].partition("://")[2])
    return connection


@app.task(name="ping")
def ping():
    connection = pool.connect()
    connection.sendall(b"PING\r\n")
    print(connection.recv(100))
    connection.close()


pool = QueuePool(connect, reset_on_return=None)
pool.connect().close()
