# SPDX-License-Identifier: MIT
"""Makes the fault tests, the failover servers and their helpers importable."""

import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path += [str(ROOT / path) for path in ("tests/faults", "tests/failover", "python-ext/tests")]
