# SPDX-License-Identifier: MIT
"""Performs operations through the public API, and records them with what was stored around them.

Each method `do_NAME` returns a value that is equal on every store in lockstep, so it names a job by
its token and not by its id. Conclusions are left to checks/.
"""
import contextlib
import dataclasses
import json
import os
import subprocess
import time
from collections import defaultdict
from functools import partial
from itertools import product

import holds
from history import find_specs
from jobqueue import (
    ActionIncomplete,
    DuplicateJob,
    NotFound,
    PushIncomplete,
    Queue,
    QueueError,
    QueueFull,
)
from stores import Postgres
from workload import (
    GROUPS,
    PROBED_COST,
    QUEUES,
    has_undos,
    in_queue,
    matches,
    message,
    with_new_tokens,
)

PAGE = 200
# The fields of a JobInfo that rescheduling may change. A heartbeat changes the last one.
SCHEDULING_FIELDS = """priority available_at state blocked_by blocked_until waiting_for
    reserved_until""".split()


def push_many(queue: Queue, specs: list[dict], to_message=message) -> list[str | Exception]:
    try:
        return list(queue.push_many(map(to_message, specs)))
    except PushIncomplete as incomplete:
        return incomplete.results


class CommandFailed(ValueError):
    pass


def token_of(job):
    """Returns None for a done job that is kept without its payload (rule B5)."""
    return job.payload and job.payload["token"]


def describe(job):
    """Returns the part of a JobInfo that the ledger keeps."""
    fields = ("id", "state", "reason", "cancel", "attempt", "deliveries", "died_at", "blocked_by")
    fields += ("queue", "available_at")
    return {"token": token_of(job), **{field: getattr(job, field) for field in fields}}


def describe_schedule(job, now):
    """`now` and the result's `available_at` are Unix times."""
    at = job.available_at and job.available_at.timestamp()
    fields = ("state", "deliveries", "priority", "waiting_for", "flow_id")
    return {
        **{field: getattr(job, field) for field in fields},
        "available_at": at,
        "is_due": job.state in ("ready", "blocked") or bool(at) and at <= now,
    }


def is_selected(job, filter):
    return matches(in_queue(job.payload, job.queue), filter)


def pick_from(items, pick):
    if not items:
        raise NotFound("nothing to choose from")
    return items[pick % len(items)]


def waits_for_signal(job):
    return any(step["kind"] == "wait" for step in job.payload.get("steps", ()))


def covers(pause, subject):
    """Whether the pause of a queue or a prefix holds every job that `subject` selects."""
    if pause["queue"] != subject["queue"]:
        return False
    if pause.get("group", "").endswith("*"):
        return "group" in subject and subject["group"].startswith(pause["group"][:-1])
    return list(pause) == ["queue"]


