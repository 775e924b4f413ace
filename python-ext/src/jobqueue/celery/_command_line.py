# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Rewrites the command line of `celery worker`, so that the running worker can execute it again.

Celery has changed the directory and the user by then. A relative --workdir would no longer be
found, and --uid needs root even if the process already has that user.
"""
from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from celery.platforms import parse_uid


def repeatable_command() -> list[str]:
    """Returns sys.orig_argv with some of its words replaced."""
    words = _replace_values(without_applied_uid(sys.orig_argv), "--workdir", _absolute_workdir)
    if any(word.partition("=")[0] == "--workdir" for word in words):
        # The interpreter and the script may be relative to the previous directory.
        words[0] = sys.executable
        if sys.argv[0] in words and (script := getattr(sys.modules["__main__"], "__file__", None)):
            words[words.index(sys.argv[0])] = script
    return words


def without_applied_uid(words: Sequence[str]) -> list[str]:
    """Empties a --uid that names the current user. Celery ignores an empty one."""
    return _replace_values(
        words, "--uid", lambda user: "" if user and parse_uid(user) == os.getuid() else user
    )


def _replace_values(words: Sequence[str], option: str, replace: Callable[[str], str]) -> list[str]:
    result = list(words)
    for i, word in enumerate(words):
        if word.startswith(f"{option}="):
            result[i] = f"{option}={replace(word.partition('=')[2])}"
        elif i > 0 and words[i - 1] == option:
            result[i] = replace(word)
    return result


def _absolute_workdir(workdir: str) -> str:
    """Keeps a symbolic link such as `current` in the path, because a deployment may switch it.

    Celery does not record where the command started. That is $PWD, or usually a directory above.
    """
    current = Path.cwd()
    for start in Path(os.environ.get("PWD", current)), *current.parents:
        with suppress(OSError):
            if current.samefile(start / workdir):
                return str(start / workdir)
    return str(current)
