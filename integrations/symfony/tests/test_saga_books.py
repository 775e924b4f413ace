# SPDX-License-Identifier: MIT
"""The orders of tests/saga/saga_cases.py with Doctrine ORM."""
import json
import sys
from pathlib import Path

import pytest
from symfony_app import POOL, TRANSPORT

ROOT = Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "tests/saga"), str(ROOT / "python-ext/tests")]
from saga_cases import PHP_SAGA, Shop  # noqa: E402
from stores import fresh_store  # noqa: E402


@pytest.fixture
def dsn(store, tmp_path):
    yield from fresh_store(store, tmp_path)


class SymfonyShop(Shop):
    PRELUDE = rf"require_once '{PHP_SAGA}'; $book = (new App\Books($this->entities))->book(...);"

    def __init__(self, app):
        self.app = app
        app.run("$this->db->executeStatement('CREATE TABLE entries (id TEXT, label TEXT)')")

    def push(self, orders):
        handlers = (
            f"""{self.PRELUDE} $order = json_decode('{json.dumps(order)}', true);
            (new Saga($this->steps, $this->steps->job(), $order, $book))->placeOrder()"""
            for order in orders
        )
        self.app.send(*handlers)

    def start_worker(self):
        return self.app.work("async")

    def retry_all(self):
        command = self.app.console("messenger:failed:retry", "--force", *self.app.failed_ids())
        command.output(1)  # it skips the compensated orders

    def undo_cancelled(self):
        queue = "$this->transports->get('async')->store"
        self.app.run(f"{self.PRELUDE} Saga::undoCancelled({queue}, 'symfony:' . Run::class, $book)")

    def rows(self):
        sql = "SELECT label FROM entries ORDER BY rowid"
        return self.app.run(f"return $this->db->fetchFirstColumn('{sql}')")


@pytest.mark.parametrize(
    "worker, store, shows_dead_jobs",
    [
        (POOL, "sqlite", False),
        (POOL, "mariadb", True),
        (TRANSPORT, "redis", False),
        (TRANSPORT, "postgres", True),
    ],
)
def test_saga_leaves_correct_books(make_app, worker, dsn, shows_dead_jobs, tmp_path):
    with make_app(worker) as app:
        app.store = dsn
        app.configure(redeliver_timeout=3)
        if not shows_dead_jobs:
            app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
        SymfonyShop(app).check(dsn, "async", tmp_path, can_hang=worker == POOL)
