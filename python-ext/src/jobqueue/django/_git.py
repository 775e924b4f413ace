# SPDX-License-Identifier: MIT
"""Keeps the files of an SQLite store out of the project's git repository."""
from __future__ import annotations

import re
import subprocess
from contextlib import suppress
from pathlib import Path
from urllib.parse import unquote, urlsplit

from ..queue import Queue


def exclude_sqlite_files(queue: Queue) -> None:
    """Adds the database and the files beside it to info/exclude, unless git ignores them already.

    Changing .gitignore would leave a modified file in the checkout of a server. Does nothing
    without git, a repository or write access.
    """
    if queue.driver != "sqlite":
        return
    file = Path(unquote(urlsplit(queue.dsn).path))
    names = [file.name + suffix for suffix in ("", "-wal", "-shm", "-reserve")]

    def git(*arguments: str) -> list[str]:
        run = subprocess.run(["git", *arguments], cwd=file.parent, capture_output=True, check=False)
        return run.stdout.decode(errors="surrogateescape").splitlines()

    with suppress(OSError):
        found = git("rev-parse", "--show-prefix", "--git-path", "info/exclude")
        if len(found) != 2 or len(git("check-ignore", "--no-index", "--", *names)) == len(names):
            return
        directory, exclude = found[0], file.parent / found[1]
        patterns = ["/" + re.sub(r"[*?[\\]", r"\\\g<0>", directory + name) for name in names]
        exclude.parent.mkdir(exist_ok=True)
        with exclude.open("a+", errors="surrogateescape") as stream:
            stream.seek(0)
            if not set(patterns) <= set(stream.read().splitlines()):
                stream.write("\n" + "\n".join(patterns) + "\n")
