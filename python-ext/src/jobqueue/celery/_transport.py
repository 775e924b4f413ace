# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""The kombu transport, through which Celery uses the store as its broker.

Each task message is one job. Publishing goes from app.send_task() through Channel.basic_publish()
to push() in _push.py. Monitoring events are passed to and from Celery's broker (_events.py).
"""
from __future__ import annotations

import time
from collections.abc import Callable
from contextvars import ContextVar
from queue import Empty
from typing import Any, NoReturn

from celery.exceptions import ImproperlyConfigured
from kombu.common import maybe_declare
from kombu.transport import virtual

from .._core import Job
from ..errors import OutcomeUnknown, StoreError
from ._call import Call, current_call
from ._deletion import purge
from ._events import EventConsumer
from ._message import Message
from ._push import push
from ._retry import consumed_jobs, current_run
from ._settings import RPC as NO_RPC_ERROR

# Carries two keyword arguments of push(), id_was_known and rate_limited, from send_task(). As
# Celery options, they would also reach the application's routers and signal receivers.
push_flags: ContextVar[dict[str, bool]] = ContextVar("push_flags")
_OUTAGE_SECONDS = 300  # how long a task waits for the store; longer than a failover
_LEASE_SECONDS = 3600  # the visibility timeout of kombu's Redis transport


class Channel(virtual.Channel):
    """Publishes tasks. It also consumes them, for the worker of celery.contrib.testing.

    The delivery tag of a consumed message is its Job, so kombu passes that to basic_ack() and
    basic_reject(). The job is reserved for _LEASE_SECONDS, and is then delivered again.
    """

    Message = Message
    do_restore = False  # a job returns to its queue when its lease expires

    def __init__(self, connection: Any, *args: Any, **options: Any) -> None:
        super().__init__(connection, *args, **options)
        self.app = connection.app
        self.client = _RedisClient(self)
        # The queue, no_ack and callback of each consumer, by its tag.
        self.subscriptions: dict[str, tuple[str, bool, Callable[[Any], Any]]] = {}
        self.event_consumers: dict[str, EventConsumer] = {}  # also by tag

    def basic_publish(
        self, message: Any, exchange: str, routing_key: str, *args: Any, **options: Any
    ) -> None:
        if "task" not in message["headers"]:
            if exchange == self.app.conf.event_exchange:
                return self._publish_event(message, routing_key)
            raise ImproperlyConfigured(
                f'cannot publish to "{routing_key}": jobqueue stores only Celery tasks with '
                "task_protocol 2; use a kombu.Connection of your own for other messages"
            )

        flags = push_flags.get({})
        call = current_call.get() or Call(None, (), {})
        call.add_headers(message["headers"])
        envelope = {
            "content_type": message["content-type"],
            "content_encoding": message["content-encoding"],
            "headers": message["headers"],
            "properties": message["properties"],
            "delivery_info": {"exchange": exchange, "routing_key": routing_key},
        }

        queues = self._bound_queues(exchange, routing_key) if exchange else [routing_key]
        for queue in queues:
            push_args = self.app, queue, message["body"], envelope, call
            _retry_during_outage(self.app, push, *push_args, **flags)

    def _publish_event(self, message: Any, routing_key: str) -> None:
        self.app._event_producer.publish(
            message["body"],
            routing_key=routing_key,
            content_type=message["content-type"],
            content_encoding=message["content-encoding"],
            headers=message["headers"],
        )

    def _bound_queues(self, exchange: str, routing_key: str) -> Any:
        """Returns the names of the queues that the exchange routes to, or raises an error.

        The store keeps no bindings, so they come from the application's task_queues.
        """
        for queue in list(self.app.amqp.queues.values()):
            maybe_declare(queue, self)
        kind = self.typeof(exchange)
        if kind.type == "fanout":
            raise ImproperlyConfigured(f'the broadcast exchange "{exchange}" is not supported')
        table = self.get_table(exchange) if exchange in self.get_exchanges() else []
        if queues := kind.lookup(table, exchange, routing_key, None):
            return queues
        raise ImproperlyConfigured(
            f'no queue in task_queues is bound to the exchange "{exchange}" with the routing key '
            f'"{routing_key}"'
        )

    def count_waiting(self, queue: str) -> int:
        """Counts the jobs that are due, including those that a limit blocks."""
        stats = _retry_during_outage(self.app, self.app.queue.stats, queue, minutes=0)
        return int(stats.ready + stats.blocked)

    def queue_declare(self, *args: Any, **options: Any) -> Any:
        reply = super().queue_declare(*args, **options)
        return reply._replace(message_count=self.count_waiting(reply.queue))

    def queue_purge(self, queue: str, *args: Any, **options: Any) -> int:
        return purge(self.app, queue)

    def queue_delete(
        self,
        queue: str,
        if_unused: bool = False,
        if_empty: bool = False,
        *args: Any,
        **options: Any,
    ) -> None:
        # Only the jobs are deleted, so with if_empty there is never anything to do.
        if not if_empty:
            self.queue_purge(queue)

    def basic_get(self, queue: str, no_ack: bool = False, *args: Any, **options: Any) -> Any:
        job = self.app.queue.reserve(queue, lease=_LEASE_SECONDS)
        if job is None:
            return None
        message = Message(job, self.app.tasks.get(job.name), channel=self)
        if no_ack:  # the consumer will not acknowledge it
            job.done()
        else:
            self.qos.append(message, job)
        return message

    def basic_consume(
        self, queue: str, no_ack: bool, callback: Any, consumer_tag: str, *args: Any, **options: Any
    ) -> None:
        for exchange, key, _ in self.state.queue_bindings(queue):
            if exchange == self.app.conf.event_exchange:
                self.event_consumers[consumer_tag] = EventConsumer(self.app, queue, key, callback)
                return
        self.subscriptions[consumer_tag] = queue, no_ack, callback

    def message_to_python(self, message: Any, *args: Any, **options: Any) -> Any:
        return message  # consumers get no raw messages

    def basic_cancel(self, consumer_tag: str, *args: Any, **options: Any) -> None:
        self.subscriptions.pop(consumer_tag, None)
        if consumer := self.event_consumers.pop(consumer_tag, None):
            consumer.close()

    def drain_events(self, *args: Any, **options: Any) -> None:
        """Delivers at most one message of each queue. Raises Empty if there was none."""
        has_delivered = False
        for consumer in list(self.event_consumers.values()):
            has_delivered |= consumer.receive(Transport.polling_interval)
        for queue, no_ack, callback in list(self.subscriptions.values()):
            if self.qos.can_consume() and (message := self.basic_get(queue, no_ack)):
                has_delivered = True
                if not no_ack:
                    consumed_jobs.add(message.delivery_tag, message.headers)
                callback(message)
        if not has_delivered:
            raise Empty

    def basic_ack(self, job: Job, *args: Any, **options: Any) -> None:
        super().basic_ack(job, *args, **options)
        consumed_jobs.acknowledge(job)

    def basic_reject(self, job: Job, requeue: bool = False, *args: Any, **options: Any) -> None:
        # kombu must not requeue a copy of the message, because the job itself is requeued.
        super().basic_reject(job, False, *args, **options)
        consumed_jobs.reject(job, requeue)


class Transport(virtual.Transport):
    """Each application has a subclass that sets `app`."""

    app: Any
    Channel = Channel
    driver_type = driver_name = "jobqueue"
    can_parse_url = True
    polling_interval = 0.05
    # kombu retries after these errors, and then raises OperationalError.
    connection_errors = (*virtual.Transport.connection_errors, StoreError, OutcomeUnknown)

    def establish_connection(self, *args: Any, **options: Any) -> Any:
        if str(self.app.conf.result_backend).startswith("rpc"):
            raise ImproperlyConfigured(NO_RPC_ERROR)
        _retry_during_outage(self.app, self.app.queue._ping)
        return super().establish_connection(*args, **options)


class _RedisClient:
    """Stands in for channel.client, with whose llen() applications often read a queue's length."""

    def __init__(self, channel: Channel) -> None:
        self.llen = channel.count_waiting

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"jobqueue's channel.client has llen() but no {name}(); use app.queue")


def _retry_during_outage(app: Any, function: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Calls `function`. Inside a task, repeats it while the store is down, up to _OUTAGE_SECONDS.

    An error there would lose the task's retry or the rest of its chain. The same goes for its
    failure hook. Other callers get the error at once.
    """
    deadline = time.monotonic() + _OUTAGE_SECONDS
    while True:
        try:
            return function(*args, **options)
        except StoreError as error:
            may_wait = (app.current_worker_task or current_run.get()) and error.is_retryable()
            if not may_wait or time.monotonic() > deadline:
                raise
        time.sleep(0.5)
