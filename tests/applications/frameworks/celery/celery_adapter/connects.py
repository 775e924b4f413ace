# SPDX-License-Identifier: MIT
"""Connects to a service and a database while it loads."""
import socket
import sqlite3
from multiprocessing.util import register_after_fork

from application import app, record

client = socket.create_connection(app.conf.service)
database = sqlite3.connect("shop.db")
database.execute("CREATE TABLE IF NOT EXISTS orders (id)")
record("loaded")

register_after_fork(client, lambda _: record("hook"))
app.on_after_fork.connect(lambda **_: record("signal"), weak=False)


@app.task(name="send")
def send(text):
    client.sendall(text.encode())
