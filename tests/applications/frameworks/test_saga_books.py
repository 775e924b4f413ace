# SPDX-License-Identifier: MIT
"""The orders of tests/support/saga/saga_cases.py in Django."""
import json
import sys

from test_django import HERE, project  # noqa: F401 (a fixture)

sys.path.append(str(HERE.parents[1] / "support/saga"))
from saga_shop import Shop, python_handler  # noqa: E402


class DjangoShop(Shop):
    handler = python_handler(child="check_order, order")

    def __init__(self, site):
        self.site = site

    def push(self, orders):
        script = f"for order in {orders}: print(orders.place_order.enqueue(order).id)"
        return self.site.run(script).split()

    def start_worker(self, *options):
        return self.site.start("jobqueue", "work", *options)

    def retry(self, ids):
        self.site.manage("jobqueue", "retry", *ids)

    def rows(self):
        return json.loads(self.site.run("print(json.dumps(notes()))"))


def test_saga_leaves_correct_books(project, tmp_path):  # noqa: F811
    # A transaction that hangs must not lock the store.
    dsn = project.options["DSN"] = f"sqlite:{tmp_path}/queue.db"
    if project.database["ENGINE"].endswith("sqlite3"):
        # Twelve processes can wait longer for the books than Django's default of five seconds. That
        # error would take the place of the order's planned fault.
        project.database["OPTIONS"]["timeout"] = 60
    DjangoShop(project).check(dsn, tmp_path)
