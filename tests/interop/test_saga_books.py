# SPDX-License-Identifier: MIT
"""The orders of tests/saga/saga_cases.py with PDO and with SQLAlchemy."""
import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from stores import STORES, fresh_store

from jobqueue import Queue

SAGA = Path(__file__).resolve().parents[1] / "saga"
sys.path.append(str(SAGA))
from saga_cases import Shop  # noqa: E402


class PlainShop(Shop):
    def __init__(self, program, dsn, books):
        self.command, self.dsn, self.books = [*program, dsn, books], dsn, books
        self.query("CREATE TABLE entries (id INTEGER PRIMARY KEY, text TEXT)")

    def query(self, sql):
        with closing(sqlite3.connect(self.books)) as connection:
            return [row[0] for row in connection.execute(sql)]

    def push(self, orders):
        with Queue(self.dsn) as queue:
            for order in orders:
                queue.push("order.place", order)

    def start_worker(self):
        return subprocess.Popen([*self.command, "work"])

    def retry_all(self):
        command = [os.environ["JOBQUEUE_BIN"], "retry", "--all", f"--dsn={self.dsn}"]
        assert subprocess.call(command) == 1  # it skips the compensated orders

    def undo_cancelled(self):
        subprocess.check_call([*self.command, "undo"])

    def rows(self):
        return self.query("SELECT text FROM entries ORDER BY id")


@pytest.fixture(params=STORES)
def dsn(request, tmp_path):
    yield from fresh_store(request.param, tmp_path)


def test_saga_leaves_correct_books_with_pdo(dsn, tmp_path):
    php = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
    shop = PlainShop([*php, SAGA / "pdo_shop.php"], dsn, tmp_path / "books.db")
    shop.check(dsn, "default", tmp_path)


def test_saga_leaves_correct_books_with_sqlalchemy(dsn, tmp_path):
    shop = PlainShop([sys.executable, SAGA / "sqlalchemy_shop.py"], dsn, tmp_path / "books.db")
    shop.check(dsn, "default", tmp_path)
