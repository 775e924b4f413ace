# SPDX-License-Identifier: MIT
"""Shared by the web page and the worker: the database, which also holds the queue, and the paths
for emails and pictures."""
from __future__ import annotations

import os
import sqlite3
from pathlib import Path

from jobqueue import Queue

DATA_DIR = Path(os.environ.get("SIGNUP_DIR", "."))
DATABASE_PATH = DATA_DIR / "signup.db"

queue = Queue(f"sqlite:{DATABASE_PATH}")


def database() -> sqlite3.Connection:
    """Opens a new connection. No connection may be open while the worker forks."""
    connection = sqlite3.connect(DATABASE_PATH, timeout=10, isolation_level=None)
    connection.execute(
        "CREATE TABLE IF NOT EXISTS users "
        "(id INTEGER PRIMARY KEY, email TEXT UNIQUE, mail_job TEXT, picture_job TEXT)"
    )
    return connection


def sign_up(email: str, picture: bytes) -> int:
    """Creates the user and pushes the email and picture jobs in one transaction."""
    connection = database()
    jobs = queue.using(connection)
    try:
        connection.execute("BEGIN IMMEDIATE")
        user = connection.execute("INSERT INTO users (email) VALUES (?)", [email]).lastrowid
        mail_job = jobs.push("mail.welcome", {"user": user}, queue="mail")
        picture_job = jobs.push("picture.shrink", {"user": user, "picture": picture}, track=True)
        connection.execute(
            "UPDATE users SET mail_job = ?, picture_job = ? WHERE id = ?",
            [mail_job, picture_job, user],
        )
        connection.execute("COMMIT")
    finally:
        connection.close()  # rolls back unless committed
    assert user is not None
    return user
