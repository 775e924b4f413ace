# SPDX-License-Identifier: MIT
"""create_flow.py chain|batch|graph: creates a flow and prints its id.

Standard input is a JSON list of members. Each has a "name", and may have a "payload" and push
options. A member of a graph also has a "key".
"""
import json
import sys

from jobqueue import Queue

kind, members = sys.argv[1], json.load(sys.stdin)
keys = [member.pop("key", None) for member in members]
jobs = [(member.pop("name"), member.pop("payload", None), member) for member in members]
print(getattr(Queue(), kind)(dict(zip(keys, jobs)) if kind == "graph" else jobs))
