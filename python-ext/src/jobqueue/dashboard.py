# SPDX-License-Identifier: MIT
"""Serves the dashboard from a route of a web application. See doc/guides/dashboard.md."""
from __future__ import annotations

from weakref import WeakKeyDictionary

from . import _core
from .queue import Queue

# The dashboard uses a clone of each Queue with its own connection, so that counting jobs never
# delays a push.
_clones: WeakKeyDictionary[Queue, _core.Queue] = WeakKeyDictionary()


class Dashboard:
    """The pages and the JSON API of `jobqueue serve`. Cheap to create, and thread-safe.

    The class checks nobody's identity: the application must authorise each request, and verify the
    CSRF token of each POST. Only POST requests change the store. read_only rejects them.
    hide_payloads neither sends nor searches payloads, arguments, results, errors and logs.
    """

    def __init__(
        self, queue: Queue, *, read_only: bool = False, hide_payloads: bool = False
    ) -> None:
        self._queue = queue
        self._flags = (read_only, hide_payloads)

    def handle(
        self,
        method: str,
        path_and_query: str,
        base_path: str,
        csrf_header: str,
        csrf_token: str,
        body: bytes,
        user: str = "",
    ) -> tuple[int, dict[str, str], bytes]:
        """Returns the status, headers and body of the reply to a request. It blocks meanwhile.

        base_path is the URL path of the dashboard's page, such as "/admin/jobs". path_and_query is
        the percent-encoded path below it and the query string, as in "/api/jobs?limit=5". The page
        sends csrf_token in the header csrf_header with each POST request. body is the request's
        body, such as the value to send with Queue.signal().

        user is who is signed in. It is recorded with the pauses and limits that the request sets.

        A POST whose reply has the header Jobqueue-Dry-Run changed nothing, and need not be logged.

        An invalid request or an unavailable store results in an error reply, not in an exception.
        """
        arguments = (method, path_and_query, base_path, csrf_header, csrf_token, body, *self._flags)
        if self._queue.driver == "memory":  # a memory store cannot be opened twice
            return self._queue._dashboard(*arguments, user)
        if (clone := _clones.get(self._queue)) is None:
            clone = _clones.setdefault(self._queue, self._queue._clone())
        try:
            return clone._dashboard(*arguments, user)
        finally:
            clone.close()  # or every web process would keep an idle connection
