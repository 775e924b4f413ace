# SPDX-License-Identifier: MIT
"""The push option `tags`."""
import json
import subprocess
import sys
from typing import Any

import pytest

from jobqueue import Queue


def options_of(queue: Queue, job_id: str) -> dict[str, Any]:
    info = queue.find(job_id)
    assert info
    return info.options


def test_tags_are_stored_with_the_job(queue: Queue) -> None:
    longest = [f"{i:x}" * 128 for i in range(16)]
    for tags in (["App\\User:42", "7", "größe"], longest):
        assert options_of(queue, queue.push("a", tags=tags, unique=tags[0]))["tags"] == tags
    assert options_of(queue, queue.push("a", tags=[])) == {}


@pytest.mark.parametrize("tags", [[""], ["a,b"], ["a\nb"], ["x" * 129], ["x"] * 17])
def test_invalid_tags_are_rejected(tags: list[str]) -> None:
    with pytest.raises(ValueError, match='"tags" must be at most 16 tags, each 1 to 128 bytes'):
        Queue("memory:").push("a", tags=tags)


def test_the_command_line_reads_tags_from_json_and_from_an_option(queue: Queue, dsn: str) -> None:
    def run(*arguments: str, stdin: str = "") -> str:
        command = [sys.executable, "-m", "jobqueue", *arguments, f"--dsn={dsn}"]
        return subprocess.check_output(command, input=stdin, text=True)

    run("push", "a", "--id=first", "--tags=x,7")
    run("push", "-", stdin=json.dumps({"name": "a", "id": "second", "tags": ["x", "7"]}))
    assert options_of(queue, "first") == options_of(queue, "second") == {"tags": ["x", "7"]}
    assert "tags       x\n           7\n" in run("show", "first")
