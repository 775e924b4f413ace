# SPDX-License-Identifier: MIT
"""Turns a seed into a list of operations. The list does not depend on any store's replies.

An *operation* is the name of a method of Operator without `do_`, and its arguments. An argument
`pick` is a random number with which the operator chooses one of the stored jobs, flows or rules.

A *spec* describes a job, and is also its payload. It has the first three of these keys at least:

    token        identifies the push on every store
    name         the job's name
    options      the push options
    customer     an argument by which filters, pauses and limits select it
    plan         how its first runs end; later ones succeed
    seconds      how long a run takes
    release_for  the delay of a release
    throttle_for the delay of a throttled run, which passes on `all_groups`
    report       the `cost` and `group_only` that it reports, and `when`: always, or for an outcome
    revisions    how many runs with the outcome "revise" have replaced this payload
    edition      a number that the operator edits
    hangs        every run lasts until its timeout
    steps        functions, sleeps, waits, commits, and calls with the specs of their `children`;
                 `faults` and `undo` say how the first tries of a step and of its undo fail
    parent       the token of the job that calls it, which adds its `parent_id`
    flow, after  the tokens of its flow and of the members that it depends on
    adds         the specs of the members that it adds to its flow
    repeats      a schedule pushes it, so several jobs have this token
"""
import itertools
import random

QUEUES = ("a", "b")
NAMES = ("mail", "sync", "report")
SHORT_LIVED = "temp"  # dead jobs of this name are purged after a second
FAILS_ON_TIMEOUT = NAMES[-1]
ALL_NAMES = (*NAMES, SHORT_LIVED, "callback", "tick")
GROUPS = ("shop:1", "shop:2", "shop:3")
CROWD = tuple(f"shop:{n}" for n in range(4, 10))  # each gets one job at a time
ORDERED_GROUPS = ("account:1", "account:2")
TAGS = ("red", "blue")
CUSTOMERS = (4, 42)
KEYS = ("k1", "k2", "k3")
SCHEDULES = ("s0", "s1")
COSTS = (40, 50, 60, 90)
QUOTAS = (300, 900)
GROUP_QUOTAS = (100, 200)
REPORTED_COSTS = (0, 10, 30, 60, 120, 250)
PROBED_COST = 60  # the argument of quota()
HOUR = 3600

# The chance that a seed uses each feature. Without some features, the others meet more often.
COMMON_FEATURES = """priority delay groups ordered tags unique idempotent expiry failures crashes
    timeouts throttle keep_dead keep_done steps calls flows schedules transactions limits rates
    pauses cancel bulk_cancel retry delete restart arguments undos reruns edits
    reschedule hurrying quotas group_quotas reports mixed_costs""".split()
RARE_FEATURES = {"kill": 0.15, "clear": 0.3, "capacity": 0.3, "copy": 0.5, "move": 0.5}
FEATURES = dict.fromkeys(COMMON_FEATURES, 0.75) | RARE_FEATURES
# These need child processes, or their result depends on the time.
LIVE_FEATURES = {"crashes", "keep_dead", "expiry", "restart", "kill"}


def message(spec):
    return spec["name"], spec, spec["options"]


def with_new_tokens(value, suffix):
    """Returns a copy of a spec, in which the job and its child jobs have other tokens."""
    if isinstance(value, dict):
        return {
            key: item + suffix if key in ("token", "parent") else with_new_tokens(item, suffix)
            for key, item in value.items()
        }
    return [with_new_tokens(item, suffix) for item in value] if isinstance(value, list) else value


def in_queue(spec, queue):
    """Returns the spec of a job that may have been moved to this queue."""
    return {**spec, "options": {**spec["options"], "queue": queue}}


def tags_of(spec):
    return {*spec["options"].get("tags", ()), *spec.get("inherited_tags", ())}


