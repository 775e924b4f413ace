# SPDX-License-Identifier: MIT
"""Tasks from a resolver keep their options (rule G6).

A resolver is a callback that returns the handler for a job name that is not registered. The
`program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import pytest

from conftest import Program

from jobqueue import Queue, Worker, task


@pytest.mark.parametrize("processes", [0, 1])
def test_options_apply_and_order_is_kept(program: Program, processes: int) -> None:
    names = ["plain"] * 20 + ["once", "plain", "long", "once", "final", "plain"]
    program.queue.push_many([(name, {"n": n}) for n, name in enumerate(names)])
    other_version = program.queue.push("once", {"n": -1}, version=2)
    run = program.run(
        """
        @task("once", tries=1, failed=lambda info, error: print("hook ran"))
        def once(n):
            record(n)
            raise RuntimeError()
        @task("long", timeout=3000, keep_done=60)
        def long(job: Job, n):
            record(n if job.remaining() > 2000 else "wrong timeout")
        @task("final", dont_retry=[LookupError])
        def final(n):
            record(n)
            raise KeyError()
        worker.handle("plain", lambda job, payload: record(payload["n"]))
        worker.resolver({"once": once, "long": long, "final": final}.get)
        """,
        processes=processes,
        tries=3,
        verbose=True,
    )
    assert run.records() == list(range(len(names)))
    assert run.out.count("hook ran") == 2 and f"Ran {len(names)} jobs" in run.out
    assert run.out.count("Processing: long") == 1
    assert run.dead("final").reason == "not_retryable"
    postponed = program.queue.find(other_version)
    assert postponed is not None and postponed.state == "delayed"


@pytest.mark.parametrize("kill_worker", [False, True])
def test_a_final_attempt_runs_once_despite_a_crash(program: Program, kill_worker: bool) -> None:
    program.queue.push("charge")
    application = f"""
        @task("charge", tries=1, failed=lambda info, error: worker.stop())
        def charge():
            record("charged")
            master = os.getppid()
            if {kill_worker}:
                os.kill(master, signal.SIGSTOP)
                # Kill the whole worker: the master, which supervises the pool, and its first child
                # process, the dispatcher, which renews the lease. The master was stopped first so
                # that it cannot react.
                with open(f"/proc/{{master}}/task/{{master}}/children") as children:
                    os.kill(int(children.read().split()[0]), signal.SIGKILL)
                os.kill(master, signal.SIGKILL)
            os.kill(os.getpid(), signal.SIGKILL)
        worker.resolver(lambda name: charge)
        """
    for _ in range(1 + kill_worker):
        run = program.run(application, tries=3, lease=1, stop_when_empty=False)
    assert run.records() == ["charged"] and run.dead("charge").reason == "crashed"


@pytest.mark.parametrize("resolved", [True, False])
def test_tries_of_the_task_override_those_of_the_worker(queue: Queue, resolved: bool) -> None:
    @task("a", tries=3, backoff=0)
    def fails() -> None:
        raise RuntimeError()

    fails.push(queue)
    for _ in range(3):
        worker = Worker(queue, tries=1)
        worker = worker.resolver(lambda name: fails) if resolved else worker.handle("a", fails)
        assert worker.run_next()
    assert queue.jobs(state="dead")[0].failures == 3
