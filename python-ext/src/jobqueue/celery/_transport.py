# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""The kombu transport, which stores each task message as a job that has the task's name.

Publishing goes from app.send_task() through Channel.basic_publish() to push(), which writes to the
store, jobqueue's database. The body is serialized by then, so send_task() also provides a Call,
which has the original arguments and canvas. The class Message turns a job back into a message.

A job's group is a key to which limits apply, and is unrelated to Celery's group().

The job's payload is a map:

    $arguments      the named arguments, which operators see and select by
    $edits          only with the JSON serializer: the arguments that an operator has changed
    body            the serialized arguments and canvas
    envelope        the other arguments of kombu.Message, as JSON
    id_was_known    the caller chose the task's id, so it may have been revoked before the push
    rate_limited    the job is in the group that enforces the task's rate_limit
    earlier_runs    only in a retry: how often the job had run when this message was published

See https://docs.celeryq.dev/en/stable/internals/protocol.html for the message (version 2).
"""
from __future__ import annotations

import time
import warnings
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from datetime import datetime
from queue import Empty
from typing import Any, NoReturn

import kombu
from celery.exceptions import ImproperlyConfigured
from celery.utils.time import maybe_make_aware
from kombu.common import maybe_declare
from kombu.compression import decompress
from kombu.transport import virtual
from kombu.utils import json

from .._core import Job
from .._named_arguments import apply_edits, positional_names
from ..errors import DuplicateJob, OutcomeUnknown, StoreError
from ..records import JobInfo
from ._call import Call, current_call, has_hidden_arguments
from ._inheritance import (
    CHORD_UNLOCK,
    TAGS,
    Inheritance,
    add_chord_member,
    current_parent,
    find_chord,
    format_origin,
)
from ._retry import TaskRun, consumed_jobs, current_run
from ._revocation import is_revoked, job_ids
from ._settings import EVENTS as NO_EVENTS_WARNING
from ._settings import RPC as NO_RPC_ERROR
from ._settings import job_priority

# Carries id_was_known and rate_limited from send_task() to push(). As Celery options, they would
# also reach the application's routers and signal receivers.
push_flags: ContextVar[dict[str, bool]] = ContextVar("push_flags")
FRAMEWORK = "celery"  # tells Queue.forget() that a job needs the hooks in _erasure.py
MAPS = "celery.chunks", "celery.map", "celery.starmap"  # the tasks that only call another
_MAX_REPR = 1024  # characters, as in Celery
_OUTAGE_SECONDS = 300  # how long a task waits for the store; longer than a failover
_LEASE_SECONDS = 3600  # the visibility timeout of kombu's Redis transport


def rate_limit_group(task_name: str) -> str:
    return f"task:{task_name}"


def job_group(headers: dict[str, Any], rate_limited: bool) -> str | None:
    """Returns the group of the task's rate_limit, or else the one that the caller named, if any."""
    name: str = headers["task"]
    group: str | None = headers.get("jobqueue_group")
    if rate_limited and group:
        raise ImproperlyConfigured(f'task "{name}" cannot have both a rate_limit and a group')
    return rate_limit_group(name) if rate_limited else group


def build_payload(
    call: Call, body: Any, envelope: dict[str, Any], id_was_known: bool, rate_limited: bool
) -> dict[str, Any]:
    """Returns the payload of the job for a task message."""
    return {
        "$arguments": call.arguments(envelope),
        **({"$edits": {}} if envelope["content_type"] == "application/json" else {}),
        "body": body,
        "envelope": json.dumps(envelope),
        "id_was_known": id_was_known,
        "rate_limited": rate_limited,
    }


def _build_options(
    app: Any, queue: str, body: Any, envelope: dict[str, Any], rate_limited: bool
) -> dict[str, Any]:
    """Translates the message's headers and properties to options of Queue.push()."""
    headers = envelope["headers"]
    options: dict[str, Any] = {
        "queue": queue,
        "group": job_group(headers, rate_limited),
        "priority": job_priority(app, queue, envelope["properties"]["priority"]),
    }
    if TAGS in headers:
        options["tags"] = headers[TAGS]
    if has_hidden_arguments(body, headers):
        options["sensitive"] = ["body", "envelope"]  # operators do not see these keys
    if hard_limit := (headers.get("timelimit") or [None])[0]:  # the header is [hard, soft]
        options["timeout"] = float(hard_limit)
    if headers.get("eta"):
        options["at"] = maybe_make_aware(datetime.fromisoformat(headers["eta"]), app.conf.timezone)
    return options


def _build_erasure_context(call: Call, body: Any, headers: dict[str, Any]) -> dict[str, str]:
    """Returns the metadata that Queue.forget() needs to erase all tasks of one person.

    $origin     the id and hashed arguments of the task that published this one
    $container  the task only calls or publishes other tasks
    $eraser     the message contains signatures of other tasks, in its canvas or its arguments
    $chord      the id of the chord that waits for the task
    """
    context = {"$origin": call.origin} if call.origin else {}
    # Every serialized signature has this key, so a text search finds one without decoding.
    signature_key = "subtask_type" if isinstance(body, str) else b"subtask_type"
    is_container = headers["task"] in MAPS or headers["task"] == CHORD_UNLOCK
    if is_container:
        context["$container"] = "1"
    if is_container or any(call.canvas.values()) or signature_key in body:
        context["$eraser"] = FRAMEWORK
        if chord := find_chord(headers, call.args, call.canvas):
            context["$chord"] = chord.id
    return context


