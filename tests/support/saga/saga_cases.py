# SPDX-License-Identifier: MIT
"""What goes wrong with each order of the guide's saga, and the expected results (rules S17 to S21).

saga_shop.py runs these cases. An *action* is the first argument of the guide's shop(), or "check"
for the child job.
"""
from dataclasses import dataclass, field, replace
from itertools import product

UNDO_OF = {"reserve": "release", "charge": "refund", "ship": "recall"}
STEPS = [*UNDO_OF, "receipt"]
LARGE_ORDER = ["reserve", "charge", "check", "ship", "receipt"]
STEP_NAMES = [*STEPS, "fraud-check", "approved"]
FOR_GOOD = 1000


@dataclass(frozen=True)
class Fault:
    """What the first `times` requests for an action do. All faults end when the job has ended."""

    kind: str  # "throw", "crash", "hang", "await-cancel", "slow" or "none"
    when: str = "before"  # "before", "inside" or "after" the transaction that has the effect
    times: int = 1
    cancel: str | None = None  # "soft" or "hard" cancels the job just before the fault


@dataclass(frozen=True)
class Outcome:
    """How a job ends, after its push or after a retry."""

    requests: list[str]  # the actions since then, in order
    books: list[str]  # the steps that are in effect, each once
    state: str  # "done", "cancelled", "undo_failed", or "failed" for any other reason
    error: str = ""  # a part of the error that is reported and stored
    refuses: tuple[str, ...] = ()  # the retries that must now be refused


@dataclass(frozen=True)
class Case:
    faults: dict[str, Fault]
    outcome: Outcome
    # Each is "plain", "command" (the framework's), "fresh", "cancel" or a step's name.
    retries: list[tuple[str, Outcome]] = field(default_factory=list)
    is_large: bool = False  # whether the order needs the child job and the approval
    # "no-approval", "bug", "cancel-at-push", "cancel-in-backoff" or "cancel-in-wait"
    event: str | None = None


LOST_SHIPMENT = {"ship": Fault("throw", "after", FOR_GOOD)}


def steps_before(step):
    return STEPS[: STEPS.index(step)]


def undos_from(step):
    return [UNDO_OF[each] for each in reversed([*steps_before(step), step])]


def repeated(actions, action, times):
    return [each for each in actions for _ in range(times if each == action else 1)]


def done(requests):
    return Outcome(requests, STEPS, "done")


def undone(requests, state="failed", error=""):
    return Outcome(requests, [], state, error, refuses=tuple(STEP_NAMES))


def ends_in_step(step, fault, starts, state="failed", retry="plain"):
    requests = steps_before(step) + [step] * starts
    error = f"cannot {step}" if (fault.kind, state) == ("throw", "failed") else ""
    if step in UNDO_OF:
        outcome = undone(requests + undos_from(step), state, error)
        return Case({step: fault}, outcome, [(retry, done(STEPS))])
    books = STEPS if fault.when == "after" else steps_before(step)
    first = {"plain": step, "command": step, "fresh": "reserve"}.get(retry, retry)
    rest = done(STEPS[STEPS.index(first) :])
    return Case({step: fault}, Outcome(requests, books, state, error), [(retry, rest)])


def ends_in_undo(step, fault, tries, retry="plain"):
    undo, remaining = UNDO_OF[step], undos_from(step)
    finished = [each for each in undos_from("ship") if each not in remaining]
    outcome = Outcome(
        steps_before("ship") + ["ship"] * tries + finished + [undo] * tries,
        steps_before(step) + [step] * (fault.when != "after"),
        "undo_failed",
        f"cannot {undo}" if fault.kind == "throw" else "",
        refuses=("fresh", *STEP_NAMES),
    )
    retries = [(retry, undone(remaining, error="cannot ship")), (retry, done(STEPS))]
    return Case(LOST_SHIPMENT | {undo: fault}, outcome, retries)


def undo_succeeds(undo, fault, starts, tries):
    requests = steps_before("ship") + ["ship"] * tries + repeated(undos_from("ship"), undo, starts)
    return Case(LOST_SHIPMENT | {undo: fault}, undone(requests, error="cannot ship"))


def ends_before_approval(faults, state="failed", event=None, retry="plain"):
    outcome = undone(["reserve", "charge", "check", "refund", "release"], state)
    has_checked = all(fault.kind == "await-cancel" for fault in faults.values())
    again = done(STEPS if has_checked and retry != "fresh" else LARGE_ORDER)
    return Case(faults, outcome, [(retry, again)], is_large=True, event=event)


