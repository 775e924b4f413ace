# SPDX-License-Identifier: MIT
"""Runs the application's exit handlers and destructors in a child (rule K7).

A forked child runs those that it has inherited too, so that clients send what they have buffered.
It leaves out the ones that are known to take something away from the other processes.
"""
from __future__ import annotations

import atexit
import gc
import inspect
import os
import sys
import weakref
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from types import FunctionType, MethodType, ModuleType
from typing import Any

from .._util.loaded import instances, loaded
from .._util.reporting import logging_errors

# These modules' functions delete temporary files, or end the master's subprocesses.
_CLEANUP_MODULES = {"tempfile", "shutil", "pathlib", "multiprocessing"}

# Searching a large cache for the order of destructors would take longer than a child has to exit.
_MAX_SEARCHED = 100_000

# Found before the fork, because scanning the master's objects would copy every copy-on-write page.
_masters_finalizers: list[Any] = []
_inherited_objects: list[weakref.ref[Any]] = []

_destroyed: dict[int, Any] = {}  # by id; freeing one would call its destructor again


def _package_of(function: Callable[..., Any]) -> str:
    return str(getattr(function, "__module__", "")).partition(".")[0]


def _stops_shared_listener(function: Any) -> bool:
    """QueueListener.stop() sends a marker, which a queue of multiprocessing takes to the master."""
    owner = function.__self__ if type(function) is MethodType else None
    is_listener = issubclass(type(owner), loaded("logging.handlers", "QueueListener") or ())
    return is_listener and _package_of(type(getattr(owner, "queue", None))) == "multiprocessing"


class _MastersCleanup:
    """Equal to each function that only the master may call. atexit finds functions by equality."""

    def __eq__(self, function: Any) -> bool:
        if isinstance(function, partial):
            function = function.func
        removers = os.remove, os.unlink, os.rmdir
        return (
            function in removers
            or _package_of(function) in _CLEANUP_MODULES
            or _stops_shared_listener(function)
        )


def _objects_with_destructors() -> list[Any]:
    """Omits the standard library's, which only close or delete things, or warn of that."""
    objects = gc.get_objects()
    classes = {
        id(cls)
        for cls in {id(type(item)): type(item) for item in objects}.values()
        if type(destructor := inspect.getattr_static(cls, "__del__", None)) is FunctionType
        and _package_of(destructor) not in sys.stdlib_module_names
    }
    return [item for item in objects if id(type(item)) in classes]


def _owners_first(objects: dict[int, Any]) -> list[Any]:
    """Puts each object before those that it holds, which its destructor may still need.

    This is the reverse of the order in which a depth-first search leaves them.
    """
    seen: set[int] = set()

    def may_search(part: Any) -> bool:
        # These would lead to the whole application.
        shared = type, ModuleType, FunctionType
        return len(seen) < _MAX_SEARCHED and not issubclass(type(part), shared)

    left = []
    path: list[tuple[Any, Iterator[Any]]] = [(None, iter(objects.values()))]
    while path:
        owner, parts = path[-1]
        for part in parts:
            if id(part) not in seen and (id(part) in objects or may_search(part)):
                seen.add(id(part))
                path.append((part, filter(gc.is_tracked, gc.get_referents(part))))
                break
        else:
            path.pop()
            if id(owner) in objects:
                left.append(owner)
    return left[::-1]


def prepare_fork() -> None:
    _masters_finalizers[:] = [
        finalizer
        for finalizer in instances(weakref.finalize)
        if (call := finalizer.peek()) and _MastersCleanup() == call[1]
    ]
    _inherited_objects.clear()
    for item in _objects_with_destructors():
        with suppress(TypeError):  # it has __slots__
            _inherited_objects.append(weakref.ref(item))


def leave_cleanup_to_master() -> None:
    """Call this in a forked child."""
    for finalizer in _masters_finalizers:
        finalizer.detach()
    atexit.unregister(_MastersCleanup())  # type: ignore[arg-type]


def run_destructors() -> None:
    """Calls __del__() of the live objects, which the interpreter's own exit would free."""
    inherited = [item for reference in _inherited_objects if (item := reference()) is not None]
    _destroyed.update((id(item), item) for item in inherited + _objects_with_destructors())
    for item in _owners_first(_destroyed):
        with logging_errors("a destructor"):
            type(item).__del__(item)
