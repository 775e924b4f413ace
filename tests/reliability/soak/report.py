# SPDX-License-Identifier: MIT
"""Judges, summarises and plots a run of the soak, using only the files in its directory."""

import csv
import json
import shutil
import subprocess
import traceback
from collections import Counter, defaultdict
from contextlib import redirect_stdout
from datetime import datetime
from statistics import median, quantiles

from paths import HERE, ROOT
import test_orchestration
import test_steps
from sizes import STORES
from workload import DELAY_SECONDS, LEASE_SECONDS, STEADY_CHILDREN, TICK_SECONDS

PAGE = ROOT / "doc/internals/evidence.md"
IMAGE = ROOT / "doc/images/soak.png"
BEGIN, END = "<!-- soak: begin -->\n", "<!-- soak: end -->\n"
ROUNDING_SECONDS = test_steps.ROUNDING_SECONDS
# In a shorter run, caches and retained jobs are still filling up.
MIN_MINUTES_FOR_GROWTH = 15
# Metric: how far the median of the last third of a run may exceed that of the middle third, as a
# fraction plus an amount. Steady growth from zero gives a fraction of 0.67.
ALLOWED_GROWTH = {
    "memory": (0, 512 * 1024),
    "descriptors": (0, 2),
    "records": (0.2, 50),
    "bytes": (0.3, 512 * 1024),
}
ROLES = ["producer", "dashboard"] + [
    f"{language} {role}"
    for language in ("php", "python")
    for role in ("master", "dispatcher", "child")
]


def check_single_job(job):
    pushed, starts = job["pushed"][0], job["start"]
    name = pushed["name"]
    first_start = min((start["time"] for start in starts), default=None)
    reasons = {entry["reason"] for entry in job["dead"]}
    if name == "cancelled":
        if starts:
            yield "a cancelled job ran"
    elif name in ("dead", "timeout"):
        if reasons != {"failed_by_handler" if name == "dead" else "timed_out"}:
            yield f"a job that must die has the reasons {sorted(reasons)}"
    elif not job["end"] or reasons:
        yield f"a job was lost or died: {name} {sorted(reasons)}"
    elif name == "retried" and len(starts) < 2:
        yield "a job was not retried"
    elif name in ("delayed", "unique"):
        if first_start < pushed["pushed"] + DELAY_SECONDS - ROUNDING_SECONDS:
            yield "a delayed job ran early"
    elif name == "paused" and first_start < job["resume"][0]["time"]:
        yield "a job ran in a paused queue"
    if len({start["fence"] for start in starts}) < len(starts):
        yield "two runs had the same fence"
    # On a loaded machine, even a worker that is never killed can lose its lease.
    workers = {start["fence"]: start["worker"] for start in starts}
    for end in job["end"]:
        later = [start["time"] - end["time"] for start in starts if start["fence"] > end["fence"]]
        if "steady" in workers[end["fence"]] and later and min(later) < LEASE_SECONDS / 3:
            yield "a job ran again without a fault"


def check_single_jobs(ledger):
    owners = {}
    for job_id, job in ledger.jobs.items():
        if job["pushed"]:
            yield from (f"{violation} (job {job_id})" for violation in check_single_job(job))
        else:
            yield f"a job was never pushed (job {job_id})"
    for pushed in (entry for entry in ledger.events["pushed"] if entry["key"]):
        owner = owners.setdefault(pushed["key"], pushed["id"])
        ends = ledger.jobs[owner]["end"]
        if owner != pushed["id"] and not any(end["time"] < pushed["time"] for end in ends):
            yield f"two jobs had the same unique key (job {owner})"


def check_audit(ledger):
    audits = ledger.events["audit"]
    if not audits:
        yield "the audit did not run"
    yield from (f"audit: {entry}" for entry in audits if entry["status"] != 0)


