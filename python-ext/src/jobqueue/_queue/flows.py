# SPDX-License-Identifier: MIT
"""Describes a chain, batch or graph until the C library stores it."""
from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from ..queue import Member

CHAIN, BATCH, GRAPH = range(3)  # jobq_flow_kind


class Flow(NamedTuple):
    """The arguments of batch(), chain() or graph()."""

    kind: int
    members: Iterable[Any]  # in a graph, the results of graph_member()
    callbacks: tuple[Any, ...]  # then, catch and finally_; each is a job or None
    options: dict[str, Any]

    def map_jobs(self, change: Callable[[Any], Any]) -> Flow:
        """Returns a copy with change(job) in place of each callback and, lazily, each member.

        Tasks and names are first turned into Message tuples. Invalid items are passed as they are.
        """

        def apply(job: Any) -> Any:
            job = job.message() if hasattr(job, "message") and not isinstance(job, tuple) else job
            return change((job,) if isinstance(job, str) else job)

        def apply_to_member(member: Any) -> Any:
            return (apply(member[0]), *member[1:]) if self.kind == GRAPH else apply(member)

        callbacks = tuple(None if job is None else apply(job) for job in self.callbacks)
        return self._replace(members=map(apply_to_member, self.members), callbacks=callbacks)


def checked_members(jobs: Iterable[Member]) -> Iterable[Member]:
    """Rejects arguments whose elements would be mistaken for job names."""
    if isinstance(jobs, (str, Mapping)):
        raise TypeError(f"jobs: expected a list or generator of jobs, got {type(jobs).__name__}")
    return jobs


def graph_member(key: str, job: Any) -> tuple[Any, str, list[str]]:
    """Returns (job, key, keys of its dependencies). Removes the option `after` from the job."""
    job = job.message() if hasattr(job, "message") else job
    if not (isinstance(job, tuple) and len(job) == 3 and isinstance(job[2], dict)):
        return job, key, []
    options = dict(job[2])
    after = options.pop("after", [])
    return (job[0], job[1], options), key, [after] if isinstance(after, str) else list(after)
