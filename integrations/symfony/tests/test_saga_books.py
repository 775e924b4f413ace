# SPDX-License-Identifier: MIT
"""The orders of tests/support/saga/saga_cases.py with Doctrine ORM."""
import json
import sys
from pathlib import Path

import pytest
from symfony_app import POOL, TRANSPORT

ROOT = Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "tests/support/saga"), str(ROOT / "python-ext/tests")]
from saga_shop import PHP_SAGA, REDELIVERY_SECONDS, Shop, php_handler  # noqa: E402
from stores import fresh_store  # noqa: E402


@pytest.fixture
def dsn(store, tmp_path):
    yield from fresh_store(store, tmp_path)


class SymfonyShop(Shop):
    ON_BOOT = f"require_once '{PHP_SAGA}'"
    handler = php_handler(child=r"new App\CheckOrder($order)")
    tries = 4
    reports_cancel_without_undos = reports_cancel_of_dead_job = False

    def __init__(self, app):
        self.app, self.order_of = app, {}
        self.is_pool = self.has_timeouts = app.worker == POOL
        for sql in "PRAGMA journal_mode = WAL", "CREATE TABLE entries (id TEXT, label TEXT)":
            app.run(f"$this->db->executeStatement('{sql}')")

    def push(self, orders):
        ids = self.app.run(
            rf"""return array_map(
                fn ($order) => $this->bus->dispatch(new App\PlaceOrder($order))
                    ->last(Stamp\TransportMessageIdStamp::class)->getId(),
                json_decode('{json.dumps(orders)}', true))"""
        )
        self.order_of = {id: order["id"] for id, order in zip(ids, orders, strict=True)}
        return ids

    def start_worker(self, *options):
        return self.app.work("plain", *options, on_boot=self.ON_BOOT)

    def retry(self, ids):
        """A failure transport of another kind has its own ids, and gets no cancelled messages."""
        listed = self.app.run(
            r"""foreach ($this->transports->get('failed')->all() as $envelope) {
                if ($envelope->getMessage() instanceof App\PlaceOrder) {
                    $id = $envelope->last(Stamp\TransportMessageIdStamp::class)->getId();
                    $ids[$envelope->getMessage()->order['id']] = (string) $id;
                }
            }
            return $ids"""
        )
        cancelled = [id for id in ids if self.order_of[id].startswith("cancel-")]
        for id in cancelled:
            self.app.run(f"$this->transports->get('plain')->store->retry('{id}')")
        ids = [listed[self.order_of[id]] for id in ids if id not in cancelled]
        self.app.console("messenger:failed:retry", "--force", *ids, on_boot=self.ON_BOOT).output()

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
        app.configure(redeliver_timeout=30 if worker == POOL else REDELIVERY_SECONDS)
        app.env["TEST_PLAIN_DSN"] = app.env["TEST_DSN"] + "plain"
        if not shows_dead_jobs:
            app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
            # Of two workers that create Doctrine's table at the same time, one crashes.
            app.console("messenger:setup-transports", "failed").output()
        SymfonyShop(app).check(dsn, tmp_path)
