# SPDX-License-Identifier: MIT
"""Combines the features at random, and checks the promised behaviour. See README.md."""
import argparse
import logging
import os
import random
import re
import shutil
import sys
import tempfile
import traceback
from collections import Counter, defaultdict
from concurrent.futures import ProcessPoolExecutor, as_completed
from itertools import product

import stores
from checks import CHECKS
from history import History
from live import Live
from lockstep import Lockstep, compare
from workload import Workload

MODES = {"lockstep": Lockstep, "live": Live}


class Verdict:
    """The number of cases that each check has judged in a trial, and the texts of violations."""

    def __init__(self, trial, reference=None):
        """`reference` is a trial in lockstep that must have had the same results."""
        self.cases, self.violations = Counter(), defaultdict(list)
        history = History(trial.ledger.read(), trial.is_live)
        for entry in history.events["violation"]:
            self.violations[entry["check"]].append(entry["text"])
        for name, check in CHECKS.items():
            self.add(name, check(history))
        if reference:
            self.add("stores_agree", compare(reference, trial))

    def add(self, check, cases):
        for holds, text in cases:
            self.cases[check] += 1
            if not holds:
                self.violations[check].append(text)


def plan_routes(seed, mode, operations):
    """Returns the stores that each trial of the seed uses. The seed decides which is the first."""
    kinds = stores.selected_kinds()
    rotated = kinds[seed % len(kinds) :] + kinds[: seed % len(kinds)]
    if mode == "live":
        return [rotated]
    has_copy = any(name == "copy" for name, _ in operations)
    return [[kind] for kind in kinds] + ([rotated * 2] if has_copy else [])


def run_seed(seed, mode, arguments):
    """Returns the numbers of judged cases, a line per failed check, and the ledgers' directory."""
    logging.disable()  # the planned failures
    workload = Workload(seed, MODES[mode].is_live)
    operations = workload.operations(arguments.operations)
    root = tempfile.mkdtemp(prefix=f"combinations-{seed}-{mode}-")
    cases, failures, reference = Counter(), defaultdict(dict), None
    for route in plan_routes(seed, mode, operations):
        label = route[0] if len(route) == 1 else f"from-{route[0]}"
        os.mkdir(directory := f"{root}/{label}")
        trial = MODES[mode](route, directory, workload.features)
        try:
            trial.run(operations)
        except Exception:
            trial.ledger.report("unexpected_error", traceback.format_exc())
        if not arguments.keep:
            for store in trial.stores:
                store.drop()
        verdict = Verdict(trial, reference)
        reference = reference or trial
        cases += verdict.cases
        for check, texts in verdict.violations.items():
            failures[check][label] = texts[0]
    lines = [
        f"{check} ({', '.join(texts)}): {next(iter(texts.values()))}"
        for check, texts in failures.items()
    ]
    if not lines and not arguments.keep:
        shutil.rmtree(root)
    return cases, lines, root


def run_in_parallel(seeds, modes, arguments):
    """Yields the seed, the mode and the results of each run_seed() as it ends."""
    # Trials often wait. Many more at once would use up PostgreSQL's connections.
    pool = ProcessPoolExecutor(int(os.environ.get("JOBQUEUE_TEST_JOBS") or 6))
    try:
        tasks = {pool.submit(run_seed, *key, arguments): key for key in product(seeds, modes)}
        for task in as_completed(tasks):
            yield *tasks[task], *task.result()
    finally:
        pool.shutdown(cancel_futures=True)  # Ctrl-C must not wait for the remaining seeds


def parse_seeds(text):
    match = re.fullmatch(r"(\d+)(?:-(\d+))?", text)
    if not match or not (seeds := range(int(match[1]), int(match[2] or match[1]) + 1)):
        raise argparse.ArgumentTypeError(f'"{text}" is not a number or a range such as 1-20')
    return seeds


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev combine", description=__doc__)
    add = parser.add_argument
    add("seeds", nargs="*", type=parse_seeds, metavar="SEEDS", help="N or FIRST-LAST")
    add("--count", type=int, default=20, help="the number of random seeds, without SEEDS (20)")
    add("--mode", choices=MODES, help="run only this mode")
    add("--operations", type=int, default=50, help="the number of operations per trial (50)")
    add("--keep", action="store_true", help="keep all ledgers and stores")
    for kind in set(stores.selected_kinds()) - set(stores.KINDS):
        parser.error(f'unknown store "{kind}" (allowed: {", ".join(stores.KINDS)})')
    return parser.parse_args()


def main():
    arguments = parse_arguments()
    first = int(os.environ.get("JOBQUEUE_TEST_SEED") or random.randrange(10**9))
    seeds = [seed for seeds in arguments.seeds for seed in seeds]
    seeds = seeds or range(first, first + arguments.count)
    modes = [arguments.mode] if arguments.mode else MODES
    totals, failed = Counter(), set()
    for seed, mode, cases, lines, directory in run_in_parallel(seeds, modes, arguments):
        totals += cases
        result = "FAILED" if lines else "ok"
        kept = f", see {directory}" if os.path.exists(directory) else ""
        print(f"seed {seed} {mode}: {result}{kept}", *lines, sep="\n    ", flush=True)
        if lines:
            failed.add(seed)
    print("cases:", ", ".join(f"{check} {count}" for check, count in sorted(totals.items())))
    kinds = ", ".join(stores.selected_kinds())
    print(f"{len(seeds) - len(failed)} seeds passed, {len(failed)} failed on {kinds}")
    if failed:
        print("to repeat them: ./dev combine", *sorted(failed))
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
