# SPDX-License-Identifier: MIT
"""Adds the current trace to pushed jobs, and gives each attempt a Sentry scope and transaction.

See doc/guides/observability.md.
"""
from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any

from ..errors import RetryAfter
from ..records import JobInfo
from .loaded import sentry_client
from .reporting import logging_errors

if TYPE_CHECKING:
    from .._core import Job


def _sentry_headers(sdk: Any) -> dict[str, str]:
    if not sentry_client() or not hasattr(sdk, "continue_trace"):  # added in version 1.26
        return {}
    return {"sentry-trace": sdk.get_traceparent() or "", "baggage": sdk.get_baggage() or ""}


# Functions that return the current trace headers, by the name of the module that they need. For
# each pushed job, the C extension calls those whose module is loaded, with that module. It adds the
# headers to job.context, and stops at the first header that is already there or does not fit.
PROPAGATORS: dict[str, Callable[[Any], dict[str, str]]] = {"sentry_sdk": _sentry_headers}


@contextmanager
def sentry_scope(job: Job | JobInfo, status: Callable[[], str] | None = None) -> Iterator[Any]:
    """Gives a job its own Sentry scope, in the trace of its push. Yields the scope or None.

    With `status`, the block is also a transaction, which ends with that function's result.
    """
    if not sentry_client():
        yield None
        return
    sdk = sys.modules["sentry_sdk"]
    has_hubs = not hasattr(sdk, "isolation_scope")  # before version 2
    with ExitStack() as stack:
        scope = stack.enter_context(sdk.Hub(sdk.Hub.current) if has_hubs else sdk.isolation_scope())
        scope = scope.scope if has_hubs else scope
        scope.clear_breadcrumbs()
        tags = job.options.get("tags", ()) if isinstance(job, JobInfo) else job.tags
        sdk.set_tag("job.name", job.name)
        sdk.set_tag("job.tags", ",".join(tags) or "-")  # Sentry rejects an empty value
        # The application's traces_sampler may raise, for example because it expects a request.
        with logging_errors("starting a Sentry transaction"):
            if hasattr(sdk, "continue_trace"):
                span = sdk.continue_trace(job.context, "queue.process", job.name, "task")
                if status is not None and not isinstance(job, JobInfo):
                    stack.enter_context(sdk.start_transaction(span))
                    stack.callback(_set_transaction_data, span, job, job.age(), status)
        yield scope


def _set_transaction_data(
    transaction: Any, job: Job, waited: float, status: Callable[[], str]
) -> None:
    transaction.set_status(status())
    transaction.set_data("messaging.system", "jobqueue")
    transaction.set_data("messaging.destination.name", job.queue)
    transaction.set_data("messaging.message.id", job.id)
    transaction.set_data("messaging.message.retry.count", job.attempt - 1)
    transaction.set_data("messaging.message.receive.latency", waited * 1000)


_SENTRY_STATUSES = {
    "done": "ok",
    "suspended": "ok",
    "released": "aborted",
    "unstarted": "aborted",
    "stopped": "cancelled",
    "timed_out": "deadline_exceeded",
}


def sentry_status(outcome: str, error: BaseException | None) -> str:
    failed = "aborted" if isinstance(error, RetryAfter) else "internal_error"
    return _SENTRY_STATUSES.get(outcome, failed)
