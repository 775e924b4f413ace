# SPDX-License-Identifier: MIT
"""The cause that is recorded for a job that timed out or lost its process (rule D10)."""
import json

from application import DRIVER

JOBS = {
    "SIGKILL": "fn () => posix_kill(getmypid(), SIGKILL)",
    "Allowed memory": "fn ($job) => ini_set('memory_limit', '128M') . str_repeat($job::class, 1 << 26)",
    "exit(3)": "fn () => exit(3)",
    "has timed out": "fn () => wait_for_gate(), timeout: 1, tries: 2",
    "exceeded its timeout": "fn () => exec('sleep 60'), timeout: 1",
}


def fail_jobs(app, *messages, options=()):
    """Returns the reason and the history's outcomes of each job, after checking its error."""
    app.configure({"queue.connections.tested.retry_after": 1})
    ids = app.php("".join(f"echo Queue::push(job('a', {JOBS[m]})), ' ';\n" for m in messages))
    app.supervise(*options)
    dead = {
        job["id"]: job
        for job in json.loads(app.php("echo json_encode(Queue::native()->jobs(state: 'dead'));"))
    }
    jobs = [dead[id] for id in ids.split()]
    for message, job in zip(messages, jobs):
        assert message in job["lastError"]["message"]
        assert job["attempt"] == len(job["history"])
    assert sum("failed" in note for note in app.notes()) == len(messages)
    return [[job["reason"], *(entry["outcome"] for entry in job["history"])] for job in jobs]


def count_attempts(app):
    code = f"echo json_encode(Queue::native()->stats('{app.queue}')->perMinute);"
    minutes = json.loads(app.php(code))
    return [sum(minute[key] for minute in minutes) for key in ("done", "failed", "crashed")]


def test_the_pool_records_the_cause(pool):
    assert fail_jobs(pool, *JOBS, options=["--processes=2", "--lease=30"]) == [
        ["crashed", "crashed"],
        ["crashed", "crashed"],
        ["attempts_exhausted", "exited"],
        ["timed_out", "timed_out", "timed_out"],
        ["timed_out", "timed_out"],
    ]
    assert count_attempts(pool) == [0, 4, 2]


def test_queue_work_records_the_causes_that_it_can_know(make_app):
    with make_app(DRIVER) as app:
        assert fail_jobs(app, "Allowed memory", "has timed out") == [
            ["crashed", "crashed"],
            ["timed_out", "timed_out", "timed_out"],
        ]
        assert count_attempts(app) == [0, 2, 1]


def test_failed_jobs_names_the_cause_and_the_job_ran_once(pool):
    pool.php(f"dispatch(job('a', {JOBS['SIGKILL']}));")
    output = pool.work()
    assert (output.count("RUNNING"), output.count("FAIL")) == (1, 1)
    [exception] = pool.query("SELECT exception FROM failed_jobs")
    assert "too many times. Last error: killed by signal 9 (SIGKILL)" in exception
    assert count_attempts(pool) == [0, 0, 1]
