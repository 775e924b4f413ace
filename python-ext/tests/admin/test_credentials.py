# SPDX-License-Identifier: MIT
"""Arguments that are named like credentials are hidden wherever they are shown (rule P5)."""
from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from conftest import wait_for
from store_dump import dump_store
from stores import STORES, fresh_store

from jobqueue import Dashboard, Queue, State, Worker

VALUE, HIDDEN = "swordfish", "(hidden)"
PAYLOADS = {
    "flat": {"user": 1, "token": VALUE},
    "adapter": {"$arguments": {"user": 1, "token": VALUE}, "envelope": VALUE},
    "large": {"user": 1, "token": VALUE, "file": b"x" * 5000},
}
each_payload = pytest.mark.parametrize("payload", PAYLOADS.values(), ids=list(PAYLOADS))


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


def work(queue: Queue, **options: Any) -> list[Any]:
    """Completes the jobs, and returns their payloads."""
    payloads: list[Any] = []
    worker = Worker(queue, processes=0, output="quiet", **options)
    worker.handle("a", lambda job, payload: payloads.append(payload))
    worker.run(stop_when_empty=True)
    return payloads


def get(queue: Queue, path: str, query: str = "") -> Any:
    status, _, body = Dashboard(queue).handle("GET", f"/api/{path}?{query}", "/", "", "", b"")
    assert status == 200
    return json.loads(body)


def shown(payload: Any) -> Any:
    queue = Queue("memory:")
    queue.push("a", payload)
    return queue.jobs()[0].arguments


@pytest.mark.parametrize(
    "name",
    """password newPassword DB_PASSWD passphrase pwd client_secret accessToken api_key apiKey
    X-API-KEY apikey profile_key s3_secret_key privateKeyPem credentials Authorization cookie signature webhookSignature
    otp OTP otp_code smsOtp userOTP otpcode totp dsn SENTRY_DSN sentryDsn cvv cvv2 card-cvc""".split(),
)
def test_credential_is_masked(name: str) -> None:
    assert shown({name: VALUE}) == {name: HIDDEN}


@pytest.mark.parametrize("name", ["otp", "smsOtp", "totp", "CVV", "card_cvc", "password", "token"])
def test_numeric_code_is_masked(name: str) -> None:
    assert shown({name: 123, "otp_id": 7}) == {name: HIDDEN, "otp_id": 7}
    assert shown({name: [123]}) == {name: [HIDDEN]}


def test_other_arguments_are_shown() -> None:
    payload = {"author": "a", "passenger": "b", "key": "c", "max_tokens": 9, "password": None}
    assert shown(payload) == payload


@pytest.mark.parametrize(
    "name", "footprint HOTPOT screenshotPath fieldsNeeded dsName cvContent cvVersion".split()
)
def test_abbreviation_inside_or_across_words_is_shown(name: str) -> None:
    assert shown({name: VALUE}) == {name: VALUE}


@pytest.mark.parametrize("name", "s3_key sortKey cache-key top_keywords token_type".split())
def test_name_that_only_resembles_a_credential_is_shown(name: str) -> None:
    assert shown({name: VALUE}) == {name: VALUE}


def test_lists_and_nested_arguments_are_masked() -> None:
    payload = {"tokens": [VALUE, 1], "smtp": {"api_key": VALUE}, "secrets": {"a": VALUE}}
    assert shown(payload) == {"tokens": [HIDDEN, 1], "smtp.api_key": HIDDEN, "secrets.a": HIDDEN}


@each_payload
def test_done_job_keeps_no_credential(queue: Queue, dsn: str, payload: Any) -> None:
    queue.push("a", payload, id="remembered", idempotent=True)
    assert work(queue) == [payload]
    assert [job.arguments for job in queue.jobs()] == [{"user": 1, "token": HIDDEN}]
    assert VALUE.encode() not in dump_store(dsn)
    assert queue.jobs(arg=f"token={VALUE}") == queue.jobs(arg=f"token={HIDDEN}") == []


@each_payload
def test_filter_uses_the_real_value(queue: Queue, payload: Any) -> None:
    queue.push("a", payload)
    [job] = get(queue, "jobs", f"state=ready&arg=token%3D{VALUE}")["jobs"]
    assert job["arguments"]["token"] == HIDDEN and VALUE not in str(job)
    assert queue.cancel(arg=f"token={HIDDEN}") == 0
    assert queue.cancel(arg=f"token={VALUE}") == 1
    assert queue.retry(arg=f"token={VALUE}", reason="any") == 1
    assert work(queue, keep_done=60) == [payload]
    assert queue.delete(arg=f"token={VALUE}", state=State.DONE) == 1
    assert queue.jobs() == []


@each_payload
def test_pause_uses_the_real_value(queue: Queue, payload: Any) -> None:
    queue.pause("default", arg=f"token={VALUE}")
    queue.push("a", payload)
    queue.push("a", {"token": "other"})
    assert work(queue) == [{"token": "other"}]


def test_store_can_keep_nothing(dsn: str) -> None:
    """Follows the table in SECURITY.md."""
    queue = Queue(dsn, history_size=0, keep_dead=1)
    for name in "a", "fails":
        queue.push(name, {"note": VALUE}, tags=[VALUE], context={"note": VALUE}, tries=1)
    queue.chain([("a", VALUE), ("a", VALUE)], keep_for=1)
    assert VALUE.encode() in dump_store(dsn)

    def is_gone() -> bool:
        worker = Worker(queue, processes=0, output="quiet", lease=1)
        worker.handle("a", lambda job, payload: payload)
        worker.handle("fails", lambda job, payload: int(payload["note"]))
        worker.run(max_time=1)
        return VALUE.encode() not in dump_store(dsn)

    wait_for(is_gone, "the workers to delete everything")
