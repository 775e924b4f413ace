# SPDX-License-Identifier: MIT
"""Passes a framework's limits to the library, which keeps them stored (rule U11)."""
from __future__ import annotations

from typing import Any

from .. import _core


class DeclaredLimits:
    """Starts an empty list for `owner`. `note` says where the limits come from."""

    def __init__(self, owner: _core.Worker | _core.Queue, note: str) -> None:
        self._owner = owner
        owner._administer("begin_limits", note)

    def add(self, queue: str, **options: Any) -> None:
        """Takes and validates the arguments of Queue.limit(), without calling the store."""
        texts = [options.pop(key, None) for key in ("group", "name", "tag", "arg", "note")]
        self._owner._administer("declare_limit", queue, *texts, options)
