# SPDX-License-Identifier: MIT
# Each version of mypy reports other overloads as overlapping.
# mypy: no-warn-unused-ignores
"""The @task decorator, which turns a function call into a job with the arguments as its payload."""
from __future__ import annotations

import copy
import functools
import inspect
import os
import sys
import typing
from collections.abc import Callable, Coroutine, Iterable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from inspect import Parameter
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, TypeVar, Unpack, overload
from weakref import WeakValueDictionary

from . import _core
from ._arguments.annotations import function_scope, signature
from ._arguments.conversion import Arguments
from ._arguments.push_options import DeclaredPush
from ._arguments.sensitive import declare_sensitive
from ._core import Job
from ._util.callbacks import reject_generator
from ._util.reporting import log
from .errors import PayloadError, _payload_error
from .handles import JobHandle
from .options import SCHEDULE_OPTIONS, TaskOptions, UsingOptions
from .queue import Message, Queue

P = ParamSpec("P")
R = TypeVar("R")
F = TypeVar("F")

# What to use instead of each attribute of a Celery task, for the message of the AttributeError.
_CELERY_METHODS = {
    "apply_async": "using(delay=..., queue=...).delay(...)",
    "apply": "the task as a function, or jobqueue.testing.JobTester",
    "AsyncResult": "get_handle(id)",
    "request": "a first parameter that is annotated as Job",
    "retry": "`raise RetryAfter(seconds)`",
    **dict.fromkeys(("s", "si", "signature", "subtask"), "message(...)"),
}
# All tasks by name and version. Django's immediate backend finds them here, since it has no worker.
defined: WeakValueDictionary[tuple[str, int], Task[..., Any]] = WeakValueDictionary()
_default: Queue | Callable[[], Queue] | None = None
# The running worker's Queue. It is not a context variable, which a job's threads would not see.
_worker_queue: Queue | None = None


def set_default(queue: Queue | Callable[[], Queue] | None) -> None:
    """Sets the Queue that delay() pushes to, or a function that returns it for each push.

    delay() uses the first of these that exists: the function, the Queue of a worker that runs in
    this process, the Queue set here, and $JOBQUEUE_DSN. Without any, it raises RuntimeError.
    """
    global _default
    _default = queue


def default() -> Queue:
    global _default
    if callable(_default):  # it may choose by tenant, or join a transaction
        return _default()
    if _worker_queue is not None:
        return _worker_queue
    if _default is None:
        if not os.environ.get("JOBQUEUE_DSN", "").strip():
            raise RuntimeError(
                "delay() and get_handle() have no default queue; call jobqueue.set_default(queue), "
                "set JOBQUEUE_DSN, or pass the queue, as in task.push(queue, ...)"
            )
        _default = Queue()
    return _default


@contextmanager
def worker_default(queue: Queue) -> Iterator[None]:
    """Makes delay() use the queue of a running worker."""
    global _worker_queue
    previous, _worker_queue = _worker_queue, queue
    try:
        yield
    finally:
        _worker_queue = previous


def _wants_job(function: Callable[..., Any], first: Parameter) -> bool:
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


def find_tasks(sources: Iterable[Any]) -> list[Task[..., Any]]:
    """Returns the tasks in `sources`, each of which is a task or a module.

    A task that several modules import, or that using() has copied, is taken from them only once.
    """
    given_directly: list[Task[..., Any]] = []
    in_modules: dict[tuple[str, int, int], Task[..., Any]] = {}
    for source in sources:
        if isinstance(source, Task):
            given_directly.append(source)
        elif isinstance(source, ModuleType):
            for value in list(vars(source).values()):
                if issubclass(type(value), Task):  # isinstance() would evaluate lazy objects
                    identity = value.name, value.version, id(value.function)  # same for copies
                    in_modules.setdefault(identity, value)
        else:
            raise TypeError(
                "register(): expected a @task or a module; use handle() for a plain function"
            )
    return given_directly + [task for task in in_modules.values() if task not in given_directly]


