# SPDX-License-Identifier: MIT
"""The worker, for --app."""
import shop
from jobqueue import Queue, Worker

worker = Worker(Queue(), tasks=[shop], job_loggers=["payments"])
