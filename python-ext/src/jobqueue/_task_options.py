# SPDX-License-Identifier: MIT
"""Computes the push options of a call from its task's decorator and its arguments.

    @task(unique="order", group="shop", tags=["user:{user}"])
    def ship(order, shop, user): ...

For ship.delay(1, 2, 3), the unique key is the task's name followed by ":1", the group is "shop:2"
and the tag is "user:3". With unique=True, the key has a hash of all arguments. The other options
are the same for every call.
"""
from __future__ import annotations

import hashlib
import re
from collections.abc import Callable
from enum import Enum
from inspect import Parameter, Signature
from typing import Any

from . import _core
from ._secret import CIPHERTEXT
from .options import FIXED_OPTIONS

_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
_INVALID_IN_TAG = re.compile(r"[,\x00-\x1f\x7f-\x9f]")
_MAX_TAG_BYTES = 128


class DeclaredPush:
    """The push options of a task. Raises ValueError or TypeError if one is invalid.

    The constructor removes them from `options`.
    """

    def __init__(self, task: str, signature: Signature, options: dict[str, Any]) -> None:
        self._task, self._parameters = task, signature.parameters
        self.fixed = {
            k: value for k in FIXED_OPTIONS if (value := options.pop(k, None)) is not None
        }
        self._unique: str | bool | None = options.pop("unique", None)
        self._group: str | None = options.pop("group", None)
        tags = options.pop("tags", None)
        if (debounce := options.pop("debounce", None)) is not None:
            self._debounce(debounce)

        unique = None if isinstance(self._unique, bool) else self._unique
        checked = {**self.fixed, "unique": unique, "group": self._group}
        _core.validate_task(task, checked | ({"tags": tags} if tags else {}), {})
        self._tags: list[str] = tags.split(",") if isinstance(tags, str) else list(tags or ())

        # Pairs of an option and the parameter that it names.
        used = [("unique", unique), ("group", self._group)]
        used += [("tags", name) for tag in self._tags for name in _PLACEHOLDER.findall(tag)]
        self.uses_arguments = any(name is not None for _, name in used)
        for option, name in used:
            if name is not None:
                self._require_parameter(option, name)

    def _require_parameter(self, option: str, name: str) -> None:
        takes_any_name = any(p.kind is Parameter.VAR_KEYWORD for p in self._parameters.values())
        if name not in self._parameters and not takes_any_name:
            raise ValueError(
                f'{option}: the task "{self._task}" has no parameter "{name}"; its parameters '
                f"are {', '.join(self._parameters) or 'none'}"
            )

    def _debounce(self, delay: Any) -> None:
        if other := self.fixed.keys() & {"delay", "on_duplicate"}:
            raise ValueError(f"debounce: cannot be combined with {min(other)}, which it sets")
        try:
            _core.validate_task(self._task, {"delay": delay}, {})
        except (TypeError, ValueError) as error:
            raise type(error)(str(error).replace("delay", "debounce", 1)) from None
        self.fixed |= {"delay": delay, "on_duplicate": "replace"}
        self._unique = self._unique or True

    def for_call(
        self,
        arguments: dict[str, Any],
        encode_default: Callable[[str, Any], Any],
        overrides: dict[str, Any],
    ) -> dict[str, Any]:
        """Returns the options for a call with these stored arguments. `overrides` prevail."""

        def value_of(name: str) -> Any:
            parameter = self._parameters.get(name)
            if name in arguments or parameter is None or parameter.default is Parameter.empty:
                return arguments.get(name)
            return None if parameter.default is None else encode_default(name, parameter.default)

        def reject_secret(option: str, value: Any) -> Any:
            if CIPHERTEXT.search(repr(value)):
                raise ValueError(
                    f'{option}: the task "{self._task}" cannot derive it from a Secret, whose '
                    "ciphertext differs each time; name another parameter"
                )
            return value

        def key(option: str, name: str) -> Any:
            value = reject_secret(option, value_of(name))
            if isinstance(value, bool) or not isinstance(value, (str, int)):
                raise ValueError(
                    f'{option}: the argument "{name}" of the task "{self._task}" must be '
                    f"a string or an integer, got {value!r:.100}"
                )
            return value

        options = {**self.fixed, **overrides}
        if "at" in overrides and "delay" not in overrides:
            options.pop("delay", None)
        if self._unique and "unique" not in options:
            if self._unique is True:
                value = _digest(reject_secret("unique", arguments))
            else:
                value = key("unique", self._unique)
            options["unique"] = f"{self._task}:{value}"
        if self._group is not None and "group" not in options:
            options["group"] = f"{self._group}:{key('group', self._group)}"
        if self._tags and "tags" not in options:
            tags = [
                _PLACEHOLDER.sub(
                    lambda match: _tag_text(reject_secret("tags", value_of(match[1]))), tag
                )
                for tag in self._tags
            ]
            options["tags"] = list(filter(None, map(_storable_tag, tags)))
        return options


def _storable_tag(tag: str) -> str:
    """Cleans and shortens a tag, so that a push cannot fail because of what a user has typed."""
    encoded = _INVALID_IN_TAG.sub(" ", tag).encode(errors="replace")
    return encoded[:_MAX_TAG_BYTES].decode(errors="ignore").strip(" ")


def _tag_text(value: Any) -> str:
    return str(value.value if isinstance(value, Enum) else value)


def _digest(arguments: dict[str, Any]) -> str:
    return hashlib.sha256(_core.encode(_in_key_order(arguments))).hexdigest()[:32]


def _in_key_order(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _in_key_order(value[key]) for key in sorted(value, key=str)}
    return [_in_key_order(item) for item in value] if isinstance(value, list) else value
