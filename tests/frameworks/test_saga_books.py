# SPDX-License-Identifier: MIT
"""The orders of tests/saga/saga_cases.py in Django."""
import json
import sys

from test_django import HERE, project  # noqa: F401 (a fixture)

sys.path.append(str(HERE.parent / "saga"))
from saga_cases import Shop  # noqa: E402


class DjangoShop(Shop):
    def __init__(self, site):
        self.site = site

    def push(self, orders):
        self.site.run(f"for order in {orders}: orders.place_order.enqueue(order)")

    def start_worker(self):
        return self.site.start("jobqueue", "work", "--processes=1")

    def retry_all(self):
        self.site.manage("jobqueue", "retry", "--all", code=1)  # it skips the compensated orders

    def undo_cancelled(self):
        self.site.run("orders.undo_cancelled()")

    def rows(self):
        return json.loads(self.site.run("print(json.dumps(notes()))"))


def test_saga_leaves_correct_books(project, tmp_path):  # noqa: F811
    # A step cancels its job through another connection, which its own transaction must not block.
    dsn = project.options["DSN"] = f"sqlite:{tmp_path}/queue.db"
    DjangoShop(project).check(dsn, "default", tmp_path)
