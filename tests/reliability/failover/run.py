# SPDX-License-Identifier: MIT
"""Fails over replicated servers under traffic and reports losses, duplicates and recovery time."""

import argparse
import json
import shutil
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from scenarios import SCENARIOS
from servers import OWN_SESSION

HERE = Path(__file__).resolve().parent
LOGS = HERE.parents[2] / "build/logs/failover"
PAGE = HERE.parents[2] / "doc/operations/failover.md"
TABLE_BEGIN, TABLE_END = "<!-- results: begin -->\n", "<!-- results: end -->\n"
# The scenarios run in parallel but start this far apart, because starting their servers is the only
# part that needs much CPU.
START_INTERVAL_SECONDS = 6
TIMEOUT_SECONDS = 360


def run_trial(position, scenario):
    """Runs a scenario in its own process, whose exit removes the servers and workers."""
    time.sleep(position * START_INTERVAL_SECONDS)
    directory = LOGS / scenario.name
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    command = [*OWN_SESSION, sys.executable, "-B", HERE / "trial.py", scenario.name, directory]
    try:
        with open(directory / "trial.log", "w") as log:
            output = subprocess.check_output(command, stderr=log, timeout=TIMEOUT_SECONDS)
        result = json.loads(output)
    except subprocess.SubprocessError:
        result = {"problems": ["the scenario did not finish"]}
    problems = "; ".join(result["problems"])
    status = f"FAILED: {problems} (logs: {directory})" if problems else "ok"
    print(f"{scenario.name}: {status}", flush=True)
    return result


def format_table(scenarios, results):
    table = "| Scenario | Fault | Outage | Pushed | Lost | Duplicated | Recovery |\n"
    table += "|---|---|--:|--:|--:|--:|--:|\n"
    row = "| `{}` | {} | {outage:.0f} s | {pushed} | {lost} | {duplicated} | {recovery:.1f} s |\n"
    for scenario, result in zip(scenarios, results):
        if "pushed" in result:
            table += row.format(scenario.name, scenario.description, **result)
    return table


def write_table(table):
    before, rest = PAGE.read_text().split(TABLE_BEGIN)
    after = rest.split(TABLE_END)[1]
    PAGE.write_text(f"{before}{TABLE_BEGIN}\n{table}\n{TABLE_END}{after}")


def parse_arguments():
    names = [scenario.name for scenario in SCENARIOS]
    parser = argparse.ArgumentParser(prog="./dev failover", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="SCENARIO", help=", ".join(names))
    parser.add_argument(
        "--write", action="store_true", help="update the table in doc/operations/failover.md"
    )
    arguments = parser.parse_args()
    for name in arguments.names:
        if name not in names:
            parser.error(f'unknown scenario "{name}"; choose from {", ".join(names)}')
    if arguments.write and arguments.names:
        parser.error("--write runs all scenarios and takes no names")
    return arguments


def main():
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # exit without waiting for the trials
    arguments = parse_arguments()
    scenarios = [s for s in SCENARIOS if not arguments.names or s.name in arguments.names]
    with ThreadPoolExecutor(len(scenarios)) as executor:
        results = list(executor.map(run_trial, range(len(scenarios)), scenarios))
    table = format_table(scenarios, results)
    print("\n" + table, end="")
    if any(result["problems"] for result in results):
        return 1
    if arguments.write:
        write_table(table)
    return 0


if __name__ == "__main__":
    sys.exit(main())
