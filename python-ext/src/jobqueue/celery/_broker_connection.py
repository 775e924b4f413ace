# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Connects to the broker that plain Celery would use, where monitors and probes still listen."""
from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import celery
from kombu.exceptions import OperationalError

from .._util.reporting import log

_PAUSE_FACTOR = 10


def broker_connection(app: Any, url: str | None = None, **transport_options: Any) -> Any:
    """Returns a kombu Connection that is not open yet, by default for broker_url."""
    return celery.Celery.connection_for_read(app, url, transport_options=transport_options)


def short_timeouts(app: Any) -> dict[str, Any]:
    """Returns options for kombu's Redis transport that keep a worker responsive."""
    from redis.backoff import NoBackoff
    from redis.retry import Retry

    timeouts = {"socket_timeout": 1, "socket_connect_timeout": 1}
    sentinel = app.conf.broker_transport_options.get("sentinel_kwargs") or {}
    sentinel = {**sentinel, **timeouts, "retry": Retry(NoBackoff(), 0)}
    return {**timeouts, "max_retries": 0, "retry_on_timeout": False, "sentinel_kwargs": sentinel}


class BestEffortConnection:
    """A connection to a Redis broker whose outage must not hold up tasks. Thread-safe.

    `purpose` completes the warning "cannot ...". `set_up` gets each new kombu Connection, and
    returns the object that run() passes on.
    """

    def __init__(self, app: Any, purpose: str, set_up: Callable[[Any], Any]) -> None:
        self._app, self._purpose, self._set_up = app, purpose, set_up
        self._lock = threading.RLock()
        self._connection: Any = None
        self._client: Any = None
        self._retry_time = 0.0  # 0 unless the last call has failed

    def run(self, function: Callable[[Any], Any]) -> None:
        """Calls `function`, unless the broker is unavailable.

        After an error, calls are skipped for ten times as long as it took, and at least a second.
        A broker that does not answer thus takes less than a tenth of a process's time.
        """
        from redis import RedisError

        with self._lock:
            began = time.monotonic()
            if began < self._retry_time:
                return
            try:
                if self._client is None:
                    self._connection = broker_connection(self._app, **short_timeouts(self._app))
                    self._client = self._set_up(self._connection)
                function(self._client)
                self._retry_time = 0
            except (RedisError, OperationalError, OSError) as error:
                if not self._retry_time:
                    log.warning("cannot %s through broker_url: %s", self._purpose, error)
                self.close()
                now = time.monotonic()
                self._retry_time = now + max(_PAUSE_FACTOR * (now - began), 1)

    def close(self) -> None:
        """Disconnects. The next run() connects again."""
        with self._lock:
            connection, self._connection, self._client = self._connection, None, None
            if connection:
                with suppress(Exception):
                    connection.release()
