# SPDX-License-Identifier: MIT
"""Implements job.call() and job.call_all(), which push child jobs and return their results.

The handler reaches the call twice. The first begin() pushes the children and raises Suspended.
The second, after they have ended, gets their outcomes.
"""
from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._core import Job
from ..errors import ChildFailed
from ..tasks import Task, TaskMessage
from .outcome import Outcome, outcome_or_suspend
from .run import Run
from .step import FUNCTION_OPTIONS, Step, check_may_begin
from .waits import Wait, not_negative


def call_step(
    job: Job,
    name: str,
    options: dict[str, Any],
    children: Any,
    undo: Any,
    is_async: bool = False,
    is_single: bool = False,
) -> Wait:
    """Returns the Wait that pushes child jobs and collects their results.

    Its result is a list or dict, like `children`, or with `is_single` the only child's result.
    The option `within` is the children's timeout. The others, such as `tries`, apply to the undo.
    """
    check_may_begin(job, name, options, "within", *(FUNCTION_OPTIONS if undo else ()))
    is_mapping = isinstance(children, Mapping)
    in_given_order = _messages_by_key(children)
    messages = _sorted_by_key(in_given_order)

    def decode(outcomes: list[Outcome]) -> Any:
        results = _child_results(messages, outcomes)
        if is_single:
            return results[0]
        return {key: results[key] for key in in_given_order if key in results}

    jobs_to_push = tuple(messages.values())
    # The library compares these bytes to detect that an earlier run had other keys.
    encoded_keys = ascii([str(key) for key in messages]).encode() if is_mapping else b""
    labels = "".join(f"{key}\0" for key in messages) if is_mapping else ""
    encoded_labels = labels.encode(errors="replace")
    options = dict(options)
    within = not_negative(options.pop("within", None))
    # Step knows how to run an undo. Its own function is None, because the children do the work.
    step: Step[Any] = Step(job, name, options, None, undo, is_async, decode_children=decode)
    undoable = step if undo else None

    def begin() -> Outcome:
        fields, fields_of_children = job._call(
            name, jobs_to_push, encoded_keys, encoded_labels, within, step._options, undoable
        )
        outcomes = [Outcome(*child) for child in fields_of_children]
        return outcome_or_suspend(name, fields)._replace(has_result=True, result=outcomes)

    def finish(outcome: Outcome) -> Any:
        if outcome.state == "failed":
            Run.of(job).branches.note_failure(outcome.handle)
            raise _child_failed(name, messages, outcome)
        results = decode(outcome.result)
        return results if is_mapping or is_single else list(results.values())

    return Wait(job, name, begin, finish, undoable)


def child_message(target: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Returns (name, payload, options) for the call of a task, a Django task or a job name."""
    if isinstance(target, str):
        if len(args) > 1:
            raise TypeError(f'the job "{target}" takes one payload, got {len(args)} arguments')
        return target, args[0] if args else kwargs.pop("payload", None), kwargs
    if isinstance(target, Task):
        return target.message(*args, **kwargs)
    if hasattr(target, "get_backend"):
        from ..django import message  # Django is optional

        return message(target, *args, **kwargs)
    raise TypeError(f"expected a jobqueue task or a job name to call, got {target!r}")


def _messages_by_key(children: Any) -> dict[Any, Any]:
    """Returns the (name, payload, options) of each child job, by dict key or list position."""
    if isinstance(children, str):
        raise TypeError("children: expected a list or dict of jobs, got str")
    items = children.items() if isinstance(children, Mapping) else enumerate(children)
    return {
        key: child if isinstance(child, tuple) else child_message(child) for key, child in items
    }


def _sorted_by_key(messages: dict[Any, Any]) -> dict[Any, Any]:
    """Gives child jobs the same order in every run, because the library matches them by position.

    A dict that is built from a query may have another order in the next run.
    """
    try:
        return {key: messages[key] for key in sorted(messages)}
    except TypeError:  # keys that cannot be compared keep their order
        return messages


def _child_results(messages: dict[Any, Any], children: list[Outcome]) -> dict[Any, Any]:
    """Returns the results of the child jobs that succeeded."""
    results = {}
    for (key, message), child in zip(messages.items(), children, strict=True):
        if child.state == "done" and child.has_value and isinstance(message, TaskMessage):
            results[key] = message.task._arguments.decode_result(child.value)
        elif child.state == "done":
            results[key] = child.value
    return results


def _child_failed(name: str, messages: dict[Any, Any], outcome: Outcome) -> ChildFailed:
    cause = outcome.error_message or outcome.error_class
    error = ChildFailed(f'the child {outcome.child_id} of the step "{name}" failed: {cause}')
    error.id, error.reason = outcome.child_id, outcome.error_class
    error.results = _child_results(messages, outcome.result)
    error.errors = {
        key: child.error_message or child.error_class
        for key, child in zip(messages, outcome.result, strict=True)
        if child.state != "done"
    }
    return error
