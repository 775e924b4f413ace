# SPDX-License-Identifier: MIT
"""Usage: run.py PERIOD SCENARIO=DSN...

Runs the scenarios at the same time, and prints their results as JSON. Each has its own store,
provider and two workers. All figures come from the provider's record of the calls.
"""
import asyncio
import json
import random
import signal
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from jobqueue import Queue
from provider import Call, Counting, Provider

SEED = 1
QUOTA = 1_000_000
LARGEST_ESTIMATE = QUOTA // 50
CUSTOMERS = 20
JOBS = 2000  # nearly twice as many as can run
# A backlog starts in a burst, which returns whenever its charges end: after the period and the
# quota's margin. The measurement therefore spans whole cycles, and begins between two bursts.
CYCLE_IN_PERIODS = 1.05
SKIPPED_CYCLES, MEASURED_CYCLES = 1.5, 4
KILLS_PER_PERIOD = 3


@dataclass(frozen=True)
class Scenario:
    counting: Counting
    reports: str  # the argument of worker.py
    budget: int | None = None  # of each customer
    has_kills: bool = False


SCENARIOS = {
    "unreported": Scenario("at_end", "none"),
    "at_end": Scenario("at_end", "all"),
    "refunds": Scenario("refunds", "all"),
    "keeps": Scenario("keeps", "group_only", budget=QUOTA // 10),
    "keeps_misreported": Scenario("keeps", "all", budget=QUOTA // 10),
    # The budgets add up to less than the quota, so they are what holds the jobs back.
    "kills": Scenario("refunds", "all", budget=QUOTA // 25, has_kills=True),
}


def fill_store(dsn: str, scenario: Scenario, per: float) -> None:
    generator = random.Random(SEED)
    with Queue(dsn) as queue:
        queue.limit("llm", quota=QUOTA, per=per)
        if scenario.budget:
            queue.limit("llm", "customer:*", quota=scenario.budget, per=per)
        jobs = []
        for number in range(JOBS):
            customer = f"customer:{number % CUSTOMERS}"
            estimate = generator.randint(1, LARGEST_ESTIMATE)
            options = {"queue": "llm", "group": customer, "cost": estimate, "tries": 10}
            jobs.append(("complete", {"customer": customer, "estimate": estimate}, options))
        queue.push_many(jobs)


def start_worker(dsn: str, port: int, scenario: Scenario) -> subprocess.Popen[bytes]:
    script = Path(__file__).with_name("worker.py")
    command = [sys.executable, str(script), dsn, str(port), scenario.reports]
    return subprocess.Popen(command, stdout=sys.stderr, process_group=0)


def kill(worker: subprocess.Popen[bytes]) -> None:
    if worker.poll() is not None:
        raise RuntimeError(f"a worker exited with status {worker.returncode}")
    worker.send_signal(signal.SIGSTOP)  # so that it cannot replace its dispatcher
    subprocess.run(["pkill", "-KILL", "-P", str(worker.pid)], check=True)
    worker.kill()
    worker.wait()


def highest_use_by_a_customer(calls: list[Call], per: float) -> int:
    """Returns the most tokens that the calls which one customer began in any period have used."""
    return max(
        sum(
            call.used
            for call in calls
            if call.customer == first.customer and 0 <= call.started - first.started < per
        )
        for first in calls
    )


def summarize(provider: Provider, scenario: Scenario, start: float, end: float) -> dict[str, float]:
    """Only the use is limited to the time from `start` to `end`. Shares are in percent."""
    calls, periods = provider.calls, (end - start) / provider.per
    used = sum(call.used for call in calls if start <= call.started < end) / periods
    results = {
        "calls": len(calls),
        "used": 100 * used / QUOTA,
        "refused": 100 * provider.refusals / (provider.refusals + len(calls)),
    }
    if scenario.budget and scenario.has_kills:
        results["lost_calls"] = sum(call.has_lost_client for call in calls)
        results["mean_budget"] = 100 * used / CUSTOMERS / scenario.budget
        highest = highest_use_by_a_customer(calls, provider.per)
        results["highest_budget"] = 100 * highest / scenario.budget
    return results


async def measure(name: str, dsn: str, per: float) -> dict[str, float]:
    scenario = SCENARIOS[name]
    provider = Provider(scenario.counting, QUOTA, per, SEED + 1)
    server = await asyncio.start_server(provider.serve, "127.0.0.1", 0, backlog=1000)
    port = server.sockets[0].getsockname()[1]
    workers = [start_worker(dsn, port, scenario) for _ in range(2)]
    try:
        while not provider.calls and workers[0].poll() is None:
            await asyncio.sleep(0.1)
        start = provider.calls[0].started + SKIPPED_CYCLES * CYCLE_IN_PERIODS * per
        end = start + MEASURED_CYCLES * CYCLE_IN_PERIODS * per
        while time.monotonic() < end:
            await asyncio.sleep(min(per / KILLS_PER_PERIOD, end - time.monotonic()))
            if scenario.has_kills:
                await await_next_call(provider, end)
                for index, worker in enumerate(workers):  # either one may have all the calls
                    kill(worker)
                    workers[index] = start_worker(dsn, port, scenario)
    finally:
        server.close()
        for worker in workers:
            kill(worker)
    await asyncio.sleep(max(call.ended for call in provider.calls) + 0.1 - time.monotonic())
    results = summarize(provider, scenario, start, end)
    return {f"tokens_{name}_{key}": value for key, value in results.items()}


async def await_next_call(provider: Provider, deadline: float) -> None:
    """A kill between two bursts would interrupt nothing."""
    count = len(provider.calls)
    while len(provider.calls) == count and time.monotonic() < deadline:
        await asyncio.sleep(provider.per / 120)


async def main(per: float, dsns: dict[str, str]) -> None:
    for name, dsn in dsns.items():
        fill_store(dsn, SCENARIOS[name], per)
    results = await asyncio.gather(*(measure(name, dsn, per) for name, dsn in dsns.items()))
    print(json.dumps({key: value for each in results for key, value in each.items()}))


asyncio.run(main(float(sys.argv[1]), dict(each.split("=", 1) for each in sys.argv[2:])))
