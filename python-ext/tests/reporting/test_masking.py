# SPDX-License-Identifier: MIT
"""Rule P3: revealed secrets are masked. The handlers are in secret_worker.py."""
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import HANG_SECONDS
from jobqueue import Job, Queue, Secret

pytest.importorskip("cryptography")


@pytest.fixture(autouse=True)
def keys(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")


def begin(queue: Queue, *secrets: str) -> Job:
    queue.push("job")
    job = queue.reserve()
    assert job
    for secret in secrets:
        Secret.of(secret).reveal()
    return job


def stored_message(queue: Queue, job: Job, message: str) -> str | None:
    job.fail(message)
    info = queue.find(job.id)
    assert info and info.last_error
    return info.last_error["message"]


@pytest.mark.parametrize("processes", [0, 1])
def test_no_kind_of_failure_stores_the_plaintext(queue: Queue, dsn: str, processes: int) -> None:
    names = ["raises", "fails", "in_step", "in_child", "in_thread", "concurrently", "concurrently"]
    if processes:
        names.append("is_killed")
    ids = [queue.push(name, Secret.of(f"swordfish{i}")) for i, name in enumerate(names)]
    program = Path(__file__).with_name("secret_worker.py")
    subprocess.run([sys.executable, program, dsn, str(processes)], check=True, timeout=HANG_SECONDS)
    for id in ids:
        info = queue.find(id)
        assert info
        stored = repr([info.last_error, info.history, queue.steps(id)])
        assert "key=***" in stored and "swordfish" not in stored, info.name


@pytest.mark.parametrize(
    "secrets, message, expected",
    [
        (["abc", "abcdef", "efgh"], "abcdefgh, abc", "***, ***"),
        (["x"], "x-x-x", "***-***-***"),
        ([""], "text", "text"),
        (["a\0\nñ"], "<a\0\nñ>", "<***>"),
        (["k" * 40000], "k" * 40000 + "!", "***!"),
        (["first", *["again"] * 1100], "first again", "*** ***"),
        ([f"<{n}>" for n in range(1025)], "<0> <1> <1024>", "<0> *** ***"),
    ],
    ids=["overlapping", "short", "empty", "escaped", "truncated", "repeated", "too many"],
)
def test_a_message_is_masked(queue: Queue, secrets: list[str], message: str, expected: str) -> None:
    job = begin(queue, *secrets)
    job.log(message)
    assert stored_message(queue, job, message) == expected
    info = queue.find(job.id)
    assert info and info.history[0]["log"] == expected


def test_a_secret_is_masked_only_in_the_attempts_that_were_running(queue: Queue) -> None:
    earlier, later = begin(queue, "404"), begin(queue, "other")
    assert stored_message(queue, later, "status 404") == "status 404"
    assert stored_message(queue, earlier, "PIN 404") == "PIN ***"
