# SPDX-License-Identifier: MIT
"""The rows of signals/cases.py for Celery (rule H4)."""
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parent / "signals"))
from celery_runner import Celery  # noqa: E402
from comparison import check, parameters  # noqa: E402


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("case", parameters("celery"))
def test_case(case, worker, tmp_path):
    check(Celery, case, worker, tmp_path)
