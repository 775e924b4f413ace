# SPDX-License-Identifier: MIT
import jobqueue
from job import run_job

worker = jobqueue.Worker(jobqueue.Queue(), timeout=900)
worker.handle("record", lambda job, name: run_job(name))
