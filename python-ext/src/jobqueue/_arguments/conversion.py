# SPDX-License-Identifier: MIT
"""Checks and converts a task's arguments and result according to its annotations.

A payload holds only plain values. For `def ship(orders: list[UUID])`, a push stores strings, and
the worker turns them into UUIDs again.
"""
from __future__ import annotations

import functools
import types
import typing
from collections.abc import Callable
from inspect import Parameter
from typing import Any

from .._util.reporting import log
from ..errors import PayloadError, _payload_error
from .annotations import Scope, function_scope, signature
from .converters.base import Converter, Lazy, Mismatch, decode_with_ignored
from .converters.builder import build_converter, is_form
from .converters.untyped import ANY


class Arguments:
    """The conversion of one task's arguments and result. It is thread-safe.

    An annotation is evaluated when its parameter first has a value, so it can name a class that is
    defined after the task. An unsupported annotation raises TypeError at that time.
    """

    def __init__(self, task: str, function: Any, parameters: list[Parameter]) -> None:
        self._task = task
        self._scope = function_scope(function)
        self._by_parameter: dict[str, Converter] = {}
        self._extra_kwargs: Converter = ANY
        for p in parameters:
            converter = Lazy(p.name, functools.partial(self._build, p))
            if p.kind is Parameter.VAR_KEYWORD:
                self._extra_kwargs = converter
            elif p.kind is not Parameter.VAR_POSITIONAL:
                self._by_parameter[p.name] = converter
        returned = signature(function).return_annotation
        self._result = Lazy("result", lambda: build_converter(returned, self._scope))

    def _build(self, parameter: Parameter) -> Converter:
        annotation = self._scope.evaluate(parameter.annotation)
        if parameter.kind is Parameter.VAR_KEYWORD:
            # The whole dict is an Options for `**kwargs: Unpack[Options]`, and a dict[str, int] for
            # `**kwargs: int`.
            if is_form(typing.get_origin(annotation), "Unpack"):
                annotation = typing.get_args(annotation)[0]
            else:
                annotation = types.GenericAlias(dict, (str, annotation))
        return build_converter(annotation, self._scope)

    def encode(self, arguments: dict[str, Any]) -> dict[str, Any]:
        """Returns the payload for the arguments. Raises PayloadError for a mismatch."""
        return self._convert(arguments, decoding=False)

    def decode(self, payload: dict[str, Any]) -> dict[str, Any]:
        """Returns the arguments for a payload.

        A mismatch raises a PayloadError that fails the running job without retries.
        """
        return self._convert(payload, decoding=True)

    def encode_one(self, name: str, value: Any) -> Any:
        return self._apply(self._by_parameter[name], name, value, decoding=False)

    def is_map(self, name: str) -> bool:
        """Whether the parameter is declared as a mapping, which may be optional."""
        return name in self._by_parameter and self._by_parameter[name].is_map()

    def encode_result(self, value: Any) -> Any:
        return self._apply(self._result, None, value, decoding=False)

    def decode_result(self, stored: Any) -> Any:
        return self._apply(self._result, None, stored, decoding=True)

    def _convert(self, values: dict[str, Any], decoding: bool) -> dict[str, Any]:
        result, others = {}, {}
        for name, value in values.items():
            if name in self._by_parameter:
                result[name] = self._apply(self._by_parameter[name], name, value, decoding)
            else:
                others[name] = value
        if others:
            result.update(self._apply(self._extra_kwargs, None, others, decoding))
        return result

    def _apply(self, converter: Converter, name: str | None, value: Any, decoding: bool) -> Any:
        """`name` is the parameter's. It is None for the result and for the dict of **kwargs."""
        is_result = converter is self._result
        subject = f'task "{self._task}"'
        try:
            if decoding:
                return _decode_and_warn(converter, subject, value)
            return converter.encode(value)
        except (Mismatch, RecursionError) as error:
            failure = _mismatch_error(error, subject, "result" if is_result else "payload", name)
        except TypeError as error:
            part = "return type" if is_result else f'parameter "{name or converter.name}"'
            raise TypeError(f"{subject}, {part}: {error}") from error.__cause__
        # This flag tells the worker that the stored payload is wrong, so a retry cannot help.
        failure._argument_mismatch = decoding and not is_result
        raise failure  # outside `except`, so that the internal Mismatch is not chained to it


def _decode_and_warn(converter: Converter, subject: str, stored: Any) -> Any:
    value, ignored = decode_with_ignored(converter, stored)
    if ignored:
        log.warning("%s: ignoring unknown fields: %.500s", subject, ", ".join(sorted(set(ignored))))
    return value


def _mismatch_error(error: Exception, subject: str, *keys: Any) -> PayloadError:
    """Turns a Mismatch or RecursionError into a PayloadError whose path starts with `keys`."""
    problem = "got a value that contains itself or is too deep"
    if isinstance(error, Mismatch):
        problem, keys = str(error), (*keys, *error.path)
    failure = _payload_error(f"the {subject} {problem}", [key for key in keys if key is not None])
    failure.__cause__ = error.__cause__
    return failure


def _build_now(scope: Scope, annotation: Any) -> Converter:
    converter = build_converter(annotation, scope)
    while isinstance(converter, Lazy):
        converter = converter.target
    return converter


class Conversion:
    """The conversion of a single value, such as the result of job.step(). Raises as Arguments does.

    `subject` and `root` name the value in errors: 'step "charge"' and "result".
    """

    def __init__(self, subject: str, root: str, annotation: Any, scope: Scope) -> None:
        self._subject, self._root = subject, root
        # Building the converter now rejects an unsupported type before the step's function runs.
        self._converter: Converter = self._apply(functools.partial(_build_now, scope), annotation)

    def encode(self, value: Any) -> Any:
        return self._apply(self._converter.encode, value)

    def decode(self, stored: Any) -> Any:
        return self._apply(
            functools.partial(_decode_and_warn, self._converter, self._subject), stored
        )

    def _apply(self, function: Callable[[Any], Any], value: Any) -> Any:
        try:
            return function(value)
        except (Mismatch, RecursionError) as error:
            failure = _mismatch_error(error, self._subject, self._root)
        except TypeError as error:
            raise TypeError(f"{self._subject}, {self._root}: {error}") from error.__cause__
        raise failure
