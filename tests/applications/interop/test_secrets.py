# SPDX-License-Identifier: MIT
"""Secrets have the same format and behaviour in PHP (secrets.php) and Python (rule P3)."""
import os
import subprocess
import sys
import traceback
from base64 import b64decode, b64encode
from contextlib import closing
from pathlib import Path

import pytest

from jobqueue import Job, PayloadError, Queue, QueueError, Secret, Worker, task

OLD, NEW = (b64encode(bytes([n]) * 32).decode() for n in (1, 2))
STORED = (
    "jq1.72cd6e84.Y2W5zvN0AWIzkznTMDmu/7HWiUQvss4u1Dg6axTX7RA/th+7eg=="  # "swordfish", with OLD
)


@task("rotate", tries=2, backoff=0)
def rotate(job: Job, token: Secret) -> Secret:
    old = token.reveal()

    def renew() -> Secret:
        return Secret.of(f"{old} step")

    return Secret.of(f"{job.step('new', renew).reveal()} {Secret(job.wait_for('code')).reveal()}")


def python(command, argument):
    if command == "work":
        with closing(Queue(argument)) as queue:
            return Worker(queue, tasks=[rotate], processes=0, output="quiet").run_next()
    try:
        return Secret.of(argument) if command == "of" else Secret(argument).reveal()
    except QueueError as error:
        return f"{error.error_code}: {error}"


def php(*arguments):
    extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
    script = Path(__file__).with_name("secrets.php")
    command = [os.environ["TEST_PHP_EXECUTABLE"], extension, script, *arguments]
    return os.fsdecode(subprocess.check_output(command, timeout=120))


def changed(position):
    data = bytearray(b64decode(STORED[13:]))
    data[position] ^= 1
    return STORED[:13] + b64encode(data).decode()


@pytest.fixture(params=[php, python])
def run(request):
    return request.param


@pytest.fixture(autouse=True)
def set_keys(monkeypatch):
    monkeypatch.setenv("JOBQUEUE_KEYS", OLD)
    return lambda keys: monkeypatch.setenv("JOBQUEUE_KEYS", keys)


@pytest.fixture
def queue(tmp_path):
    with closing(Queue(f"sqlite:{tmp_path}/queue.db")) as queue:
        yield queue


@pytest.mark.parametrize(
    "text", ["", "pässword\n" * 999, "\udcff"], ids=["empty", "long", "binary"]
)
def test_each_language_reveals_the_secrets_of_the_other(text):
    assert python("reveal", php("of", text)) == php("reveal", python("of", text)) == text


def test_ciphertexts_differ(run):
    assert run("of", "a") != run("of", "a")


def test_the_first_key_encrypts_and_every_key_decrypts(run, set_keys):
    set_keys(f"{NEW}, {OLD}\n")
    assert run("reveal", STORED) == "swordfish"
    secret = run("of", "a")
    set_keys(NEW)
    assert run("reveal", secret) == "a"


@pytest.mark.parametrize("keys", ["", ",", OLD[:-1], "ab" * 32, f"{OLD},short"])
def test_missing_or_invalid_keys_name_the_remedy(run, set_keys, keys):
    set_keys(keys)
    assert "openssl rand -base64 32" in run("of", "a")


@pytest.mark.parametrize(
    "text", [*map(changed, (0, 12, -1)), STORED[:-1], STORED[:-4], STORED[:33], STORED[:13], "a"]
)
def test_a_changed_ciphertext_is_rejected(run, text):
    assert run("reveal", text).startswith("invalid_secret: ")


def test_arguments_steps_signals_and_results_stay_encrypted(run, queue, tmp_path):
    id = queue.push("rotate", {"token": Secret.of("swordfish")}, track=True)
    run("work", queue.dsn)
    queue.signal(id, "code", Secret.of("swordfish"))
    (php if run is python else python)("work", queue.dsn)
    assert Secret(queue.find(id).result).reveal() == "swordfish step swordfish"
    stored = b"".join(path.read_bytes() for path in tmp_path.glob("queue.db*") if path.is_file())
    assert b"jq1." in stored and b"swordfish" not in stored and OLD.encode() not in stored


def test_an_unknown_key_is_retried(run, queue, set_keys):
    id = queue.push("rotate", {"token": STORED}, track=True)
    queue.signal(id, "code", STORED)
    set_keys(NEW)
    run("work", queue.dsn)
    error = str(queue.find(id).last_error)
    assert f"lacks the key with the id {STORED[4:12]}" in error and NEW not in error
    set_keys(f"{NEW},{OLD}")
    run("work", queue.dsn)
    assert queue.find(id).state == "done"


@pytest.mark.parametrize(
    "token, reason", [(changed(-1), "not_retryable"), ("swordfish", "undecodable")]
)
def test_an_invalid_secret_is_not_retried(run, queue, token, reason):
    id = queue.push("rotate", {"token": token})
    run("work", queue.dsn)
    assert queue.find(id).reason == reason
    assert "swordfish" not in str(queue.find(id).last_error)


# ---- Python only; phpt/job/secret.phpt has the same for PHP ----------------------------------


def test_a_plaintext_argument_is_not_pushed(queue):
    with pytest.raises(PayloadError, match="expects Secret, got str$"):
        rotate.push(queue, "swordfish")


@pytest.mark.parametrize(
    "options",
    [
        {"unique": True},
        {"unique": "token"},
        {"debounce": 1},
        {"group": "token"},
        {"tags": ["{token}"]},
    ],
)
def test_options_cannot_be_derived_from_a_secret(queue, options):
    with pytest.raises(ValueError, match="from a Secret"):
        task("derived", **options)(lambda token: None).push(queue, Secret(STORED))


@pytest.mark.parametrize("keys", [OLD, NEW, f"{OLD},short"])
def test_the_variables_in_a_traceback_hold_no_key_or_plaintext(set_keys, keys):
    set_keys(keys)
    with pytest.raises(QueueError) as raised:
        Secret(changed(-1)).reveal()
    trace = traceback.TracebackException(
        raised.type, raised.value, raised.tb.tb_next, capture_locals=True
    )
    text = "".join(trace.format())
    assert not any(part in text for part in (OLD, NEW, r"\x01" * 8, r"\x02" * 8, "swordfish"))


def test_a_missing_package_is_named(monkeypatch):
    monkeypatch.setitem(sys.modules, "cryptography.hazmat.primitives.ciphers.aead", None)
    assert "pip install cryptography" in python("of", "a")
