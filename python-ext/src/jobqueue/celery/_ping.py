# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Answers the pings of plain Celery on a Redis broker.

Many probes run `celery inspect ping` with only the broker's URL, because loading the application is
slow. Such a probe runs no code of jobqueue, so it sends its ping through Celery's broker.
"""
from __future__ import annotations

import time
from contextlib import ExitStack, suppress
from typing import Any

from kombu.pidbox import Mailbox

from ._old_broker import open_broker, short_timeouts

POLL_SECONDS = 0.2  # a ping waits one second by default
_MAX_RETRY_SECONDS = 30
_MAX_MESSAGES = 100  # in one call; every node receives the pings to all nodes


class PingResponder:
    """Call poll() every POLL_SECONDS in the main process, so that a stuck one does not answer."""

    def __init__(self, app: Any, hostname: str) -> None:
        self.app, self.hostname = app, hostname
        self._connection: Any = None
        self._resources = ExitStack()
        self._retry_time, self._retry_seconds = 0.0, 1

    def poll(self) -> None:
        if time.monotonic() < self._retry_time:
            return
        try:
            self._connection = self._connection or self._connect()
            with suppress(TimeoutError):
                for _ in range(_MAX_MESSAGES):
                    self._connection.drain_events(timeout=0.001)
            self._retry_seconds = 1
        except Exception:  # BacklogCheck logs that the broker is unavailable
            self.close()
            self._retry_time = time.monotonic() + self._retry_seconds
            self._retry_seconds = min(2 * self._retry_seconds, _MAX_RETRY_SECONDS)

    def close(self) -> None:
        self._connection = None
        with suppress(Exception):
            self._resources.close()

    def _connect(self) -> Any:
        """Subscribes to Celery's remote control messages, and returns the connection."""
        broker = open_broker(self.app, None, **short_timeouts(self.app))
        connection = self._resources.enter_context(broker).connection
        mailbox = Mailbox(self.app.conf.control_exchange, "fanout", connection, serializer="json")
        node = mailbox.Node(
            self.hostname,
            channel=connection.default_channel,
            handlers={"ping": lambda state, **_: {"ok": "pong"}},
        )

        def receive(body: Any, message: Any) -> None:
            # Ignore other commands, such as the "hello" of Celery workers that are still running.
            if body.get("method") == "ping":
                node.handle_message(body, message)

        node.Consumer(callbacks=[receive], on_decode_error=lambda *_: None).consume()
        return connection
