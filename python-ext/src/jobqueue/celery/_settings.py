# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Translates Celery's settings, and finds the features that jobqueue does not support."""
from __future__ import annotations

import math
import os
import ssl
import sys
from collections.abc import Iterator
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import celery
from celery.exceptions import ImproperlyConfigured
from celery.utils.time import rate

from .. import _core
from .._database.client_settings import mysql_tls_options
from .._queue.declared_limits import DeclaredLimits
from .._util.loaded import instances
from .._util.passwords import Dsn
from ..queue import Queue

RPC = 'the result backend "rpc" is not supported; use another one, such as Redis or a database'
EVENTS = "Celery's events are not sent, so Flower shows nothing; they need Redis as broker_url"
KEEP_BEAT = "set jobqueue_beat=False and keep running `celery beat`"

_HAS_ACKS_ON_TIMEOUT = hasattr(celery.Task, "acks_on_timeout")  # since Celery 5.7
_MAX_PRIORITY = 9
_REDIS_PRIORITY_STEPS = (0, 3, 6, 9)  # the default of Celery's Redis transport
# Celery does not keep failed tasks in its broker, so delete them after a week. A dead job stores
# its retention, in which the extra millisecond tells this default from a week that a user has set.
DEFAULT_KEEP_DEAD = 7 * 86400 + 0.001
# Celery does not limit the size of a message, so allow 64 MiB.
_STORE_DEFAULTS = {"max_payload": 64 << 20, "keep_dead": DEFAULT_KEEP_DEAD}
# Settings such as broker_user override parts of broker_url, so the URL alone would be wrong.
_BROKER_SETTINGS = "user", "password", "port", "vhost", "transport"


class NoStore(ImproperlyConfigured, ConnectionError):
    """The settings name no usable store.

    It is also a ConnectionError, because plain Celery without a broker fails to connect to
    localhost, and applications catch that error.
    """


def open_store(app: Any) -> Queue:
    """Returns the application's Queue, or raises ImproperlyConfigured."""
    try:
        dsn = Dsn(_dsn(app.conf))
        defaults = {key: value for key, value in _STORE_DEFAULTS.items() if f"{key}=" not in dsn}
        return Queue(dsn, queue=app.conf.task_default_queue, **defaults)
    except ValueError as error:
        error.__traceback__ = None  # the variables of _dsn() have the password
        raise NoStore(
            f"jobqueue cannot select a store: {error}; set jobqueue_dsn or $JOBQUEUE_DSN to the "
            "DSN of a Redis, PostgreSQL, MySQL or SQLite database"
        ) from None


def _dsn(conf: Any) -> str:
    """Returns the configured DSN, or derives one from the broker's settings. Raises ValueError."""
    if str(conf.broker_write_url).startswith("memory:"):  # a test must never reach the real store
        return "memory:"
    for setting in conf.get("jobqueue_dsn"), os.environ.get("JOBQUEUE_DSN"):
        if dsn := str(setting or "").strip():
            return dsn

    urls = broker_urls(conf.broker_write_url)
    is_sentinel = bool(urls) and all(each.startswith("sentinel:") for each in urls)
    if len(urls) != 1 and not is_sentinel:
        raise ValueError("broker_url is not set to one URL")
    if others := [f"broker_{name}" for name in _BROKER_SETTINGS if conf.get(f"broker_{name}")]:
        raise ValueError(f"broker_url does not include {', '.join(others)}")

    transport = conf.broker_transport_options
    if not is_redis(urls):  # SQLAlchemy passes connect_args to the database's client
        return _sql_dsn(urls[0], transport.get("connect_args") or {})
    options = _tls_options(conf.broker_use_ssl) | {"tls": True} if conf.broker_use_ssl else {}
    if prefix := transport.get("global_keyprefix"):
        options["prefix"] = f"{prefix}jobqueue"
    return _sentinel_dsn(urls, transport, options) if is_sentinel else Dsn.build(urls[0], **options)


def broker_urls(setting: Any) -> list[str]:
    urls = setting.split(";") if isinstance(setting, str) else setting or []
    return [url.strip() for url in urls if url.strip()]