def check_orchestration(ledger):
    ended = {end["id"] for end in ledger.events["end"]}
    for job_id in {entry["id"] for entry in ledger.events["pushed"]} - ledger.cancelled - ended:
        yield f"a job with a limit was lost (job {job_id})"
    for name in ("limits", "rate", "ticks", "flows"):
        try:
            with redirect_stdout(None):
                getattr(test_orchestration, f"check_{name}")(ledger)
        except (AssertionError, ValueError) as error:
            yield f"{name}: {traceback.extract_tb(error.__traceback__)[-1].line} {error}"
    ticks = defaultdict(set)
    for context in (start["context"] for start in ledger.starts if start["kind"] == "tick"):
        ticks[context["schedule"]].add(datetime.fromisoformat(context["scheduled_at"]).timestamp())
    for schedule, times in ticks.items():
        times = sorted(times)
        if any(later - earlier > 1.5 * TICK_SECONDS for earlier, later in zip(times, times[1:])):
            yield f"the schedule {schedule} missed a run"


def check_services(events):
    if not events["finished"]:
        yield "the run did not finish; see the logs"
    # A busy store gives 503, and so does /health when it finds a problem.
    statuses = Counter(request["status"] for request in events["request"])
    if statuses.keys() - {200, 503, None} or statuses[200] < 0.9 * statuses.total():
        yield f"the dashboard replied with {dict(statuses)}"
    for entry in events["sizes"]:
        for name, records, _ in entry["sizes"]:
            if records and (name.endswith(("_job", ".job")) or "attach" in name):
                yield f"{records} records were left in {name}"


