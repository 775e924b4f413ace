# SPDX-License-Identifier: MIT
"""Validates application callbacks, in particular that calling one really runs its body.

Calling a generator function or a coroutine function returns an object without running any code.
Such functions are rejected at registration where possible. Wrappers and resolvers can hide them,
so the result of every call is checked as well.
"""
from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable
from contextlib import AsyncContextDecorator, ContextDecorator
from types import AsyncGeneratorType, GeneratorType
from typing import Any

from .. import _core
from .loaded import loaded

# The last two are the wrappers that @contextmanager and @asynccontextmanager return.
_GENERATORS = (GeneratorType, AsyncGeneratorType, ContextDecorator, AsyncContextDecorator)


def is_async(function: Any) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(
        getattr(function, "__call__", None)
    )


def is_awaitable(value: Any) -> bool:
    """inspect.isawaitable() with a fast path for None, the usual result of a callback."""
    return value is not None and inspect.isawaitable(value)


def is_loop_running() -> bool:
    get_running_loop = loaded("asyncio", "get_running_loop")
    if get_running_loop is None:
        return False
    try:
        get_running_loop()
    except RuntimeError:
        return False
    return True


def check_listener(event: str, listener: Any, owner: str) -> None:
    """Validates the arguments of on(). `owner` is "Queue" or "Worker"."""
    _core.check_event(event, owner == "Queue")
    if not callable(listener):
        raise TypeError("on(): the listener must be callable")
    reject_generator(listener, f"a listener of {event}")


def reject_generator(function: Callable[..., Any], role: str) -> None:
    for candidate in (function, getattr(function, "__call__", None)):
        if inspect.isgeneratorfunction(candidate) or inspect.isasyncgenfunction(candidate):
            raise TypeError(
                f"{role} is a generator function, so calling it would not run its body; "
                "use return instead of yield"
            )


def generator_error(result: Any) -> TypeError | None:
    if not isinstance(result, _GENERATORS):
        return None
    name = getattr(getattr(result, "gen", result), "__qualname__", type(result).__qualname__)
    return TypeError(
        f"a callback returned the generator {name}(), which jobqueue does not iterate; "
        "use return instead of yield"
    )


def check_result(result: Any) -> Any:
    error = generator_error(result)
    if error is not None:
        raise error
    return result


async def await_result(awaitable: Awaitable[Any]) -> Any:
    """Awaits a callback's result, including a coroutine that an async wrapper only returned."""
    result = await awaitable
    while inspect.iscoroutine(result):
        result = await result
    return check_result(result)


def synchronous(function: Callable[[Any], Any], role: str) -> Callable[[Any], None]:
    """Wraps a callback that is called without an event loop, so that it cannot be async.

    Raises TypeError for a generator or coroutine function. The wrapper raises TypeError if a call
    returns a generator or coroutine.
    """
    message = f"{role} cannot be async because it is never awaited; use a plain function"
    reject_generator(function, role)
    if is_async(function):
        raise TypeError(message)

    def call(argument: Any) -> None:
        result = check_result(function(argument))
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError(message)

    return call
