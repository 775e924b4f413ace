# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Answers the remote control commands that arrive through a Redis broker.

Many probes and monitors have only the broker's URL. They run no code of jobqueue, so they send
their commands as to Celery's own workers.
"""
from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from kombu.exceptions import OperationalError

from .._util.reporting import log, logging_errors
from ._broker_connection import BestEffortConnection
from ._control import (
    CONSUMER_COMMANDS,
    STORE_COMMANDS,
    create_mailbox,
    is_celerys_own,
    select_nodes,
)

if TYPE_CHECKING:
    from ._worker import CeleryWorker

POLL_SECONDS = 0.2  # a caller waits one second by default
_MAX_MESSAGES = 100  # in one call; every node receives the commands to all nodes
_UNBOUNDED_LISTS = {"scheduled", "revoked"}  # reading them could block the main process for long


class Responder:
    """Call poll() every POLL_SECONDS in the main process, so that a stuck one does not answer."""

    def __init__(self, worker: CeleryWorker) -> None:
        self.worker = worker
        self.connection = BestEffortConnection(worker.app, "receive commands", self._subscribe)
        self._store_error = ""  # of the last command

    def poll(self) -> None:
        if self.worker._core.is_replaced():  # the new worker answers under the same name
            self.connection.close()
        else:
            self.connection.run(_receive_commands)

    def _subscribe(self, connection: Any) -> Any:
        mailbox = create_mailbox(self.worker.app, connection)
        node = mailbox.Node(self.worker.hostname, channel=connection.default_channel)
        callbacks = [partial(self._receive, node)]
        node.Consumer(callbacks=callbacks, on_decode_error=lambda *_: None).consume()
        return connection

    def _receive(self, node: Any, body: dict[str, Any], message: Any) -> None:
        """Sends no reply after an error, because monitors would take it for the requested data."""
        reply, command = None, body["method"]
        if not select_nodes([node.hostname], **body):
            return
        if command in CONSUMER_COMMANDS or not is_celerys_own(command):
            return self.worker.commands.submit(body)
        with logging_errors(f'the remote control command "{command}"'):
            reply = self._run(command, body.get("arguments"))
        if reply is not None and body.get("reply_to"):
            node.reply({node.hostname: reply}, ticket=body["ticket"], **body["reply_to"])

    def _run(self, command: str, arguments: Any) -> Any:
        """Returns the reply. Ignores other commands, such as the "hello" of Celery's workers."""
        worker = self.worker
        if command == "ping":
            return {"ok": "pong"}
        if command in ("enable_events", "disable_events"):
            is_enabled = command == "enable_events"
            worker.event_dispatcher.set_task_events(is_enabled)
            return {"ok": "task events enabled" if is_enabled else "task events disabled"}
        if command in STORE_COMMANDS and command not in _UNBOUNDED_LISTS:
            return self._ask_store(command, arguments)
        return None

    def _ask_store(self, command: str, arguments: Any) -> Any:
        """Waits for the store only once in an outage, because this process enforces timeouts."""
        worker, node = self.worker, self.worker.hostname
        if not self._store_error or worker.ready():
            try:
                replies = worker.app.control.broadcast(command, arguments, [node], reply=True)
                self._store_error = ""
                return replies[0][node] if replies else None
            except OperationalError as error:
                self._store_error = str(error)
        log.warning('ignoring the remote control command "%s": %s', command, self._store_error)
        return None


def _receive_commands(connection: Any) -> None:
    with suppress(TimeoutError):
        for _ in range(_MAX_MESSAGES):
            connection.drain_events(timeout=0.001)
