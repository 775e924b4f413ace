# SPDX-License-Identifier: MIT
"""The soak's stores. sizes() lists each table or key as (name, records, bytes)."""

import re
import sqlite3
from contextlib import closing

import paths  # noqa: F401
import servers

# What the store keeps for an hour or a day, whatever the options are: metrics, recent activity, the
# records of killed workers, and the flows of calls, whose home is the queue "orders".
HISTORY = re.compile(r"activity|worker|calls|orders\}:(keys|values)")
REDIS_SIZES = """
local length = {hash = 'HLEN', zset = 'ZCARD', set = 'SCARD', list = 'LLEN', stream = 'XLEN'}
local reply = {}
for _, key in ipairs(redis.call('KEYS', '*')) do
    local command = length[redis.call('TYPE', key).ok]
    local records = command and redis.call(command, key) or 1
    local bytes = redis.call('MEMORY', 'USAGE', key, 'SAMPLES', 0) or 0
    table.insert(reply, string.format('%s %d %d', (key:gsub('[^!-~]', '?')), records, bytes))
end
return reply
"""


def count_rows(query, tables, orders="'orders'"):
    """Lists the flows of calls apart from the rest of the table kv, but with all of its bytes."""
    parts = []
    for name, size in tables:
        if name.endswith("kv"):
            parts.append((name, f"{name} WHERE queue <> {orders}", 0))
            parts.append(("calls", f"{name} WHERE queue = {orders}", size))
        else:
            parts.append((name, name, size))
    counts = ", ".join(f"(SELECT count(*) FROM {rows})" for _, rows, _ in parts)
    return [(name, n, size) for (name, _, size), n in zip(parts, query(f"SELECT {counts}")[0])]


class SQLite:
    pids = []

    def __init__(self, directory):
        self.path = directory / "queue.db"
        self.dsn = f"sqlite://{self.path}"

    def query(self, sql):
        with closing(sqlite3.connect(self.path, timeout=60)) as connection:
            return connection.execute(sql).fetchall()

    def sizes(self):
        tables = self.query(
            "SELECT tbl_name, sum(pgsize) FROM dbstat JOIN sqlite_schema USING (name) GROUP BY 1"
        )
        [(free,)] = self.query(
            "SELECT freelist_count * page_size FROM pragma_freelist_count, pragma_page_size"
        )
        log = sum(path.stat().st_size for path in self.path.parent.glob("queue.db-wal"))
        orders = "(SELECT rowid FROM jobqueue_queue WHERE name = 'orders')"
        return [*count_rows(self.query, tables, orders), ("free pages", 0, free), ("log", 0, log)]


class Server:
    def __init__(self, directory):
        super().__init__()
        self.pids = [int((self.directory / "pid").read_text().split()[0])]


class Redis(Server, servers.Redis):
    def sizes(self):
        lines = servers.redis_cli(self, "EVAL", REDIS_SIZES, "0")
        return [(name, int(records), int(size)) for name, records, size in map(str.split, lines)]


class Postgres(Server, servers.Postgres):
    def sizes(self):
        tables = self.query(
            "SELECT oid::regclass::text, pg_total_relation_size(oid) FROM pg_class"
            " WHERE relnamespace = 'jobqueue'::regnamespace AND relkind = 'r'"
        )
        return count_rows(self.query, tables)


class MariaDB(Server, servers.MariaDB):
    def sizes(self):
        files = (self.directory / "data/jobqueue").glob("*.ibd")
        return count_rows(self.query, [(f"jobqueue.{f.stem}", f.stat().st_size) for f in files])


STORES = {"SQLite": SQLite, "Redis": Redis, "PostgreSQL": Postgres, "MariaDB": MariaDB}
