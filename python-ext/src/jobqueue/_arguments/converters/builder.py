# SPDX-License-Identifier: MIT
"""Builds the converter for a type annotation.

Converters nest as annotations do: list[UUID | None] gives a Collection of a Union.

A Scope says where an annotation was written. For the field `item: T` of a Box[UUID], its `owner` is
Box, and its `type_arguments` are {T: the converter of UUID}.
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

from ..annotations import Scope, class_annotations, signature
from .base import Converter, Lazy
from .choices import Choice, Enumeration
from .containers import Collection, FixedTuple, Mapping, Record
from .pydantic_models import Model
from .scalars import STANDARD, FilePath, Functions
from .unions import Union
from .untyped import ANY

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
_SET_ELEMENT = Union(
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


def build_converter(annotation: Any, scope: Scope) -> Converter:
    """Raises TypeError for an unsupported annotation, here or when the converter is first used."""
    return _Builder().build(annotation, scope)


def is_form(annotation: Any, *names: str) -> bool:
    """Whether the annotation is one of the named constructs of `typing`, such as "Literal".

    It compares names, because typing_extensions has its own copies of these objects.
    """
    module = getattr(annotation, "__module__", None)
    return module in ("typing", "typing_extensions") and getattr(annotation, "__name__", 0) in names


class _Builder:
    def __init__(self) -> None:
        self._cache: dict[Any, Converter] = {}

    def build(self, annotation: Any, scope: Scope) -> Converter:
        if isinstance(annotation, (str, typing.ForwardRef)):
            text = annotation if isinstance(annotation, str) else annotation.__forward_arg__
            # The same text, such as "list[T]", can mean another type in another scope.
            key = (text, id(scope.owner), *scope.type_arguments.values())
            return self._cached_lazy(
                key, text, lambda: self.build(scope.evaluate(annotation), scope)
            )
        if annotation is Any or annotation is object or annotation is Parameter.empty:
            return ANY
        if annotation is None:
            return STANDARD[type(None)]
        if is_form(annotation, "LiteralString"):
            return STANDARD[str]
        if isinstance(annotation, TypeVar):
            if annotation in scope.type_arguments:
                return typing.cast(Converter, scope.type_arguments[annotation])
            # Without a type argument, accept whatever the TypeVar allows.
            return self._build_union(
                annotation.__constraints__ or [annotation.__bound__ or Any], scope
            )
        if isinstance(annotation, typing.NewType):
            return self.build(annotation.__supertype__, scope)

        origin, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
        if is_form(origin, *_QUALIFIERS):
            return self.build(arguments[0] if arguments else Any, scope)
        if origin is typing.Union or origin is types.UnionType:
            return self._build_union(arguments, scope)
        if is_form(origin, "Literal"):
            return Choice(f"Literal{list(arguments)}", arguments)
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
        return Union(" | ".join(member.name for member in members), members)

    def _build_class(self, annotation: Any, cls: Any, scope: Scope) -> Converter | None:
        """Returns the converter for a class, or None if the class is not supported.

        `cls` is the annotation without its type arguments: list for list[int].
        """
        for base in cls.__mro__:
            if base in _registered:
                encode, decode = _registered[base]
                return Functions(
                    cls,
                    stored_cls=object,
                    to_stored=encode,
                    from_stored=functools.partial(decode, cls),
                )
        if cls in STANDARD:
            return STANDARD[cls]
        if cls in _COLLECTIONS or cls in _MAPPINGS:
            return self._build_container(annotation, cls, scope)
        if issubclass(cls, PurePath):
            return FilePath(cls)
        if issubclass(cls, Enum):
            return Enumeration(cls)
        if hasattr(cls, "__pydantic_root_model__"):  # any BaseModel, without importing pydantic
            return Model(cls)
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
            return Mapping(name, cls, _MAPPINGS[cls], key, item)
        # tuple[int, str] has a fixed length, unlike tuple[int, ...] and a bare tuple.
        if cls is tuple and hasattr(annotation, "__args__") and ... not in arguments:
            return FixedTuple(name, items)
        item = items[0] if items else ANY
        if item is ANY and issubclass(cls, abc.Set):
            item = _SET_ELEMENT
        return Collection(name, cls, _COLLECTIONS[cls], item)

    def _build_generic(
        self, origin: Any, arguments: Any, scope: Scope, build: Callable[[Scope], Converter]
    ) -> Converter:
        """Returns the converter of a class or alias that may have type arguments.

        For Box[UUID], `origin` is Box and `arguments` is (UUID,). build() gets the scope of Box.
        """
        given = [self.build(argument, scope) for argument in arguments]
        variables = getattr(origin, "__parameters__", ())
        inner = Scope(origin, dict(zip(variables, given, strict=False)))
        return self._cached_lazy((origin, *given), origin.__name__, lambda: build(inner))

    def _build_alias(self, scope: Scope) -> Converter:
        try:
            return self.build(scope.owner.__value__, scope)
        except NameError as error:
            raise TypeError(f"cannot evaluate the alias {scope.owner.__name__}: {error}") from None

    def _base_scopes(self, scope: Scope) -> dict[type, Scope]:
        """Returns the scopes of a class and its generic bases.

        In `class IdBox(Box[UUID])`, the inherited field `item: T` needs a scope in which T is UUID.
        """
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
        annotations = class_annotations(cls)
        scopes = self._base_scopes(scope)
        is_typed_dict = issubclass(cls, dict)
        if dataclasses.is_dataclass(cls):
            names = [field.name for field in dataclasses.fields(cls)]
        else:
            names = list(getattr(cls, "_fields", annotations))
        if is_typed_dict:
            required = {n for n in names if _is_required_key(n, annotations[n][0], scope)}
        else:
            required = _required_by_constructor(cls, names)
        fields = {}
        for name in names:
            annotation, owner = annotations.get(name, (Any, cls))
            fields[name] = self.build(annotation, scopes.get(owner, Scope(owner)))
        return Record(cls.__name__, dict if is_typed_dict else cls, fields, required)


def _is_required_key(name: str, annotation: Any, scope: Scope) -> bool:
    """Whether the TypedDict in scope.owner requires the key.

    Its __required_keys__ is not enough, because that ignores Required and NotRequired inside a
    string annotation.
    """
    annotation = scope.evaluate(annotation)
    while is_form(origin := typing.get_origin(annotation), *_QUALIFIERS):
        if is_form(origin, "Required", "NotRequired"):
            return is_form(origin, "Required")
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
