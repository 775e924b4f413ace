# SPDX-License-Identifier: MIT
"""The converter of pydantic models.

If `role` has a default, User(name="Ann") is stored as:

    {"name": "Ann", "role": "guest", "$py:unset": ["role"]}

A RootModel wraps a single value, such as a list, and is stored as that value. The attribute
__pydantic_root_model__ is True for those, False for other models, and missing in other classes.
"""
from __future__ import annotations

import dataclasses
import functools
import importlib
import operator
from collections import abc
from collections.abc import Iterable, Iterator
from typing import Any

from .base import Converter, Mismatch, type_name
from .untyped import stored_form

_UNSET = "$py:unset"  # the key that lists the stored fields that were not set explicitly


class Model(Converter):
    """A pydantic model, stored as a map of its fields and validated by pydantic.

    Fields that the caller did not set are stored too, because a default factory could give the
    worker other values. They are listed under _UNSET, so that decode() can restore
    model_fields_set.
    """

    stored_cls = dict

    def __init__(self, cls: Any) -> None:
        self.name, self.cls = cls.__name__, cls
        self._pydantic_core = importlib.import_module("pydantic_core")

    def encode(self, value: Any) -> Any:
        if type(value) is not self.cls:
            raise self.mismatch(value)
        try:
            fields = value.model_dump(round_trip=True, by_alias=False)
            stored = stored_form(fields, self._pydantic_core.to_jsonable_python)
        except self._pydantic_core.PydanticSerializationError as error:
            raise self.mismatch(value, error) from error
        stored = self._mark_unset(value, stored)
        self._check_round_trip(value, stored)
        return stored

    def _check_round_trip(self, value: Any, stored: Any) -> None:
        """Raises Mismatch if a secret, exclusion, serializer or validator changes a field."""
        rebuilt = dict(self.decode(stored))
        for name, item in value:
            if rebuilt.get(name) != item:
                raise Mismatch(
                    f"{self.name} to be rebuilt unchanged",
                    f"a {type_name(item)} that model_dump() and model_validate() change",
                    [name],
                )

    def _mark_unset(self, value: Any, stored: Any) -> Any:
        """Returns `stored` with the paths of the unset fields, such as "address.zip", in _UNSET.

        An unset field that is None is deleted from `stored` instead. pydantic allows the default in
        `name: str = None`, but would reject None as a given value.
        """
        unset = []
        for path, model, name in _model_fields(value):
            if name in model.model_fields_set:
                continue
            if getattr(model, name) is None and _delete_at(stored, path):
                continue
            unset.append(_dotted(path))
        if not unset:
            return stored
        if self.cls.__pydantic_root_model__:  # its stored form need not be a dict
            return {"root": stored, _UNSET: unset}
        return {**stored, _UNSET: unset}

    def decode(self, value: Any) -> Any:
        if not isinstance(value, dict) or not isinstance(value.get(_UNSET), list):
            return self._validate(value)
        fields = dict(value)
        unset = set(map(str, fields.pop(_UNSET)))
        result = self._validate(fields.get("root") if self.cls.__pydantic_root_model__ else fields)
        for path, model, name in _model_fields(result):
            if _dotted(path) in unset:
                model.model_fields_set.discard(name)
        return result

    def _validate(self, value: Any) -> Any:
        if value == [] and not self.cls.__pydantic_root_model__:  # an empty PHP array
            value = {}
        try:
            return self.cls.model_validate(value, strict=False, by_alias=False, by_name=True)
        except self._pydantic_core.ValidationError as error:
            first = error.errors()[0]
            found = f"{type_name(first['input'])} ({first['msg']})"
            raise Mismatch(f"a valid {self.name}", found, first["loc"]) from None


def _model_fields(value: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[Any, Any, str]]:
    """Yields (path in the stored form, model, name) for the fields of all models in a value.

    For a user with a nested address, one item is (("address", "zip"), user.address, "zip").
    """
    items: Iterable[tuple[Any, Any]] = ()
    is_root_model = getattr(type(value), "__pydantic_root_model__", None)
    if is_root_model:
        yield from _model_fields(value.root, path)
    elif is_root_model is not None:  # any other model, which iterates as (name, value)
        items = list(value)
        yield from (((*path, name), value, name) for name, _ in items)
    elif dataclasses.is_dataclass(type(value)):
        items = ((field.name, getattr(value, field.name)) for field in dataclasses.fields(value))
    elif isinstance(value, abc.Mapping):
        items = ((stored_form(key, str), item) for key, item in value.items())
    elif isinstance(value, abc.Sequence) and not isinstance(value, (str, bytes)):
        items = enumerate(value)
    for key, item in items:
        yield from _model_fields(item, (*path, key))


def _dotted(path: Iterable[Any]) -> str:
    return ".".join(map(str, path))


def _delete_at(stored: Any, path: tuple[Any, ...]) -> bool:
    """Deletes a nested field. Returns False if a custom serializer has moved or removed it."""
    try:
        parent = functools.reduce(operator.getitem, path[:-1], stored)
        del parent[path[-1]]
    except (LookupError, TypeError):
        return False
    return True
