# SPDX-License-Identifier: MIT
"""A moved job does not return to its old queue (rule F11)."""
import pytest
from application import DRIVER, POOL


@pytest.fixture(params=[DRIVER, POOL])
def app(make_app, request):
    with make_app(request.param) as app:
        yield app


def move(app, *options):
    app.artisan("jobqueue", "move", f"--queue={app.queue}x", f"--to={app.queue}", *options)


def test_releases_chains_and_batches_continue_in_the_new_queue(app):
    app.php(
        f"""$typo = '{app.queue}x';
        dispatch(job('a', fn ($job) => $job->attempts() > 1 || $job->release()))->onQueue($typo);
        Bus::chain([job('b'), job('c'), job('d'), job('e')->onQueue('own')])->onQueue($typo)->dispatch();
        Bus::batch([job('f'), [job('g'), job('h')]])->onQueue($typo)
            ->then(fn () => record('then'))->dispatch();"""
    )
    move(app)
    app.work("--tries=2")
    assert sorted(app.notes()) == ["a 1", "a 2", "b 1", "c 1", "d 1", "f 1", "g 1", "h 1", "then"]


def test_a_failed_job_is_retried_in_the_new_queue(app):
    app.php(f"dispatch(job('a', fn () => throw new DomainException))->onQueue('{app.queue}x');")
    app.work(f"--queue={app.queue}x")
    move(app, "--state=dead")
    app.artisan("queue:retry", "all")
    assert app.php("echo Queue::size();") == "1"