def split_options(
    name: str, options: dict[str, Any]
) -> tuple[Callable[..., Any] | None, dict[str, Any]]:
    """Returns the `failed` hook and the options for the library."""
    options = dict(options)
    failed = options.pop("failed", None)
    if failed is not None and not callable(failed):
        raise TypeError("failed must be callable as failed(info, error)")
    if failed is not None:
        reject_generator(failed, f'the failure hook of "{name}"')
    if "maps" in options:
        raise ValueError('unknown option "maps": it applies only to PHP handlers')
    if "timeout" in options and options["timeout"] is None:
        options["timeout"] = 0  # no timeout, as elsewhere in Python; the library would ignore None
    return failed, options


def _mismatch(message: str, *keys: str) -> PayloadError:
    """Builds the error for an argument mismatch. The job then fails without retries."""
    return _payload_error(message, ["payload", *keys], undecodable=True)


class TaskMessage(tuple[str, Any, dict[str, Any]]):
    """A job to push, as (name, payload, options).

    It remembers its task, so that Job.call_all() can convert the result to the return type.
    """

    task: Task[..., Any]

    def __reduce__(self) -> tuple[Any, ...]:
        return tuple, (tuple(self),)


class Task(Generic[P, R]):
    """A function that can run as a job. Call it to run it directly, or use push() to enqueue it."""

    def __init__(
        self,
        function: Callable[..., R],
        name: str,
        options: dict[str, Any] | None = None,
    ) -> None:
        if not callable(function):
            raise TypeError("@task must decorate a function")
        reject_generator(function, f'the task "{name}"')
        self.function = function
        self.name = name
        # The version, the schedule options and (by DeclaredPush) the push options are removed from
        # this dict below. What remains are the options for running the job, such as tries.
        self.options = dict(options or {})
        version = self.options.pop("version", None)
        self.version: int = 1 if version is None else version
        self.schedule_options = {
            key: value
            for key in SCHEDULE_OPTIONS
            if (value := self.options.pop(key, None)) is not None
        }
        self._read_signature()
        self._declared = DeclaredPush(
            name, self._signature, self.options, self._arguments.encode_one, self._arguments.is_map
        )
        self._overrides: dict[str, Any] = {}  # the options of using()
        _, handler_options = split_options(name, self.options)
        _core.validate_task(name, {"version": self.version}, handler_options)
        if self.schedule_options:
            self._check_schedule()
        functools.update_wrapper(self, function)
        defined[name, self.version] = self
        declare_sensitive(name, self.version, self._declared.fixed.get("sensitive"))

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
        self._positional = [p.name for p in named if p.kind is Parameter.POSITIONAL_OR_KEYWORD]
        self._required = frozenset(p.name for p in named if p.default is Parameter.empty)
        self._signature = inspect.Signature(parameters)
        self._arguments = Arguments(self.name, self.function, parameters)

    def _check_schedule(self) -> None:
        _core.preview_schedule(self.schedule_options, datetime.now(UTC), 1)  # validates them
        if self._required or self._declared.used_parameters:
            raise ValueError(
                f'a declared schedule passes no arguments, so the task "{self.name}" cannot have '
                "required parameters or an option that names a parameter; use Queue.schedule() "
                "instead"
            )

    def __call__(self, *args: Any, **kwargs: Any) -> R:
        return self.function(*args, **kwargs)

    def __repr__(self) -> str:
        return f"<Task {self.name}>"

    if not TYPE_CHECKING:  # type checkers would accept every attribute

        def __getattr__(self, name):
            hint = f"; use {_CELERY_METHODS[name]}" if name in _CELERY_METHODS else ""
            raise AttributeError(f'a jobqueue task has no attribute "{name}"{hint}')

    # ---- pushing -----------------------------------------------------------------------------

    def _payload(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        # Signature.bind() is slow, and only needed for **kwargs and to describe a wrong call.
        given = dict(zip(self._positional, args, strict=False), **kwargs)
        if len(given) == len(args) + len(kwargs) and self._required <= given.keys() <= self._names:
            in_order = {name: given[name] for name in self._signature.parameters if name in given}
            return self._arguments.encode(in_order)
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
        return self._arguments.encode(payload)

    def _push_options(self, payload: dict[str, Any]) -> dict[str, Any]:
        options = self._declared.for_call(payload, self._overrides)
        return options if self.version == 1 else {"version": self.version, **options}

    def message(self, *args: P.args, **kwargs: P.kwargs) -> Message:
        """Returns the job as an item for Queue.push_many(), batch(), Job.call_all() and so on."""
        payload = self._payload(args, kwargs)
        message = TaskMessage((self.name, payload, self._push_options(payload)))
        message.task = self
        return message

    def push(self, queue: Queue, /, *args: P.args, **kwargs: P.kwargs) -> JobHandle[R]:
        """Pushes a job that will call the function with these arguments; returns its handle."""
        name, payload, options = self.message(*args, **kwargs)  # type: ignore[misc]
        id = queue.push(name, payload, **options)
        return JobHandle(id, queue, self, tracked=bool(options.get("track")))

    async def apush(self, queue: Queue, /, *args: P.args, **kwargs: P.kwargs) -> JobHandle[R]:
        """push() for asyncio."""
        name, payload, options = self.message(*args, **kwargs)  # type: ignore[misc]
        id = await queue.apush(name, payload, **options)
        return JobHandle(id, queue, self, tracked=bool(options.get("track")))

    def delay(self, *args: P.args, **kwargs: P.kwargs) -> JobHandle[R]:
        """Pushes the job to the default Queue (see set_default) and returns its handle."""
        return self.push(default(), *args, **kwargs)

    async def adelay(self, *args: P.args, **kwargs: P.kwargs) -> JobHandle[R]:
        """delay() for asyncio."""
        return await self.apush(default(), *args, **kwargs)

    def using(self, **options: Unpack[UsingOptions]) -> Task[P, R]:
        """Returns a copy with other push options: using(queue="mail", delay=10).push(...).

        `after` is also accepted, for a member of Queue.graph().
        """
        other = copy.copy(self)
        other._overrides = {**self._overrides, **options}
        _core.validate_task(self.name, {k: v for k, v in options.items() if k != "after"}, {})
        return other

    # ---- results -----------------------------------------------------------------------------

    def get_handle(self, id: str, queue: Queue | None = None) -> JobHandle[R]:
        """Returns the handle for the id of a job of this task. `queue` defaults as in delay()."""
        return JobHandle(id, queue or default(), self, tracked=True)

    def result_of(self, job: Job, key: str | int | None = None) -> R:
        """Returns job.result_of(key), converted to this task's return type.

        `key` selects a job of this task in the chain, batch or graph to which `job` belongs.
        """
        return typing.cast(R, self._arguments.decode_result(job.result_of(key)))

    # ---- running -----------------------------------------------------------------------------

    def run(self, job: Job, payload: Any) -> R:
        """Calls the function with the payload's map as keyword arguments of the declared types."""
        if payload is None or payload == []:  # PHP stores an empty array as a list
            payload = {}
        if not isinstance(payload, dict):
            raise _mismatch(f'the task "{self.name}" requires a map of argument names to values')
        names = payload.keys()
        if missing := self._required - names:
            raise _mismatch(f'the task "{self.name}" requires this argument', next(iter(missing)))
        if not names <= self._names:
            if not all(isinstance(name, str) for name in names):
                raise _mismatch(f'the task "{self.name}" requires argument names to be strings')
            if not self._accepts_any_name:  # a newer release may have pushed the job
                unknown = ", ".join(sorted(names - self._names))
                log.warning('task "%s": ignoring unknown arguments: %.500s', self.name, unknown)
                payload = {name: value for name, value in payload.items() if name in self._names}
        payload = self._arguments.decode(payload)
        return self.function(job, **payload) if self.wants_job else self.function(**payload)


if TYPE_CHECKING:

    class _Declared(Task[P, R], Generic[P, R, F]):
        """A direct call has the function's own type F, which may take a Job or be async."""

        __call__: F  # type: ignore[assignment]

    _Async = Coroutine[Any, Any, R]


class _Decorator(typing.Protocol):
    """The type of task(...). Its overloads drop a leading Job parameter and unwrap a coroutine."""

    @overload
    def __call__(  # type: ignore[misc]
        self, function: Callable[Concatenate[Job, P], _Async[R]], /
    ) -> _Declared[P, R, Callable[Concatenate[Job, P], _Async[R]]]:
        ...

    @overload
    def __call__(
        self, function: Callable[Concatenate[Job, P], R], /
    ) -> _Declared[P, R, Callable[Concatenate[Job, P], R]]:
        ...

    @overload
    def __call__(  # type: ignore[misc]
        self, function: Callable[P, _Async[R]], /
    ) -> _Declared[P, R, Callable[P, _Async[R]]]:
        ...

    @overload
    def __call__(self, function: Callable[P, R], /) -> _Declared[P, R, Callable[P, R]]:
        ...


def _default_name(function: Any) -> str:
    """Returns MODULE.FUNCTION. A script has the name under which a worker would import it."""
    name, module = getattr(function, "__qualname__", "<lambda>"), function.__module__
    if name.endswith("<lambda>"):
        raise TypeError(f'@task requires a name for {function!r}, as in task("invoice.send")')
    if module == "__main__" and (file := getattr(sys.modules[module], "__file__", None)):
        module = getattr(sys.modules[module].__spec__, "name", Path(file).stem)
    return f"{module}.{name}"


# A bare @task works, but has no overload in the types. With one, type checkers would report an
# unknown option without its name.
def task(name: str | None = None, **options: Unpack[TaskOptions]) -> _Decorator:
    """Declares a task: @task(), or @task("invoice.send", queue="mail", tries=5, timeout=60).

    The name of its jobs defaults to MODULE.FUNCTION. Give a name if the function may be renamed or
    moved while jobs are queued, or if another language pushes them.

    Handler options, such as tries, timeout and backoff, are read when a job runs. timeout=None
    means no timeout. Push options, such as queue, delay, priority and track, are fixed when the job
    is pushed. These use the arguments:

    - `unique` names the parameter whose value forms the unique key. True means all arguments.
    - `debounce` delays the job by that time, and a push with the same unique key replaces it.
    - `group` names the parameter that puts the job into the group PARAMETER:VALUE ("shop:42").
    - `cost` is a number, or names the parameter that holds it (see the quota of Queue.limit()).
    - `tags` can contain parameters in braces: ["billing", "shop:{shop}"]. A tag is left out if
      one of its arguments is None, a list or a dict.

    They contain a digest in place of an argument that is `sensitive` or named like a credential.

    `cron` or `every` declares a schedule with the task's name; `timezone`, `missed` and `overlap`
    are as in Queue.schedule(). A worker that has registered the task stores the schedule when it
    starts. The schedule pushes jobs only while such a worker is running.

    If the function's first parameter is annotated as Job, it receives the running job. The other
    arguments form the payload. An invalid name or option raises ValueError or TypeError when the
    function is decorated.

    An annotated argument or result arrives as its declared type, such as an Enum, dataclass, UUID
    or Decimal; register_type() adds other types. Pushing a value of another type raises
    PayloadError, and pushing a value for an unsupported annotation raises TypeError.
    """
    name_or_function: Any = name  # the function if @task has no parentheses

    def decorate(function: Any) -> Any:
        is_unnamed = name_or_function is None or name_or_function is function
        job_name = _default_name(function) if is_unnamed else name_or_function
        return Task(function, job_name, dict(options))

    result = decorate(name_or_function) if callable(name_or_function) else decorate
    return typing.cast(_Decorator, result)