def fault_cases(kind, tries):
    """A throw is a refusal inside the transaction, and a lost reply after it."""
    # A transaction that hangs would lock the books for all orders; see hang_in_transaction().
    for when in "before" if kind == "hang" else "inside", "after":
        once, always = Fault(kind, when), Fault(kind, when, FOR_GOOD)
        for step in STEPS:
            yield f"{kind}-{when}-{step}-once", Case({step: once}, done(repeated(STEPS, step, 2)))
            yield f"{kind}-{when}-{step}", ends_in_step(step, always, tries)
        for step, undo in UNDO_OF.items():
            yield f"{kind}-{when}-{undo}-once", undo_succeeds(undo, once, 2, tries)
            yield f"{kind}-{when}-{undo}", ends_in_undo(step, always, tries)
    yield f"{kind}-in-child", ends_before_approval({"check": Fault(kind, times=FOR_GOOD)})


def hang_in_transaction(tries):
    """An order that has to run alone."""
    hang = Fault("hang", "inside")
    case = undo_succeeds("refund", hang, 2, tries)
    outcome = replace(case.outcome, requests=repeated(case.outcome.requests, "reserve", 2))
    yield "hang-inside", Case(case.faults | {"reserve": hang}, outcome)


def cancellation_cases(tries, is_pool):
    # Only a pool can interrupt a handler.
    kinds = {"soft": "await-cancel", "hard": "hang" if is_pool else "await-cancel"}
    for (cancel, kind), when, step in product(kinds.items(), ("before", "after"), STEPS):
        fault = Fault(kind, when, cancel=cancel)
        case = ends_in_step(step, fault, 1, "cancelled")
        if (step, kind) == ("receipt", "await-cancel"):  # the handler returns (rule L3)
            case = Case({step: fault}, done(STEPS))
        yield f"cancel-{cancel}-{when}-{step}", case
    for cancel in kinds:
        faults = {"check": Fault(kinds[cancel], cancel=cancel)}
        yield f"cancel-{cancel}-in-child", ends_before_approval(faults, "cancelled")
        for undo, (kind, starts) in product(UNDO_OF.values(), [("slow", 1), ("throw", 2)]):
            fault = Fault(kind, cancel=cancel)
            yield f"cancel-{cancel}-{kind}-{undo}", undo_succeeds(undo, fault, starts, tries)
    for step in STEPS:
        for kind in "throw", "crash":
            fault = Fault(kind, "after", cancel="soft")
            yield f"cancel-and-{kind}-{step}", ends_in_step(step, fault, 1, "cancelled")
        case = ends_in_step(step, Fault("throw", "after"), 1, "cancelled")
        yield f"cancel-in-backoff-{step}", replace(case, event="cancel-in-backoff")
    retries = [("plain", done(STEPS))]
    yield "cancel-at-push", Case({}, undone([], "cancelled"), retries, event="cancel-at-push")


def retry_cases(tries):
    """Each kind of dead job with each retry that it accepts. Outcome.refuses has the others."""
    lost = Fault("throw", "after", FOR_GOOD)
    for retry in "plain", "command", "fresh":
        yield f"undone-{retry}", ends_in_step("ship", lost, tries, retry=retry)
        yield f"child-failed-{retry}", ends_before_approval({"check": lost}, retry=retry)
        for event, state in ("no-approval", "failed"), ("cancel-in-wait", "cancelled"):
            yield f"{event}-{retry}", ends_before_approval({}, state, event, retry)
    for retry in "plain", "command":
        yield f"undo-failed-{retry}", ends_in_undo("charge", lost, tries, retry)
    for retry in "plain", "command", "fresh", *STEPS:
        yield f"committed-{retry}", ends_in_step("receipt", lost, tries, retry=retry)

    # After the approval, every run throws before it reaches the handler.
    unreached = ("ship", "receipt")
    stuck = Outcome(LARGE_ORDER[:3], ["reserve", "charge"], "failed", "a bug", unreached)
    for retry, outcome in {
        "plain": done(["ship", "receipt"]),
        "command": done(["ship", "receipt"]),
        "fresh": done(LARGE_ORDER),
        "reserve": done(LARGE_ORDER),
        "charge": done(LARGE_ORDER[1:]),
        "fraud-check": done(LARGE_ORDER[2:]),
        "approved": done(["ship", "receipt"]),
        "cancel": undone(["refund", "release"], "cancelled"),
    }.items():
        yield f"bug-{retry}", Case({}, stuck, [(retry, outcome)], is_large=True, event="bug")


def cases_without_timeouts(tries, is_pool):
    yield "small", Case({}, done(STEPS))
    yield "large", Case({}, done(LARGE_ORDER), is_large=True)
    yield from cancellation_cases(tries, is_pool)
    yield from fault_cases("throw", tries)
    yield from fault_cases("crash", tries)
    yield from retry_cases(tries)
