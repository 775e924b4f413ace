# SPDX-License-Identifier: MIT
"""Lets operators see, search and edit the arguments of a Django or Celery task.

Those frameworks serialize a call in their own way, so the payload gets a plain copy under the key
"$arguments", which the library flattens, formats and cuts. For send(7, {"lang": "de"}), it could
store {"user": 7, "options.lang": "de"}. The task itself never reads this copy.

If an operator edits an argument, the payload also gets the new value under "$edits". apply_edits()
puts such values into the real call before the task runs.
"""
from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from copy import deepcopy
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from typing import Any
from uuid import UUID

_OMITTED = object()  # stands for a value that has no plain copy


@lru_cache(maxsize=4096)
def positional_names(function: Callable[..., Any], skip: int = 0) -> tuple[str, ...]:
    """The framework supplies the first `skip` parameters."""
    try:
        parameters = list(inspect.signature(function).parameters.values())[skip:]
    except (TypeError, ValueError):  # some built-in functions have no signature
        return ()
    names = [p.name for p in parameters if p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)]
    return tuple(names)


def named_arguments(
    names: Sequence[str], args: Sequence[Any], kwargs: Mapping[str, Any]
) -> dict[str, Any]:
    """Returns plain copies of a call's arguments, by name or else by position."""
    positional = ((names[i] if i < len(names) else i, value) for i, value in enumerate(args))
    return _copy_items([*positional, *kwargs.items()], is_nested=False)


def label_value(value: Any) -> Any:
    """Returns a value from which the library can derive a tag. An unknown class gives its str()."""
    copy = _plain_copy(value)
    if copy is not _OMITTED:
        return copy
    if isinstance(value, (dict, list, tuple, set, frozenset)):
        return None
    return value if type(value) is bytes else _storable_text(str(value))


def sensitive_strings(
    names: Sequence[str], args: Sequence[Any], kwargs: Mapping[str, Any], sensitive: Iterable[str]
) -> dict[str, list[str]]:
    """Returns the strings that each sensitive name covers, at any depth, as further arguments.

    named_arguments() omits deeply nested values, but the library must know them to hide them.
    """
    call = {**dict(zip(names, args, strict=False)), **kwargs}
    return {f"{name}.*": list(_strings_at(call, name.lower().split("."))) for name in sensitive}


def _strings_at(value: Any, path: list[str]) -> Iterator[str]:
    if isinstance(value, str) and not path:
        yield _storable_text(str(value))
    elif isinstance(value, (list, tuple)):
        for element in value:
            yield from _strings_at(element, path)
    elif isinstance(value, dict):
        for key, element in value.items():
            if not path or str(key).lower() == path[0]:
                yield from _strings_at(element, path[1:])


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
    places |= {str(i): (args, i) for i in range(len(args))}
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
    is_edited_as_text = type(value) is str and isinstance(_plain_copy(old), (str, datetime))
    if not is_edited_as_text:
        return value
    if isinstance(old, (date, time)):
        return old.fromisoformat(value)
    return type(old)(value)  # a str, UUID, Decimal, Enum or very large int


def _copy_items(items: Iterable[tuple[Any, Any]], is_nested: bool) -> dict[str, Any]:
    """Skips what is nested too deeply to be an argument."""
    copies = {}
    for key, value in items:
        if type(value) is dict and not is_nested and not _is_celery_signature(value):
            copy = _copy_items(value.items(), is_nested=True)
        else:
            copy = _plain_copy(value)
        if copy is not _OMITTED and type(key) in (str, int):
            copies[_storable_text(str(key))] = copy
    return copies


def _is_celery_signature(value: dict[Any, Any]) -> bool:
    """A signature holds the arguments of another task, which may hide them from operators."""
    return "subtask_type" in value and "task" in value


def _storable_text(text: str) -> str:
    """A payload cannot have lone surrogates, which Python uses for undecodable file names."""
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def _copy_list(values: Iterable[Any]) -> Any:
    copies = []
    for value in values:
        copy = _plain_copy(value, is_element=True)
        if copy is _OMITTED:
            return _OMITTED
        copies.append(copy)
    return copies


def _plain_copy(value: Any, is_element: bool = False) -> Any:
    """Returns the value as a scalar or list that a payload can have, or _OMITTED.

    Subclasses of str, int and the like are omitted, except for enums. A subclass such as Secret may
    be serialized in its own way, which a plain copy would bypass.
    """
    kind = type(value)
    if kind is int:  # beyond 64 bits, it is shown as text
        return value if -(2**63) <= value < 2**64 else _plain_copy(Decimal(value))
    if kind is str:
        return _storable_text(value)
    if value is None or kind is bool or kind is float:
        return value
    if kind in (list, tuple, set, frozenset) and not is_element:
        return _copy_list(value)
    # isinstance() would evaluate a lazy object, such as Django's request.user.
    if issubclass(kind, Enum):
        return _plain_copy(value.value, is_element)
    if issubclass(kind, (UUID, Decimal)):
        return _plain_copy(str(value))
    if issubclass(kind, datetime) and value.tzinfo is not None:
        return value
    return value.isoformat() if issubclass(kind, (date, time)) else _OMITTED
