# SPDX-License-Identifier: MIT
"""The rows of cases.py for Laravel 12 (rule H4)."""
import pytest

from comparison import check, parameters
from laravel_runner import Laravel12


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("case", parameters("laravel12"))
def test_case(case, worker, tmp_path):
    check(Laravel12, case, worker, tmp_path)