def inherit_tags(spec, sources):
    """Predicts rule F9 for the job and its child jobs. All of TAGS are of one kind."""
    if sources and ("parent" in spec or "tags" not in spec["options"]):
        spec["inherited_tags"] = sorted(set.intersection(*map(tags_of, sources)))
    children = [child for step in spec.get("steps", ()) for child in step.get("children", ())]
    for derived in children + spec.get("adds", []):
        inherit_tags(derived, [spec])


def matches(spec, filter):
    """Whether a filter, pause or limit selects the job by queue, name, tag, arg and group."""
    options, pattern = spec["options"], filter.get("group", "*")
    group = options.get("group", "")
    return (
        filter.get("queue") in (None, options["queue"])
        and filter.get("name") in (None, spec["name"])
        and filter.get("arg") in (None, f"customer={spec.get('customer')}")
        and filter.get("tag") in (None, *tags_of(spec))
        and (group.startswith(pattern[:-1]) if pattern.endswith("*") else group == pattern)
    )


def group_of(spec):
    """Returns the queue and the group, which may be None."""
    return spec["options"]["queue"], spec["options"].get("group")


def cost_of(spec):
    return spec["options"].get("cost", 0)


def has_undos(spec):
    return any("undo" in step for step in spec.get("steps", ()))


def is_ordered(spec):
    return spec["options"].get("group") in ORDERED_GROUPS


