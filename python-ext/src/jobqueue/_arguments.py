# SPDX-License-Identifier: MIT
"""Checks and converts a task's arguments and result according to its annotations.

A payload holds only plain values. For `def ship(orders: list[UUID])`, a push stores strings, and
the worker turns them into UUIDs again. _Builder makes a tree of converters (see _converters.py) for
each annotation. Arguments applies them to a task's call, and Conversion to a single value.
"""
from __future__ import annotations

import collections
import dataclasses
import functools
import types
import typing
from collections import abc
from collections.abc import Callable, Iterable
from enum import Enum
from inspect import Parameter
from pathlib import PurePath
from typing import Any, TypeVar

from . import _converters as converters
from ._annotations import Scope, class_annotations, function_scope, signature
from ._converters import ANY, STANDARD, Converter, Lazy, Mismatch
from ._reporting import log
from .errors import PayloadError, _payload_error

T = TypeVar("T")

# The class that a handler receives for each declared container.
_COLLECTIONS: dict[Any, type] = {
    **{cls: cls for cls in (list, tuple, set, frozenset, collections.deque)},
    **dict.fromkeys((abc.Iterable, abc.Collection, abc.Sequence, abc.MutableSequence), list),
    **dict.fromkeys((abc.Set, abc.MutableSet), set),
}
_MAPPINGS: dict[Any, type] = {
    **dict.fromkeys((dict, abc.Mapping, abc.MutableMapping), dict),
    collections.OrderedDict: collections.OrderedDict,
}
# Forms such as Annotated[int, ...] that do not change the type in their first argument.
_QUALIFIERS = ("Annotated", "Final", "NotRequired", "ReadOnly", "Required")
# The elements allowed in a set that declares no element type. Other values may be unhashable in the
# worker: a tuple, for example, is decoded as a list.
_SET_ELEMENT = converters.Union(
    "a str, int, float, bool, bytes or None in a set without an element type",
    [STANDARD[cls] for cls in (str, int, float, bool, bytes, type(None))],
)

# The (encode, decode) functions of register_type(), by class.
_registered: dict[type, tuple[Callable[[Any], Any], Callable[[Any, Any], Any]]] = {}


def register_type(
    cls: type[T], *, encode: Callable[[T], Any], decode: Callable[[type[T], Any], T]
) -> None:
    """Allows `cls` and its subclasses in the annotations of tasks, also inside other types.

        register_type(Fraction, encode=str, decode=lambda cls, text: cls(text))

    encode(value) returns a payload value. decode(declared_class, stored) rebuilds the argument.
    Both reject a value by raising ValueError or TypeError: the push then fails, or the job becomes
    dead as undecodable. Any other exception from decode() is an ordinary failure of the job.

    The registration applies to the whole process and overrides the built-in conversion. Make it at
    import time, in both the application and the worker, because a task keeps the conversions that
    it has used once.
    """
    if not isinstance(cls, type):
        raise TypeError(f"register_type: expected a class, got {cls!r}")
    if not callable(encode) or not callable(decode):
        raise TypeError("register_type: expected functions encode(value) and decode(cls, stored)")
    _registered[cls] = (encode, decode)


def _is_form(annotation: Any, *names: str) -> bool:
    """Whether the annotation is one of the named constructs of `typing`, such as "Literal".

    It compares names, because typing_extensions has its own copies of these objects.
    """
    module = getattr(annotation, "__module__", None)
    return module in ("typing", "typing_extensions") and getattr(annotation, "__name__", 0) in names


