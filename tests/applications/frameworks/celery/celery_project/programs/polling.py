# SPDX-License-Identifier: MIT
"""A result backend without counters, where the task celery.chord_unlock polls for each chord."""
import os
from pathlib import Path

from celery.backends.filesystem import FilesystemBackend

from common_tasks import add
from harness import create_app, program
from programs import chords


class AtomicFilesystemBackend(FilesystemBackend):
    """Celery's own class lets a reader see a partly written result."""

    def set(self, key, value):
        temporary = Path(f"result-{os.getpid()}")
        temporary.write_bytes(value.encode() if isinstance(value, str) else value)
        temporary.replace(os.fsdecode(self._filename(key)))


app = create_app(
    result_backend=f"programs.polling:AtomicFilesystemBackend+file://{Path.cwd()}",
    result_chord_retry_interval=0.05,
)


@program
def result():
    return add.delay(1, 2).get(interval=0.01)


@program
def chord_in_a_chain():
    return chords.in_a_chain()


@program
def nested_chords():
    return chords.nested()


@program
def chord_member_fails():
    return chords.member_fails()