def is_redis(broker_url: Any) -> bool:
    return any(url.startswith(("redis", "sentinel")) for url in broker_urls(broker_url))


def has_redis_broker(conf: Any) -> bool:
    return is_redis(conf.broker_read_url)


def _sql_dsn(url: str, arguments: dict[str, Any]) -> str:
    scheme = url.partition(":")[0]
    if "mysql" in scheme or "mariadb" in scheme:
        return Dsn.build(url, **mysql_tls_options(arguments))
    return Dsn.build(url, **_tls_options(arguments))


def _sentinel_dsn(urls: list[str], transport: Any, options: dict[str, Any]) -> str:
    """As in kombu, the first URL has the login and database."""
    if not transport.get("master_name"):
        raise ValueError("a sentinel:// broker needs master_name in broker_transport_options")
    first, sentinel = urlsplit(urls[0]), transport.get("sentinel_kwargs") or {}
    sentinel_tls = _tls_options(sentinel)
    if sentinel_tls.pop("ssl", False) and not (
        "tls" in options and sentinel_tls == _tls_options(options)
    ):
        raise ValueError("sentinel_kwargs and broker_use_ssl have different TLS settings")
    settings = {
        "user": unquote(first.username or ""),
        "password": unquote(first.password or ""),
        "host": ",".join(urlsplit(url).netloc.rpartition("@")[2] for url in urls),
        "path": f"{transport['master_name']}/{first.path.strip('/') or 0}",
        "sentinel_user": sentinel.get("username"),
        "sentinel_password": sentinel.get("password"),
    }
    return Dsn.build("redis-sentinel", **options | settings | dict(parse_qsl(first.query)))


def _tls_options(arguments: Any) -> dict[str, Any]:
    """Selects the TLS settings among a client's arguments. A DSN accepts the same names."""
    items = arguments.items() if isinstance(arguments, dict) else ()
    options = {name: value for name, value in items if name.startswith("ssl")}
    mode = options.get("ssl_cert_reqs", "")
    if not isinstance(mode, str):  # a constant such as ssl.CERT_REQUIRED, or None
        options["ssl_cert_reqs"] = ssl.VerifyMode(mode or 0).name
    return options


def as_names(names: Any) -> list[str]:
    """Accepts None, an iterable, or a string with commas."""
    return list(filter(None, names.split(",") if isinstance(names, str) else names or ()))


def node_name(worker_name: str | None, host: str) -> str:
    """Returns the worker's name if it has Celery's form NAME@HOST, or else Celery's default."""
    return worker_name if worker_name and "@" in worker_name else f"celery@{host}"


def pool_name(pool: Any) -> str:
    """Returns the short name of one of Celery's pools, given as a name, a path or a class."""
    module = pool.partition(":")[0] if isinstance(pool, str) else str(pool.__module__)
    name = module.removeprefix("celery.concurrency.").removesuffix(".TaskPool")
    return {"processes": "prefork", "thread": "threads"}.get(name, name)


def job_priority(app: Any, queue_name: str, priority: Any) -> int:
    """Converts a Celery priority to jobqueue's, which is from 0 to 9 with 9 running first.

    The order stays that of the former broker. On Redis, 0 runs first, and only the priority_steps
    are distinct levels. These get the lowest priorities, so that `reschedule` can put a task ahead
    of those without a priority. On RabbitMQ, the queue's maximum runs first, so the priority is
    scaled to that maximum. Any other broker counts as RabbitMQ if the queue declares a maximum, and
    otherwise as Redis.
    """
    given = max(int(priority or 0), 0)
    scheme = str(app.conf.broker_write_url).partition(":")[0]
    # This searches for substrings, because a list of URLs gives a scheme such as "['redis".
    is_redis_broker = "redis" in scheme or "sentinel" in scheme
    maximum = None if is_redis_broker else _declared_max_priority(app, queue_name)
    if maximum:
        return min(math.ceil(given * _MAX_PRIORITY / int(maximum)), _MAX_PRIORITY)
    if "amqp" in scheme:
        return min(given, _MAX_PRIORITY)
    steps = app.conf.broker_transport_options.get("priority_steps", _REDIS_PRIORITY_STEPS)
    return sum(given < step <= _MAX_PRIORITY for step in set(steps))


