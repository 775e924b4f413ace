# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Answers the commands of app.control.inspect(), in the shapes of Celery's replies.

No worker is asked. The answers come from the store, which has the jobs and each worker's last
heartbeat. A node is the set of live workers with one name, such as celery@host.

Celery's lists correspond to the states of jobs as follows:

    active      "reserved" (held by a worker) and running
    reserved    "reserved" but not started, then "ready" and "blocked" (for example by a limit)
    scheduled   "delayed"
"""
from __future__ import annotations

import json
import os
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from functools import cached_property
from itertools import islice
from operator import itemgetter
from typing import Any, NamedTuple

from kombu.serialization import prepare_accept_content
from kombu.utils.functional import maybe_list

from ..records import JobInfo
from ._message import Message, is_celery_task, read_envelope
from ._revocation import MARKERS, job_ids
from ._settings import node_name

COMMANDS = (
    "ping active reserved scheduled revoked query_task registered active_queues conf stats".split()
)
_PAGE_SIZE = 200
_TIMER_PRIORITY = 6  # Celery reports the priority of its timer's entry, not that of the task


class _WorkerJobs(NamedTuple):
    running: list[JobInfo]
    prefetched: list[JobInfo]


def _concurrency_of(worker: dict[str, Any]) -> int:
    """A worker with 0 processes has no children, and runs one task at a time itself."""
    return int(worker["processes"] or 1)


class Inspection:
    """Has a method for each of COMMANDS, which returns one node's reply.

    An instance caches what it has read, so create one for each command.
    """

    def __init__(self, app: Any) -> None:
        self.app = app
        self.nodes: dict[str, list[dict[str, Any]]] = {}
        for worker in sorted(app.queue.workers(), key=itemgetter("started_at")):
            # Other workers may share the store. Those of Celery have its built-in tasks.
            if worker["responsive"] and any(h.startswith("celery.") for h in worker["handlers"]):
                self.nodes.setdefault(node_name(worker["name"], worker["host"]), []).append(worker)

    def ping(self, node: str, **_: Any) -> Any:
        return {"ok": "pong"}

    def active(self, node: str, safe: bool = False, **_: Any) -> Any:
        return [
            self._describe(node, job, safe) | self._describe_run(worker, job)
            for worker in self.nodes[node]
            for job in filter(is_celery_task, self._jobs_of(worker).running)
        ]

    def reserved(self, node: str, safe: bool = False, **_: Any) -> Any:
        return [self._describe(node, job, safe) for job in self._next_tasks[node]]

    def scheduled(self, node: str, safe: bool = False, **_: Any) -> Any:
        """Lists the delayed tasks, each under the first node by name that serves its queue.

        Unlike in Celery, no worker holds such a task, but it must appear exactly once.
        """
        return [
            {
                "eta": read_envelope(job)["headers"].get("eta")
                or (job.available_at or job.enqueued_at).isoformat(),
                "priority": _TIMER_PRIORITY,
                "request": self._describe(node, job, safe),
            }
            for queue in self._queues(node)
            if node == self._first_node_serving(queue)
            for job in filter(is_celery_task, self._jobs(queue, "delayed"))
        ]

    def revoked(self, node: str, **_: Any) -> Any:
        return self._revoked_ids

    def query_task(self, node: str, ids: Any = (), **_: Any) -> Any:
        lists = {"reserved": self.reserved(node), "active": self.active(node)}
        return {
            task["id"]: [state, task]
            for state, tasks in lists.items()
            for task in tasks
            if task["id"] in maybe_list(ids)
        }

    def registered(
        self, node: str, taskinfoitems: Any = None, builtins: bool = False, **_: Any
    ) -> Any:
        """Lists the node's tasks. Their attributes come from the calling process's application."""
        # Workers list their handlers as NAME@VERSION. Those named beat:* send periodic tasks.
        names = {h.rpartition("@")[0] for worker in self.nodes[node] for h in worker["handlers"]}
        reply = []
        for name in sorted(names):
            if name.startswith("beat:") or (name.startswith("celery.") and not builtins):
                continue
            attributes = " ".join(
                f"{key}={value}"
                for key in taskinfoitems or ("exchange", "routing_key", "rate_limit")
                if (value := getattr(self.app.tasks.get(name), key, None)) is not None
            )
            reply.append(f"{name} [{attributes}]" if attributes else name)
        return reply

    def active_queues(self, node: str, **_: Any) -> Any:
        declared = self.app.amqp.queues
        names = self._consumed_queues(node)
        queues = [declared.get(name) or declared.new_missing(name) for name in names]
        return [queue.as_dict(recurse=True) for queue in queues]

    def conf(self, node: str, with_defaults: bool = False, **_: Any) -> Any:
        """Returns the calling process's settings. Celery would not mask the password of a DSN."""
        table = self.app.conf.table(with_defaults=with_defaults)
        shown = {key: value for key, value in table.items() if not key.lower().endswith("dsn")}
        return json.loads(json.dumps(shown, skipkeys=True, default=repr))

    def stats(self, node: str, **_: Any) -> Any:
        """Fields that jobqueue does not measure, such as clock and rusage, have placeholders."""
        app, oldest, size = self.app, self.nodes[node][0], self._concurrency(node)
        pids: list[int | None] = [
            pid
            for worker in self.nodes[node]
            for pid in (worker["children"] if worker["processes"] else [worker["pid"]])
        ]
        pids += [None] * (size - len(pids))  # new children are unknown until the next heartbeat
        pool = "prefork" if oldest["processes"] else "solo"
        return {
            "pid": oldest["pid"],
            "uptime": max(round((datetime.now(UTC) - oldest["started_at"]).total_seconds()), 0),
            "clock": "0",
            "total": Counter(),
            "rusage": {},
            "prefetch_count": self._prefetch_count(node),
            "broker": self.app.connection_for_read().info()
            | {"transport": "jobqueue", "transport_options": {}},
            "pool": {
                "implementation": f"celery.concurrency.{pool}:TaskPool",
                "max-concurrency": size,
                "processes": pids[:size],
                "max-tasks-per-child": app.conf.worker_max_tasks_per_child or "N/A",
                "put-guarded-by-semaphore": False,
                "timeouts": [app.conf.task_soft_time_limit or 0, app.conf.task_time_limit or 0],
                "writes": "N/A",
            },
        }

    def _queues(self, node: str) -> list[str]:
        return list(dict.fromkeys(name for worker in self.nodes[node] for name in worker["queues"]))

    def _consumed_queues(self, node: str) -> list[str]:
        """Omits those of cancel_consumer, after which scripts wait for reserved() to be empty."""
        workers = (each for each in self.nodes[node] if each["state"] != "paused")
        return list(dict.fromkeys(name for worker in workers for name in worker["queues"]))

    def _first_node_serving(self, queue: str) -> str:
        return min(node for node in self.nodes if queue in self._queues(node))

    def _concurrency(self, node: str) -> int:
        return sum(map(_concurrency_of, self.nodes[node]))

    def _prefetch_count(self, node: str) -> int:
        return self._concurrency(node) * int(self.app.conf.worker_prefetch_multiplier)

    def _jobs(self, queue: str | None, *states: str) -> Iterator[JobInfo]:
        for state in states:
            after = None
            while page := self.app.queue.jobs(queue, state, _PAGE_SIZE, after):
                yield from page
                after = page[-1].cursor

    @cached_property
    def _held_jobs(self) -> list[JobInfo]:
        return list(self._jobs(None, "reserved"))

    @cached_property
    def _revoked_ids(self) -> list[str]:
        markers = (marker.id.rpartition(":") for marker in self._jobs(MARKERS, "done"))
        return [task_id for task_id, _, kind in markers if kind == "revoked"]

    def _is_caller(self, job: JobInfo) -> bool:
        """Whether this is the job of the task that is calling inspect()."""
        task = self.app.current_worker_task
        return bool(task and job.id in job_ids(task.request.id))

    def _jobs_of(self, worker: dict[str, Any]) -> _WorkerJobs:
        """Divides the jobs that a worker holds into running and prefetched ones.

        This is an estimate, because a heartbeat reports a job up to two seconds after its start.
        Processes without a reported job are assumed to run the jobs that were next in line.
        """
        reported = {job["id"] for job in worker["jobs"]}
        jobs = [job for job in self._held_jobs if job.reserved_by == worker["id"]]
        surely_running = {job.id for job in jobs if job.id in reported or self._is_caller(job)}
        jobs.sort(key=lambda job: (job.id not in surely_running, -job.priority, job.enqueued_at))
        count = max(_concurrency_of(worker), worker["running"], len(surely_running))
        return _WorkerJobs(running=jobs[:count], prefetched=jobs[count:])

    @cached_property
    def _next_tasks(self) -> dict[str, list[JobInfo]]:
        """The tasks that reserved() lists, by node.

        Applications look for a waiting task in reserved(). Each list is therefore filled up from
        the node's queues to as many tasks as Celery would have prefetched.
        """
        # The nodes share one iterator per queue, so that no task is listed twice.
        waiting: dict[str, Iterator[JobInfo]] = {}
        result = {}
        for node, workers in sorted(self.nodes.items()):
            tasks = [
                job for w in workers for job in self._jobs_of(w).prefetched if is_celery_task(job)
            ]
            for queue in self._consumed_queues(node):
                jobs = waiting.setdefault(queue, self._jobs(queue, "ready", "blocked"))
                room = max(self._prefetch_count(node) - len(tasks), 0)
                tasks += filter(is_celery_task, islice(jobs, room))
            result[node] = tasks
        return result

    def _describe(self, node: str, job: JobInfo, safe: bool) -> dict[str, Any]:
        """Returns what Celery's Request.info() would. `safe` shows the arguments only as text."""
        accept = prepare_accept_content(self.app.conf.accept_content)
        try:
            message = Message(job, self.app.tasks.get(job.name), accept=accept)
        except ValueError:  # an operator's edit of the arguments is invalid; show the originals
            message = Message(job, accept=accept)
        args, kwargs = message.headers.get("argsrepr"), message.headers.get("kwargsrepr")
        if not safe:
            with suppress(Exception):  # not in accept_content, or a pickled class is missing
                args, kwargs, _ = message.payload
        return {
            "id": message.headers["id"],
            "name": message.headers.get("shadow") or job.name,
            "args": args,
            "kwargs": kwargs,
            "type": job.name,
            "hostname": node,
            "time_start": None,
            "acknowledged": False,
            "delivery_info": {
                "priority": message.properties.get("priority"),
                "redelivered": False,
                **message.delivery_info,
            },
            "worker_pid": None,
        }

    def _describe_run(self, worker: dict[str, Any], job: JobInfo) -> dict[str, Any]:
        """Returns the fields of a running task. Until a heartbeat reports it, its start is now."""
        started = time.time()
        pid = os.getpid() if self._is_caller(job) else None
        for run in worker["jobs"]:
            if run["id"] == job.id:
                started, pid = run["started_at"].timestamp(), run["pid"]
        task = self.app.tasks.get(job.name)
        acks_late = task.acks_late if task else self.app.conf.task_acks_late
        return {"time_start": started, "acknowledged": not acks_late, "worker_pid": pid}
