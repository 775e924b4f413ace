# SPDX-License-Identifier: MIT
"""A worker frees each finished job, with its payload, without the cycle collector (rule G16)."""
from __future__ import annotations

import re
import subprocess
import sys

import pytest
import uncollected_worker
from conftest import HANG_SECONDS

from jobqueue import Queue


@pytest.mark.parametrize("concurrency", ["1", "2"])
def test_no_job_stays_in_memory_however_it_ends(queue: Queue, dsn: str, concurrency: str) -> None:
    for handler in uncollected_worker.HANDLERS:
        queue.push(handler.__name__)
    command = [sys.executable, uncollected_worker.__file__, dsn, concurrency]
    output = subprocess.check_output(command, text=True, timeout=HANG_SECONDS)
    assert len(queue.jobs(state="dead")) == 6
    assert re.findall(r"^jobs: (\d+)$", output, re.MULTILINE) == ["0"]
