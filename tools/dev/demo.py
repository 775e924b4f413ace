# SPDX-License-Identifier: MIT
"""The Python half of ./dev demo: demo.py push DSN | work DSN LEDGER | flow-work DSN.

The ledger is a file that gets a line for each job that succeeded.
"""
import asyncio
import os
import sys

from jobqueue import Job, Queue, Worker, task

command, dsn = sys.argv[1:3]
queue = Queue(dsn)


@task("greeting")
async def greet(job: Job, to: str) -> None:
    """Sleeps briefly, so that both processes receive jobs."""
    if to == "a flaky service" and job.attempt == 1:
        raise RuntimeError("the service did not respond")
    await asyncio.sleep(0.03)
    print(f"  Python process {os.getpid()} says hello to {to} (attempt {job.attempt})")
    ledger = os.open(sys.argv[3], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    os.write(ledger, f"{job.id}\n".encode())
    os.close(ledger)


@task("words.count")
def count_words(text: str) -> int:
    print(f'  Python counts the words in "{text}"')
    return len(text.split())


@task("words.report")
def report(job: Job) -> None:
    print(f"  Python reports that there are {job.result_of('sum')} words")


@task("label.print")
def print_label(order: int) -> str:
    print(f"  Python prints the label for order {order}")
    return f"label-{order}"


if command == "push":
    print(" ", greet.push(queue, to="Guido"))
    for id in queue.push_many(greet.message(to=name) for name in ("Margaret", "Frances", "Hedy")):
        print(" ", id, "(bulk push)")
elif command == "flow-work":
    worker = Worker(queue, tasks=[count_words, report, print_label], output="quiet")
    sys.exit(worker.run("python", stop_when_empty=True))
else:
    sys.exit(Worker(queue, tasks=[greet], processes=2).run(stop_when_empty_for=1.5))
