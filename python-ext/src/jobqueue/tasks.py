# SPDX-License-Identifier: MIT
"""The @task decorator, which turns a function call into a job with the arguments as its payload."""
from __future__ import annotations

import copy
import functools
import inspect
import typing
from collections.abc import Callable
from datetime import UTC, datetime
from inspect import Parameter
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar, overload

from . import _core
from ._annotations import function_scope, signature
from ._arguments import Arguments, payload_error
from ._core import Job
from ._callbacks import is_async, reject_generator
from .errors import PayloadError
from .queue import Message, Queue, Value

P = ParamSpec("P")
R = TypeVar("R")

# These options are fixed when a job is pushed. All others are read when it runs.
_PUSH_OPTIONS = (
    "queue",
    "delay",
    "priority",
    "expires",
    "on_expire",
    "retry_until",
    "track",
    "tags",
    "unique_scope",
    "on_duplicate",
    "max_wait",
)
_SCHEDULE_OPTIONS = ("cron", "every", "timezone", "missed", "overlap")
_default: Queue | Callable[[], Queue] | None = None


def set_default(queue: Queue | Callable[[], Queue] | None) -> None:
    """Sets the Queue that delay() pushes to, or a function that returns it for each push.

    By default, Queue() is created on first use.
    """
    global _default
    _default = queue


def default() -> Queue:
    """Returns the Queue that delay() pushes to."""
    global _default
    if _default is None:
        _default = Queue()
    return _default() if callable(_default) else _default


def _wants_job(function: Callable[..., Any], first: Parameter) -> bool:
    """Returns whether `first` is annotated as Job."""
    if first.kind not in (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD):
        return False
    try:
        annotation = function_scope(function).evaluate(first.annotation)
    except TypeError:  # for example, a class that is defined after the task
        return False
    if typing.get_origin(annotation) is typing.Annotated:
        annotation = typing.get_args(annotation)[0]
    return annotation is Job


def as_handler(handler: Any) -> Callable[..., Any]:
    """Returns the function to call as handler(job, payload) for a Task or a plain handler."""
    if not callable(handler):
        raise TypeError("a handler must be callable as handler(job, payload)")
    function: Callable[..., Any] = handler.run if isinstance(handler, Task) else handler
    return function


def split_options(
    name: str, function: Any, options: dict[str, Any]
) -> tuple[Callable[..., Any] | None, bool, dict[str, Any]]:
    """Returns the `failed` hook, whether jobs run concurrently, and the options for the library."""
    options = dict(options)
    failed = options.pop("failed", None)
    if failed is not None and not callable(failed):
        raise TypeError("failed must be callable as failed(info, error)")
    if failed is not None:
        reject_generator(failed, f'the failure hook of "{name}"')
    if "maps" in options:
        raise ValueError('unknown option "maps": it applies only to PHP handlers')
    concurrent = type(options.get("async_concurrency")) is int and options["async_concurrency"] != 1
    if concurrent and not is_async(function):
        raise ValueError(f'async_concurrency: the handler of "{name}" must be an async function')
    return failed, concurrent, options


def _mismatch(message: str, path: str = "payload") -> PayloadError:
    """Builds the error for an argument mismatch. The job then fails without retries."""
    return payload_error(message, path, undecodable=True)


