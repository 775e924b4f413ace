# SPDX-License-Identifier: MIT
"""No job is lost when workers and stores fail under the adapters (rule C5)."""
import pytest
from stores import SERVERS
from trial import FAILURES, SHORT_LEASE


@pytest.mark.parametrize("store", SERVERS)
def test_crashes_and_outages_lose_no_job(trial):
    names = trial.run(FAILURES, SHORT_LEASE)
    assert trial.violations(names) == []
