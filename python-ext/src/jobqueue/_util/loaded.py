# SPDX-License-Identifier: MIT
"""Finds objects of the libraries that the application has loaded, without importing any."""
from __future__ import annotations

import gc
import sys
from contextlib import suppress
from typing import Any


def loaded(module: str, name: str) -> Any:
    """Returns module.name, or None if the application has not imported the module."""
    return getattr(sys.modules.get(module), name, None)


def instances(cls: Any) -> list[Any]:
    """Returns the live instances of a class or tuple of classes, or [] if `cls` is None.

    A worker's forked child does not find inherited objects, because it has called gc.freeze().
    """
    # isinstance() would evaluate lazy proxies through their __class__ attribute.
    return [item for item in gc.get_objects() if issubclass(type(item), cls)] if cls else []


def sentry_client() -> Any:
    """Returns Sentry's client, or None unless the application has initialized Sentry."""
    if get_client := loaded("sentry_sdk", "get_client"):
        return client if (client := get_client()).is_active() else None
    hub = loaded("sentry_sdk", "Hub")  # before version 2
    return hub.current.client if hub else None


def django_connections() -> Any:
    """Django's database connections of this thread. Empty if Django is not in use."""
    connections = loaded("django.db", "connections")
    if connections is None or not loaded("django.conf", "settings").configured:
        return ()
    if loaded("django", "VERSION") < (4, 1):
        with suppress(Exception):  # all() also imports unused backends, which may fail
            return connections.all()
        return ()
    return connections.all(initialized_only=True)
