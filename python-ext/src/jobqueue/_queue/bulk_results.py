# SPDX-License-Identifier: MIT
"""Reports the results of a bulk push: to its callback, as its ids, or in a PushIncomplete."""
from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sized
from contextlib import contextmanager
from typing import Any, cast

from .._util.callbacks import synchronous
from .._util.reporting import message_of
from ..errors import PushIncomplete, QueueError


class BulkResults:
    def __init__(
        self, jobs: Iterable[Any], on_chunk: Callable[[list[str | Exception]], Any] | None
    ) -> None:
        self._known_length = len(jobs) if isinstance(jobs, Sized) else 0
        self._results: list[str | Exception] = []  # stays empty if there is a callback
        self._has_callback = on_chunk is not None
        self.add = self._results.extend if on_chunk is None else synchronous(on_chunk, "on_chunk")

    @contextmanager
    def sending(self) -> Iterator[None]:
        """Surrounds the sending of a chunk.

        The store's own exception tells a caller to repeat the call. That would duplicate the jobs
        that were accepted before, so it is then wrapped in a PushIncomplete.
        """
        try:
            yield
        except QueueError as failure:
            self._results += vars(failure).pop("_chunk_results", ())
            count, failed = len(self._results), len(self._failed_indexes())
            if self._has_callback or failed == count:
                raise
            # A caller who pushes the failed jobs again must not miss those that were never sent.
            self._results += [failure] * (self._known_length - count)
            summary = f"the bulk push accepted {count - failed} jobs, and did not finish the rest"
            raise self._incomplete(summary, failure) from failure

    def ids(self) -> list[str]:
        """Returns the ids, or raises PushIncomplete if a job was rejected."""
        if set(map(type, self._results)) - {str}:  # several times faster than the loop below
            failed = self._failed_indexes()
            count, cause = len(self._results), cast(Exception, self._results[failed[0]])
            summary = f"{len(failed)} of {count} pushes failed, the first at index {failed[0]}"
            raise self._incomplete(summary, cause) from cause
        return cast(list[str], self._results)

    def _failed_indexes(self) -> list[int]:
        return [i for i, result in enumerate(self._results) if not isinstance(result, str)]

    def _incomplete(self, summary: str, cause: Exception) -> PushIncomplete:
        error = PushIncomplete(f"{summary}: {message_of(cause)}")
        error.results = self._results
        return error
