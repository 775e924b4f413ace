# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Points the result of a duplicate task to the job that has its unique key (rule B8).

A unique push that joins a transaction is applied only after the commit. If it then turns out to be
a duplicate, no job gets its id, and TaskResult.refresh() would raise.
"""
from __future__ import annotations

import weakref
from contextlib import suppress
from typing import Any

from django.db import connections

from ..errors import DuplicateJob
from ..queue import Queue
from ._results import update


def follow_duplicate_on_commit(
    queue: Queue, database: str, result: Any, job: tuple[str, Any, dict[str, Any]]
) -> None:
    """Call this after pushing the unique `job` through Django's connection."""
    connection = connections[database]
    if not connection.in_atomic_block or not connection.settings_dict["AUTOCOMMIT"]:
        return
    if getattr(connection.atomic_blocks[0], "_from_testcase", False):
        return  # it never commits, but captureOnCommitCallbacks() would run the callback
    name, payload, options = job
    if options.get("on_duplicate") == "replace":
        return  # repeating the push could overwrite the arguments of a later one

    # Most callers discard the result, and should not pay for a lookup on a second connection.
    reference = weakref.ref(result)

    def follow_duplicate() -> None:
        if (held := reference()) is None or queue.find(held.id):
            return
        # Only a push reports who has a key. If that job has ended since the commit, this stores the
        # task, as a slightly later commit would have done.
        with suppress(DuplicateJob):  # the first push has just been applied after all
            update(held, id=Queue.push(queue, name, payload, **options))

    connection.on_commit(follow_duplicate, robust=True)
