# SPDX-License-Identifier: MIT
"""Lets operators see, search and edit the arguments of a Django or Celery task.

Those frameworks serialize a call in their own way, so the payload gets a plain copy under the key
"$arguments". For send(7, {"lang": "de"}), it could be {"user": 7, "options.lang": "de"}. The task
itself never reads this copy.

If an operator edits an argument, the payload also gets the new value under "$edits". apply_edits()
puts such values into the real call before the task runs.
"""
from __future__ import annotations

import inspect
from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from datetime import date, time
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from itertools import islice
from typing import Any
from uuid import UUID

_MAX_ARGUMENTS = _MAX_ELEMENTS = 32
_MAX_CHARACTERS = 128
_OMITTED = object()  # stands for a value that has no plain copy
POSITIONS = tuple(map(str, range(_MAX_ARGUMENTS)))  # "0", "1", ...: for arguments without a name


@lru_cache(maxsize=4096)
def positional_names(function: Callable[..., Any], skip: int = 0) -> tuple[str, ...]:
    """Returns a name for each positional argument: that of its parameter, or else its position.

    The framework supplies the first `skip` parameters.
    """
    try:
        parameters = list(inspect.signature(function).parameters.values())[skip:]
    except (TypeError, ValueError):  # some built-in functions have no signature
        return POSITIONS
    names = [p.name for p in parameters if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
    return (*names, *POSITIONS[len(names) :])


def named_arguments(
    names: Sequence[str], args: Sequence[Any], kwargs: Mapping[str, Any]
) -> dict[str, Any]:
    """Returns the arguments of a call that are scalars or lists of scalars, by name.

    The items of a dict argument are named "parameter.key". They come last, so they are the first to
    be left out if there are more than _MAX_ARGUMENTS.
    """
    arguments: dict[str, Any] = {}
    candidates = [*zip(names, args, strict=False), *kwargs.items()]
    for name, value in candidates:
        copy = _plain_copy(value)
        if copy is _OMITTED:
            if type(value) is dict:
                candidates += _dict_items(name, value)  # this loop visits them later
        elif type(name) is str and name.isprintable():
            arguments[name] = copy
            if len(arguments) == _MAX_ARGUMENTS:
                break
    return arguments


def apply_edits(
    names: Sequence[str], args: list[Any], kwargs: dict[str, Any], edits: Mapping[str, Any]
) -> tuple[list[Any], dict[str, Any]]:
    """Returns the call with the new values of "$edits". Raises ValueError if one does not fit."""
    args, kwargs = deepcopy(args), deepcopy(kwargs)
    places = _locate_arguments(names, args, kwargs)
    for name, value in edits.items():
        if name not in places:
            raise ValueError(f'the task no longer has the edited argument "{name}"')
        holder, key = places[name]
        try:
            holder[key] = _restore_type(value, holder[key])
        except (ValueError, ArithmeticError) as error:
            raise ValueError(f'the edited argument "{name}" is invalid: {error}') from None
    return args, kwargs


def _locate_arguments(
    names: Sequence[str], args: list[Any], kwargs: dict[str, Any]
) -> dict[str, tuple[Any, Any]]:
    """Maps each argument's name to the list or dict that holds it, and its index or key there."""
    places: dict[str, tuple[Any, Any]] = {}
    # A producer that sends a task by name, as with Celery's send_task(), may not know the names of
    # its parameters. An edit of the first argument can therefore be called "0" as well as "user".
    places |= {position: (args, i) for i, position in enumerate(POSITIONS[: len(args)])}
    places |= {name: (args, i) for i, name in enumerate(names[: len(args)])}
    places |= {name: (kwargs, name) for name in kwargs}

    for name, (holder, key) in list(places.items()):
        argument = holder[key]
        if type(argument) is dict:
            places |= {f"{name}.{inner}": (argument, inner) for inner in argument}
    return places


def _restore_type(value: Any, old: Any) -> Any:
    """Gives an edited value the type of the `old` one, such as a UUID that was shown as text."""
    if type(value) is list and type(old) is list and old:
        # Elements that the operator has appended get the type of the last old element.
        return [_restore_type(each, old[min(i, len(old) - 1)]) for i, each in enumerate(value)]
    is_edited_as_text = type(value) is str and type(_plain_copy(old)) is str
    if not is_edited_as_text:
        return value
    if isinstance(old, (date, time)):
        return old.fromisoformat(value)
    return type(old)(value)  # a str, UUID, Decimal, Enum or very large int


def _dict_items(name: str, value: dict[Any, Any]) -> list[tuple[str, Any]]:
    """Returns the items of a dict argument as ("name.key", value), without nested dicts."""
    # A signature holds the arguments of another task, and that task may hide them from operators.
    if is_celery_signature(value):
        return []
    return [
        (f"{name}.{key}", entry)
        for key, entry in islice(value.items(), _MAX_ELEMENTS)
        if type(key) is str and len(key) < _MAX_CHARACTERS and type(entry) is not dict
    ]


def is_celery_signature(value: dict[Any, Any]) -> bool:
    return "subtask_type" in value and "task" in value


def _plain_copy(value: Any, is_element: bool = False) -> Any:
    """Returns the value as operators see it, or _OMITTED.

    Subclasses of str, int and the like are omitted, except for enums. A subclass such as Secret may
    be serialized in its own way, which a plain copy would bypass.
    """
    kind = type(value)
    if kind is int:  # beyond 64 bits, it is shown as text
        return value if -(2**63) <= value < 2**63 else _plain_copy(Decimal(value))
    if kind is str:
        if len(value) > _MAX_CHARACTERS:
            # Without the ellipsis, a search for exactly these first characters would match the job.
            value = value[:_MAX_CHARACTERS] + "…"
        # A payload cannot have lone surrogates, which Python uses for undecodable file names.
        return value if value.isascii() else value.encode(errors="backslashreplace").decode()
    if value is None or kind is bool or kind is float:
        return value
    if kind in (list, tuple, set, frozenset) and not is_element:
        elements = [_plain_copy(each, is_element=True) for each in islice(value, _MAX_ELEMENTS)]
        return _OMITTED if _OMITTED in elements else elements
    # isinstance() would evaluate a lazy object, such as Django's request.user.
    if issubclass(kind, Enum):
        return _plain_copy(value.value, is_element)
    if issubclass(kind, (UUID, Decimal)):
        return _plain_copy(str(value))
    return value.isoformat() if issubclass(kind, (date, time)) else _OMITTED