class Task(Generic[P, R]):
    """A function that can run as a job. Call it to run it directly, or use push() to enqueue it."""

    def __init__(
        self,
        function: Callable[..., R],
        name: str,
        version: int = 1,
        unique: str | None = None,
        options: dict[str, Any] | None = None,
    ) -> None:
        if not callable(function):
            raise TypeError("@task must decorate a function")
        reject_generator(function, f'the task "{name}"')
        self.function = function
        self.name = name
        self.version = version
        self.unique = unique
        self._paramstyle: str | None = None
        options = dict(options or {})
        self.group: str | None = options.pop("group", None)
        self.schedule_options = {
            key: value for key in _SCHEDULE_OPTIONS if (value := options.pop(key, None)) is not None
        }
        self.push_options = {
            key: options[key] for key in _PUSH_OPTIONS if options.get(key) is not None
        }
        self.options = {key: value for key, value in options.items() if key not in _PUSH_OPTIONS}
        handler_options = split_options(name, function, self.options)[2]
        _core.validate_task(
            name,
            {**self.push_options, "version": version, "unique": unique, "group": self.group},
            handler_options,
        )
        self._read_signature()
        if self.schedule_options:
            self._check_schedule()
        functools.update_wrapper(self, function)

    def _read_signature(self) -> None:
        parameters = list(signature(self.function).parameters.values())
        self.wants_job = bool(parameters) and _wants_job(self.function, parameters[0])
        if self.wants_job:
            parameters = parameters[1:]
        named = [
            p
            for p in parameters
            if p.kind in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
        ]
        if any(p.kind is Parameter.POSITIONAL_ONLY for p in parameters):
            raise TypeError(
                f'the task "{self.name}" has a positional-only parameter, but task arguments '
                "are passed by name"
            )
        self._accepts_any_name = any(p.kind is Parameter.VAR_KEYWORD for p in parameters)
        self._names = frozenset(p.name for p in named)
        self._required = frozenset(p.name for p in named if p.default is Parameter.empty)
        self._signature = inspect.Signature(parameters)
        self._arguments = Arguments(self.name, self.function, parameters)
        for option, name in (("unique", self.unique), ("group", self.group)):
            if name is not None and not self._accepts_any_name and name not in self._names:
                raise ValueError(f'{option}: the task "{self.name}" has no parameter "{name}"')

    def _check_schedule(self) -> None:
        _core.preview_schedule(self.schedule_options, datetime.now(UTC), 1)  # validates them
        if self._required or self.unique is not None or self.group is not None:
            raise ValueError(
                f'a declared schedule passes no arguments, so the task "{self.name}" cannot have '
                "required parameters, unique or group; use Queue.schedule() instead"
            )

    def __call__(self, *args: Any, **kwargs: Any) -> R:
        return self.function(*args, **kwargs)

    def __repr__(self) -> str:
        return f"<Task {self.name}>"

    # ---- pushing -----------------------------------------------------------------------------

    def _payload(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        try:
            bound = self._signature.bind(*args, **kwargs)
        except TypeError as error:
            raise TypeError(f'task "{self.name}": {error}') from None
        payload: dict[str, Any] = {}
        for name, value in bound.arguments.items():
            kind = self._signature.parameters[name].kind
            if kind is Parameter.VAR_KEYWORD:
                payload.update(value)
            elif kind is not Parameter.VAR_POSITIONAL:
                payload[name] = value
            elif value:
                raise TypeError(f'the task "{self.name}" cannot be pushed with values for *args')
        return self._arguments.encode(payload) if self._arguments.annotated else payload

    def _key_argument(self, option: str, name: str, payload: dict[str, Any]) -> str | int:
        """Returns the value of the parameter `name`, which the option `unique` or `group` names."""
        value = payload.get(name)
        if value is None and name in self._names:
            value = self._signature.parameters[name].default
            if value is not None and value is not Parameter.empty:
                value = self._arguments.encode_one(name, value)
        if isinstance(value, bool) or not isinstance(value, (str, int)):
            raise ValueError(
                f'{option}: the argument "{name}" of the task "{self.name}" must be '
                "a string or an integer"
            )
        return value

    def message(self, *args: P.args, **kwargs: P.kwargs) -> Message:
        """Returns the job as an item for Queue.push_many(), batch(), chain() or graph()."""
        payload = self._payload(args, kwargs)
        options = dict(self.push_options)
        if self.version != 1:
            options.setdefault("version", self.version)
        if self.unique is not None and "unique" not in options:
            options["unique"] = f"{self.name}:{self._key_argument('unique', self.unique, payload)}"
        if self.group is not None and "group" not in options:
            options["group"] = f"{self.group}:{self._key_argument('group', self.group, payload)}"
        return (self.name, payload, options)

    def push(self, queue: Queue, /, *args: P.args, **kwargs: P.kwargs) -> str:
        """Pushes a job that will call the function with these arguments; returns its id."""
        name, payload, options = self.message(*args, **kwargs)  # type: ignore[misc]
        return queue.push(name, payload, **options)

    def push_statement(
        self, queue: Queue, /, *args: P.args, **kwargs: P.kwargs
    ) -> tuple[str, tuple[Value, ...]]:
        """Returns the (SQL, parameters) that push the job inside your own transaction.

        To choose the placeholders, call using(paramstyle="numeric").push_statement(...).
        """
        name, payload, options = self.message(*args, **kwargs)  # type: ignore[misc]
        return queue.push_statement(name, payload, paramstyle=self._paramstyle, **options)

    async def apush(self, queue: Queue, /, *args: P.args, **kwargs: P.kwargs) -> str:
        """push() for asyncio."""
        name, payload, options = self.message(*args, **kwargs)  # type: ignore[misc]
        return await queue.apush(name, payload, **options)

    def delay(self, *args: P.args, **kwargs: P.kwargs) -> str:
        """Pushes the job to the default Queue (see set_default) and returns its id."""
        return self.push(default(), *args, **kwargs)

    async def adelay(self, *args: P.args, **kwargs: P.kwargs) -> str:
        """delay() for asyncio."""
        return await self.apush(default(), *args, **kwargs)

    def using(self, **options: Any) -> Task[P, R]:
        """Returns a copy with other push options: using(queue="mail", delay=10).push(...).

        `paramstyle` is also accepted. It affects only push_statement(). So is `after`, for a
        member of Queue.graph().
        """
        other = copy.copy(self)
        other._paramstyle = options.pop("paramstyle", self._paramstyle)
        other.push_options = {**self.push_options, **options}
        validated = {
            key: value for key, value in options.items() if key not in ("context", "guard", "after")
        }
        _core.validate_task(self.name, validated, {})
        return other

    # ---- running -----------------------------------------------------------------------------

    def run(self, job: Job, payload: Any) -> R:
        """Calls the function with the payload's map as keyword arguments of the declared types."""
        if payload is None:
            payload = {}
        if not isinstance(payload, dict):
            raise _mismatch(f'the task "{self.name}" requires a map of argument names to values')
        names = payload.keys()
        for name in self._required - names:
            raise _mismatch(f'the task "{self.name}" requires this argument', f"payload.{name}")
        if not self._accepts_any_name and not names <= self._names:
            unknown = min(str(name) for name in names - self._names)
            raise _mismatch(f'the task "{self.name}" has no such parameter', f"payload.{unknown}")
        if self._accepts_any_name and not all(isinstance(name, str) for name in names):
            raise _mismatch(f'the task "{self.name}" requires argument names to be strings')
        if self._arguments.annotated:
            payload = self._arguments.decode(payload)
        return self.function(job, **payload) if self.wants_job else self.function(**payload)


class _Decorator(typing.Protocol):
    @overload
    def __call__(self, function: Callable[Concatenate[Job, P], R], /) -> Task[P, R]:
        ...

    @overload
    def __call__(self, function: Callable[P, R], /) -> Task[P, R]:
        ...


def task(name: str, *, version: int = 1, unique: str | None = None, **options: Any) -> _Decorator:
    """Declares a task: @task("invoice.send", queue="mail", tries=5, timeout=60).

    `unique` names the parameter whose value forms the unique key. `group` names the parameter that
    puts the job into the group PARAMETER:VALUE, such as "shop:42". These options are fixed when a
    job is pushed: queue, delay, priority, expires, on_expire, retry_until, track, version, unique,
    group, unique_scope, on_duplicate and max_wait. Handler options, such as tries, timeout and
    backoff, are read when it runs.

    `cron` or `every` declares a schedule with the task's name; `timezone`, `missed` and `overlap`
    are as in Queue.schedule(). A worker that has registered the task stores the schedule when it
    starts. The schedule pushes jobs only while such a worker is running.

    If the function's first parameter is annotated as Job, it receives the running job. The other
    arguments form the payload. An invalid name or option raises ValueError or TypeError when the
    function is decorated.

    An annotated argument arrives as its declared type, such as an Enum, dataclass, UUID or Decimal;
    register_type() adds other types. Pushing a value of another type raises PayloadError, and
    pushing a value for an unsupported annotation raises TypeError.
    """
    if callable(name):
        raise TypeError('@task requires a job name, for example @task("invoice.send")')

    def decorate(function: Callable[..., Any], /) -> Task[Any, Any]:
        return Task(function, name, version, unique, options)

    return decorate