class Operator:
    def __init__(self, ledger):
        self.ledger = ledger
        self.store = self.queue = None  # set by Trial.open()
        self.singles = {}  # the current spec of each id that a push has returned
        self.flows = {}  # ids by token
        self.pauses, self.limits = [], []  # their subjects
        self.queues_with_quotas = set()  # at any time so far, also for a group
        self.priorities = {}  # of rescheduled jobs, by id and token
        self.passed_on = defaultdict(set)  # priorities that child jobs may have got, by token

    def perform(self, op, arguments):
        """Returns the operation's result, or the name of its exception."""
        began, error, result = time.monotonic(), None, None
        try:
            result = getattr(self, "do_" + op)(**arguments)
        except (DuplicateJob, NotFound, QueueFull) as refusal:
            error = type(refusal).__name__
        except (QueueError, ValueError) as failure:
            error = type(failure).__name__
            self.ledger.report("unexpected_error", f"{op}: {failure!r}")
        self.ledger.write("op", op=op, began=began, result=result, error=error, arguments=arguments)
        return error or result

    # ---- reading

    def jobs(self, *states, **filter):
        """Lists jobs by token, so that a pick means the same job on every store."""
        found = {}
        for state in states:
            query = dict(filter, state=state, reason="any" if state == "dead" else None, limit=PAGE)
            while page := self.queue.jobs(**query):
                found.update((job.id, job) for job in page)
                query["after"] = page[-1].cursor
                if len(page) < PAGE:
                    break
        for job in found.values():
            self.compare_with_spec(job)
        return sorted(found.values(), key=lambda job: (token_of(job), job.enqueued_at))

    def compare_with_spec(self, job):
        """Checks rules B6, F14: a job has the fields of its last push or rescheduling."""
        spec, options = job.payload, job.payload["options"]
        priority = self.priorities.get((job.id, spec["token"]), options.get("priority"))
        if priority is None or job.priority in self.passed_on[spec["token"]]:
            priority = job.priority
        stored = job.name, job.group, job.priority
        pushed = spec["name"], options.get("group"), priority
        if stored != pushed:
            self.ledger.report("stored_fields", f"{token_of(job)} has {stored}, not {pushed}")

    def pending_undos(self, job):
        """Includes the steps that are not listed, because a retry may have discarded them (S20)."""
        if not job.payload or not has_undos(job.payload):
            return []
        steps, unlisted = [], set()
        try:
            steps = self.queue.steps(job.id)
            self.queue.delete(job.id, state="any", dry_run=True)
        except NotFound:
            pass
        except ActionIncomplete as refusal:
            if refusal.reasons[job.id] == "pending_undos":
                names = (f"step{index}" for index in range(len(job.payload["steps"])))
                unlisted = set(names) - {step.name for step in steps}
        return sorted(unlisted | {step.name for step in steps if step.has_pending_undo})

    def describe_with_undos(self, job):
        return {**describe(job), "pending_undos": self.pending_undos(job)}

    def record_waiting_jobs(self, event="waiting"):
        began = time.monotonic()
        jobs = self.jobs("waiting")
        quotas = self.read_quotas({job.group for job in jobs})
        self.ledger.write(event, began=began, jobs=list(map(describe, jobs)), quotas=quotas)

    def read_quotas(self, groups):
        scopes = product(self.queues_with_quotas, {None, *GROUPS, *groups})
        return [dict(queue=q, group=g, result=self.read_quota(q, g)) for q, g in scopes]

    def read_quota(self, queue, group):
        if not (found := self.queue.quota(queue, group, cost=PROBED_COST)):
            return None
        fits_in = found.fits_at and found.fits_at.timestamp() - time.time()
        result = dict(quota=found.quota, per=found.per, used=found.used, fits_in=fits_in)
        return dict(result, read_at=time.monotonic())

    # ---- pushes

    def record_push(self, spec, id, began):
        """`id` is the result of the push, which may be an exception."""
        if isinstance(id, Exception):
            stats = self.queue.stats(spec["options"]["queue"], 0)
            room, error = stats.capacity - stats.backlog - stats.dead, type(id).__name__
            owner = id.id if isinstance(id, DuplicateJob) else None
            self.ledger.write("refused", token=spec["token"], error=error, room=room, id=owner)
            return error
        options, earlier = spec["options"], self.singles.get(id)
        if earlier is None or options.get("on_duplicate") == "replace":
            verdict, self.singles[id] = "replaced" if earlier else "stored", spec
        else:
            verdict = "duplicate"
        earlier = earlier and earlier["token"]
        self.ledger.write(
            "push", token=spec["token"], id=id, verdict=verdict, began=began, earlier=earlier
        )
        return verdict, earlier

    def do_push(self, spec, queue=None):
        began = time.monotonic()
        try:
            id = (queue or self.queue).push(spec["name"], spec, **spec["options"])
        except (DuplicateJob, QueueFull) as refusal:
            id = refusal
        return self.record_push(spec, id, began)

    def do_push_in_request(self, spec):
        """On PostgreSQL, a new handle pushes a unique job with statements of its own (rule B8)."""
        if not isinstance(self.store, Postgres):
            return self.do_push(spec)
        with Queue(self.store.dsn) as queue, contextlib.closing(self.store.connect()) as connection:
            connection.autocommit = True
            return self.do_push(spec, queue.using(connection))

    def do_push_many(self, specs):
        began = time.monotonic()
        ids = push_many(self.queue, specs)
        return [self.record_push(spec, id, began) for spec, id in zip(specs, ids)]

    @contextlib.contextmanager
    def open_transaction(self, commits):
        """Provides a queue that pushes in a transaction, or directly if the store has none."""
        if not self.store.has_transactions:
            yield self.queue
            return
        with contextlib.closing(self.store.connect()) as connection:
            yield self.queue.using(connection)
            if commits:
                connection.commit()
            else:
                connection.rollback()

    def do_transaction(self, specs, flow, commits):
        if not commits and not self.store.has_transactions:
            return None
        began, flow_id = time.monotonic(), None
        with self.open_transaction(commits) as queue:
            if flow:
                with contextlib.suppress(QueueFull):
                    flow_id = self.create_flow(queue, **flow)
            is_held = not self.store.has_transactions and all(map(holds.can_hold, specs))
            ids = push_many(queue, specs, holds.held_message if is_held else message)
            if self.store.has_transactions or is_held:
                time.sleep(0.005)  # gives workers a chance to start a job too early
                members = flow["members"] if flow and not is_held else []
                tokens = [spec["token"] for spec in specs + members]
                self.ledger.write("transaction_ending", tokens=tokens, commits=commits)
            if is_held:
                holds.release(self.store.dsn, specs, ids)
        if not commits:
            return None
        if flow_id:
            self.flows[flow["token"]] = flow_id
        return [self.record_push(spec, id, began) for spec, id in zip(specs, ids)]

    # ---- flows, signals and schedules

    @staticmethod
    def create_flow(queue, token, kind, members, callbacks, on_failure):
        jobs = list(map(message, members))
        if kind == "graph":
            jobs = {
                spec["token"]: (name, spec, {**options, "after": spec["after"]})
                for name, spec, options in jobs
            }
        callbacks = {role: message(spec) for role, spec in callbacks.items()}
        return getattr(queue, kind)(jobs, on_failure=on_failure, **callbacks)

    def do_flow(self, **flow):
        self.flows[flow["token"]] = self.create_flow(self.queue, **flow)

    def do_cancel_flow(self, pick):
        token = pick_from(list(self.flows)[-4:], pick)
        try:
            self.queue.cancel(self.flows[token])
        except ActionIncomplete:
            if not self.queue.find_flow(self.flows[token]).finished_at:
                raise
            return token, False
        self.ledger.write("flow_cancelled", token=token)
        self.record_waiting_jobs()
        return token, True

    def do_signal(self, pick):
        jobs = self.jobs("waiting", "reserved", "dead")
        job = pick_from(list(filter(waits_for_signal, jobs)), pick)
        return token_of(job), self.queue.signal(job.id, "go", "go")

    def do_schedule(self, name, spec, every, overlap):
        return self.queue.schedule(name, message(spec), every=every, overlap=overlap)

    def do_control_schedule(self, name, action):
        getattr(self.queue, action + "_schedule")(name)

    # ---- pauses, limits and workers

    @contextlib.contextmanager
    def changing_rule(self, kind, subject, options):
        """Records that a pause or limit is set, or removed if `options` is None."""
        began = time.monotonic()
        yield
        self.ledger.write("rule", kind=kind, subject=subject, options=options, began=began)
        if options is not None:
            self.record_waiting_jobs()  # no worker had fetched these before the change

    def do_limit(self, subject, options):
        if "quota" in options:
            self.queues_with_quotas.add(subject["queue"])
        with self.changing_rule("limit", subject, options):
            self.queue.limit(**subject, **options)
        if subject not in self.limits and not options.get("ordered"):
            self.limits.append(subject)

    def do_remove_limit(self, pick):
        self.limits.remove(subject := pick_from(self.limits, pick))
        with self.changing_rule("limit", subject, None):
            if not self.queue.remove_limit(**subject):
                self.ledger.report("limit_lost", str(subject))

    def do_pause(self, subject, ttl):
        with self.changing_rule("pause", subject, {"ttl": ttl}):
            self.queue.pause(ttl=ttl, **subject)
        if subject not in self.pauses:
            self.pauses.append(subject)

    def do_resume(self, pick):
        self.pauses.remove(subject := pick_from(self.pauses, pick))
        with self.changing_rule("pause", subject, None):
            try:
                self.queue.resume(**subject)
            except ActionIncomplete:  # rule U8
                if not any(covers(pause, subject) for pause in self.pauses):
                    raise

    def do_capacity(self, queue, n):
        self.queue.set_capacity(queue, n)
        time.sleep(0.011)  # rule B4: MariaDB's producers cache it for 10 ms

    def do_restart_unknown(self):
        """Checks rule L2: this must raise NotFound."""
        self.queue.restart_workers(name="nobody")
        self.ledger.report("unknown_worker", "restarting the worker 'nobody' succeeded")

    # ---- actions: cancel, retry and delete

    def act(self, verb, jobs, call, filter=None, state=None):
        """Calls an action, and records the selected `jobs` as they were before and are after it.

        `jobs` is a function that lists them. `filter` and `state` are None for an action by id.
        """
        listed, before, error = time.monotonic(), jobs(), None
        flows = {job.payload["flow"] for job in before if verb == "retry" and "flow" in job.payload}
        flows = {token: self.queue.find_flow(self.flows[token]).state for token in flows}
        selected = list(map(self.describe_with_undos, before))
        began = time.monotonic()
        try:
            count = int(call())
        except (ActionIncomplete, CommandFailed) as failure:
            count, error = getattr(failure, "affected", None), failure
        returned = time.monotonic()
        for job in selected:
            after = self.queue.find(job["id"])
            job["after"] = after and self.describe_with_undos(after)
        request = dict(verb=verb, filter=filter, state=state)
        reply = dict(count=count, error=error and repr(error))
        times = dict(listed=listed, began=began, returned=returned, read_at=time.time())
        self.ledger.write("action", **request, **reply, **times, flows=flows, jobs=selected)
        if verb == "delete" and state == "any":
            count = None  # it includes the summaries of done jobs, which workers write later
        return count, error and type(error).__name__

    def act_on_job(self, verb, job, call):
        def find():
            found = self.queue.find(job.id)
            return [found] if found and found.payload else []

        return token_of(job), self.act(verb, find, call)

    def act_on_filter(self, verb, filter, state, call, with_cancelled=True):
        def select():
            """Applies the filter here, so that the library's filter is tested too."""
            states = ("waiting", "reserved", "dead") if state == "any" else (state,)
            jobs = [job for job in self.jobs(*states) if is_selected(job, filter)]
            return [job for job in jobs if with_cancelled or job.reason != "cancelled"]

        return self.act(verb, select, call, filter, state)

    def do_cancel(self, pick, hard):
        job = pick_from(self.jobs("waiting") + self.jobs("reserved") * 3, pick)
        return self.act_on_job("cancel", job, lambda: self.queue.cancel(job.id, hard=hard))

    def do_cancel_and_push(self, pick, spec):
        """Cancels a job that has a unique key, and pushes another with that key (rule B6)."""
        jobs = self.jobs("waiting") + self.jobs("reserved") * 3
        key = spec["options"]["queue"], spec["options"]["unique"]
        job = pick_from([job for job in jobs if (job.queue, job.unique) == key], pick)
        self.act_on_job("cancel", job, lambda: self.queue.cancel(job.id))
        return self.do_push(spec)

    def do_cancel_all(self, filter, state, hard):
        call = partial(self.queue.cancel, state=state, hard=hard and state == "any", **filter)
        return self.act_on_filter("cancel", filter, state, call)

    def do_retry(self, pick, fresh):
        job = pick_from(self.jobs("dead"), pick)
        return self.act_on_job("retry", job, lambda: self.queue.retry(job.id, fresh=fresh))

    def do_cancel_saga(self, pick, hard):
        """Cancels a job with pending undos, which may be dead (rule S19)."""
        jobs = self.jobs("waiting", "reserved", "dead")
        job = pick_from(list(filter(self.pending_undos, jobs)), pick)
        return self.act_on_job("cancel", job, lambda: self.queue.cancel(job.id, hard=hard))

    def do_retry_saga(self, pick, how):
        """`how` is "plain", "fresh" or the name of a step."""
        job = pick_from([job for job in self.jobs("dead") if has_undos(job.payload)], pick)
        options = {"plain": {}, "fresh": {"fresh": True}}.get(how, {"step": how})
        return self.act_on_job("retry", job, lambda: self.queue.retry(job.id, **options))

    def do_retry_all(self, filter, reason, begin_again=False):
        options = dict(reason=reason, all=not filter, begin_again=begin_again)
        call = partial(self.queue.retry, **options, **filter)
        self.ledger.write("retry_all", begin_again=begin_again)
        return self.act_on_filter("retry", filter, "dead", call, with_cancelled=reason == "any")

    def do_retry_flow(self, pick):
        id = self.flows[pick_from(list(self.flows), pick)]

        def select():
            return [job for job in self.jobs("dead") if job.flow_id == id]

        return self.act("retry", select, lambda: self.queue.retry(id), {}, "flow")

    def run_with_edits(self, *arguments, **values):
        """Runs a command with --set, and returns its output."""
        command = [os.environ["JOBQUEUE_BIN"], *arguments, f"--dsn={self.store.dsn}"]
        command += [f"--set={name}:={json.dumps(value)}" for name, value in values.items()]
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode not in (0, 1):
            self.ledger.report("unexpected_error", f"{arguments}: {done.stderr}")
        if done.returncode:
            raise CommandFailed(done.stderr)
        return done.stdout.strip()

    def do_rerun(self, pick):
        """The new job gets its own token, so that the checks treat it like any other push."""
        kept = [job for job in map(self.queue.find, self.singles) if job and job.payload]
        job = pick_from(self.jobs("dead") + [job for job in kept if job.state == "done"], pick)
        spec = with_new_tokens(job.payload, f"r{self.ledger.count('reruns')}")
        spec = in_queue(spec, job.queue)
        spec["options"].update(delay=0, id=None, idempotent=False, on_duplicate="error")
        spec["options"]["priority"] = job.priority
        changes = {key: value for key, value in spec.items() if value != job.payload[key]}
        began = time.monotonic()
        try:
            id = self.run_with_edits("rerun", job.id, **changes)
        except CommandFailed as refusal:
            if "is full" in str(refusal):
                return self.record_push(spec, QueueFull(str(refusal)), began)
            has_key = job.unique and "unique key" in str(refusal)
            if not (job.flow_id or has_key) and self.queue.find(job.id):
                raise
            return token_of(job), "refused"
        if job.flow_id:
            self.ledger.report("rerun_in_flow", token_of(job))
        self.ledger.write("rerun", arguments=spec, began=began)
        return token_of(job), self.record_push(spec, id, began)

    def do_edit(self, pick, state, fresh):
        job = pick_from([job for job in self.jobs(state) if "edition" in job.payload], pick)
        edition = self.ledger.count("editions") + 1

        def edit(*options):
            began = time.monotonic()
            self.run_with_edits("retry", job.id, *options, edition=edition)
            self.ledger.write("edit", id=job.id, token=token_of(job), edition=edition, began=began)
            return 1

        if state == "dead":
            return self.act_on_job("retry", job, partial(edit, "--fresh") if fresh else edit)
        with contextlib.suppress(CommandFailed):  # for its steps, unique key or flow
            return token_of(job), edit()

    def do_run_now(self, filter):
        self.ledger.write("run_now", filter=filter)
        try:
            return self.queue.retry(state="delayed", all=not filter, **filter)
        except ActionIncomplete as incomplete:  # rule F4: suspended jobs are refused
            return incomplete.affected, incomplete.skipped

    def do_delete(self, pick):
        job = pick_from(self.jobs("dead", "waiting"), pick)
        state = "dead" if job.state == "dead" else "waiting"
        return self.act_on_job("delete", job, lambda: self.queue.delete(job.id, state=state))

    def do_delete_all(self, filter, state):
        call = partial(self.queue.delete, state=state, **filter)
        others = [job for job in self.jobs("waiting", "dead") if not is_selected(job, filter)]
        count, error = self.act_on_filter(
            "delete", filter, state or "dead", call, with_cancelled=state != "dead"
        )
        jobs = [(token_of(job), bool(self.queue.find(job.id))) for job in others]
        self.ledger.write("unselected", filter=filter, jobs=jobs)
        return count, error

    def do_clear(self, queue):
        call = partial(self.queue.clear, queue)
        return self.act_on_filter("delete", {"queue": queue}, "waiting", call)

    # ---- rescheduling

    def choose_ids(self, among, pick, count):
        """Falls back on any waiting job. The members of a flow may be in no queue, or done."""
        if among == "flow" and self.flows:
            members = self.queue.flow_members(pick_from(list(self.flows.values())[-2:], pick))
            if ids := [member["job_id"] for member in members if member["job_id"]]:
                return ids
        waiting = self.jobs("waiting")
        if among == "any":
            jobs = self.jobs("reserved", "dead") + waiting[:2]
        elif among == "parents":
            jobs = [job for job in waiting if job.waiting_for]
            jobs = [job for job in jobs if job.waiting_for["kind"] == "call"] or jobs
        else:
            jobs = [job for job in waiting if job.state == among]
        return list(dict.fromkeys(pick_from(jobs or waiting, pick + n).id for n in range(count)))

    def read_job(self, id):
        """Returns the job or None, and what rescheduling must keep of it."""
        if not (job := self.queue.find(id)) or not job.payload:
            return job, {}
        kept = {k: v for k, v in dataclasses.asdict(job).items() if k not in SCHEDULING_FIELDS}
        if not self.is_live:  # a sleep or a call could end; check_steps_run_once() notices a loss
            kept["steps"] = self.queue.steps(id)
        return job, kept

    def read_families(self, named):
        """Reads the jobs, and then their waiting child jobs at any depth."""
        ids, others = list(named), self.jobs("waiting")
        for id in ids:
            ids += [job.id for job in others if job.payload.get("parent_id") == id]
        ids = dict.fromkeys(reversed(ids))  # a named child job also comes after its parent
        return {id: self.read_job(id) for id in reversed(ids)}

    def do_reschedule(self, among, pick, count, priority, delay, uses_at):
        named = self.choose_ids(among, pick, count)
        in_turn = {(job.queue, job.group): job.id for job in self.jobs("ready", "reserved")}
        before = self.read_families(named)
        began, earliest = time.monotonic(), time.time() + (delay or 0)
        when = {"delay": delay}
        if uses_at and delay is not None:
            when = {"at": earliest if delay else earliest - 60}
        try:
            count, reasons = self.queue.reschedule(named, priority=priority, **when), {}
        except ActionIncomplete as incomplete:
            count, reasons = incomplete.affected, incomplete.reasons
        latest = earliest if "at" in when else time.time() + (delay or 0)
        after = {id: self.read_job(id) for id in before}
        now, jobs = time.time(), []
        for id, (old, kept) in before.items():
            new, still_kept = after[id]
            payload = (old and old.payload) or (new and new.payload) or {}
            job = dict(id=id, token=payload.get("token"), is_named=id in named)
            job["skipped"] = reasons.get(id)
            job["is_behind_another"] = old and in_turn.get((old.queue, old.group), id) != id
            job["before"], job["after"] = (j and describe_schedule(j, now) for j in (old, new))
            job["other_changes"] = [key for key in kept if kept[key] != still_kept.get(key)]
            jobs.append(job)
            if new and priority is not None:
                self.priorities[id, job["token"]] = new.priority
            if self.is_live and priority is not None:  # a listing can miss a child job
                for child in find_specs(payload.get("steps")):
                    self.passed_on[child["token"]].add(priority)
        request = dict(priority=priority, delay=delay, due_between=(earliest, latest))
        self.ledger.write("reschedule", **request, began=began, read_at=now, count=count, jobs=jobs)
        self.record_waiting_jobs()
        return count, [(job["before"] and job["token"], job["skipped"]) for job in jobs]

    # ---- moving

    def run_move(self, **options):
        """Returns the result of `jobqueue move`."""
        command = [os.environ["JOBQUEUE_BIN"], "move", "--json", "--force"]
        command += [f"--{k}={v}" for k, v in dict(options, dsn=self.store.dsn).items()]
        output = subprocess.run(command, capture_output=True, text=True)
        if "moved" not in (result := json.loads(output.stdout or "{}")):
            raise ValueError(output.stdout + output.stderr)
        return result

    def do_move(self, filter, state, to):
        """Records all jobs in the state, so that a check notices one that moves unselected."""
        began, jobs = time.monotonic(), []
        for job in self.jobs(state):
            selected = is_selected(job, filter) and job.queue != to and job.reason != "cancelled"
            jobs.append({**describe(job), "is_selected": selected})
        result = self.run_move(**filter, state=state, to=to)
        after = [describe(job) for queue in QUEUES for job in self.jobs(state, queue=queue)]
        for job in jobs:
            job["after"] = [each for each in after if each["id"] == job["id"]]
        self.ledger.write("move", filter=filter, to=to, began=began, result=result, jobs=jobs)
        return result["moved"], result["skipped"]