class _Builder:
    """Builds the converters for one parameter. Raises TypeError for an unsupported annotation."""

    def __init__(self) -> None:
        self._cache: dict[Any, Converter] = {}

    def build(self, annotation: Any, scope: Scope) -> Converter:
        """Returns the converter for an annotation. `scope` resolves its strings and TypeVars."""
        if isinstance(annotation, (str, typing.ForwardRef)):
            text = annotation if isinstance(annotation, str) else annotation.__forward_arg__
            key = (text, id(scope.owner), *scope.type_arguments.values())
            return self._cached_lazy(
                key, text, lambda: self.build(scope.evaluate(annotation), scope)
            )
        if annotation is Any or annotation is object or annotation is Parameter.empty:
            return ANY
        if annotation is None:
            return STANDARD[type(None)]
        if _is_form(annotation, "LiteralString"):
            return STANDARD[str]
        if isinstance(annotation, TypeVar):
            if annotation in scope.type_arguments:
                return typing.cast(Converter, scope.type_arguments[annotation])
            return self._build_union(
                annotation.__constraints__ or [annotation.__bound__ or Any], scope
            )
        if isinstance(annotation, typing.NewType):
            return self.build(annotation.__supertype__, scope)

        origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
        if _is_form(origin, *_QUALIFIERS):
            return self.build(arguments[0] if arguments else Any, scope)
        if origin is typing.Union or origin is types.UnionType:
            return self._build_union(arguments, scope)
        if _is_form(origin, "Literal"):
            return converters.Choice(f"Literal{list(arguments)}", arguments)
        if type(origin).__name__ == "TypeAliasType":  # the `type` statement
            return self._build_generic(origin, arguments, scope, self._build_alias)
        if isinstance(origin, type) and (found := self._build_class(annotation, origin, scope)):
            return found
        raise TypeError(
            f"the type {getattr(origin, '__name__', origin)} is not supported; declare another "
            "type, or define its conversion with jobqueue.register_type()"
        )

    def _cached_lazy(self, key: Any, name: str, build: Callable[[], Converter]) -> Converter:
        """Returns the one converter for `key`, which calls build() when it is first used.

        A recursive type thus refers to its own converter, instead of being expanded forever.
        """
        return self._cache.setdefault(key, Lazy(name, build))

    def _build_union(self, annotations: Iterable[Any], scope: Scope) -> Converter:
        members = [self.build(annotation, scope) for annotation in annotations]
        if len(members) == 1:
            return members[0]
        return converters.Union(" | ".join(member.name for member in members), members)

    def _build_class(self, annotation: Any, cls: Any, scope: Scope) -> Converter | None:
        """Returns the converter for a class, or None if the class is not supported.

        `cls` is the annotation without its type arguments: list for list[int].
        """
        for base in cls.__mro__:
            if base in _registered:
                encode, decode = _registered[base]
                return converters.Functions(
                    cls, object, to_stored=encode, from_stored=functools.partial(decode, cls)
                )
        if cls in STANDARD:
            return STANDARD[cls]
        if cls in _COLLECTIONS or cls in _MAPPINGS:
            return self._build_container(annotation, cls, scope)
        if issubclass(cls, PurePath):
            return converters.FilePath(cls)
        if issubclass(cls, Enum):
            return converters.Enumeration(cls)
        if hasattr(cls, "__pydantic_root_model__"):  # any BaseModel, without importing pydantic
            return converters.Model(cls)
        is_named_tuple = issubclass(cls, tuple) and hasattr(cls, "_fields")
        is_typed_dict = hasattr(cls, "__required_keys__")
        if dataclasses.is_dataclass(cls) or is_named_tuple or is_typed_dict:
            return self._build_generic(cls, typing.get_args(annotation), scope, self._build_record)
        return None

    def _build_container(self, annotation: Any, cls: type, scope: Scope) -> Converter:
        arguments = typing.get_args(annotation)
        items = [self.build(argument, scope) for argument in arguments if argument is not ...]
        names = [item.name for item in items]
        if ... in arguments:
            names.append("...")
        name = cls.__name__ + (f"[{', '.join(names)}]" if names else "")
        if cls in _MAPPINGS:
            key, item = items or (ANY, ANY)
            return converters.Mapping(name, cls, _MAPPINGS[cls], key, item)
        # tuple[int, str] has a fixed length, unlike tuple[int, ...] and a bare tuple.
        if cls is tuple and hasattr(annotation, "__args__") and ... not in arguments:
            return converters.FixedTuple(name, items)
        item = items[0] if items else ANY
        if item is ANY and issubclass(cls, abc.Set):
            item = _SET_ELEMENT
        return converters.Collection(name, cls, _COLLECTIONS[cls], item)

    def _build_generic(
        self, origin: Any, arguments: Any, scope: Scope, build: Callable[[Scope], Converter]
    ) -> Converter:
        """Returns the converter of a class or alias that may have type arguments."""
        given = [self.build(argument, scope) for argument in arguments]
        inner = Scope(origin, dict(zip(getattr(origin, "__parameters__", ()), given, strict=False)))
        return self._cached_lazy((origin, *given), origin.__name__, lambda: build(inner))

    def _build_alias(self, scope: Scope) -> Converter:
        try:
            return self.build(scope.owner.__value__, scope)
        except NameError as error:
            raise TypeError(f"cannot evaluate the alias {scope.owner.__name__}: {error}") from None

    def _base_scopes(self, scope: Scope) -> dict[type, Scope]:
        """Returns the scopes of a class and its generic bases, such as Box[UUID]."""
        scopes = {scope.owner: scope}
        for cls in scope.owner.__mro__:
            for base in vars(cls).get("__orig_bases__", ()):
                origin = typing.get_origin(base)
                if origin is not None and (variables := getattr(origin, "__parameters__", ())):
                    outer = scopes.get(cls, Scope(cls))
                    given = [self.build(argument, outer) for argument in typing.get_args(base)]
                    scopes[origin] = Scope(origin, dict(zip(variables, given, strict=False)))
        return scopes

    def _build_record(self, scope: Scope) -> Converter:
        """Returns the converter for the dataclass, NamedTuple or TypedDict in scope.owner."""
        cls = scope.owner
        annotations, scopes = class_annotations(cls), self._base_scopes(scope)
        if dataclasses.is_dataclass(cls):
            names = [field.name for field in dataclasses.fields(cls)]
        else:
            names = list(getattr(cls, "_fields", annotations))
        if issubclass(cls, dict):  # a TypedDict
            required = {n for n in names if _is_required_key(n, annotations[n][0], scope)}
        else:
            required = _required_by_constructor(cls, names)
        fields = {}
        for name in names:
            annotation, owner = annotations.get(name, (Any, cls))
            fields[name] = self.build(annotation, scopes.get(owner, Scope(owner)))
        return converters.Record(
            cls.__name__, dict if issubclass(cls, dict) else cls, fields, required
        )


