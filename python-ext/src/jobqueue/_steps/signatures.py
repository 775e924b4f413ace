# SPDX-License-Identifier: MIT
"""Decides from their signatures which arguments the function and the undo of a step receive.

Either can ask for the Step as its first argument:

    def export(step: Step[int], path): ...  # by annotation; int is the type of step.cursor
    lambda step: ...                        # by name, if the caller gave no argument for it

Apart from that, an undo takes either the arguments of the step's function or none.
"""
from __future__ import annotations

import inspect
import typing
from typing import Any

from .._arguments.annotations import Scope, function_scope, signature
from .._arguments.conversion import Conversion
from .._util.callbacks import is_async, reject_generator


def _signature_and_scope(function: Any, step_class: type) -> tuple[inspect.Signature | None, Scope]:
    if isinstance(function, type):  # a class never takes the Step
        return None, Scope(function)
    try:
        return signature(function), function_scope(function)
    except ValueError:  # some built-in functions have no signature, so any scope will do
        return None, Scope(step_class)


class StepFunction:
    """A function with its arguments. `step_class` is Step, passed to avoid a circular import."""

    def __init__(self, name: str, function: Any, args: Any, kwargs: Any, step_class: type) -> None:
        if not callable(function):
            raise TypeError(f'the step "{name}" requires a function, got {type(function).__name__}')
        self.name, self.function, self.args, self.kwargs = name, function, args, kwargs
        self._takes_step = False
        # Encodes and decodes step.cursor. It is None unless the function takes the Step.
        self.cursor: Conversion | None = None

        self._signature, self._scope = _signature_and_scope(function, step_class)
        parameters = self._signature.parameters if self._signature else None
        self._first_parameter = next(iter(parameters.values())) if parameters else None

        annotation = self._first_annotation()
        if (typing.get_origin(annotation) or annotation) is step_class:  # Step or Step[T]
            self._enable_step_parameter(*typing.get_args(annotation))
        elif self._has_plain_step_parameter() and self._binding_error():
            # The caller's arguments alone do not fit, so `step` is not one of them.
            self._enable_step_parameter()

    def __call__(self, step: object) -> Any:
        if self._takes_step:
            return self.function(step, *self.args, **self.kwargs)
        return self.function(*self.args, **self.kwargs)

    def result_conversion(self) -> Conversion:
        """A class returns an instance of itself."""
        declared = self._signature.return_annotation if self._signature else Any
        declared = self.function if isinstance(self.function, type) else declared
        return Conversion(f'step "{self.name}"', "result", declared, self._scope)

    def prepare_as_undo(self, forward: StepFunction | None, may_be_async: bool) -> None:
        """Chooses the arguments of this undo. Raises TypeError if it could not be called.

        This happens before the step has any effect. `forward` is the function that the undo
        reverses, or None for job.call().
        """
        role = f'the undo of the step "{self.name}"'
        reject_generator(self.function, role)
        if is_async(self.function) and not may_be_async:
            raise TypeError(f"{role} is async; await astep(), acall() or acall_all()")

        # An undo `lambda step: ...` normally gets the Step. But if it reverses a call such as
        # `advance(5)` of `def advance(step)`, the name is a coincidence, and the undo gets the 5.
        is_ordinary_parameter = forward is not None and forward._has_own_argument_named_step()
        if self._has_plain_step_parameter() and not is_ordinary_parameter:
            self._enable_step_parameter()

        # If the step's arguments do not fit, the undo is called without them.
        if mismatch := self._binding_error():
            self.args, self.kwargs = (), {}
            if self._binding_error():
                expected = "the step's arguments or none" if forward else "only the Step or nothing"
                raise TypeError(f"{role} must take {expected}: {mismatch}")

    def _enable_step_parameter(self, cursor_type: Any = Any) -> None:
        self._takes_step = True
        self.cursor = Conversion(f'step "{self.name}"', "cursor", cursor_type, self._scope)

    def _first_annotation(self) -> Any:
        if self._first_parameter is None:
            return None
        try:
            return self._scope.evaluate(self._first_parameter.annotation)
        except TypeError:  # for example, a class that only type checkers import
            return None

    def _has_plain_step_parameter(self) -> bool:
        first = self._first_parameter
        if first is None or first.name != "step" or "step" in self.kwargs:
            return False
        return first.annotation is first.empty and first.default is first.empty

    def _has_own_argument_named_step(self) -> bool:
        """Whether the first parameter is named `step`, but gets a value from the caller."""
        return bool(
            self._first_parameter
            and self._first_parameter.name == "step"
            and self.args
            and not self._takes_step
        )

    def _binding_error(self) -> str | None:
        """Returns why the arguments do not fit the parameters, or None."""
        step_placeholder = [None] if self._takes_step else []
        try:
            if self._signature:
                self._signature.bind(*step_placeholder, *self.args, **self.kwargs)
        except TypeError as error:
            return str(error)
        return None
