# SPDX-License-Identifier: MIT
"""The Python worker of upgrade.bash."""
import subprocess

from jobqueue import Queue, Worker, task


@task("long")
def long_job() -> None:
    subprocess.run("./long-job", check=True)


worker = Worker(Queue(), tasks=[long_job])
