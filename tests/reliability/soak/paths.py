# SPDX-License-Identifier: MIT
"""Makes the fault tests, the failover servers and their helpers importable."""

import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path += [
    str(ROOT / path)
    for path in ("tests/reliability/faults", "tests/reliability/failover", "python-ext/tests")
]
