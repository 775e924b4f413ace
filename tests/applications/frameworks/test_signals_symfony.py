# SPDX-License-Identifier: MIT
"""The rows of signals/cases.py for Symfony (rule H4)."""
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parent / "signals"))
from comparison import check, parameters  # noqa: E402
from symfony_runner import Symfony  # noqa: E402


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("case", parameters("symfony"))
def test_case(case, worker, tmp_path):
    check(Symfony, case, worker, tmp_path)
