# SPDX-License-Identifier: MIT
"""A task that turns the cycle collector off, and records the memory in use."""
import gc
import tracemalloc

from application import app, record


@app.task(name="import_rows")
def import_rows(rows: str) -> str:
    gc.disable()
    tracemalloc.start()
    record(tracemalloc.get_traced_memory()[0])
    return rows