def _is_required_key(name: str, annotation: Any, scope: Scope) -> bool:
    """Whether the TypedDict in scope.owner requires the key.

    Its __required_keys__ is not enough, because that ignores Required and NotRequired inside a
    string annotation.
    """
    annotation = scope.evaluate(annotation)
    while _is_form(origin := typing.get_origin(annotation), *_QUALIFIERS):
        if _is_form(origin, "Required", "NotRequired"):
            return _is_form(origin, "Required")
        annotation = typing.get_args(annotation)[0]
    return name in scope.owner.__required_keys__


def _required_by_constructor(cls: type, fields: list[str]) -> set[str]:
    """Returns the fields without a default. The constructor must require nothing else."""
    required = {
        name
        for name, p in signature(cls).parameters.items()
        if p.default is Parameter.empty and p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)
    }
    if others := required.difference(fields):
        raise TypeError(
            f'the constructor of {cls.__name__} requires "{min(others)}", which is not a field; '
            "define its conversion with jobqueue.register_type()"
        )
    return required


class Arguments:
    """The conversion of one task's arguments and result. It is thread-safe.

    An annotation is evaluated when its parameter first has a value, so it can name a class that is
    defined after the task. An unsupported annotation raises TypeError at that time.
    """

    def __init__(self, task: str, function: Any, parameters: list[Parameter]) -> None:
        self._task = task
        self._scope = function_scope(function)
        self._by_parameter: dict[str, Converter] = {}
        # This converts the dict of the arguments that **kwargs receives.
        self._extra_kwargs: Converter = ANY
        for p in parameters:
            converter = Lazy(p.name, functools.partial(self._build, p))
            if p.kind is Parameter.VAR_KEYWORD:
                self._extra_kwargs = converter
            elif p.kind is not Parameter.VAR_POSITIONAL:
                self._by_parameter[p.name] = converter
        returned = signature(function).return_annotation
        self._result = Lazy("result", lambda: _Builder().build(returned, self._scope))

    def _build(self, parameter: Parameter) -> Converter:
        annotation = self._scope.evaluate(parameter.annotation)
        if parameter.kind is Parameter.VAR_KEYWORD:
            if _is_form(typing.get_origin(annotation), "Unpack"):
                annotation = typing.get_args(annotation)[0]
            else:
                annotation = types.GenericAlias(dict, (str, annotation))
        return _Builder().build(annotation, self._scope)

    def encode(self, arguments: dict[str, Any]) -> dict[str, Any]:
        """Returns the payload for the arguments. Raises PayloadError for a mismatch."""
        return self._convert(arguments, decoding=False)

    def decode(self, payload: dict[str, Any]) -> dict[str, Any]:
        """Returns the arguments for a payload.

        A mismatch raises a PayloadError that fails the running job without retries.
        """
        return self._convert(payload, decoding=True)

    def encode_one(self, name: str, value: Any) -> Any:
        """Returns the stored form of the named parameter's value."""
        return self._apply(self._by_parameter[name], name, value, decoding=False)

    def encode_result(self, value: Any) -> Any:
        """Returns the stored form of a return value. Raises PayloadError for a mismatch."""
        return self._apply(self._result, None, value, decoding=False)

    def decode_result(self, stored: Any) -> Any:
        """Returns the return value for a stored result. Raises PayloadError for a mismatch."""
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
        """Encodes or decodes a value, and adds the task and the parameter to any error.

        `name` is the parameter's. It is None for the result and for the dict of **kwargs.
        """
        is_result = converter is self._result
        subject = f'task "{self._task}"'
        try:
            return (
                _decode_and_warn(converter, subject, value) if decoding else converter.encode(value)
            )
        except (Mismatch, RecursionError) as error:
            failure = _mismatch_error(error, subject, "result" if is_result else "payload", name)
        except TypeError as error:
            part = "return type" if is_result else f'parameter "{name or converter.name}"'
            raise TypeError(f"{subject}, {part}: {error}") from error.__cause__
        # This flag tells the worker that the stored payload is wrong, so a retry cannot help.
        failure._argument_mismatch = decoding and not is_result
        raise failure


