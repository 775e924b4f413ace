# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Finds the settings that the worker ignores, so that it can name them when it starts.

They are not errors, because the tasks still run.
tests/applications/frameworks/celery/celery_settings.toml classifies all of Celery's settings.
"""
from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any

from celery import signals
from celery.app.defaults import DEFAULTS

from ._settings import EVENTS, asks_for_events, has_redis_broker, is_broadcast

_RECONNECTS = "the worker reconnects to the store without a limit"
_TIMEOUTS = "set connect_timeout and read_timeout in jobqueue_dsn"
_NO_BENCHMARK = "see `jobqueue stats`"

# The keys are ignored, and the values say what happens instead.
_IF_SET = {
    "beat_enable_remote_control": "beat does not answer `inspect ping`, so probe its process",
    "broker_connection_max_retries": _RECONNECTS,
    "broker_connection_timeout": _TIMEOUTS,
    "worker_agent": "start it in a bootstep",
    "worker_cancel_long_running_tasks_on_connection_loss": "tasks continue during an outage",
    "worker_pool_restarts": "use `jobqueue restart`",
    "worker_timer": "bootsteps get kombu's timer",
}
_IF_DISABLED = {
    "broker_connection_retry": _RECONNECTS,
    "broker_connection_retry_on_startup": _RECONNECTS,
    "worker_enable_remote_control": "app.control works through the store",
}
_VARIABLES = {
    "AUTOSCALE_KEEPALIVE": "set scale_down_after in jobqueue_worker",
    "CELERY_BENCH": _NO_BENCHMARK,
    "C_BENCH": _NO_BENCHMARK,
    "CELERY_RDBSIG": "call rdb.set_trace() in the task",
    "CELERY_WORKER_REVOKE_EXPIRES": "a task that has not been sent stays revoked for three hours",
}
_QUEUE_LIMITS = "expires", "message_ttl", "max_length", "max_length_bytes"
_UNSENT_SIGNALS = "task_rejected", "task_unknown", "worker_before_create_process"


def find_warnings(app: Any, options: dict[str, Any], runs_beat: bool) -> Iterator[str]:
    """Yields the messages. `options` are those of `celery worker`."""
    for name, instead in *_ignored_by_worker(app.conf, options, runs_beat), *_ignored_by_store(app):
        yield f"jobqueue ignores {name}: {instead}"
    for name in _UNSENT_SIGNALS + (("beat_init",) if runs_beat else ()):
        if (signal := getattr(signals, name, None)) and signal.receivers:
            yield f"Celery's signal {name} has a receiver, but jobqueue never sends it"


def _ignored_by_worker(
    conf: Any, options: dict[str, Any], runs_beat: bool
) -> Iterator[tuple[str, str]]:
    for name, instead in _IF_SET.items():
        if conf.get(name) and conf[name] != DEFAULTS.get(name):
            yield name, instead
    for name, instead in _IF_DISABLED.items():
        if conf.get(name) is False:
            yield f"{name}=False", instead
    for name, instead in _VARIABLES.items():
        if os.environ.get(name):
            yield f"${name}", instead

    if asks_for_events(conf) and not has_redis_broker(conf):
        yield "--task-events, worker_send_task_events and task_send_sent_event", EVENTS
    if options.get("statedb") or conf.worker_state_db:
        yield "--statedb and worker_state_db", "the store keeps new revocations"
    if "%i" in str(options.get("logfile")).lower():
        yield "the process index in --logfile", "all processes write to one file"
    if runs_beat and conf.get("beat_cron_starting_deadline"):
        yield "beat_cron_starting_deadline", "an entry with missed runs is sent once"


def _ignored_by_store(app: Any) -> Iterator[tuple[str, str]]:
    if app.conf.broker_read_url != app.conf.broker_write_url:
        yield "broker_read_url and $CELERY_BROKER_READ_URL", "workers read where producers write"

    transport = app.conf.broker_transport_options
    if transport.get("socket_timeout") or transport.get("socket_connect_timeout"):
        yield "the socket timeouts in broker_transport_options", _TIMEOUTS
    if transport.get("queue_order_strategy") == "sorted":
        yield 'the queue_order_strategy "sorted"', 'use "priority", and list the queues in order'

    for queue in filter(is_broadcast, app.amqp.queues.values()):
        yield f'the broadcast queue "{queue.alias or queue.name}"', "sending a task to it fails"

    for queue in app.amqp.queues.consume_from.values():
        arguments = set(queue.queue_arguments or ()) - {"x-max-priority", "x-queue-type"}
        limits = {name for name in _QUEUE_LIMITS if getattr(queue, name)}
        for name in sorted(arguments | limits):
            yield f'{name} of "{queue.name}" in task_queues', "it is a feature of RabbitMQ"
