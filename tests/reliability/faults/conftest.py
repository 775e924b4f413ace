# SPDX-License-Identifier: MIT
"""Makes the helpers in python-ext/tests (stores.py) importable."""
from __future__ import annotations

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "python-ext" / "tests"))
