# SPDX-License-Identifier: MIT
"""Opens a connection that Django does not manage, while the project loads."""
import sqlite3

cache = sqlite3.connect("cache.db")
cache.execute("CREATE TABLE IF NOT EXISTS entry (key, value)")
