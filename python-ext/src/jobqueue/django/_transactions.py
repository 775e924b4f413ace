# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Postpones pushes and flows until a transaction of Django's ORM is committed."""
from __future__ import annotations

from copy import deepcopy
from typing import Any

from asgiref.sync import sync_to_async
from django.db import connections, transaction

from .. import _core
from .._databases import in_manual_django_transaction
from ..queue import Queue, _Flow


def must_wait_for_commit(database: str) -> bool:
    """Whether this thread is inside atomic().

    Raises TransactionManagementError inside a transaction whose commit Django does not report.
    """
    connection = connections[database]
    if connection.in_atomic_block and connection.settings_dict["AUTOCOMMIT"]:
        return True
    if connection.in_atomic_block or in_manual_django_transaction(connection):
        raise transaction.TransactionManagementError(
            f'jobqueue cannot wait for the commit on the database "{database}", because autocommit '
            'is off; commit first, or set ENQUEUE to "immediately"'
        )
    return False


class TransactionAwareQueue(Queue):
    """Inside atomic(), validates a flow and returns its id at once, but stores it on commit."""

    def __init__(self, dsn: str, database: str) -> None:
        super().__init__(dsn)
        self._database = database

    def _create_flow(self, flow: _Flow) -> str:
        if not must_wait_for_commit(self._database):
            return super()._create_flow(flow)
        flow = flow.map_jobs(_copy_of)
        flow = flow._replace(members=list(flow.members))
        id = self._store_flow(*flow, None, True)
        transaction.on_commit(lambda: self._store_flow(*flow, id, False), using=self._database)
        return id

    # Django's transactions belong to a thread. sync_to_async() runs these methods in the thread
    # that called async_to_sync(), whereas Queue's async methods would use a thread of their own.
    abatch: Any = sync_to_async(Queue.batch)
    achain: Any = sync_to_async(Queue.chain)
    agraph: Any = sync_to_async(Queue.graph)


def _copy_of(job: Any) -> Any:
    """Protects a job from later changes to its payload and options."""
    match job:
        case (name, payload, *options) if isinstance(job, tuple):
            return name, _core.decode(_core.encode(payload)), *deepcopy(options)
    return job
