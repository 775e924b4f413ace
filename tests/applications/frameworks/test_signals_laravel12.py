# SPDX-License-Identifier: MIT
"""The rows of signals/cases.py for Laravel 12 (rule H4)."""
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parent / "signals"))
from comparison import check, parameters  # noqa: E402
from laravel_runner import Laravel12  # noqa: E402


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("case", parameters("laravel12"))
def test_case(case, worker, tmp_path):
    check(Laravel12, case, worker, tmp_path)
