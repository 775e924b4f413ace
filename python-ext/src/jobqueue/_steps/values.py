# SPDX-License-Identifier: MIT
"""Stores the result or the checkpoint of a step."""
from __future__ import annotations

import contextvars
import functools
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from .._arguments import Conversion
from .._converters.untyped import keeps_types
from .._core import Job
from ..errors import InvalidStepValue, JobStop, JobTimeout, PayloadError
from .outcome import Outcome, c_string, outcome_or_suspend


def prepare_result(
    job: Job, name: str, handle: int, conversion: Conversion, result: Any
) -> Callable[[], Outcome]:
    """Returns a function that stores the step as done, with its result if that is possible.

    Otherwise it stores the reason, because the step has had its effects and must not run again.
    """

    def store_without_result(error: InvalidStepValue) -> Outcome:
        fields = job._step_done_without_result(handle, c_string(str(error)))
        return outcome_or_suspend(name, fields)

    try:
        store = prepare_write(job._step_done, name, handle, conversion, result)
    except InvalidStepValue as error:  # the result cannot be converted
        return functools.partial(store_without_result, error)

    def call() -> Outcome:
        try:
            return store()
        except InvalidStepValue as error:  # the library rejects it, for example as too large
            return store_without_result(error)

    return call


def prepare_write(
    write: Any, name: str, handle: int, conversion: Any, value: Any
) -> Callable[[], Outcome]:
    """Encodes the value now, and returns a function that calls write(handle, encoded)."""
    with _as_invalid_step_value(name, Exception):  # a class's own conversion may raise anything
        # keeps_types applies only to this encode(). Later runs get the stored value in place of
        # the original, so a tuple, for example, must not become a list.
        context = contextvars.copy_context()
        context.run(keeps_types.set, True)
        stored = context.run(conversion.encode, value)

    def store() -> Outcome:
        with _as_invalid_step_value(name, PayloadError):
            return outcome_or_suspend(name, write(handle, stored))

    return store


@contextmanager
def _as_invalid_step_value(name: str, cause: type[Exception]) -> Iterator[None]:
    try:
        yield
    except (JobStop, JobTimeout):
        raise
    except cause as error:
        message = f'the step "{name}" ran, but its value cannot be stored: {error}'
        raise InvalidStepValue(message) from error
