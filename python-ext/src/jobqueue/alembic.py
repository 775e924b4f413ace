# SPDX-License-Identifier: MIT
"""Hides jobqueue's tables from Alembic's autogenerate, which would otherwise drop them.

    context.configure(..., include_name=jobqueue.alembic.include_name)  # in env.py
"""
from __future__ import annotations

from collections.abc import Mapping
from typing import Any

__all__ = ["include_name"]


def include_name(name: str | None, type_: str, parent_names: Mapping[Any, str | None]) -> bool:
    """Alembic's hook of that name. False for jobqueue's tables and any other named jobqueue_*."""
    return type_ != "table" or not str(name).startswith("jobqueue_")
