# SPDX-License-Identifier: MIT
"""The adapter still works when a release of Celery or kombu adds an optional parameter."""
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from overrides import find_problems  # noqa: E402


def test_overrides_accept_and_forward_new_parameters():
    # Celery never creates our Message, and passes a worker its options by name.
    exempt = ["Message.__init__", "CeleryMixin.Worker"]
    assert find_problems("jobqueue.celery", "celery", "kombu") == exempt
