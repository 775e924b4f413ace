# SPDX-License-Identifier: MIT
"""Computes the push options of a call from its task's decorator and its arguments.

    @task(unique="order", group="shop", tags=["user:{user}"])
    def ship(order, shop, user): ...

For ship.delay(1, 2, 3), the unique key is the task's name followed by ":1", the group is "shop:2"
and the tag is "user:3". With unique=True, the key has a hash of all arguments. `cost` is a number,
or names the parameter that holds it. The other options are the same for every call.
"""
from __future__ import annotations

import hashlib
import re
from collections.abc import Callable
from enum import Enum
from inspect import Parameter, Signature
from typing import Any

from .. import _core
from ..options import FIXED_OPTIONS
from .secret import CIPHERTEXT

_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")


class DeclaredPush:
    """The push options of a task. Raises ValueError or TypeError if one is invalid.

    The constructor removes them from `options`.
    """

    def __init__(self, task: str, signature: Signature, options: dict[str, Any]) -> None:
        self._task, self._parameters = task, signature.parameters
        # The options that do not depend on the arguments of a call.
        self.fixed = {
            k: value for k in FIXED_OPTIONS if (value := options.pop(k, None)) is not None
        }
        self._unique: str | bool | None = options.pop("unique", None)  # a parameter, or True
        self.group: str | None = options.pop("group", None)  # a parameter
        tags = options.pop("tags", None)
        cost = options.pop("cost", None)
        self.has_cost = cost is not None
        self._cost_parameter = cost if isinstance(cost, str) else None
        if self.has_cost and self._cost_parameter is None:
            self.fixed["cost"] = cost
        if (debounce := options.pop("debounce", None)) is not None:
            self._debounce(debounce)

        unique_parameter = None if isinstance(self._unique, bool) else self._unique
        checked = {**self.fixed, "unique": unique_parameter, "group": self.group}
        if tags:
            checked["tags"] = tags
        _core.validate_task(task, checked, {})  # {}: no handler options
        self._tags: list[str] = tags.split(",") if isinstance(tags, str) else list(tags or ())

        # Pairs of an option and the parameter that it names.
        used = [("unique", unique_parameter), ("group", self.group), ("cost", self._cost_parameter)]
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
        """Returns the options for a call. `overrides`, the call's own options, prevail.

        `arguments` are already encoded for the payload. If the call omits an argument that an
        option needs, encode_default(name, default) encodes the parameter's default likewise.
        """

        def value_of(name: str) -> Any:
            if name in arguments:
                return arguments[name]
            parameter = self._parameters.get(name)
            default = parameter.default if parameter else None
            if default is None or default is Parameter.empty:
                return None
            return encode_default(name, default)

        options = {**self.fixed, **overrides}
        if "at" in overrides and "delay" not in overrides:
            options.pop("delay", None)  # the call's time replaces the task's delay
        if self._unique and "unique" not in options:
            if self._unique is True:
                key = _digest(self._reject_secret("unique", arguments))
            else:
                key = self._key_text("unique", self._unique, value_of(self._unique))
            options["unique"] = f"{self._task}:{key}"
        if self.group is not None and "group" not in options:
            key = self._key_text("group", self.group, value_of(self.group))
            options["group"] = f"{self.group}:{key}"
        if self._cost_parameter is not None and "cost" not in options:
            options["cost"] = self._checked_cost(value_of(self._cost_parameter))
        if self._tags and "tags" not in options:
            options["tags"] = self._fill_in_tags(value_of)
        return options

    def _key_text(self, option: str, name: str, value: Any) -> str:
        self._reject_secret(option, value)
        if isinstance(value, bool) or not isinstance(value, (str, int)):
            raise ValueError(
                f'{option}: the argument "{name}" of the task "{self._task}" must be '
                f"a string or an integer, got {value!r:.100}"
            )
        return f"{value}"

    def _checked_cost(self, value: Any) -> int:
        if isinstance(value, bool) or not isinstance(value, int) or value < 0:
            raise ValueError(
                f'cost: the argument "{self._cost_parameter}" of the task "{self._task}" must be '
                f"an integer of at least 0, got {value!r:.100}"
            )
        return value

    def _fill_in_tags(self, value_of: Callable[[str], Any]) -> list[str]:
        def replacement(placeholder: re.Match[str]) -> str:
            return _tag_text(self._reject_secret("tags", value_of(placeholder[1])))

        return [_PLACEHOLDER.sub(replacement, tag) for tag in self._tags]

    def _reject_secret(self, option: str, value: Any) -> Any:
        if CIPHERTEXT.search(repr(value)):
            raise ValueError(
                f'{option}: the task "{self._task}" cannot derive it from a Secret, whose '
                "ciphertext differs each time; name another parameter"
            )
        return value


def _tag_text(value: Any) -> str:
    text = str(value.value if isinstance(value, Enum) else value)
    return text.encode(errors="replace").decode()  # UTF-8 has no lone surrogates


def _digest(arguments: dict[str, Any]) -> str:
    return hashlib.sha256(_core.encode(_in_key_order(arguments))).hexdigest()[:32]


def _in_key_order(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _in_key_order(value[key]) for key in sorted(value, key=str)}
    return [_in_key_order(item) for item in value] if isinstance(value, list) else value
