# SPDX-License-Identifier: MIT
"""A module that the worker must not import merely because a message names it."""
from pathlib import Path

from .api import task

Path("imported").touch()


@task
def hidden():
    pass
