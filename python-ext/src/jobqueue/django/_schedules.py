# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Gives the project's Queue Django's defaults, such as TIME_ZONE for its schedules."""
from __future__ import annotations

from typing import Any

from django.conf import settings

from ..queue import Message, Queue


def in_project_zone(options: dict[str, Any]) -> dict[str, Any]:
    """Returns a schedule's options with TIME_ZONE, unless they have a zone or need none."""
    if options.get("cron") is None or options.get("timezone") is not None:
        return options
    return {**options, "timezone": settings.TIME_ZONE}


class ProjectQueue(Queue):
    """A Queue whose schedules default to TIME_ZONE, and which accepts large values."""

    def __init__(self, dsn: str) -> None:
        # Django does not limit the size of arguments or results, so allow 64 MiB.
        defaults = {} if "max_payload=" in dsn else {"max_payload": 64 << 20}
        super().__init__(dsn, **defaults)

    def _schedule(self, name: str, job: Message, options: dict[str, Any], /) -> bool:
        return super()._schedule(name, job, in_project_zone(options))
