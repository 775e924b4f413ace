# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Hides jobqueue's tables from Alembic's autogenerate, which would otherwise drop them.

    import jobqueue.alembic  # in env.py

The application's own include_name and include_object filters still apply.
"""
from __future__ import annotations

from typing import Any

from alembic.autogenerate.api import AutogenContext
from sqlalchemy import text

__all__: list[str] = []

# The tables have no prefix in a PostgreSQL schema whose name begins with "jobqueue".
_UNPREFIXED = frozenset(
    "activity attachment blocked blocked_gap capacity commit_barrier control coordinator delayed "
    "job job_detail journal kv listener metric pause ready rescued reserved scan_epoch "
    "schema_version size_delta worker".split()
)
_SCHEMA_IN_SEARCH_PATH = text(
    "SELECT CAST(CAST(relnamespace AS regnamespace) AS text) FROM pg_class "
    "WHERE relname = :name AND pg_table_is_visible(oid)"
)


def _is_ours(context: Any, name: str, schema: str | None) -> bool:
    if (f"{schema}.{name}" if schema else name) in context.table_key_to_table:  # the models
        return False
    if context.dialect.name == "postgresql" and name in _UNPREFIXED:
        schema = schema or context.connection.scalar(_SCHEMA_IN_SEARCH_PATH, {"name": name})
        return str(schema).lstrip('"').startswith("jobqueue")
    return name.startswith("jobqueue_")


def _run_name_filters(self: Any, name: str, type_: str, parent_names: Any) -> bool:
    if type_ == "table" and _is_ours(self, name, parent_names.get("schema_name")):
        return False
    return bool(_original(self, name, type_, parent_names))


_original: Any = AutogenContext.run_name_filters
setattr(AutogenContext, "run_name_filters", _run_name_filters)  # noqa: B010
