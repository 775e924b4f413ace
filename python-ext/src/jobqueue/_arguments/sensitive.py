# SPDX-License-Identifier: MIT
"""Lets a push by name hide the arguments that its task declares as sensitive (rule P4).

Because the extension imports this module, it must not import _core.
"""
from __future__ import annotations

from typing import Any

# The option `sensitive` of this process's tasks, by name and then by version.
DECLARED: dict[str, dict[int, Any]] = {}


def declare_sensitive(name: str, version: int, sensitive: Any) -> None:
    if sensitive or name in DECLARED:  # a task that is declared again may have lost the option
        DECLARED.setdefault(name, {})[version] = sensitive
