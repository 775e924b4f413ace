# SPDX-License-Identifier: MIT
"""The adapter still works when a release of Celery or kombu adds an optional parameter."""
from overrides import find_problems


def test_overrides_accept_and_forward_new_parameters():
    # Celery never creates our Message, and passes a worker its options by name.
    exempt = ["Message.__init__", "CeleryMixin.Worker"]
    assert find_problems("jobqueue.celery", "celery", "kombu") == exempt
