# SPDX-License-Identifier: MIT
"""The push option `tags`."""
import json
import subprocess
import sys
from typing import Any

import pytest

from jobqueue import Job, Queue, Worker


def options_of(queue: Queue, job_id: str) -> dict[str, Any]:
    info = queue.find(job_id)
    assert info
    return info.options


def test_tags_are_stored_with_the_job(queue: Queue) -> None:
    longest = [f"{i:x}" * 128 for i in range(16)]
    for tags in (["App\\User:42", "7", "größe"], longest):
        assert options_of(queue, queue.push("a", tags=tags, unique=tags[0]))["tags"] == tags
    assert options_of(queue, queue.push("a", tags=[])) == {}


@pytest.mark.parametrize(
    "tags, stored",
    [
        (["", "a\0b", "a\x85b", 2**62], ["a b", str(2**62)]),
        ("a, b,", ["a", "b"]),
        (list("aabcdefghijklmnopq"), list("abcdefghijklmnop")),
    ],
)
def test_tags_are_cleaned(tags: Any, stored: list[str]) -> None:
    """Checks rule A11."""
    queue = Queue("memory:")
    assert options_of(queue, queue.push("a", tags=tags))["tags"] == stored


def test_pauses_and_limits_clean_their_tag_too(queue: Queue) -> None:
    tag = "Lovelace, Ada" * 20
    ids = [queue.push("a", tags=[each]) for each in (tag, tag, tag + "!")]
    queue.pause("default", tag=tag)
    running = [queue.reserve() for _ in ids]
    assert [job.id for job in running if job] == [ids[2]]
    queue.limit("default", tag=tag, concurrency=1)
    queue.resume("default", tag=tag)
    running += [queue.reserve() for _ in ids]
    assert [job.id for job in running if job] == [ids[2], ids[0]]
    assert queue.remove_limit("default", tag=tag)


def test_a_long_unique_key_stays_distinct(queue: Queue) -> None:
    first, other, again = (queue.push("a", unique="é" * 150 + end) for end in "121")
    assert first == again != other


def test_the_command_line_reads_tags_from_json_and_from_an_option(queue: Queue, dsn: str) -> None:
    def run(*arguments: str, stdin: str = "") -> str:
        command = [sys.executable, "-m", "jobqueue", *arguments, f"--dsn={dsn}"]
        return subprocess.check_output(command, input=stdin, text=True)

    run("push", "a", "--id=first", "--tags=x,7")
    run("push", "-", stdin=json.dumps({"name": "a", "id": "second", "tags": ["x", "7"]}))
    assert options_of(queue, "first") == options_of(queue, "second") == {"tags": ["x", "7"]}
    assert "tags       x\n           7\n" in run("show", "first")


def tagged(label: str, *tags: str, **options: Any) -> Any:
    return "note", label, {"tags": list(tags), **options}


def run_and_collect_tags(queue: Queue) -> dict[str, list[str]]:
    tags = {}

    def note(job: Job, label: str) -> None:
        if label == "parent":
            job.call_all("call", [tagged("child", "user:2")])
        tags[label] = options_of(queue, job.id).get("tags", [])

    Worker(queue, processes=0, output="quiet").handle("note", note).run(stop_when_empty=True)
    return tags


def test_a_child_job_inherits_tags_and_runs_despite_their_limit(queue: Queue) -> None:
    """Checks rule F9."""
    own = ["batch:0198c0de-0000-7000-8000-000000000000", "user:1"]
    queue.limit("default", tag="user:1", concurrency=1)
    queue.push("note", "parent", tags=own)
    assert run_and_collect_tags(queue) == {"parent": own, "child": ["user:2", "user:1"]}


def test_a_member_of_a_chain_inherits_the_kinds_of_tags_that_it_lacks(queue: Queue) -> None:
    """Checks rule F9."""
    queue.chain(
        [tagged("a", "user:1", "vip"), tagged("b"), tagged("c", "user:2")], then=tagged("then")
    )
    assert run_and_collect_tags(queue) == {
        "a": ["user:1", "vip"],
        "b": ["user:1", "vip"],
        "c": ["user:2", "vip"],
        "then": ["vip"],
    }


def test_a_job_that_follows_several_inherits_their_common_tags(queue: Queue) -> None:
    """Checks rule F9."""
    first = {"a": tagged("a", "user:1", "shop:1"), "b": tagged("b", "shop:1")}
    queue.graph({"merge": tagged("merge", after=["a", "b"]), **first})
    queue.batch(first.values(), then=tagged("then"))
    tags = run_and_collect_tags(queue)
    assert tags["merge"] == tags["then"] == ["shop:1"]
