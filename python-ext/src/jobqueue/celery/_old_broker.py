# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Celery's broker after a switch: finds and moves the tasks left in it.

kombu's Redis transport keeps a queue in one list per priority level, and the messages that workers
hold in a hash. Its own way to take a message loses it if the process is killed at that moment. Here
a message goes atomically to a holding list, and leaves that only when the store has it.
"""
from __future__ import annotations

import shlex
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import islice
from typing import Any

from celery.exceptions import ImproperlyConfigured
from kombu.compression import compress
from kombu.utils import json

from .._util.reporting import log
from ..errors import PayloadError
from ._broker_connection import broker_connection, short_timeouts
from ._call import HIDDEN, REPRS, Call
from ._message import with_queue
from ._push import push
from ._revocation import job_ids

CHECK_SECONDS = 10
_REPEAT_SECONDS = 60  # the pause after a warning of tasks, or after repeated errors
_UNACKED_SAMPLE = 200  # a worker's main process must not read an unbounded hash
# Properties in which a broker describes its delivery, or repeats the message's headers.
_BROKER_PROPERTIES = "delivery_info", "body_encoding", "application_headers"
_NOT_A_TASK = "not a task with task_protocol 2"

# Stores a message in a queue. Returns None, or the reason why this message cannot be stored.
SaveMessage = Callable[[str, Any], str | None]


def _read_call_and_mark_hidden(app: Any, body: Any, headers: dict[str, Any]) -> Call:
    """Returns the task and arguments of a message, and sets HIDDEN if they must not be shown.

    A producer hides arguments by setting argsrepr or kwargsrepr, so these headers are compared with
    what Celery would compute by default. Arguments that cannot be read count as hidden.
    """
    try:
        args, kwargs, _ = json.loads(body)
        call = Call(app.tasks.get(headers["task"]), list(args), dict(kwargs))
    except Exception:  # another format, such as pickle, which is not safe to load
        headers[HIDDEN] = True
        return Call(None, (), {})
    defaults = app.amqp.create_task_message(headers["id"], headers["task"], call.args, call.kwargs)
    brackets = str.maketrans("", "", "()[],")  # JSON has turned tuples into lists
    for key in REPRS:
        default = defaults.headers.get(key, "")
        if str(headers.get(key, default)).translate(brackets) != default.translate(brackets):
            headers[HIDDEN] = True
    return call


def store_message(app: Any, queue: str, message: Any) -> str | None:
    """Stores a kombu message whole, or returns the reason why it must stay in the broker.

    Raises if the store fails or is full, which the following messages would meet too.
    """
    if message.errors or not {"task", "id"} <= message.headers.keys():
        return _NOT_A_TASK
    try:
        _store_task(app, queue, message)
    except (ImproperlyConfigured, PayloadError, TypeError, ValueError) as error:
        return f'the task "{message.headers["task"]}" cannot be stored: {error}'
    return None


def _store_task(app: Any, queue: str, message: Any) -> None:
    headers = dict(message.headers)
    envelope = {
        "content_type": message.content_type,
        "content_encoding": message.content_encoding,
        "headers": headers,
        # Celery makes a property of each option of apply_async() that it does not know.
        "properties": {
            key: value for key, value in message.properties.items() if key not in _BROKER_PROPERTIES
        },
        "delivery_info": {
            key: message.delivery_info.get(key) for key in ("exchange", "routing_key")
        },
    }
    body = message.body
    if isinstance(body, bytes) and message.content_encoding == "utf-8":
        body = body.decode()  # as it was published, so that people can read and search it
    call = _read_call_and_mark_hidden(app, body, headers)
    call.add_headers(headers)
    if headers.get("compression"):  # kombu has decompressed the body, which may now be too large
        body, _ = compress(body, headers["compression"])

    envelope = with_queue(envelope, queue)
    # Two messages of RabbitMQ can be equal in all else, and Celery would run both.
    is_first_delivery = message.delivery_info.get("redelivered") is False
    if is_first_delivery or not _is_stored(app, queue, body, envelope):
        push(app, queue, body, envelope, call, id_was_known=True)  # it may have been revoked


def _is_stored(app: Any, queue: str, body: Any, envelope: dict[str, Any]) -> bool:
    """Whether an earlier move has stored this message, and was interrupted before removing it."""
    job = app.queue.find(job_ids(envelope["headers"]["id"])[0])
    if not job or job.queue != queue or not isinstance(job.payload, dict):
        return False
    has_same_body = job.payload.get("body") == body
    return bool(has_same_body and job.payload.get("envelope") == json.dumps(envelope))


class Broker:
    """A broker that keeps a message until it is acknowledged, such as RabbitMQ."""

    def __init__(self, connection: Any) -> None:
        self.connection = connection

    def move(self, queue: str, save: SaveMessage) -> Iterator[str | None]:
        """Passes each message of the queue to `save`, and yields its result.

        A message that `save` refuses stays in the queue.
        """
        with self.connection.channel() as channel:
            try:
                channel.queue_declare(queue=queue, passive=True)
            except self.connection.channel_errors as error:
                if str(getattr(error, "reply_code", "")) == "404":  # there is no such queue
                    return
                raise
            while raw := channel.basic_get(queue):
                message = channel.message_to_python(raw)
                refusal = save(queue, message)
                if refusal is None:
                    message.ack()
                yield refusal


class RedisBroker(Broker):
    """Works directly on the keys of kombu's Redis transport.

    kombu's get_table() returns an exchange's bindings, each as (routing key, pattern, queue).
    """

    def __init__(self, connection: Any) -> None:
        from redis import Redis

        super().__init__(connection)
        self.channel = connection.default_channel
        self.client: Any = Redis(connection_pool=self.channel.pool)  # adds no prefix by itself
        self.prefix = self.channel.global_keyprefix or ""
        self.unacked_key = self.prefix + self.channel.unacked_key

    def _priority_lists(self, queue: str) -> list[str]:
        name, separator = self.prefix + queue, self.channel.sep
        return [f"{name}{separator}{n}" if n else name for n in self.channel.priority_steps]

    def _holding_list(self, queue: str) -> str:
        return f"{self.prefix}{queue}.jobqueue-moving"

    def queues(self) -> set[str]:
        """Returns the queues that any application has declared."""
        # kombu keeps each exchange's bindings under the key keyprefix_queue, "_kombu.binding.%s".
        start = self.prefix + self.channel.keyprefix_queue % ""
        keys = self.client.scan_iter(f"{start}*", count=1000)
        exchanges = [key.decode().removeprefix(start) for key in keys]
        return {
            queue
            for exchange in exchanges
            # These exchanges carry remote control commands and events.
            if not exchange.endswith((".pidbox", "celeryev"))
            for *_, queue in self.channel.get_table(exchange)
        }

    def count(self, queue: str) -> int:
        """Returns the number of waiting messages. Keys that are not lists are ignored."""
        with self.client.pipeline() as pipeline:
            for key in *self._priority_lists(queue), self._holding_list(queue):
                pipeline.llen(key)
            return sum(n for n in pipeline.execute(raise_on_error=False) if isinstance(n, int))

    def unacked(self) -> Iterator[tuple[str, bytes, Any]]:
        """Yields the queue, tag and content of the messages that Celery's workers have taken."""
        for tag, entry in self.client.hscan_iter(self.unacked_key, count=_UNACKED_SAMPLE):
            content, exchange, routing_key = json.loads(entry)
            # The entry does not name its queue, so the message is routed again. If several queues
            # match, the first by name gets it.
            table = self.channel.get_table(exchange) if exchange else []
            bound = [binding[-1] for binding in table if binding[0] == routing_key]
            yield min(bound, default=routing_key), tag, content

    def release_unacked(self, queues: list[str]) -> None:
        """Puts the messages that Celery's workers have taken into the holding list, for move()."""
        for queue, tag, content in self.unacked():
            if queue in queues:
                with self.client.pipeline() as transaction:
                    transaction.lpush(self._holding_list(queue), json.dumps(content))
                    transaction.hdel(self.unacked_key, tag)
                    transaction.zrem(self.prefix + self.channel.unacked_index_key, tag)
                    transaction.execute()

    def _take_into_holding_list(self, queue: str) -> Iterator[bytes]:
        holding = self._holding_list(queue)
        yield from reversed(self.client.lrange(holding, 0, -1))  # held before this call
        for key in self._priority_lists(queue):
            while (raw := self.client.rpoplpush(key, holding)) is not None:
                yield raw

    def move(self, queue: str, save: SaveMessage) -> Iterator[str | None]:
        holding = self._holding_list(queue)
        for raw in self._take_into_holding_list(queue):
            try:
                message = self.channel.message_to_python(json.loads(raw))
            except (ValueError, KeyError, TypeError):
                message = None
            refusal = _NOT_A_TASK if message is None else save(queue, message)
            if refusal is None:
                self.client.lrem(holding, -1, raw)
            yield refusal
        # What is still in the holding list was refused, and returns to the queue.
        while self.client.rpoplpush(holding, self._priority_lists(queue)[0]) is not None:
            pass


