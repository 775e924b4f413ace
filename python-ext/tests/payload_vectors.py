# SPDX-License-Identifier: MIT
"""Loads the payload test vectors. tests/applications/interop/vectors/README.md describes their
format.
"""
from __future__ import annotations

import base64
import json
import math
import os
import struct
from datetime import datetime
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
# The vectors are in the repository, or next to these tests in a source distribution.
ROOTS = [Path(os.environ.get("JOBQ_SRCDIR") or HERE.parents[1]), HERE.parent]
PATHS = [root / "tests/applications/interop/vectors/payload.json" for root in ROOTS]
VECTORS = json.loads(next(path for path in PATHS if path.is_file()).read_text())


def to_value(typed: Any) -> Any:
    """Converts a vector's typed JSON to a Python value."""
    if isinstance(typed, list):
        return [to_value(item) for item in typed]
    if not isinstance(typed, dict):
        return typed
    ((kind, inner),) = typed.items()
    if kind == "$int":
        return int(inner)
    if kind == "$double":
        special = {"NaN": math.nan, "Infinity": math.inf, "-Infinity": -math.inf}
        return special[inner] if inner in special else struct.unpack(">d", bytes.fromhex(inner))[0]
    if kind == "$bytes":
        return base64.b64decode(inner)
    if kind == "$time":
        year, rest = inner.split("-", 1)
        return datetime.fromisoformat(f"{int(year):04}-{rest}")
    assert kind == "$map"
    return {to_value(key): to_value(item) for key, item in inner}


def identical(a: Any, b: Any) -> bool:
    """Compares values, types and order: 1 is not 1.0, -0.0 is not 0.0, and NaN equals NaN."""
    if type(a) is not type(b):
        return False
    if isinstance(a, dict):
        pairs = zip(a.items(), b.items())
        return len(a) == len(b) and all(
            identical(x, y) and identical(v, w) for (x, v), (y, w) in pairs
        )
    if isinstance(a, list):
        return len(a) == len(b) and all(map(identical, a, b))
    if isinstance(a, float):
        return struct.pack(">d", a) == struct.pack(">d", b) or (math.isnan(a) and math.isnan(b))
    return bool(a == b)
