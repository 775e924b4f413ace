# SPDX-License-Identifier: MIT
"""The C library's reply when a step begins or ends."""
from __future__ import annotations

from typing import Any, NamedTuple

from ..errors import Suspended


class Outcome(NamedTuple):
    """The state of a step, as the C library's struct jobq_step describes it:

        running    Call the function. `value` is its last checkpoint.
        undo       Call the undo. `result` is what the function returned.
        done       `value` is the result, unless `error_message` says why it was not stored.
        failed     The error fields describe the failure, and `value` is its code.
        timed_out  No signal arrived in time.
        suspended  The job must wait, so this run ends.
        skipped    The job is being undone, and this step has nothing to replay.

    `handle` identifies the step in later calls of the library, and `key` is its idempotency key.
    For a call of child jobs, `result` is a list with the Outcome of each.
    """

    state: str
    handle: int = 0
    has_value: bool = False
    value: Any = None
    error_class: str = ""
    error_message: str = ""
    error_location: str = ""
    error_trace: str = ""
    child_id: str = ""
    key: str = ""
    has_result: bool = False
    result: Any = None


def outcome_or_suspend(name: str, fields: tuple[Any, ...]) -> Outcome:
    outcome = Outcome(*fields)
    if outcome.state == "suspended":
        raise Suspended(f'the job is suspended at the step "{name}"')
    if outcome.state == "skipped":
        raise Suspended(f'the job is being undone, so the step "{name}" does not run')
    return outcome


def c_string(text: str) -> bytes:
    return text.replace("\0", "\\0").encode(errors="backslashreplace")
