# SPDX-License-Identifier: MIT
"""A simulated online shop that keeps workers busy, so that the dashboard has something to show.

`./dev demo --dashboard` runs these commands in examples/python:

    python -m jobqueue work --app=traffic.jobs:worker --queue=default,mail,webhooks --processes=4
    python -m jobqueue work --app=traffic.jobs:worker --queue=media,reports --processes=3
    python -m traffic
"""
