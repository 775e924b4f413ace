# SPDX-License-Identifier: MIT
"""The rows of cases.py for Laravel 13 (rule H4)."""
import pytest

from comparison import check, parameters
from laravel_runner import Laravel13


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("case", parameters("laravel13"))
def test_case(case, worker, tmp_path):
    check(Laravel13, case, worker, tmp_path)
