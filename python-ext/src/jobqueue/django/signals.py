# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Signals in addition to those of django.tasks. The sender is the class of the backend."""
from django.dispatch import Signal

__all__ = ["long_wait"]

# The next job of a queue has waited longer than the worker option `long_wait`. The arguments are
# `queue_name`, `wait` in seconds, and `backend`, the alias in TASKS. All workers together send it
# at most once per queue in five times `long_wait` seconds.
long_wait = Signal()