def _note_chord_member(app: Any, call: Call, envelope: dict[str, Any]) -> None:
    """If the task is a new member of a chord, updates what the chord's body will inherit.

    If every member has user_id=42, for example, erasing that user must also find the body. The body
    therefore inherits the tags and hashed arguments that all members share.
    """
    headers, parent = envelope["headers"], current_parent.get()
    chord = find_chord(headers, call.args, call.canvas)
    # A member's retry, its replacement and the rest of its chain all name the same chord again.
    continues_member = chord and parent and parent.chord and parent.chord.id == chord.id
    if chord and not continues_member:
        # "member" is a placeholder for the job id, which add_chord_member() ignores.
        origin = format_origin(app, "member", call.arguments(envelope), call.origin)
        add_chord_member(app, chord.id, Inheritance(headers.get(TAGS, []), origin))


def with_queue(envelope: dict[str, Any], queue: str) -> dict[str, Any]:
    """Returns the envelope with the queue's name added, unless the routing key is that name.

    read_envelope() needs the original queue to notice that an operator has moved the job.
    """
    is_named = envelope["delivery_info"]["routing_key"] == queue
    return envelope if is_named else {**envelope, "queue": queue}


def push(
    app: Any,
    queue: str,
    body: Any,
    envelope: dict[str, Any],
    call: Call,
    id_was_known: bool = False,
    rate_limited: bool = False,
) -> None:
    """Stores a task message. As in Celery, it runs even if another message has its task id."""
    headers = envelope["headers"]
    name = headers["task"]
    envelope = with_queue(envelope, queue)
    payload = build_payload(call, body, envelope, id_was_known, rate_limited)
    options = _build_options(app, queue, body, envelope, rate_limited)

    run = current_run.get()  # the task that is running, if any
    if run and run.is_retry(headers):
        # A retry reuses the running job. Another queue, or a second retry(), needs a new job.
        is_first_retry_call = run.retry_at is None
        if queue == run.job.queue and is_first_retry_call:
            _retry_running_job(run, payload, options)
            return
        options["context"] = {"retry_of": run.job.id}

    if context := _build_erasure_context(call, body, headers):
        options["context"] = {**options.get("context", {}), **context}

    # Revocations expire. A task that is already revoked is therefore delivered at once, so that a
    # worker discards it while the revocation still exists.
    if "at" in options and id_was_known and is_revoked(app.queue, headers["id"]):
        del options["at"]

    _push_with_free_id(app, headers["id"], name, payload, options)


def _retry_running_job(run: TaskRun, payload: dict[str, Any], options: dict[str, Any]) -> None:
    """Makes the message the running job's next attempt, so that the task keeps one history."""
    current_group = job_group(run.headers, run.job.payload["rate_limited"])
    if options["group"] == current_group:
        # Setting the same group again would cost the job its place in the group's order.
        del options["group"]
    run.revise(payload, options)


def _push_with_free_id(
    app: Any, task_id: Any, name: str, payload: dict[str, Any], options: dict[str, Any]
) -> None:
    """Tries the job ids that revoke() looks for, TASK_ID and TASK_ID:retry, then a random one."""
    for id in job_ids(task_id):
        with suppress(DuplicateJob):
            app.queue.push(name, payload, id=id, **options)
            return
    app.queue.push(name, payload, **options)


def _retry_during_outage(app: Any, function: Callable[..., Any], *args: Any, **options: Any) -> Any:
    """Calls `function`. Inside a task, repeats it while the store is down, up to _OUTAGE_SECONDS.

    An error there would lose the task's retry or the rest of its chain. Other callers get the error
    at once.
    """
    deadline = time.monotonic() + _OUTAGE_SECONDS
    while True:
        try:
            return function(*args, **options)
        except StoreError as error:
            may_wait = app.current_worker_task and error.is_retryable()
            if not may_wait or time.monotonic() > deadline:
                raise
        time.sleep(0.5)


def was_retried_manually(job: Job) -> bool:
    """Whether a user has retried the job after it had failed for good or was cancelled."""
    return bool(job._renewed)


