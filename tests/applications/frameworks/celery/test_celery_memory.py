# SPDX-License-Identifier: MIT
"""The worker frees each finished task without Python's cycle collector (rule G16).

Celery's own code puts the exception of a failed task into a cycle, under any worker.
"""
from pathlib import Path

from test_celery_adapter import Project

PAYLOAD_BYTES = 100_000


def test_the_memory_does_not_grow_with_each_task(tmp_path: Path) -> None:
    project = Project(tmp_path)
    for _ in range(10):
        project.app.send_task("import_rows", ["x" * PAYLOAD_BYTES])
    project.run("jobqueue", "work", "--app=uncollected:app", "--processes=1", "--stop-when-empty")
    sizes = [int(size) for size in project.ledger()]
    assert len(sizes) == 10
    assert sizes[-1] - sizes[2] < PAYLOAD_BYTES