def _declared_max_priority(app: Any, queue_name: str) -> Any:
    queue = app.amqp.queues.get(queue_name)
    if not queue:
        return None
    return queue.max_priority or (queue.queue_arguments or {}).get("x-max-priority")


def starts_per_second(task: Any) -> float:
    if task is None or not task.rate_limit or task.app.conf.worker_disable_rate_limits:
        return 0
    return float(rate(task.rate_limit))


def acks_on_timeout(task: Any) -> bool:
    """Celery 5.7 derives this attribute from the older one. Earlier versions ignore it."""
    return bool(task.acks_on_timeout if _HAS_ACKS_ON_TIMEOUT else task.acks_on_failure_or_timeout)


def survives_its_child(task: Any) -> bool:
    """Whether the message is delivered again. retry_on_worker_lost publishes a new one instead."""
    is_retried = getattr(task, "retry_on_worker_lost", False)  # since Celery 5.7
    return bool(task.acks_late and task.reject_on_worker_lost and not is_retried)


def pool_size(concurrency: Any, pool: str) -> int:
    if celery.VERSION >= (5, 7):
        from celery.utils.sysinfo import cpu_budget, is_auto_concurrency

        if is_auto_concurrency(concurrency):
            return int(cpu_budget(use_cgroup_quota=pool == "prefork").count)
    return int(concurrency or 0) or os.cpu_count() or 1


def _spawns_children(app: Any, command_line: dict[str, Any]) -> bool:
    """Reads an option and a setting of Celery 5.7. Raises ValueError."""
    method = command_line.get("pool_start_method") or app.conf.get("worker_pool_start_method")
    if method not in (None, "fork", "spawn"):
        raise ValueError(f'worker_pool_start_method must be "fork" or "spawn", got {method!r}')
    return bool(method == "spawn")


def _prefork_options(app: Any, command_line: dict[str, Any], concurrency: int) -> dict[str, Any]:
    tasks = command_line.get("max_tasks_per_child") or app.conf.worker_max_tasks_per_child
    options = {
        "processes": concurrency,
        "inherit_connections": True,
        "recycle_jobs": int(tasks or 0),
        "timeout": command_line.get("time_limit") or app.conf.task_time_limit or 0,
    }
    if _spawns_children(app, command_line):
        options["preload"] = False
    elif sys.platform == "linux":  # forking is unsafe on macOS
        options |= {"preload": True, "check_connections": False}
    if sizes := as_names(command_line.get("autoscale")):  # --autoscale=MAX[,MIN]
        maximum = int(sizes[0])
        minimum = int(sizes[1]) if len(sizes) > 1 else 0
        options |= {"max_processes": maximum, "processes": minimum or 1}
    return options


def _has_strict_queue_order(app: Any) -> bool:
    return bool(app.conf.broker_transport_options.get("queue_order_strategy") == "priority")


def _has_redis_priorities(worker: Any) -> bool:
    """Redis looks for each priority in all queues. RabbitMQ's order only the tasks of one."""
    app = worker.app
    if is_redis(app.conf.broker_write_url):
        return True
    has_maximum = any(_declared_max_priority(app, name) for name in worker._served_queues())
    return not has_maximum and "amqp" not in str(app.conf.broker_write_url).partition(":")[0]


def worker_options(worker: Any, queue_count: int) -> dict[str, Any]:
    """Returns the worker options that behave like Celery's worker with its settings and options."""
    app, command_line = worker.app, worker.options
    own_options = app.conf.get("jobqueue_worker", {})
    # These suit the solo pool: no child processes and no time limit.
    options: dict[str, Any] = {"preload": "auto", "processes": 0, "timeout": 0}
    if worker.pool_cls == "threads":
        options |= {"processes": 1, "master_thread": True}
    elif worker.pool_cls != "solo":
        options |= _prefork_options(app, command_line, worker.concurrency)
    if app.conf.get("worker_disable_prefetch"):
        options["prefetch"] = 0
    if command_line.get("hostname"):
        options["name"] = worker.hostname

    # By default, Celery takes from its queues in turn.
    if queue_count > 1 and not _has_strict_queue_order(app):
        options["weights"] = [1] * queue_count
        has_own_weights = "weights" in {**own_options, **worker._pool_options}
        options["urgent_queues_first"] = _has_redis_priorities(worker) and not has_own_weights
    return {**options, **own_options}


