# SPDX-License-Identifier: MIT
"""create_flow.py chain|batch|graph: creates a flow and prints its id.

Standard input is a JSON list of jobs. Each has a "name", and may have a "payload" and push options.
A member of a graph also has a "key". A job with "callback": "then", "catch" or "finally_" is that
callback instead of a member.
"""
import json
import sys

from jobqueue import Queue

kind = sys.argv[1]
keys, jobs, callbacks = [], [], {}
for item in json.load(sys.stdin):
    key, callback = item.pop("key", None), item.pop("callback", None)
    job = (item.pop("name"), item.pop("payload", None), item)
    if callback:
        callbacks[callback] = job
    else:
        keys.append(key)
        jobs.append(job)
print(getattr(Queue(), kind)(dict(zip(keys, jobs)) if kind == "graph" else jobs, **callbacks))
