# SPDX-License-Identifier: MIT
import tasks
from jobqueue import Queue, Worker

worker = Worker(Queue(), tasks=[tasks], async_concurrency=50)
worker.limit("default", "tenant:*", concurrency=3)
worker.limit("default", name="page.summarize", rate=8, per=1)
