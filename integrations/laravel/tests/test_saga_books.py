# SPDX-License-Identifier: MIT
"""The orders of tests/saga/saga_cases.py with Eloquent."""
import json
import sys
from pathlib import Path

import pytest
from application import DRIVER, POOL

ROOT = Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "tests/saga"), str(ROOT / "python-ext/tests")]
from saga_cases import PHP_SAGA, Shop  # noqa: E402
from stores import fresh_store  # noqa: E402


@pytest.fixture
def dsn(store, tmp_path):
    yield from fresh_store(store, tmp_path)


class LaravelShop(Shop):
    def __init__(self, app):
        self.app = app
        app.on_boot(f"require_once '{PHP_SAGA}';")

    def push(self, orders):
        decoded = f"json_decode('{json.dumps(orders)}', true)"
        self.app.php(rf"array_map(Fixtures\PlaceOrder::dispatch(...), {decoded});")

    def start_worker(self):
        return self.app.start_worker()

    def retry_all(self):
        self.app.start("queue:retry", "all").output(1)  # it skips the compensated orders

    def undo_cancelled(self):
        self.app.php(
            r"""use Fixtures\PlaceOrder;
            $queue = Queue::connection()->native();
            Saga::undoCancelled($queue, 'laravel:' . PlaceOrder::class, PlaceOrder::book(...));"""
        )

    def rows(self):
        return self.app.entries()


@pytest.mark.parametrize(
    "worker, store, failed_jobs",
    [
        (POOL, "sqlite", "database-uuids"),
        (POOL, "mariadb", "jobqueue"),
        (DRIVER, "redis", "database-uuids"),
        (DRIVER, "postgres", "jobqueue"),
    ],
)
def test_saga_leaves_correct_books(make_app, worker, dsn, failed_jobs, tmp_path):
    with make_app(worker) as app:
        app.configure({"queue.connections.tested.dsn": dsn, "queue.failed.driver": failed_jobs})
        app.redeliver_soon()
        LaravelShop(app).check(dsn, app.queue, tmp_path)
