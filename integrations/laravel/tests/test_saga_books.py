# SPDX-License-Identifier: MIT
"""The orders of tests/support/saga/saga_cases.py with Eloquent."""
import json
import sys
from pathlib import Path

import pytest
from application import DRIVER, POOL

ROOT = Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "tests/support/saga"), str(ROOT / "python-ext/tests")]
from saga_shop import PHP_SAGA, REDELIVERY_SECONDS, Shop, php_handler  # noqa: E402
from stores import fresh_store  # noqa: E402


@pytest.fixture
def dsn(store, tmp_path):
    yield from fresh_store(store, tmp_path)


class LaravelShop(Shop):
    handler = php_handler(child=r"new Fixtures\CheckOrder($order)")
    reports_cancel_with_undos = reports_cancel_without_undos = reports_cancel_of_dead_job = False

    def __init__(self, app):
        self.app = app
        self.is_pool = app.worker == POOL
        app.query("PRAGMA journal_mode = WAL")
        app.on_boot(f"require_once '{PHP_SAGA}';")

    def push(self, orders):
        return self.app.php(
            rf"""foreach (json_decode('{json.dumps(orders)}', true) as $order) {{
                echo Queue::push(new Fixtures\PlaceOrder($order)), ' ';
            }}"""
        ).split()

    def start_worker(self, *options):
        return self.app.start_worker(*options)

    def retry(self, ids):
        """A cancelled job has no row in failed_jobs."""
        self.app.php(
            f"""foreach ({json.dumps(list(ids))} as $id) {{
                Queue::native()->find($id)->reason === 'cancelled'
                    ? Queue::native()->retry($id)
                    : throw_if(Artisan::call("queue:retry $id"), Artisan::output());
            }}"""
        )

    def rows(self):
        return self.app.entries()


@pytest.mark.parametrize(
    "worker, store", [(POOL, "sqlite"), (POOL, "mariadb"), (DRIVER, "redis"), (DRIVER, "postgres")]
)
def test_saga_leaves_correct_books(make_app, worker, dsn, tmp_path):
    with make_app(worker) as app:
        app.configure({"queue.connections.tested.dsn": dsn})
        if worker == DRIVER:
            app.configure({"queue.connections.tested.retry_after": REDELIVERY_SECONDS})
        LaravelShop(app).check(dsn, tmp_path)
