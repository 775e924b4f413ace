# SPDX-License-Identifier: MIT
"""The rows of cases.py for Symfony (rule H4)."""
import pytest

from comparison import check, parameters
from symfony_runner import Symfony


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("case", parameters("symfony"))
def test_case(case, worker, tmp_path):
    check(Symfony, case, worker, tmp_path)
