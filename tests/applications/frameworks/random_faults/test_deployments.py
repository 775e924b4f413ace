# SPDX-License-Identifier: MIT
"""Stopping and restarting the adapters' workers neither loses nor repeats a job."""
import pytest
from stores import SERVERS
from trial import DEPLOYMENTS, LONG_LEASE


@pytest.mark.parametrize("store", SERVERS)
def test_deployments_run_every_job_exactly_once(trial):
    names = trial.run(DEPLOYMENTS, LONG_LEASE)
    assert trial.violations(names, exactly_once=True) == []