def is_broadcast(queue: Any) -> bool:
    return bool(queue.exchange and queue.exchange.type == "fanout")


def refuse_broadcast(queue: Any) -> str:
    return f'the broadcast queue "{queue.alias or queue.name}" is not supported'


def _has_same_store(app: Any, other: Any) -> bool:
    uses_jobqueue = hasattr(other, "queue")
    return bool(uses_jobqueue and other.queue.dsn == app.queue.dsn)


def find_errors(app: Any, pool: str, runs_beat: bool) -> Iterator[str]:
    """Yields a message for each unsupported feature that must keep the worker from starting."""
    if str(app.conf.result_backend).startswith("rpc"):
        yield RPC
    if pool not in ("prefork", "solo", "threads"):
        yield f'the pool "{pool}" is not supported; use prefork, threads or solo'
    if (monkey := sys.modules.get("gevent.monkey")) and monkey.is_module_patched("socket"):
        yield "gevent is not supported; do not apply its monkey patches in the worker"
    if app.conf.task_protocol != 2:
        yield f"task_protocol {app.conf.task_protocol} is not supported; use 2"
    if app.conf.worker_direct:
        yield "worker_direct is not supported; give the worker a queue of its own with --queue"
    for key in "worker_consumer", "worker_autoscaler":
        if not str(app.conf[key]).startswith("celery.worker."):
            yield f"a custom {key} is not supported; remove it"
    selected = app.amqp.queues.consume_from.values()
    if all(map(is_broadcast, selected)):  # otherwise there is only a warning
        yield from map(refuse_broadcast, selected)
    for name, task in app.tasks.items():
        if task.Strategy != celery.Task.Strategy:
            yield f'task "{name}": a custom Strategy, as in celery-batches, is not supported'
    for other in instances(celery.Celery):
        is_same_broker = app.conf.broker_url and other.conf.broker_url == app.conf.broker_url
        if is_same_broker and not _has_same_store(app, other):
            yield (
                f'the Celery application "{other.main}" would publish where no worker reads; '
                "create it with jobqueue.celery.Celery too, and with the same store"
            )
    if runs_beat:
        if "django_celery_beat.models" in sys.modules:
            yield f"workers cannot run the schedules in django_celery_beat's models; {KEEP_BEAT}"
        elif not str(app.conf.beat_scheduler).startswith("celery.beat"):
            yield f'workers cannot run the beat_scheduler "{app.conf.beat_scheduler}"; {KEEP_BEAT}'


def asks_for_events(conf: Any) -> bool:
    return bool(conf.worker_send_task_events or conf.task_send_sent_event)


def check_user(conf: Any) -> None:
    """Raises ValueError if a message could run any code as root, which Celery also refuses."""
    accepts_pickle = {"pickle", "application/x-python-serialize"} & set(conf.accept_content)
    if accepts_pickle and os.geteuid() == 0 and not os.environ.get("C_FORCE_ROOT"):
        raise ValueError(
            "a worker that accepts pickle must not run as root; change the user or set C_FORCE_ROOT"
        )


def rate_limit_group(task_name: str) -> str:
    return f"task:{task_name}"


def declare_rate_limits(app: Any, worker: _core.Worker, queues: list[str]) -> None:
    """Declares each task's rate_limit as a limit of `rate` starts in `per` seconds.

    Celery spaces the starts evenly. To avoid bursts, `rate` covers only a tenth of a second,
    rounded up: "100/s" becomes 10 in 0.1 seconds, and "6/m" becomes 1 in 10 seconds.
    """
    if app.conf.worker_disable_rate_limits:
        return  # an empty list would remove the limits for the other workers too
    declared = DeclaredLimits(worker, "from Celery's rate_limit")
    for name, task in app.tasks.items():
        if per_second := starts_per_second(task):
            rate = math.ceil(per_second / 10)
            group = rate_limit_group(name)
            for queue in queues:
                declared.add(queue, group=group, rate=rate, per=rate / per_second)