def read_envelope(job: Job | JobInfo) -> dict[str, Any]:
    """Returns the stored envelope, adjusted for what an operator has done to the job.

    A task that a user has retried no longer expires, because Celery would discard it.
    A task that a user has moved is routed to its new queue, because retry() repeats the route.
    """
    envelope: dict[str, Any] = json.loads(job.payload["envelope"])
    original_queue = envelope.pop("queue", envelope["delivery_info"]["routing_key"])
    if original_queue != job.queue:
        envelope["delivery_info"] = {"exchange": "", "routing_key": job.queue}
    if isinstance(job, Job) and was_retried_manually(job):
        envelope["headers"]["expires"] = None
    if "$rerun_of" in job.context and envelope["headers"]["id"] != job.id:
        # An operator has run a task again as a new job. That job has a copy of the original's
        # message until its first retry(), so give it an identity of its own.
        envelope["headers"].update(id=job.id, root_id=job.id, parent_id=None, retries=0)
        envelope["headers"].update(eta=None, expires=None, group=None, group_index=None)
        envelope["properties"]["correlation_id"] = job.id
    return envelope


def _edit_body(task: Any, payload: dict[str, Any], headers: dict[str, Any]) -> str:
    """Returns the body with the values of "$edits", and updates the headers that describe it."""
    body = payload["body"]
    if compression := headers.pop("compression", None):
        body = decompress(body, compression)
    args, kwargs, canvas = json.loads(body)
    args, kwargs = apply_edits(positional_names(task.run), args, kwargs, payload["$edits"])
    headers["argsrepr"] = repr(tuple(args))[:_MAX_REPR]
    headers["kwargsrepr"] = repr(kwargs)[:_MAX_REPR]
    return str(json.dumps([args, kwargs, canvas]))


class Message(kombu.Message):
    """The task message in a job. The job itself serves as the delivery tag.

    An operator's edits of the arguments are applied only if `task` is given. An invalid edit then
    raises ValueError.
    """

    def __init__(self, job: Job | JobInfo, task: Any = None, **options: Any) -> None:
        body, envelope = job.payload["body"], read_envelope(job)
        if task is not None and job.payload.get("$edits"):
            body = _edit_body(task, job.payload, envelope["headers"])
        super().__init__(body, job, **envelope, **options)

        # retry() gives the job a new message, and saves the number of runs so far as earlier_runs.
        # Any other number means that this message has been delivered before.
        runs = job.attempt - 1 + job.releases  # 0 again after a manual retry
        if runs and runs != job.payload.get("earlier_runs"):
            self.delivery_info["redelivered"] = True


class _RedisClient:
    """Stands in for channel.client, with whose llen() applications often read a queue's length."""

    def __init__(self, channel: Channel) -> None:
        self.llen = channel.count_waiting

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(f"jobqueue's channel.client has llen() but no {name}(); use app.queue")


class Channel(virtual.Channel):
    """Publishes tasks. It also consumes them, for the worker of celery.contrib.testing."""

    Message = Message
    do_restore = False  # a job returns to its queue when its lease expires

    def __init__(self, connection: Any, *args: Any, **options: Any) -> None:
        super().__init__(connection, *args, **options)
        self.app = connection.app
        self.client = _RedisClient(self)
        # The queue, no_ack and callback of each consumer, by its tag.
        self.subscriptions: dict[str, tuple[str, bool, Callable[[Any], Any]]] = {}

    def basic_publish(
        self, message: Any, exchange: str, routing_key: str, *args: Any, **options: Any
    ) -> None:
        if "task" not in message["headers"]:
            self._drop_event_or_raise(exchange, routing_key)
            return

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
        if call.canvas.get("chord") or call.canvas.get("chain"):
            _note_chord_member(self.app, call, envelope)

        queues = self._bound_queues(exchange, routing_key) if exchange else [routing_key]
        for queue in queues:
            _retry_during_outage(
                self.app, push, self.app, queue, message["body"], envelope, call, **flags
            )

    def _drop_event_or_raise(self, exchange: str, routing_key: str) -> None:
        """Handles a message that is not a task. Monitoring events are dropped, with one warning."""
        if exchange != self.app.conf.event_exchange:
            raise ImproperlyConfigured(
                f'cannot publish to "{routing_key}": jobqueue stores only Celery tasks with '
                "task_protocol 2; use a kombu.Connection of your own for other messages"
            )
        if not self.app._has_warned_of_events:
            self.app._has_warned_of_events = True
            warnings.warn(NO_EVENTS_WARNING, stacklevel=1)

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
        stats = _retry_during_outage(self.app, self.app.queue.stats, queue, minutes=0)
        return int(stats.ready + stats.blocked)

    def queue_declare(self, *args: Any, **options: Any) -> Any:
        reply = super().queue_declare(*args, **options)
        return reply._replace(message_count=self.count_waiting(reply.queue))

    def queue_purge(self, queue: str, *args: Any, **options: Any) -> int:
        return int(self.app.queue.clear(queue))

    def queue_delete(
        self,
        queue: str,
        if_unused: bool = False,
        if_empty: bool = False,
        *args: Any,
        **options: Any,
    ) -> None:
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
        self.subscriptions[consumer_tag] = queue, no_ack, callback

    def basic_cancel(self, consumer_tag: str, *args: Any, **options: Any) -> None:
        self.subscriptions.pop(consumer_tag, None)

    def drain_events(self, *args: Any, **options: Any) -> None:
        """Delivers at most one message of each queue. Raises Empty if there was none."""
        has_delivered = False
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
