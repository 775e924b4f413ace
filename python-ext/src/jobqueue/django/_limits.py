# SPDX-License-Identifier: MIT
"""Makes the stored rate and concurrency limits match the LIMITS option, when a worker starts.

A configured limit is stored with a note that says so. The note tells it from the limits that
operators or application code have set, which are never removed here.
"""
from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from ..queue import Queue
from ._settings import setting

_NOTE = "from Django's settings"


def store_limits(queue: Queue, limits: Any) -> None:
    """Stores the LIMITS option. Raises ImproperlyConfigured for an invalid entry."""
    for index, limit in enumerate(limits):
        with setting("LIMITS", index):
            if not isinstance(limit, dict) or "queue" not in limit:
                raise TypeError(f'expected a dict with the key "queue", got {limit!r}')
            note = f"{_NOTE}: {limit['note']}" if limit.get("note") else _NOTE
            arguments: dict[str, Any] = {**limit, "note": note}
            queue.limit(**arguments)


def reject_short_names(limits: Any, task_names: Collection[str]) -> None:
    """Rejects a name such as "charge" for shop.tasks.charge, whose limit would apply to no job."""
    full_names = {name.rpartition(".")[2]: name for name in sorted(task_names)}
    for index, limit in enumerate(limits):
        with setting("LIMITS", index):
            name = limit.get("name") if isinstance(limit, dict) else None
            if name in full_names and name not in task_names:
                raise ValueError(f'there is no task "{name}"; write "{full_names[name]}"')


def remove_unlisted_limits(queue: Queue, limits: Any, served: Iterable[str]) -> None:
    """Removes the limits that LIMITS no longer lists from the queues that the worker serves.

    Other queues may belong to another project that shares the store.
    """
    listed = [_selection(limit) for limit in limits]
    for name in served:
        for stored in queue.limits(name):
            if (stored["note"] or "").startswith(_NOTE) and _selection(stored) not in listed:
                queue.remove_limit(**_selection(stored))


def _selection(limit: dict[str, Any]) -> dict[str, Any]:
    """Returns the keys that say which jobs a limit applies to."""
    return {key: limit.get(key) for key in ("queue", "group", "name", "tag", "arg")}
