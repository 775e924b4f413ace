# SPDX-License-Identifier: MIT
"""Finds the methods that would fail if the framework passed them a new optional argument."""
import importlib
import inspect
import pkgutil
import re


def find_problems(package_name, *frameworks):
    package = importlib.import_module(package_name)
    return [
        method.__qualname__
        for module in pkgutil.walk_packages(package.__path__, f"{package_name}.")
        for cls in vars(importlib.import_module(module.name)).values()
        if issubclass(type(cls), type) and cls.__module__ == module.name
        for name, method in vars(cls).items()
        if inspect.isfunction(method) and method.__code__.co_filename == inspect.getfile(cls)
        if overrides(cls, name, frameworks) and not is_tolerant(method)
    ]


def overrides(cls, name, frameworks):
    """A mixin overrides the methods of the classes that it is combined with."""
    if name.startswith("__") and name != "__init__":
        return False
    bases = [base for user in (cls, *cls.__subclasses__()) for base in user.__mro__]
    return any(base.__module__.startswith(frameworks) and name in vars(base) for base in bases)


def is_tolerant(method):
    spec, source = inspect.getfullargspec(method), inspect.getsource(method)
    call = rf"super\(\)\.{method.__name__}\("
    forwards = re.search(rf"{call}.*\*{spec.varargs}.*\*\*", source, re.DOTALL)
    return spec.varargs and spec.varkw and (forwards or not re.search(call, source))
