# SPDX-License-Identifier: MIT
"""The seed of every randomised test in Python."""
import os


def get_seed() -> int:
    """Prints and returns JOBQUEUE_TEST_SEED, or 1 if it is not set."""
    seed = int(os.environ.get("JOBQUEUE_TEST_SEED") or 1)
    print(f"JOBQUEUE_TEST_SEED={seed}", flush=True)
    return seed
