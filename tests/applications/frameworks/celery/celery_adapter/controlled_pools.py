# SPDX-License-Identifier: MIT
"""Named pools for the application in controlled.py."""
from controlled import app

worker = app.create_worker().pools({name: {"queues": [name]} for name in ("builds", "mail")})
