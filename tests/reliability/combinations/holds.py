# SPDX-License-Identifier: MIT
"""Holds and releases jobs on Redis, as the PHP adapters do in a transaction (rule B15).

Python has no method for the release, so this module calls the C library.
"""
import ctypes
from collections import defaultdict

HOLD_SECONDS = 300


class Hold(ctypes.Structure):
    _fields_ = [("id", ctypes.c_char_p)] + [
        (name, ctypes.c_int64) for name in ("hold_ms", "delay_ms", "max_wait_ms")
    ]


def can_hold(spec):
    """A push that may be merged into another job needs more than a release."""
    options = spec["options"]
    return not options.keys() & {"unique", "idempotent"} and options.get("delay", 0) < HOLD_SECONDS


def held_message(spec):
    return spec["name"], spec, {**spec["options"], "delay": HOLD_SECONDS}


def release(dsn, specs, results):
    """`results` has the id of each job, or the exception that has refused it."""
    by_queue = defaultdict(list)
    for spec, id in zip(specs, results, strict=True):
        if isinstance(id, str):
            delay_ms = round(spec["options"].get("delay", 0) * 1000)
            by_queue[spec["options"]["queue"]].append(
                Hold(id.encode(), HOLD_SECONDS * 1000, delay_ms)
            )
    library, handle = ctypes.CDLL("libjobqueue.so.0"), ctypes.c_void_p()
    assert library.jobq_queue_new(dsn.encode(), None, ctypes.byref(handle)) == 0
    try:
        for queue, holds in by_queue.items():
            array, count = (Hold * len(holds))(*holds), ctypes.c_size_t(len(holds))
            assert library.jobq_queue_release_holds(handle, queue.encode(), array, count) == 0
    finally:
        library.jobq_queue_free(handle)
