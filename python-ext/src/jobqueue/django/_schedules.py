# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Makes Django's TIME_ZONE the default time zone of the project's schedules."""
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
    """A Queue whose schedules default to TIME_ZONE."""

    def _schedule(self, name: str, job: Message, options: dict[str, Any], /) -> bool:
        return super()._schedule(name, job, in_project_zone(options))
