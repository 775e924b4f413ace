# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Hides jobqueue's tables from Alembic's autogenerate, which would otherwise drop them.

    import jobqueue.alembic  # in env.py

The application's own include_name and include_object filters still apply.
"""
from __future__ import annotations

from typing import Any

from alembic.autogenerate.api import AutogenContext

__all__: list[str] = []


def _run_name_filters(self: Any, name: str, type_: str, parent_names: Any) -> bool:
    if type_ == "table" and name.startswith("jobqueue_"):
        schema = parent_names.get("schema_name")
        if (f"{schema}.{name}" if schema else name) not in self.table_key_to_table:  # the models
            return False
    return bool(_original(self, name, type_, parent_names))


_original: Any = AutogenContext.run_name_filters
setattr(AutogenContext, "run_name_filters", _run_name_filters)  # noqa: B010
