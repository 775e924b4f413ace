# SPDX-License-Identifier: MIT
"""The orders of tests/support/saga/saga_cases.py with PDO and with SQLAlchemy."""
import os
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from stores import STORES, fresh_store

from jobqueue import Queue

SAGA = Path(__file__).resolve().parents[2] / "support/saga"
sys.path.append(str(SAGA))
from saga_shop import Shop, php_handler, python_handler  # noqa: E402


class PlainShop(Shop):
    def __init__(self, program, handler, dsn, books):
        self.program, self.handler, self.dsn, self.books = program, handler, dsn, books
        self.query("PRAGMA journal_mode = WAL")
        self.query("CREATE TABLE entries (id INTEGER PRIMARY KEY, text TEXT)")

    def query(self, sql):
        with closing(sqlite3.connect(self.books)) as connection:
            return [row[0] for row in connection.execute(sql)]

    def push(self, orders):
        with Queue(self.dsn) as queue:
            return [queue.push("order.place", order) for order in orders]

    def start_worker(self, *options):
        files = f"--dsn={self.dsn}", f"--books={self.books}"
        return subprocess.Popen([*self.program, *files, *options])

    def retry(self, ids):
        subprocess.check_call([os.environ["JOBQUEUE_BIN"], "retry", f"--dsn={self.dsn}", *ids])

    def rows(self):
        return self.query("SELECT text FROM entries ORDER BY id")


@pytest.fixture(params=STORES)
def dsn(request, tmp_path):
    yield from fresh_store(request.param, tmp_path)


def test_saga_leaves_correct_books_with_pdo(dsn, tmp_path):
    php = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
    shop = PlainShop([*php, SAGA / "pdo_shop.php"], php_handler(), dsn, tmp_path / "books.db")
    shop.check(dsn, tmp_path)


def test_saga_leaves_correct_books_with_sqlalchemy(dsn, tmp_path):
    program = [sys.executable, SAGA / "sqlalchemy_shop.py"]
    shop = PlainShop(program, python_handler(), dsn, tmp_path / "books.db")
    shop.check(dsn, tmp_path)
