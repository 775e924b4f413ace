# SPDX-License-Identifier: MIT
"""Reads every table or key of a store with the database's own client, whatever the schema."""
from __future__ import annotations

import contextlib
import re
import sqlite3
import subprocess
import zlib
from urllib.parse import parse_qs, urlsplit

READ_REDIS_KEYS = """
local commands = {string = {'GET'}, hash = {'HGETALL'}, set = {'SMEMBERS'},
    list = {'LRANGE', 0, -1}, zset = {'ZRANGE', 0, -1}, stream = {'XRANGE', '-', '+'}}
local contents = {}
for _, key in ipairs(redis.call('KEYS', ARGV[1])) do
    local command = commands[redis.call('TYPE', key).ok]
    table.insert(contents, {key, redis.call(command[1], key, unpack(command, 2))})
end
return contents
"""


def dump_store(dsn: str) -> bytes:
    """Returns all rows or keys, with binary and compressed values decoded."""
    url = urlsplit(dsn)
    options = {name: values[0] for name, values in parse_qs(url.query).items()}
    host, port = str(url.hostname), str(url.port)
    if url.scheme == "sqlite":
        return read_sqlite(url.path)
    if url.scheme == "redis":
        client = ["redis-cli", "--raw", "-h", host, "-p", port]
        pattern = f"*{options.get('prefix', '')}*"
        return inflate(subprocess.check_output([*client, "EVAL", READ_REDIS_KEYS, "0", pattern]))
    if url.scheme.startswith("postgres"):
        schema = options.get("schema", "jobqueue")
        command = ["pg_dump", "--data-only", f"--schema={schema}", dsn.partition("?")[0]]
    else:
        command = [
            "mariadb-dump",
            "--no-defaults",
            "--skip-ssl",
            "--hex-blob",
            "--skip-lock-tables",
        ]
        command += ["-h", host, "-P", port, "-u", str(url.username), url.path[1:]]
    text = subprocess.check_output(command)
    return re.sub(rb"(?i)[\\0]x((?:[0-9a-f]{2})+)", lambda m: bytes.fromhex(m[1].decode()), text)


def read_sqlite(path: str) -> bytes:
    with contextlib.closing(sqlite3.connect(path)) as db:
        tables = [
            name for name, in db.execute("SELECT name FROM sqlite_master WHERE type = 'table'")
        ]
        db.text_factory = bytes
        rows = [row for table in tables for row in db.execute(f'SELECT * FROM "{table}"')]
    return b"\n".join(value for row in rows for value in row if isinstance(value, bytes))


def inflate(data: bytes) -> bytes:
    """Appends the contents of all zlib streams, whose first two bytes are a multiple of 31."""
    parts = [data]
    for start in range(len(data) - 1):
        if data[start] & 0x8F == 8 and (data[start] << 8 | data[start + 1]) % 31 == 0:
            with contextlib.suppress(zlib.error):
                parts.append(zlib.decompressobj().decompress(data[start:]))
    return b"\n".join(parts)
