# SPDX-License-Identifier: MIT
"""Reads and evaluates annotations one at a time, in the same way on every Python version.

typing.get_type_hints() is not used because it fails as a whole if any annotation, even that of the
return value, contains a name that is imported only for type checkers.
"""
from __future__ import annotations

import collections.abc
import dataclasses
import datetime
import decimal
import inspect
import pathlib
import sys
import typing
import uuid
from collections.abc import Callable
from typing import Any

from .._core import Job

# Python 3.14 evaluates annotations when they are read. With these arguments, `inspect` returns an
# undefined name as a ForwardRef instead of raising NameError.
if sys.version_info >= (3, 14):
    from annotationlib import Format

    _UNEVALUATED: dict[str, Any] = {"format": Format.FORWARDREF}
    _UNEVALUATED_SIGNATURE: dict[str, Any] = {"annotation_format": Format.FORWARDREF}
else:
    _UNEVALUATED: dict[str, Any] = {}
    _UNEVALUATED_SIGNATURE: dict[str, Any] = {}

# Annotations may use these names even if their module has not imported them at run time, because
# linters move such imports under `if TYPE_CHECKING`.
_WELL_KNOWN: dict[str, Any] = {
    **{name: getattr(collections.abc, name) for name in collections.abc.__all__},
    **{name: getattr(datetime, name) for name in ("date", "datetime", "time", "timedelta")},
    "Any": Any,
    "Decimal": decimal.Decimal,
    "Job": Job,
    "Path": pathlib.Path,
    "UUID": uuid.UUID,
    "decimal": decimal,
    "jobqueue": sys.modules["jobqueue"],
    "pathlib": pathlib,
    "uuid": uuid,
}


def signature(function: Callable[..., Any]) -> inspect.Signature:
    """inspect.signature(), except that an undefined name in an annotation is not an error."""
    return inspect.signature(function, **_UNEVALUATED_SIGNATURE)


@dataclasses.dataclass(frozen=True)
class Scope:
    """The function or class in which an annotation was written, and its type arguments."""

    owner: Any
    # For a generic owner, as in Box[UUID], this maps each TypeVar to its argument's converter.
    type_arguments: dict[Any, Any] = dataclasses.field(default_factory=dict)

    def evaluate(self, annotation: Any) -> Any:
        """Evaluates a string or ForwardRef, and returns other annotations unchanged.

        Raises TypeError if the evaluation fails.
        """
        seen = []
        while isinstance(annotation, (str, typing.ForwardRef)):
            text = annotation if isinstance(annotation, str) else annotation.__forward_arg__
            if text in seen:
                raise TypeError(f'the annotation "{text}" refers to itself')
            seen.append(text)
            module_names, other_names = self._names(annotation)
            try:
                if hasattr(annotation, "evaluate"):  # Python 3.14 also knows enclosing functions
                    annotation = annotation.evaluate(globals=module_names, locals=other_names)
                else:
                    annotation = eval(text, module_names, other_names)
            except (NameError, AttributeError, SyntaxError, TypeError) as error:
                raise TypeError(
                    f'cannot evaluate the annotation "{text}" ({error}); define or import the '
                    "type at the top level of the module, outside `if TYPE_CHECKING`"
                ) from None
        return annotation

    def _names(self, annotation: Any) -> tuple[dict[str, Any], dict[str, Any]]:
        owner = self.owner
        module = getattr(annotation, "__forward_module__", None) or owner.__module__
        module_names = getattr(owner, "__globals__", None) or getattr(
            sys.modules.get(module), "__dict__", {}
        )
        names = dict(_WELL_KNOWN)
        if isinstance(owner, type):
            names[owner.__name__] = owner
            names.update(item for item in vars(owner).items() if isinstance(item[1], type))
        # Locals would hide globals, but only type parameters may hide the module's own names.
        names = {name: value for name, value in names.items() if name not in module_names}
        names.update((p.__name__, p) for p in getattr(owner, "__type_params__", ()))
        return module_names, names


def function_scope(function: Any) -> Scope:
    """Returns the scope of a function's annotations, looking through decorators and partial()."""
    function = inspect.unwrap(function)
    return Scope(inspect.unwrap(getattr(function, "func", function)))


def class_annotations(cls: type) -> dict[str, tuple[Any, type]]:
    """Returns {field: (annotation, class that declares it)}, including inherited fields."""
    return {
        name: (annotation, base)
        for base in reversed(cls.__mro__)
        for name, annotation in inspect.get_annotations(base, **_UNEVALUATED).items()
    }
