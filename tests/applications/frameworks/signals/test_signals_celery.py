# SPDX-License-Identifier: MIT
"""The rows of cases.py for Celery (rule H4)."""
import pytest

from celery_runner import Celery
from comparison import check, parameters


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("case", parameters("celery"))
def test_case(case, worker, tmp_path):
    check(Celery, case, worker, tmp_path)