class StoreReport:
    def __init__(self, directory, series, minutes):
        self.store, self.series, self.minutes = directory.name, series, minutes
        self.single = test_steps.Ledger(directory / "single/ledger")
        self.steps = test_steps.Ledger(directory / "steps/ledger")
        self.orchestration = test_orchestration.Ledger(directory / "orchestration/ledger")

    def thirds(self, role, metric):
        """Returns the medians of the middle and the last third of the run."""
        samples = self.series[role, metric]
        return [
            median([value for at, value in samples if at // (20 * self.minutes) == third] or [0])
            for third in (1, 2)
        ]

    def check_growth(self):
        measured = [(role, metric) for role in ROLES for metric in ("memory", "descriptors")]
        for role, metric in measured + [("jobs", "records"), ("jobs", "bytes")]:
            middle, last = self.thirds(role, metric)
            fraction, amount = ALLOWED_GROWTH[metric]
            if (self.store, role, metric) == ("SQLite", "dashboard", "memory"):
                # It reads the history, whose pages stay in SQLite's cache inside the process.
                history_before, history = self.thirds("history", "bytes")
                amount += max(0, history - history_before)
            if not middle or not last:
                yield f"samples are missing: {role} {metric}"
            elif self.minutes >= MIN_MINUTES_FOR_GROWTH and last > middle * (1 + fraction) + amount:
                yield f"growth: {role} {metric} went from {middle:.0f} to {last:.0f}"

    def violations(self):
        yield from check_services(self.orchestration.events)
        yield from check_single_jobs(self.single)
        yield from check_orchestration(self.orchestration)
        yield from test_steps.find_violations(self.steps)
        yield from check_audit(self.single)
        yield from self.check_growth()

    def largest_growth(self, metric):
        return max(last - middle for middle, last in (self.thirds(r, metric) for r in ROLES))

    def load(self):
        """Returns the figures of the period in which the producer ran."""
        seconds = 60 * self.minutes
        end = self.orchestration.events["began"][0]["time"] + seconds
        jobs = sum(
            len({start["id"] for start in ledger.events["start"] if start["time"] < end})
            for ledger in (self.single, self.steps, self.orchestration)
        )
        busy = sum(e["time"] - e["since"] for e in self.single.events["busy"] if e["time"] < end)
        return {
            "Jobs that ran": jobs,
            "Jobs per second": f"{jobs / seconds:.0f}",
            "Busy time": f"{busy / seconds / sum(STEADY_CHILDREN.values()):.0%}",
        }

    def figures(self):
        events = self.orchestration.events
        first_starts = [job["start"][0] for job in self.single.jobs.values() if job["start"]]
        latencies = [s["time"] - s["pushed"] for s in first_starts if s["name"] == "plain"]
        percentiles = quantiles(latencies, n=100, method="inclusive")
        seconds, cpu = self.series["all", "cpu"][-1]
        replaced = sum(len({pid for _, pid in self.series[role, "pid"]}) > 1 for role in ROLES)
        return self.load() | {
            "Flows": len(events["flow"]),
            "Jobs with steps": len(self.steps.events["pushed"]),
            "Kills": len(events["kill"]),
            "Rolling restarts": len(events["restart"]),
            "Single jobs that completed twice": sum(
                len(job["end"]) > 1 for job in self.single.jobs.values()
            ),
            "Measured processes that were replaced": replaced,
            "Largest growth of memory": f"{self.largest_growth('memory') / 1024:.0f} KiB",
            "Largest growth of descriptors": f"{self.largest_growth('descriptors'):.0f}",
            "Records, middle and last third": "{:.0f}, {:.0f}".format(
                *self.thirds("jobs", "records")
            ),
            "Latency, median": f"{1000 * percentiles[49]:.0f} ms",
            "Latency, 99th percentile": f"{1000 * percentiles[98]:.0f} ms",
            "CPU cores, including the server": f"{cpu / seconds:.2f}",
        }


def read_samples(directory):
    """Returns {store: {(role, metric): [(seconds, value)]}}."""
    samples = {store: defaultdict(list) for store in STORES}
    with open(directory / "samples.csv") as file:
        for row in csv.DictReader(file):
            sample = float(row["seconds"]), float(row["value"])
            samples[row["store"]][row["role"], row["metric"]].append(sample)
    return samples


def plot(directory, minutes):
    variables = f"minutes={minutes}; stores='{' '.join(STORES)}'"
    subprocess.run(["gnuplot", "-e", variables, HERE / "plot.gnuplot"], cwd=directory, check=True)


def format_table(columns):
    rows = [["", *columns], ["---", *["--:"] * len(columns)]]
    for label in max(columns.values(), key=len):
        rows.append([label, *(str(column.get(label, "")) for column in columns.values())])
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def write_page(directory, summary):
    shutil.copy(directory / "soak.png", IMAGE)
    image = "![Memory, descriptors, store size and latency over time](../images/soak.png)"
    before, rest = PAGE.read_text().split(BEGIN)
    PAGE.write_text(f"{before}{BEGIN}\n{summary}\n{image}\n\n{END}{rest.split(END)[1]}")


def main(directory, write):
    run = json.loads((directory / "run.json").read_text())
    samples, columns, violations = read_samples(directory), {}, []
    for store in STORES:
        found, figures = [], {}
        try:
            report = StoreReport(directory / store, samples[store], run["minutes"])
            found += report.violations()
            figures = report.figures()
        except Exception:  # still report on the other stores
            found.append(f"cannot evaluate the run: {traceback.format_exc()}")
        columns[store] = figures | {"Losses and other violations": len(found)}
        violations += [f"{store}: {violation}" for violation in found]
    loads = [load for series in samples.values() for _, load in series["machine", "load"]]
    summary = (
        f"`./dev soak {run['minutes']:g}` on {run['cores']} cores, at a median load average of"
        f" {median(loads or [0]):.1f}:\n\n{format_table(columns)}"
    )
    print("\n" + summary)
    if run["minutes"] < MIN_MINUTES_FOR_GROWTH:
        print(f"Growth is judged only in runs of at least {MIN_MINUTES_FOR_GROWTH} minutes.")
    for violation in violations:
        print("FAILED:", violation)
    plot(directory, run["minutes"])
    print("plot:", directory / "soak.png")
    if write and not violations:
        write_page(directory, summary)
    return int(bool(violations))
