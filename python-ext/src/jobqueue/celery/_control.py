# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Celery's remote control (app.control).

The calling process reads or writes the store, and composes the replies that Celery's workers
would have sent. The commands about events and consumers, and the application's own, go to the
workers through a Redis broker.
"""
from __future__ import annotations

import threading
from contextlib import suppress
from functools import partial
from signal import SIGTERM, Signals
from typing import Any

from celery import VERSION, states
from celery.app import control
from celery.backends.base import DisabledBackend
from kombu.exceptions import OperationalError
from kombu.matcher import match
from kombu.pidbox import Mailbox
from kombu.utils.functional import maybe_list

from .._util.reporting import logging_errors
from .._worker.process import close_django_connections
from ..errors import NotFound, StoreError
from . import _inspect, _revocation
from ._broker_connection import broker_connection
from ._settings import EVENTS, has_redis_broker

STORE_COMMANDS = "revoke", "terminate", "shutdown", *_inspect.COMMANDS
# Every monitor asks for a "heartbeat" when it starts. Workers just send their next regular one.
_EVENT_COMMANDS = "enable_events", "disable_events", "heartbeat"
CONSUMER_COMMANDS = "cancel_consumer", "add_consumer"
_MAX_AWAITED_STATES = 20


def is_celerys_own(command: str) -> bool:
    """False for an application's command, even if only its workers have registered it."""
    from celery.worker.control import Panel  # few producers need Celery's worker modules

    return bool(getattr(Panel.data.get(command), "__module__", None) == Panel.__module__)


def _signal_number(signal: Any) -> int:
    if isinstance(signal, int) or str(signal).isdigit():
        return int(signal)
    try:
        return int(Signals["SIG" + str(signal).upper().removeprefix("SIG")])
    except KeyError:
        raise ValueError(
            f'revoke(): unknown signal "{signal}"; use a number or a name such as "SIGTERM"'
        ) from None


class Control(control.Control):
    """app.control, without the commands that change a pool or the settings of a task."""

    def __init__(self, app: Any, *args: Any, **options: Any) -> None:
        super().__init__(app, *args, **options)
        self.mailbox = create_mailbox(app, None)  # Celery's would publish to the store

    def broadcast(
        self,
        command: str,
        arguments: Any = None,
        destination: Any = None,
        *args: Any,
        **options: Any,
    ) -> Any:
        """Runs a command, and returns the nodes' replies if asked to.

        A revocation applies to all workers, even if none is running. Raises kombu's
        OperationalError if the store or broker is unavailable, and NotImplementedError for a
        command that is not supported.
        """
        if fixture_app := self.app._fixture_app:
            return fixture_app.control.broadcast(command, arguments, destination, *args, **options)
        if command not in STORE_COMMANDS:
            return self._send_to_workers(command, arguments, destination, *args, **options)
        arguments = {**options, **(arguments or {})}
        try:
            if command in ("revoke", "terminate"):
                self._revoke_and_cancel(**{"terminate": command == "terminate", **arguments})
                if not options.get("reply"):
                    return None
            inspection = _inspect.Inspection(self.app)
            if command in _inspect.COMMANDS:
                answer = getattr(inspection, command)
            elif command == "shutdown":
                answer = partial(_shut_down, inspection)
            else:
                answer = _revocation_reply
            nodes = select_nodes(sorted(inspection.nodes), destination, **options)
            replies = [{node: answer(node, **arguments)} for node in nodes]
        except StoreError as error:
            raise OperationalError(str(error)) from error
        if callback := options.get("callback"):
            for reply in replies:
                callback(reply)
        return replies if options.get("reply") else None

    def _send_to_workers(
        self,
        command: str,
        arguments: Any,
        destination: Any,
        connection: Any = None,  # one of the application's, which leads to the store
        *args: Any,
        **options: Any,
    ) -> Any:
        _check_reaches_workers(self.app.conf, command)
        with broker_connection(self.app) as broker:
            options.pop("channel", None)
            return super().broadcast(command, arguments, destination, broker, *args, **options)

    def _revoke_and_cancel(
        self, task_id: Any, terminate: bool, signal: Any = None, **_: Any
    ) -> None:
        number = _signal_number(signal or SIGTERM) if terminate else None
        ids = list(dict.fromkeys(map(str, maybe_list(task_id) or ())))
        _revocation.mark_revoked(self.app.queue, ids, number)
        # Older versions of Celery set this state only when a worker discards the task.
        stores_states = VERSION >= (5, 6, 2) and not isinstance(self.app.backend, DisabledBackend)
        if stores_states and len(ids) <= _MAX_AWAITED_STATES:
            for id in ids:
                self.app.backend.mark_as_revoked(id, "revoked")
        _revocation.cancel_jobs(self.app.queue, ids, hard=bool(terminate))
        if stores_states and len(ids) > _MAX_AWAITED_STATES:
            threading.Thread(target=_store_states_later, args=(self.app, ids), daemon=False).start()


def _check_reaches_workers(conf: Any, command: str) -> None:
    supported = STORE_COMMANDS + _EVENT_COMMANDS + CONSUMER_COMMANDS
    if command not in supported and is_celerys_own(command):
        raise NotImplementedError(
            f'jobqueue does not support Celery\'s remote control command "{command}", only '
            f"{', '.join(supported)} and the application's own; see `jobqueue help` for others"
        )
    # Tests use memory://, where Celery also sends a command that no worker receives.
    if has_redis_broker(conf) or str(conf.broker_read_url).startswith("memory:"):
        return
    if command in _EVENT_COMMANDS:
        raise NotImplementedError(EVENTS)
    remedy = "; see `jobqueue pause --worker`" if command in CONSUMER_COMMANDS else ""
    raise NotImplementedError(
        f'cannot send the remote control command "{command}": it needs Redis as broker_url{remedy}'
    )


def _store_states_later(app: Any, ids: list[str]) -> None:
    """A backend stores one state at a time, so the caller does not wait for a long list.

    Celery's caller does not wait either, because its workers store these states.
    """
    with logging_errors("storing the state REVOKED in the result backend"):
        for id in ids:
            # A worker may have stored it by now, with the task's name or the reason "terminated".
            if app.backend.get_state(id) != states.REVOKED:
                app.backend.mark_as_revoked(id, "revoked")
    close_django_connections(closes_pools=False)


def create_mailbox(app: Any, connection: Any) -> Any:
    """As in Celery, accept_content applies, so that an application can require signed commands."""
    formats = {"accept": app.conf.accept_content, "serializer": app.conf.task_serializer}
    return Mailbox(app.conf.control_exchange, "fanout", connection, **formats)


def _shut_down(inspection: _inspect.Inspection, node: str, **_: Any) -> dict[str, str]:
    for worker in inspection.nodes[node]:
        with suppress(NotFound):  # it has just exited
            inspection.app.queue._administer("stop_worker", worker["id"])
    return {"ok": "shutting down"}


def _revocation_reply(node: str, task_id: Any, **_: Any) -> dict[str, str]:
    return {"ok": f"tasks {task_id} flagged as revoked"}


def select_nodes(nodes: list[str], destination: Any, **options: Any) -> list[str]:
    if destination:
        nodes = [node for node in nodes if node in maybe_list(destination)]
    elif options.get("pattern") and options.get("matcher"):
        nodes = [node for node in nodes if match(node, options["pattern"], options["matcher"])]
    return nodes[: options.get("limit") or None]
