# SPDX-License-Identifier: MIT
"""Computes the push options of a call from its task's decorator and its arguments.

    @task(unique="order", group="shop", tags=["user:{user}"])
    def ship(order, shop, user): ...

For ship.delay(1, 2, 3), the unique key is the task's name followed by ":1", the group is "shop:2"
and the tag is "user:3". The library derives those three, as it does for PHP (rule A13). `cost` is a
number, or names the parameter that holds it. The other options are the same for every call.
"""
from __future__ import annotations

import re
from collections.abc import Callable
from inspect import Parameter, Signature
from typing import Any

from .. import _core
from ..errors import PayloadError
from ..options import FIXED_OPTIONS

_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
_NO_DEFAULT = object()


class DeclaredPush:
    """The push options of a task. Raises ValueError or TypeError if one is invalid.

    The constructor removes them from `options`. encode_default(name, default) returns the stored
    form of a parameter's default. is_map(name) says that a parameter accepts maps, but no lists.
    """

    def __init__(
        self,
        task: str,
        signature: Signature,
        options: dict[str, Any],
        encode_default: Callable[[str, Any], Any],
        is_map: Callable[[str], bool] = lambda name: False,
    ) -> None:
        self._task, self._parameters = task, signature.parameters
        self._encode_default, self._is_map = encode_default, is_map
        self._defaults: dict[str, Any] = {}  # those that _default_of() has encoded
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
        self._tags = tuple(tags.split(",") if isinstance(tags, str) else tags or ())

        # Pairs of an option and the parameter that it names.
        used = [("unique", unique_parameter), ("group", self.group), ("cost", self._cost_parameter)]
        used += [("tags", name) for tag in self._tags for name in _PLACEHOLDER.findall(tag)]
        self.used_parameters = {name for _, name in used if name is not None}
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

    def for_call(self, arguments: dict[str, Any], overrides: dict[str, Any]) -> dict[str, Any]:
        """Returns the options for a call. `overrides`, the call's own options, prevail.

        `arguments` are already encoded for the payload.
        """
        options = {**self.fixed, **overrides}
        if "at" in overrides and "delay" not in overrides:
            options.pop("delay", None)  # the call's time replaces the task's delay
        if self._cost_parameter is not None and "cost" not in options:
            cost = self._values_of({self._cost_parameter}, arguments).get(self._cost_parameter)
            options["cost"] = self._checked_cost(cost)
        if self._unique or self.group is not None or self._tags:
            self._add_derived(options, arguments)
        return options

    def _add_derived(self, options: dict[str, Any], arguments: dict[str, Any]) -> None:
        unique = None if "unique" in options else self._unique
        names = {*arguments, *self._parameters} if unique is True else self.used_parameters
        try:
            key, group, tags = _core.derive(
                self._task,
                self._values_of(names, arguments),
                {"sensitive": options.get("sensitive")},
                unique if isinstance(unique, str) else None,
                unique is True,
                None if "group" in options else self.group,
                () if "tags" in options else self._tags,
            )
        except ValueError as error:
            raise ValueError(f'task "{self._task}": {error}') from None
        if key is not None:
            options["unique"] = key
        if group is not None:
            options["group"] = group
        if tags:
            options["tags"] = tags

    def _values_of(self, names: set[str], arguments: dict[str, Any]) -> dict[str, Any]:
        """Returns these arguments as PHP would pass them.

        A job object has a value for every parameter, and its empty array is always a list.
        """
        values: dict[str, Any] = {}
        for name in names:
            value = arguments[name] if name in arguments else self._default_of(name)
            if type(value) is dict and not value and self._is_map(name):
                values[name] = []
            elif value is not _NO_DEFAULT:
                values[name] = value
        return values

    def _default_of(self, name: str) -> Any:
        if name not in self._defaults:
            self._defaults[name] = self._storable_default(name)
        return self._defaults[name]

    def _storable_default(self, name: str) -> Any:
        default = self._parameters[name].default if name in self._parameters else Parameter.empty
        if default is Parameter.empty:
            return _NO_DEFAULT
        try:
            stored = None if default is None else self._encode_default(name, default)
            _core.encode(stored)
        except (PayloadError, TypeError):  # such as a sentinel, which no push could pass
            return _NO_DEFAULT
        return stored

    def _checked_cost(self, value: Any) -> int:
        if isinstance(value, bool) or not isinstance(value, int) or value < 0:
            raise ValueError(
                f'cost: the argument "{self._cost_parameter}" of the task "{self._task}" must be '
                f"an integer of at least 0, got {value!r:.100}"
            )
        return value