class Workload:
    def __init__(self, seed, is_live):
        self.random, self.is_live = random.Random(seed), is_live
        self.features = {name for name, chance in FEATURES.items() if self.chance(chance)}
        if not is_live:
            self.features -= LIVE_FEATURES
        self.serial = itertools.count()

    def chance(self, probability):
        return self.random.random() < probability

    def maybe(self, feature, probability):
        return self.chance(probability) and feature in self.features

    def one_of(self, *values):
        return self.random.choice(values)

    def queue(self):
        """Prefers one queue, so that jobs and rules meet more often."""
        return QUEUES[0] if self.chance(0.8) else QUEUES[1]

    def duration(self, longest):
        """In lockstep, a duration has either passed at once or does not pass during the trial."""
        if self.is_live:
            return round(self.random.uniform(0, longest), 2)
        return self.one_of(0, 0, HOUR)

    def period(self):
        return self.one_of(0.3, 0.6) if self.is_live else HOUR

    # ---- jobs

    def options(self, may_be_ordered):
        options = {"queue": self.queue(), "priority": 0}
        options.update(tries=self.one_of(1, 2, 3), backoff=self.duration(0.2))
        if may_be_ordered and self.maybe("ordered", 0.25):
            options["group"] = self.one_of(*ORDERED_GROUPS)
        else:
            if self.maybe("groups", 0.45):
                options["group"] = self.one_of(*GROUPS)
            if self.maybe("priority", 0.3):
                options["priority"] = self.one_of(1, 5, 9)
            if self.maybe("delay", 0.15):
                options["delay"] = self.duration(0.7)
        if self.maybe("tags", 0.5):
            options["tags"] = self.random.sample(TAGS, self.one_of(1, 1, 2))
        if self.maybe("expiry", 0.05):
            options["expires"] = 1
        return options | self.cost()

    def cost(self):
        """A cost may exceed a quota. Equal costs allow a stricter check while workers run."""
        if self.features.isdisjoint({"quotas", "group_quotas"}) or self.maybe("mixed_costs", 0.1):
            return {}
        if "mixed_costs" not in self.features:
            return {"cost": PROBED_COST}
        return {"cost": QUOTAS[0] + 1 if self.chance(0.02) else self.one_of(*COSTS)}

    def report(self):
        cost, when = self.one_of(*REPORTED_COSTS), self.one_of("always", "always", "ok")
        return dict(cost=cost, group_only=self.chance(0.3), when=when)

    def spec(self, depth=0, **fields):
        options = self.options(may_be_ordered="parent" not in fields)  # rule S11
        name = SHORT_LIVED if self.maybe("keep_dead", 0.1) else self.one_of(*NAMES)
        spec = {"token": f"t{next(self.serial)}", "name": name, "options": options, **fields}
        if "edits" in self.features:
            spec["edition"] = 0
        if self.maybe("arguments", 0.6):
            spec["customer"] = self.one_of(*CUSTOMERS)
        if self.maybe("timeouts", 0.04):
            options["timeout"] = 0.03
            return {**spec, "hangs": True}
        if self.is_live:
            spec.update(seconds=self.one_of(0, 0, 0.01, 0.03, 0.1), release_for=self.duration(0.2))
        if self.maybe("failures", 0.35):
            outcomes = ["raise", "raise", "raise", "revise", "release", "fail"]
            outcomes += ["crash"] if self.maybe("crashes", 0.5) else []
            outcomes += ["throttle"] * 2 if "throttle" in self.features else []
            spec["plan"] = self.random.choices(outcomes, k=self.one_of(1, 1, 2, 3))
            if "throttle" in spec["plan"]:
                spec.update(throttle_for=self.duration(0.5), all_groups=self.chance(0.5))
        if self.maybe("reports", 0.5):
            spec["report"] = self.report()
        if self.maybe("undos", 0.2):
            spec["steps"] = [self.saga_step(spec, depth) for _ in range(self.one_of(2, 3, 4))]
        elif self.maybe("steps", 0.15):
            spec["steps"] = [self.step(spec, depth) for _ in range(self.one_of(1, 2, 3))]
        if "steps" in spec:
            if not self.is_live:
                options["backoff"] = 0  # no operation ends the wait for a step's retry
            inherit_tags(spec, [])
        return spec

    def call(self, parent, depth):
        count = self.one_of(1, 2, 3)
        children = [self.spec(depth + 1, parent=parent["token"]) for _ in range(count)]
        return {"kind": "call", "children": children, "catches": self.chance(0.5)}

    def step(self, parent, depth):
        if depth < 2 and self.maybe("calls", 0.35):
            return self.call(parent, depth)
        kind = self.one_of("function", "function", "wait", "sleep" if self.is_live else "function")
        failures = self.one_of(1, 2) if self.maybe("failures", 0.5) else 0
        return {"kind": kind, "failures": failures}

    def faults(self):
        """Returns how tries fail, and whether that is before or after their effect."""
        kinds = ["raise", "raise", "crash"] if "crashes" in self.features else ["raise"]
        count = self.one_of(1, 1, 2) if self.maybe("failures", 0.3) else 0
        return [f"{self.one_of(*kinds)} {self.one_of('before', 'after')}" for _ in range(count)]

    def saga_step(self, parent, depth):
        if self.chance(0.1):
            return {"kind": "commit"}
        if self.chance(0.55):
            return {"kind": "function", "faults": self.faults(), "undo": self.faults()}
        step = self.step(parent, depth)
        if step["kind"] == "call" and self.chance(0.7):
            step["undo"] = self.faults()
        return step

    def single(self):
        """Returns a spec that may have the options that a member of a flow cannot have."""
        spec = self.spec()
        options = spec["options"]
        if self.maybe("unique", 0.3):
            options["unique"] = key = self.one_of(*KEYS)
            options["unique_scope"] = "until_started" if key == KEYS[0] else "until_done"
            options["on_duplicate"] = self.one_of("keep", "replace", "replace", "error")
        elif self.maybe("idempotent", 0.15):
            options.update(id=f"once-{self.random.randrange(8)}", idempotent=True)
        elif self.chance(0.3):
            options["id"] = spec["token"]
        if self.chance(0.1):
            options["track"] = True
        return spec

    # ---- the arguments of operations

    def bulk(self):
        """A replaced job keeps the push order of its first push, which breaks ties (rule C1). Its
        place among the other jobs would depend on whether the call spans two milliseconds."""
        specs = [self.single() for _ in range(self.random.randint(2, 4))]
        places = [group_of(spec) for spec in specs]
        for spec in specs:
            is_alone = places.count(group_of(spec)) == 1
            if spec["options"].get("on_duplicate") == "replace" and not is_alone:
                spec["options"]["on_duplicate"] = "keep"
        return dict(specs=specs)

    def cancel_and_push(self):
        spec = self.spec()
        spec["options"].update(unique=self.one_of(*KEYS[1:]), unique_scope="until_done")
        spec["options"]["on_duplicate"] = self.one_of("keep", "error")
        return dict(spec=spec, pick=self.random.randrange(1000))

    def burst(self):
        """Jobs of one group, which compete for its slots and its order. They may all die once."""
        specs, dies = [self.spec(2) for _ in range(4)], self.maybe("failures", 0.4)
        groups = GROUPS + (ORDERED_GROUPS * 2 if "ordered" in self.features else ())
        shared = {"queue": self.queue(), "group": self.one_of(*groups), "delay": 0}
        if shared["group"] in ORDERED_GROUPS:
            shared["priority"] = 0
        for spec in specs:
            spec["options"].update(shared)
            if dies:
                spec["plan"] = ["fail"]
        return dict(specs=specs)

    def crowd(self):
        """Jobs of many groups, among which a hurried one stands out."""
        specs = [self.spec(2) for _ in CROWD]
        for spec, group in zip(specs, CROWD):
            spec["options"].update(queue=QUEUES[0], group=group, delay=0)
        return dict(specs=specs)

    def family(self):
        """A job that stays suspended for a while, because its child jobs are delayed."""
        spec = self.spec(2)
        if "hangs" not in spec:
            spec["steps"] = [self.call(spec, 0)]
            spec["options"].update(backoff=0, delay=0)
            for child in spec["steps"][0]["children"]:
                child["options"]["delay"] = self.one_of(0, 0.7 if self.is_live else HOUR)
            inherit_tags(spec, [])
        return dict(spec=spec)

    def transaction(self):
        specs, commits = [self.spec() for _ in range(self.one_of(1, 2, 3))], self.chance(0.6)
        # A push with a key is deferred: it ignores the capacity and reports no duplicate (rule B8).
        # Its result is predictable if the key is new, or if it is rolled back.
        if self.maybe("unique", 0.5) and not (commits and "capacity" in self.features):
            key = specs[-1]["token"] if commits else self.one_of(*KEYS)
            specs[-1]["options"].update(unique=key, on_duplicate="replace")
        flow = self.flow() if self.maybe("flows", 0.2) else None
        return dict(specs=specs, flow=flow, commits=commits)

    def flow(self):
        token, kind, members = (f"f{next(self.serial)}", self.one_of("batch", "chain", "graph"), [])
        for _ in range(self.random.randint(1, 4)):
            earlier = [member["token"] for member in members]
            some = self.random.sample(earlier, len(earlier) // 2)
            after = {"batch": [], "chain": earlier[-1:], "graph": some}[kind]
            members.append(self.spec(1, flow=token, after=after))
        if self.chance(0.2):
            members[0]["adds"] = [self.spec(2, flow=token, after=[])]
        for member in members:
            inherit_tags(member, [other for other in members if other["token"] in member["after"]])
        callbacks = {}
        for role in ("then", "catch", "finally_"):
            options = {"queue": self.queue()}
            callbacks[role] = {"token": f"{token}.{role}", "name": "callback", "options": options}
            options.update(self.cost())
            inherit_tags(callbacks[role], members)
        policy = self.one_of("continue", "continue", "cancel")
        return dict(token=token, kind=kind, members=members, callbacks=callbacks, on_failure=policy)

    def subject(self, groups=GROUPS + ORDERED_GROUPS):
        """Returns what a pause or limit applies to."""
        name, tag, group = self.one_of(*NAMES), self.one_of(*TAGS), self.one_of(*groups)
        part = self.one_of({}, {"name": name}, {"tag": tag}, {"tag": tag}, {"group": group})
        if self.maybe("arguments", 0.2):
            part = {"arg": f"customer={self.one_of(*CUSTOMERS)}"}
        return {"queue": self.queue(), **part}

    def filter(self):
        filter = self.subject()
        if len(filter) > 1 and self.chance(0.5):
            del filter["queue"]
        return filter

    def limit(self):
        subject = self.subject(GROUPS + ("shop:*",) * 2)
        if has_quota := self.maybe("quotas", 0.3):
            subject = {"queue": subject["queue"]}
        elif has_quota := self.maybe("group_quotas", 0.4):
            group = self.one_of(GROUPS[0], ORDERED_GROUPS[0], "shop:*", "shop:*")
            subject = {"queue": subject["queue"], "group": group}
        is_whole_queue, per = len(subject) == 1, self.period()
        options = {"concurrency": self.one_of(1, 2, 3 if is_whole_queue else 1)}
        if self.maybe("rates", 0.3):
            rate = self.one_of(2, 4) * (3 if is_whole_queue else 1)
            options = dict(self.one_of({}, options), rate=rate, per=per)
        if has_quota:
            quota = self.one_of(*(QUOTAS if is_whole_queue else GROUP_QUOTAS))
            options = dict(self.one_of({}, options), quota=quota, per=per)
        if "group" in subject and self.chance(0.3):
            options["weight"] = 3
        return dict(subject=subject, options=options)

    def group_quota(self):
        options = {"quota": self.one_of(*GROUP_QUOTAS), "per": self.period()}
        return dict(subject={"queue": QUEUES[0], "group": "shop:*"}, options=options)

    def pause(self):
        return dict(subject=self.subject(), ttl=self.one_of(0, 0, 1 if self.is_live else HOUR))

    def schedule(self):
        part = self.one_of({}, {"group": self.one_of(*GROUPS)}, {"tags": [TAGS[0]]})
        spec = {"token": f"t{next(self.serial)}", "name": "tick", "repeats": True}
        spec["options"] = {"queue": self.queue(), **part, **self.cost()}
        name, every = self.one_of(*SCHEDULES), 1 if self.is_live else HOUR
        return dict(name=name, spec=spec, every=every, overlap=self.one_of("allow", "skip"))

    def move(self):
        filter, state = self.filter(), self.one_of("waiting", "waiting", "waiting", "dead")
        source = filter.get("queue") or self.queue()
        return dict(filter=filter, state=state, to=next(q for q in QUEUES if q != source))

    def reschedule(self):
        later = self.duration(0.7) if self.is_live else HOUR
        delay = self.one_of(None, None, None, 0, 0, later, later)
        priority = self.one_of(0, 1, 5, 9) if delay is None or self.chance(0.4) else None
        among = self.one_of("waiting", "waiting", "delayed", "parents", "parents", "flow", "any")
        jobs = dict(among=among, pick=self.random.randrange(1000), count=self.one_of(1, 1, 3))
        return dict(jobs, priority=priority, delay=delay, uses_at=self.chance(0.3))

    def work(self):
        meanwhile = [self.operation(in_handler=True) for _ in range(self.one_of(0, 1, 3))]
        return dict(count=self.one_of(1, 1, 2, None, None), meanwhile=meanwhile)

    # ---- operations

    def operation(self, in_handler=False):
        def choose(**choices):
            return lambda: {key: self.one_of(*values) for key, values in choices.items()}

        def pick(**choices):
            return lambda: dict(choose(**choices)(), pick=self.random.randrange(1000))

        def filtered(**choices):
            return lambda: dict(choose(**choices)(), filter=self.filter())

        hard = (False, False, self.is_live)
        editable = ("dead",) if self.is_live else ("dead", "dead", "delayed")
        controls = ("pause", "resume", "run", "run", "remove")
        table = [  # name, the feature that it needs, weight, a function that returns its arguments
            ("push", None, 18, lambda: dict(spec=self.single())),
            ("push_in_request", "unique", 6, lambda: dict(spec=self.single())),
            ("push_many", None, 3, self.bulk),
            ("push_many", "groups", 3, self.burst),
            ("push", "calls", 3, self.family),
            ("transaction", "transactions", 3, self.transaction),
            ("flow", "flows", 3, self.flow),
            ("cancel_flow", "flows", 1, pick()),
            ("retry_flow", "flows", 1, pick()),
            ("signal", "steps", 2, pick()),
            ("limit", "limits", 4, self.limit),
            ("remove_limit", "limits", 1.5, pick()),
            ("pause", "pauses", 3, self.pause),
            ("resume", "pauses", 2.5, pick()),
            ("capacity", "capacity", 1.5, choose(queue=QUEUES, n=(0, 15, 30))),
            ("cancel", "cancel", 4, pick(hard=hard)),
            (
                "cancel_all",
                "bulk_cancel",
                2,
                filtered(state=("waiting", "retrying", "any"), hard=hard),
            ),
            ("cancel_and_push", "unique", 4, self.cancel_and_push),
            ("retry", "retry", 3, pick(fresh=(False, False, False, False, True))),
            ("cancel_saga", "undos", 3, pick(hard=hard)),
            ("retry_saga", "undos", 3, pick(how=("plain", "fresh", "step0", "step1"))),
            ("retry_all", "retry", 2, filtered(reason=(None, "any"), begin_again=(False, True))),
            ("rerun", "reruns", 3, pick()),
            ("edit", "edits", 2, pick(state=editable, fresh=(False, True))),
            ("run_now", "retry", 1, filtered()),
            ("delete", "delete", 2, pick()),
            ("delete_all", "delete", 1, filtered(state=(None, "dead", "waiting", "any"))),
            ("move", "move", 4, self.move),
            ("reschedule", "reschedule", 10, self.reschedule),
            ("clear", "clear", 0.5, choose(queue=QUEUES)),
            ("schedule", "schedules", 1, self.schedule),
            ("control_schedule", "schedules", 1, choose(name=SCHEDULES, action=controls)),
            ("restart_unknown", None, 0.5, dict),
        ]
        if self.is_live:
            table += [
                ("copy", "copy", 0.4, dict),
                ("restart", "restart", 0.6, pick(by_name=(True, False))),
                ("stop_pool", "restart", 0.4, pick()),
                ("pause_pool", "pauses", 1, pick()),
                ("resume_pool", "pauses", 1, dict),
                ("kill", "kill", 0.6, pick()),
            ]
        elif not in_handler:
            table += [
                ("copy", "copy", 2, dict),
                ("work", None, 14, self.work),
                ("reserve", None, 4, choose(count=(1, 2, 4))),
                ("release", None, 4, dict),
                ("pause_host", "pauses", 1, dict),
            ]
        table = [row for row in table if row[1] is None or row[1] in self.features]
        name, _, _, arguments = self.random.choices(table, [row[2] for row in table])[0]
        return name, arguments()

    def operations(self, count):
        setup = []
        if "ordered" in self.features:
            setup += [order_groups(queue) for queue in QUEUES]
        if "limits" in self.features:
            setup += [("limit", self.limit()) for _ in range(3)]
        if self.maybe("group_quotas", 0.5):
            setup.append(("limit", self.group_quota()))
        operations = []
        while len(operations) < count:
            operations += self.hurry() if self.maybe("hurrying", 0.04) else [self.operation()]
        return setup + operations[:count]

    def hurry(self):
        """Returns operations that hurry a job, and run it before anything else changes."""
        jobs = dict(among="blocked", pick=self.random.randrange(1000), count=self.one_of(1, 1, 2))
        change = dict(jobs, priority=9, delay=None, uses_at=False)
        work = [] if self.is_live else [("work", {"count": None})]
        return [("push_many", self.crowd()), ("reschedule", change), *work]


def order_groups(queue):
    """Returns the operation that makes ORDERED_GROUPS ordered."""
    return "limit", dict(subject={"queue": queue, "group": "account:*"}, options={"ordered": True})
