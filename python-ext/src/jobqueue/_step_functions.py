# SPDX-License-Identifier: MIT
"""Decides from their signatures which arguments the function and the undo of a step receive.

job.step() (see steps.py) calls a function and stores its result. The step's undo is a second
function, which reverses the first. Either can ask for the Step object as its first argument:

    def export(step: Step[int], path): ...  # by annotation; int is the type of step.cursor
    lambda step: ...                        # by name, if the caller gave no argument for it

Apart from that, an undo takes either the arguments of the step's function or none.
"""
from __future__ import annotations

import inspect
import typing
from contextlib import suppress
from typing import Any

from ._annotations import Scope, function_scope, signature
from ._arguments import Conversion
from ._callbacks import is_async, reject_generator


class StepFunction:
    """A function with its arguments. `step_class` is Step, whose module imports this one."""

    def __init__(self, name: str, function: Any, args: Any, kwargs: Any, step_class: type) -> None:
        if not callable(function):
            raise TypeError(f'the step "{name}" requires a function, got {type(function).__name__}')
        self.name, self.function, self.args, self.kwargs = name, function, args, kwargs
        # Converts step.cursor, the saved position. It is None unless the function takes the Step.
        self.cursor: Conversion | None = None

        self._signature: inspect.Signature | None = None
        self._scope = Scope(function if isinstance(function, type) else step_class)
        if not isinstance(function, type):
            with suppress(ValueError):  # some built-in functions have no signature
                self._signature, self._scope = signature(function), function_scope(function)
        parameters = self._signature.parameters if self._signature else None
        self._first_parameter = next(iter(parameters.values())) if parameters else None

        annotation = None
        with suppress(TypeError):  # for example, a class that only type checkers import
            annotation = self._first_parameter and self._scope.evaluate(
                self._first_parameter.annotation
            )
        if (typing.get_origin(annotation) or annotation) is step_class:
            self._enable_step_parameter(*typing.get_args(annotation))
        elif self._has_plain_step_parameter() and self._binding_error():
            self._enable_step_parameter()

    def __call__(self, step: object) -> Any:
        if self.cursor:
            return self.function(step, *self.args, **self.kwargs)
        return self.function(*self.args, **self.kwargs)

    def result_conversion(self) -> Conversion:
        """Returns the conversion for the return type. A class returns an instance of itself."""
        declared = self._signature.return_annotation if self._signature else Any
        declared = self.function if isinstance(self.function, type) else declared
        return Conversion(f'step "{self.name}"', "result", declared, self._scope)

    def prepare_as_undo(self, forward: StepFunction | None, may_be_async: bool) -> None:
        """Chooses the arguments of this undo. Raises TypeError if it could not be called.

        This happens before the step has any effect. `forward` is the function that the undo
        reverses, or None for job.call(), which runs other jobs instead of a function.
        """
        role = f'the undo of the step "{self.name}"'
        reject_generator(self.function, role)
        if is_async(self.function) and not may_be_async:
            raise TypeError(f"{role} is async; await astep(), acall() or acall_all()")

        # `lambda step: ...` gets the Step, unless `step` is an ordinary parameter of `forward`.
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
        """Makes calls pass the Step first. Having a `cursor` conversion is what marks that."""
        self.cursor = Conversion(f'step "{self.name}"', "cursor", cursor_type, self._scope)

    def _has_plain_step_parameter(self) -> bool:
        """Whether the first parameter is `step`, with no annotation, default or keyword value."""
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
            and not self.cursor
        )

    def _binding_error(self) -> str | None:
        """Returns why the arguments do not fit the parameters, or None."""
        try:
            if self._signature:
                self._signature.bind(*([None] if self.cursor else []), *self.args, **self.kwargs)
        except TypeError as error:
            return str(error)
        return None
