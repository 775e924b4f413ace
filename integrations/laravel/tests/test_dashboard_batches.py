# SPDX-License-Identifier: MIT
"""What the dashboard's API says about the batches of Bus::batch()."""
import json

import pytest


@pytest.fixture
def app(pool):
    return pool


def show(app, batch, after="null"):
    return json.loads(
        app.php(
            rf"""$class = JobQueue\Laravel\Monitoring\DashboardBatches::class;
            echo app($class, ['hidesErrors' => false])->reply('{batch}', {after})->getContent();"""
        )
    )


def run_batch(app, jobs):
    batch = app.php(f"echo Bus::batch({jobs})->allowFailures()->dispatch()->id;")
    app.work()
    return batch


@pytest.mark.parametrize(
    "interface",
    ["", r"implements Illuminate\Contracts\Queue\ShouldBeEncrypted"],
    ids=["plain", "encrypted"],
)
def test_a_batch_whose_chain_has_failed_is_failed(app, interface):
    app.on_boot(rf"class Own extends Fixtures\TestJob {interface} {{}}")
    failing = "job('b', fn () => throw new Error, 'Own')"
    shown = show(app, run_batch(app, f"[job('a'), [{failing}, job('c'), job('d')]]"))
    assert [shown[key] for key in ("state", "done", "failed", "chained")] == ["failed", 1, 1, 2]


def test_a_batch_is_unfinished_while_its_retried_job_waits(app):
    batch = run_batch(app, "[job('a', fn () => throw new Error)]")
    assert show(app, batch)["state"] == "failed"
    app.artisan("queue:retry-batch", batch)
    assert show(app, batch)["state"] == "unfinished"


def test_a_page_beyond_the_failed_jobs_shows_the_last_one(app):
    batch = run_batch(app, "[job('a', fn () => throw new Error)]")
    assert len(show(app, batch, after="'25'")["failed_jobs"]) == 1
