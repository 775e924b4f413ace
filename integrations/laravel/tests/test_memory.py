# SPDX-License-Identifier: MIT
"""A worker frees each finished job without PHP's cycle collector (rule G16)."""
import pytest
from application import DRIVER, POOL, STOCK

PAYLOAD_BYTES = 100_000
JOBS = 8

# Without php.ini, and with php.ini-development, a stack trace holds the arguments of each call.
RECORD_MEMORY = """
gc_disable();
ini_set('zend.exception_ignore_args', '0');
Queue::before(fn () => record(memory_get_usage()));
"""

# The code that dispatches each kind of job.
PLAIN = {
    "succeeds": "dispatch(new LargeJob('succeed'))",
    "fails_for_good": "dispatch(new LargeJob('raise'))",
    "is_retried": "dispatch(new LargeJob('raiseOnce', tries: 2))",
    "is_released": "dispatch(new LargeJob('releaseOnce', tries: 2))",
    "has_no_tries_left": "dispatch(new LargeJob('releaseOnce'))",
    "fails_itself": "dispatch(new LargeJob('giveUp'))",
    "fails_in_a_transaction": "dispatch(new LargeJob('giveUpInTransaction'))",
    "is_batched": "Bus::batch([new LargeJob('succeed'), new LargeJob('raise')])->dispatch()",
    "is_chained": "Bus::chain([new LargeJob('succeed'), new LargeJob('raise')])->dispatch()",
    "is_unique": "dispatch(new UniqueLargeJob('succeed'))",
    "has_middleware": "dispatch(new LargeJob('raise'))->through(new WithoutOverlapping)",
}
WITH_STEPS = ["runSteps", "failStep", "undoSteps", "callChild"]


def growth(app, dispatch):
    """Returns by how many payloads the worker's memory grows over its last three runs."""
    app.php(
        "use Fixtures\\{LargeJob, LargeJobWithSteps, UniqueLargeJob};"
        "use Illuminate\\Queue\\Middleware\\WithoutOverlapping;"
        f"for ($i = 0; $i < {JOBS}; $i++) {dispatch};"
    )
    app.on_boot(RECORD_MEMORY)
    app.work()
    sizes = app.notes()
    assert len(sizes) >= JOBS
    return (sizes[-1] - sizes[-4]) / PAYLOAD_BYTES


@pytest.mark.parametrize("case", PLAIN)
@pytest.mark.parametrize("worker", [STOCK, DRIVER, POOL])
def test_the_memory_does_not_grow_with_each_job_that(make_app, worker, case):
    with make_app(worker) as app:
        assert growth(app, PLAIN[case]) < 1


@pytest.mark.parametrize("method", WITH_STEPS)
@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_the_memory_does_not_grow_with_each_job_that_has_steps(make_app, worker, method):
    with make_app(worker) as app:
        assert growth(app, f"dispatch(new LargeJobWithSteps('{method}'))") < 1