def _decode_and_warn(converter: Converter, subject: str, stored: Any) -> Any:
    value, ignored = converters.decode_with_ignored(converter, stored)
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


class Conversion:
    """The conversion of a single value, such as the result of job.step(). Raises as Arguments does.

    `subject` and `root` name the value in errors: 'step "charge"' and "result".
    """

    def __init__(self, subject: str, root: str, annotation: Any, scope: Scope) -> None:
        self._subject, self._root = subject, root
        self._converter: Converter = self._apply(lambda a: _Builder().build(a, scope), annotation)
        # Building the converter now rejects an unsupported type before the step's function runs.
        while isinstance(self._converter, Lazy):
            self._converter = self._apply(lambda lazy: lazy.target, self._converter)

    def encode(self, value: Any) -> Any:
        return self._apply(self._converter.encode, value)

    def decode(self, stored: Any) -> Any:
        return self._apply(
            functools.partial(_decode_and_warn, self._converter, self._subject), stored
        )

    def _apply(self, function: Callable[[Any], Any], value: Any) -> Any:
        """Returns function(value), and adds the value's name to any conversion error."""
        try:
            return function(value)
        except (Mismatch, RecursionError) as error:
            failure = _mismatch_error(error, self._subject, self._root)
        except TypeError as error:
            raise TypeError(f"{self._subject}, {self._root}: {error}") from error.__cause__
        raise failure