@contextmanager
def open_broker(app: Any, url: str | None = None, **transport_options: Any) -> Iterator[Broker]:
    """Connects as plain Celery would, by default to broker_url. It tries only once."""
    with broker_connection(app, url, **transport_options) as connection:
        connection.ensure_connection(max_retries=0)
        is_redis = connection.transport.driver_type == "redis"
        yield RedisBroker(connection) if is_redis else Broker(connection)


class BacklogCheck:
    """Warns while a Redis broker has tasks for a worker's queues. Run it every CHECK_SECONDS."""

    def __init__(self, app: Any, queues: list[str]) -> None:
        self.app, self.queues = app, queues
        self._next_time = 0.0
        self._has_failed = False

    def run(self) -> None:
        if time.monotonic() < self._next_time:
            return
        try:
            counts = self._count()
        except Exception as error:
            if self._has_failed:
                self._next_time = time.monotonic() + _REPEAT_SECONDS
            else:  # only the first error in a row is logged
                log.warning("cannot check broker_url for tasks of plain Celery: %s", error)
            self._has_failed = True
            return
        self._has_failed = False
        if counts:
            self._next_time = time.monotonic() + _REPEAT_SECONDS
            log.warning(
                "tasks that plain Celery published wait in Redis, where this worker does not read "
                "them (%s); run `python -m jobqueue.celery move -A APP -Q %s`",
                ", ".join(f'{count} in "{queue}"' for queue, count in counts.items()),
                shlex.quote(",".join(counts)),
            )

    def _count(self) -> Counter[str]:
        """Returns the number of tasks in each queue that has any.

        It connects each time, because a worker that has an open connection when it starts would
        load the application again in each child instead of forking.
        """
        with open_broker(self.app, None, **short_timeouts(self.app)) as broker:
            assert isinstance(broker, RedisBroker)
            counts = Counter({queue: broker.count(queue) for queue in self.queues})
            held = islice(broker.unacked(), _UNACKED_SAMPLE)
            return counts + Counter(queue for queue, _, _ in held if queue in self.queues)
