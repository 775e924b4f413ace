# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Translates Celery's settings, and finds the features that jobqueue does not support."""
from __future__ import annotations

import math
import os
import sys
from collections.abc import Iterator
from typing import Any

import celery
from celery import signals
from celery.exceptions import ImproperlyConfigured
from celery.utils.time import rate

from .._process import instances
from ..queue import Queue

PICKLE = 'pickle is not supported; use the serializer "json"'
RPC = 'the result backend "rpc" is not supported; use another one, such as Redis or a database'
EVENTS = "Celery's events are not sent, so Flower shows nothing; use jobqueue's dashboard"
KEEP_BEAT = "set jobqueue_beat=False and keep running `celery beat`"

_MAX_PRIORITY = 9
# Celery does not limit the size of a message, and failed tasks never fill its broker.
_STORE_DEFAULTS = {"max_payload": 64 << 20, "keep_dead": 14 * 86400}
_BROKER_SETTINGS = "use_ssl", "user", "password", "port", "vhost", "transport"
_UNSENT_SIGNALS = (
    "heartbeat_sent",
    "task_rejected",
    "task_unknown",
    "worker_before_create_process",
    "worker_shutting_down",
)


class NoStore(ImproperlyConfigured, ConnectionError):
    """Applications catch OSError, because Celery without a broker fails to connect to localhost."""


def open_store(conf: Any) -> Queue:
    """Returns the application's Queue, or raises ImproperlyConfigured."""
    try:
        dsn = _dsn(conf)
        defaults = {key: value for key, value in _STORE_DEFAULTS.items() if f"{key}=" not in dsn}
        return Queue(dsn, queue=conf.task_default_queue, **defaults)
    except ValueError as error:
        raise NoStore(
            f"jobqueue cannot select a store: {error}; set jobqueue_dsn or $JOBQUEUE_DSN to the "
            "DSN of a Redis, PostgreSQL, MySQL or SQLite database"
        ) from None


def _dsn(conf: Any) -> str:
    url = conf.broker_write_url
    if str(url).startswith("memory:"):  # the settings of a test never reach the real store
        return "memory:"
    if dsn := conf.get("jobqueue_dsn") or os.environ.get("JOBQUEUE_DSN"):
        return str(dsn)
    if not url or not isinstance(url, str):
        raise ValueError("broker_url is not set to one URL")
    others = [f"broker_{name}" for name in _BROKER_SETTINGS if conf.get(f"broker_{name}")]
    if conf.broker_transport_options.get("global_keyprefix"):
        others.append("global_keyprefix (?prefix= in a DSN)")
    if others:
        raise ValueError(f"broker_url does not include {', '.join(others)}")
    return url


def workers_run_beat(conf: Any) -> bool:
    return bool(conf.get("jobqueue_beat", True))


def job_priority(app: Any, queue_name: str, priority: Any) -> int:
    """Keeps the order of the former broker: 0 runs first on Redis, and last on RabbitMQ."""
    given = max(int(priority or 0), 0)
    scheme = str(app.conf.broker_url).partition(":")[0]
    if not scheme.startswith(("redis", "sentinel")):
        queue = app.amqp.queues.get(queue_name)
        maximum = queue and (
            queue.max_priority or (queue.queue_arguments or {}).get("x-max-priority")
        )
        if maximum or "amqp" in scheme:
            return min(math.ceil(given * _MAX_PRIORITY / int(maximum or 9)), _MAX_PRIORITY)
    return max(_MAX_PRIORITY - given, 0)


def starts_per_second(task: Any) -> float:
    """Returns the task's rate_limit, or 0 if it has none."""
    if task is None or not task.rate_limit or task.app.conf.worker_disable_rate_limits:
        return 0
    return float(rate(task.rate_limit))


def worker_options(conf: Any, queue_count: int) -> dict[str, Any]:
    """Returns the worker options that behave like Celery's worker with these settings."""
    processes = int(conf.worker_concurrency or 0) or os.cpu_count()
    options: dict[str, Any] = {
        "processes": 1 if conf.worker_pool == "solo" else processes,
        "recycle_jobs": int(conf.worker_max_tasks_per_child or 0),
        "memory": math.ceil(int(conf.worker_max_memory_per_child or 0) / 1024),
        "timeout": 0,
    }
    if queue_count > 1 and conf.broker_transport_options.get("queue_order_strategy") != "priority":
        options["weights"] = [1] * queue_count
    # Django and Sentry receive these signals, which must not force an unsafe fork on macOS.
    if sys.platform == "linux" and any(
        s.receivers
        for s in (signals.celeryd_init, signals.worker_init, signals.celeryd_after_setup)
    ):
        options["preload"] = True  # a child that loaded the application would call them again
    return {**options, **conf.get("jobqueue_worker", {})}


def find_errors(app: Any) -> Iterator[str]:
    """Yields each feature without which tasks would not run as they did."""
    conf = app.conf
    if conf.task_serializer == "pickle":
        yield f"task_serializer: {PICKLE}"
    if str(conf.result_backend).startswith("rpc"):
        yield RPC
    if conf.worker_pool not in ("prefork", "processes", "solo"):
        yield f'worker_pool "{conf.worker_pool}" is not supported; remove it to use processes'
    if (monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("socket"):
        yield "gevent is not supported; do not apply its monkey patches in the worker"
    if conf.task_protocol != 2:
        yield f"task_protocol {conf.task_protocol} is not supported; use 2"
    if conf.worker_direct:
        yield "worker_direct is not supported; give the worker a queue of its own with --queue"
    for key in "worker_consumer", "worker_autoscaler":
        if not str(conf[key]).startswith("celery.worker."):
            yield f"a custom {key} is not supported; remove it"
    for step in app.steps["worker"] | app.steps["consumer"]:
        yield f"the bootstep {step} is not supported; use the signals worker_init or worker_ready"
    for name, queue in app.amqp.queues.items():
        if queue.exchange.type == "fanout":
            yield f'the broadcast queue "{queue.alias or name}" is not supported'
    for name, task in app.tasks.items():
        if task.Strategy != celery.Task.Strategy:
            yield f'task "{name}": a custom Strategy, as in celery-batches, is not supported'
    for other in instances(celery.Celery):
        is_same_broker = conf.broker_url and other.conf.broker_url == conf.broker_url
        if is_same_broker and not (hasattr(other, "queue") and other.queue.dsn == app.queue.dsn):
            yield (
                f'the Celery application "{other.main}" would publish where no worker reads; '
                "create it with jobqueue.celery.Celery too, and with the same store"
            )
    if workers_run_beat(conf):
        if "django_celery_beat.models" in sys.modules:
            yield f"workers cannot run the schedules in django_celery_beat's models; {KEEP_BEAT}"
        elif not str(conf.beat_scheduler).startswith("celery.beat"):
            yield f'workers cannot run the beat_scheduler "{conf.beat_scheduler}"; {KEEP_BEAT}'


def find_warnings(app: Any) -> Iterator[str]:
    """Yields each missing feature that libraries declare even if nothing uses it."""
    for name, task in app.tasks.items():
        if task.serializer == "pickle":
            yield f'the task "{name}" cannot be published: {PICKLE}'
    if app.conf.worker_send_task_events or app.conf.task_send_sent_event:
        yield EVENTS
    for name in _UNSENT_SIGNALS + (("beat_init",) if workers_run_beat(app.conf) else ()):
        if (signal := getattr(signals, name, None)) and signal.receivers:
            yield f"Celery's signal {name} has a receiver, but jobqueue never sends it"
