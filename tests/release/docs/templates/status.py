# SPDX-License-Identifier: MIT
# Template for a sample that defines the endpoint report_status(id). It is called for each state.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
import json

from jobqueue import Queue

queue = Queue()
# SAMPLE


def request(id):
    body, _status = report_status(id)
    print(json.dumps(body, separators=(",", ":")))


id = queue.push("report.make", track=True)
request(id)
job = queue.reserve()
job.progress(40)
request(id)
job.done({"file": "report-2026.pdf"})
request(id)

id = queue.push("report.make", track=True)
queue.reserve().fail("no data")
request(id)

id = queue.push("report.make", track=True)
queue.cancel(id)
request(id)
request("no-such-job")
