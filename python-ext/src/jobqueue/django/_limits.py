# SPDX-License-Identifier: MIT
"""Makes the stored rate and concurrency limits match the LIMITS option, when a worker starts.

A configured limit is stored with a note that says so. The note tells it from the limits that
operators or application code have set, which are never removed here.
"""
from __future__ import annotations

from collections.abc import Iterable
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
