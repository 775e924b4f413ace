# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Celery's monitoring events. They bypass the store, and go to a Redis broker as before.

Celery's own classes create them. A worker sends them through its WorkerDispatcher. Other code, such
as a producer or `celery -A APP flower`, uses the application's connections, so the transport passes
their events to and from the broker.

See https://docs.celeryq.dev/en/stable/userguide/monitoring.html#event-reference for the fields.
"""
from __future__ import annotations

import mmap
import os
import threading
import time
import warnings
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import kombu
from celery.events import EventDispatcher, get_exchange
from celery.exceptions import ImproperlyConfigured

from .._core import Job
from ..records import JobInfo
from ._broker_connection import BestEffortConnection, broker_connection
from ._settings import EVENTS, asks_for_events, has_redis_broker

if TYPE_CHECKING:
    from ._worker import CeleryWorker


class EventProducer:
    """Publishes an application's events, and drops them during an outage. Safe after a fork."""

    def __init__(self, app: Any) -> None:
        self.app = app
        self.has_warned = False  # that there is no Redis broker
        self._has_broker = has_redis_broker(app.conf)
        self._pid: int | None = None

    def publish(self, body: Any, **options: Any) -> None:
        """Takes the arguments of kombu's Producer.publish()."""
        if self._has_broker:
            options |= {"declare": [], "retry": False}
            self.connection().run(lambda producer: producer.publish(body, **options))
        elif not self.has_warned:
            self.has_warned = True
            warnings.warn(EVENTS, stacklevel=1)

    def connection(self) -> BestEffortConnection:
        """Returns the calling process's connection."""
        if self._pid != os.getpid():
            self._connection = BestEffortConnection(self.app, "send events", self._create_producer)
            self._pid = os.getpid()
        return self._connection

    def _create_producer(self, connection: Any) -> Any:
        exchange = get_exchange(connection, self.app.conf.event_exchange)
        return kombu.Producer(connection.default_channel, exchange)


class EventConsumer:
    """Receives events for a monitor that has loaded the application. Waits for the broker."""

    def __init__(self, app: Any, queue: str, routing_key: str, callback: Callable[[Any], Any]):
        if not has_redis_broker(app.conf):
            raise ImproperlyConfigured(EVENTS)
        self.connection = broker_connection(app).ensure_connection()
        exchange = get_exchange(self.connection, app.conf.event_exchange)
        queues = [kombu.Queue(queue, exchange, routing_key, auto_delete=True, durable=False)]
        channel = self.connection.default_channel
        kombu.Consumer(channel, queues, no_ack=True, on_message=callback).consume()

    def receive(self, seconds: float) -> bool:
        """Passes one message to the callback. Returns False if none has arrived in time."""
        try:
            self.connection.drain_events(timeout=seconds)
        except TimeoutError:
            return False
        except self.connection.connection_errors as error:
            raise ConnectionError(str(error)) from error  # after which monitors reconnect
        return True

    def close(self) -> None:
        with suppress(*self.connection.connection_errors):
            self.connection.release()


class WorkerDispatcher(EventDispatcher):
    """Sends the events of a worker, which in Celery all come from one process.

    It is always `enabled`, because Celery's Heart would otherwise not send heartbeat_sent.
    """

    def __init__(self, worker: CeleryWorker, *args: Any, **options: Any) -> None:
        options |= {"app": worker.app, "hostname": worker.hostname, "buffer_group": ["task"]}
        super().__init__(worker.app.connection_for_write(), *args, **options)
        self.worker, self.producer = worker, worker.app._event_producer
        self._buffer_lock = threading.Lock()
        conf = self.app.conf
        self._is_requested = has_redis_broker(conf) and asks_for_events(conf)
        # Forked children share this byte, so that a monitor can enable their events later.
        self._sends_task_events = mmap.mmap(-1, 1)
        self.set_task_events(self._is_requested and bool(conf.worker_send_task_events))

    def set_task_events(self, is_enabled: bool) -> None:
        self._sends_task_events[0] = is_enabled
        self._is_requested |= is_enabled

    def sends_task_events(self) -> bool:
        return bool(self._sends_task_events[0])

    def send(self, type: str, *args: Any, **fields: Any) -> None:
        if type.startswith("worker-"):
            # In a rolling restart, the new worker has taken over the node's name.
            if not self._is_requested or self.worker._core.is_replaced():
                return
            if counts := self.worker._core.count_pool_jobs():  # Celery counts only this process's
                running, ended = counts
                fields |= {"active": running, "processed": running + ended}
        # Monitors sort and evict tasks by this logical clock, so it must advance across children.
        self.clock.adjust(time.time_ns() // 1000)
        with self._buffer_lock:
            super().send(type, *args, **fields)
            # task-received shares a message with the event that follows it at once.
            if type.startswith("task-") and type != "task-received":
                self.flush()


class TaskEventer:
    """The `eventer` of one Request, through which it sends most events of its task."""

    enabled = True

    def __init__(self, dispatcher: WorkerDispatcher, job: Job | JobInfo) -> None:
        self.dispatcher, self.job = dispatcher, job

    def send(self, type: str, **fields: Any) -> None:
        if type == "task-revoked":  # no worker may have received the task and announced its name
            fields["name"] = self.job.name
        for key in "exception", "traceback":
            if key in fields and isinstance(self.job, Job):
                fields[key] = self.job._mask(fields[key].encode(errors="backslashreplace")).decode()
        self.dispatcher.send(type, **fields)


def send_received(request: Any) -> None:
    """Sends the one event of a task that Celery's consumer sends, and not its Request."""
    if request.eventer:
        request.send_event(
            "task-received",
            name=request.name,
            args=request.argsrepr,
            kwargs=request.kwargsrepr,
            root_id=request.root_id,
            parent_id=request.parent_id,
            retries=request.request_dict.get("retries", 0),
            eta=request.eta and request.eta.isoformat(),
            expires=request.expires and request.expires.isoformat(),
        )
