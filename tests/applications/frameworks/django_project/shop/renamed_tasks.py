# SPDX-License-Identifier: MIT
"""Tasks that cannot be imported from their module_path, which is that of their function."""
from typing import Any

from .api import task


def report(text: str) -> str:
    return text


def refuse() -> None:
    raise ValueError("refused")


def create_export(kind: str) -> Any:
    def export() -> str:
        return kind

    export.__qualname__ = f"export_{kind}"
    return task(export)


report_later = task(report)
refuse_later = task(refuse)
EXPORTS = {"csv": create_export("csv")}


@task(takes_context=True)
def call_renamed(context: Any) -> list[str]:
    return [context.job.call("a", report_later, "sales"), context.job.call("b", EXPORTS["csv"])]
