# SPDX-License-Identifier: MIT
"""Private stores whose clock shows a fixed day, and their dumps as text."""
from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import re
import sqlite3
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import IO

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
FILES = {
    "sqlite": "sqlite.sql",
    "redis": "redis.txt",
    "postgres": "postgres.sql",
    "mariadb": "mariadb.sql",
}
# Oldest first. A name with a suffix, such as 0.1.0-early, precedes the one without.
RELEASES = sorted(
    HERE.glob("[0-9]*/"),
    key=lambda path: ([int(n) for n in re.findall(r"\d+", path.name)], "-" not in path.name),
)
# Every store is filled and drained on this day, so nothing in it ever expires or comes due.
DAY = "2015-06-01"


def set_clock(time_of_day: str) -> None:
    """Sets the clock that this process shares with the store (tools/dev/shift_clock.c)."""
    target = datetime.fromisoformat(f"{DAY}T{time_of_day}Z").timestamp()
    with open(os.environ["SHIFT_CLOCK_FILE"], "r+b", buffering=0) as file:
        (shift,) = struct.unpack("q", file.read(8))
        file.seek(0)
        file.write(struct.pack("q", shift + int(target) * 10**9 - time.time_ns()))


def run(*command: str | Path, input: str | None = None, env: dict[str, str] | None = None) -> str:
    result = subprocess.run(
        command, input=input, env=env, capture_output=True, encoding="utf-8", timeout=900
    )
    assert result.returncode == 0, f"{command} failed:\n{result.stdout[-2000:]}{result.stderr}"
    return result.stdout


@functools.cache
def clock_library() -> IO[bytes]:
    """Without no_deepbind.c, PHP would give its extensions the real clock."""
    library = tempfile.NamedTemporaryFile(suffix=".so")
    sources = [ROOT / "tools/dev" / name for name in ("shift_clock.c", "no_deepbind.c")]
    run("cc", "-fPIC", "-shared", *sources, "-o", library.name)
    return library


@dataclass
class Store:
    kind: str
    directory: Path
    dsn: str

    def environment(self) -> dict[str, str]:
        """The environment of a process that has the store's clock."""
        preload = f"{os.environ.get('LD_PRELOAD', '')} {clock_library().name}"
        clock = {"LD_PRELOAD": preload, "SHIFT_CLOCK_FILE": f"{self.directory}/clock"}
        return {**os.environ, **clock, "PYTHONUTF8": "1"}

    def run_script(self, name: str, *wrapper: str) -> str:
        return run(*wrapper, sys.executable, HERE / name, self.dsn, env=self.environment())

    def client(self, program: str) -> list[str]:
        port = (self.directory / "port").read_text().strip()
        if self.kind == "redis":
            return [program, "-p", port]
        options = ["--no-defaults", "--skip-ssl", "--default-character-set=utf8mb4"]
        return [program, *options, "-h", "127.0.0.1", "-P", port, "-u", "jobqueue", "jobqueue"]

    def load(self, release: Path) -> None:
        text = (release / FILES[self.kind]).read_text("utf-8")
        if self.kind == "sqlite":
            with contextlib.closing(sqlite3.connect(self.directory / "queue.db")) as db:
                db.executescript(text)
        elif self.kind == "redis":
            replies = run(*self.client("redis-cli"), "--no-raw", input=text)
            assert not re.findall(r"(?m)^(?:\(error\)|Invalid).*", replies)
        elif self.kind == "postgres":
            run("psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", self.dsn, input=text)
        else:
            run(*self.client("mariadb"), input=text)

    def dump(self) -> str:
        return globals()[f"dump_{self.kind}"](self)


@contextlib.contextmanager
def empty_store(kind: str) -> Iterator[Store]:
    with tempfile.TemporaryDirectory(prefix="jobqueue-") as name:
        directory = Path(name)
        if kind == "sqlite":
            (directory / "clock").write_bytes(bytes(8))
            yield Store(kind, directory, f"sqlite://{directory}/queue.db?synchronous=normal")
            return
        server = ROOT / "tools/server"
        # A server must not have started in the future: no job is rescued soon after a start.
        shift = round(datetime.fromisoformat(f"{DAY}T00:00Z").timestamp() - time.time())
        dsn = run(server, "start", kind, directory, f"--clock={shift}", "--owner", str(os.getpid()))
        try:
            yield Store(kind, directory, dsn.strip())
        finally:
            run(server, "remove", directory)


def dump_sqlite(store: Store) -> str:
    path = store.directory / "queue.db"
    # Leases count from the boot. They must have expired on the machine that wrote them too.
    run("sqlite3", path, "UPDATE jobqueue_worker SET boot = 'an earlier boot'")
    return run("sqlite3", path, ".dump")


def dump_postgres(store: Store) -> str:
    text = run("pg_dump", "--no-owner", "--schema=jobqueue", store.dsn)
    # Older clients and servers reject these lines.
    text = re.sub(r"(?m)^(\\(un)?restrict |SET transaction_timeout ).*\n", "", text)
    return re.sub(r"\n{3,}", "\n\n", re.sub(r"(?m)^--( .*)?\n", "", text))


def dump_mariadb(store: Store) -> str:
    options = ["--routines", "--hex-blob", "--skip-comments", "--skip-extended-insert"]
    text = run(*store.client("mariadb-dump"), *options)
    # The sandbox comment needs a recent client, and MySQL does not have this SQL mode.
    text = re.sub(r"/\*M?!999999.*\n|,NO_AUTO_CREATE_USER|NO_AUTO_CREATE_USER,", "", text)
    return re.sub(r"DEFINER=`\w+`@`[^`]*` ", "", text)


def dump_redis(store: Store) -> str:
    """Returns the commands of a rewritten append-only file. An RDB file needs a recent server."""
    client = store.client("redis-cli")
    run(*client, input="CONFIG SET aof-use-rdb-preamble no\nBGREWRITEAOF\n")
    while not (files := list(store.directory.glob("data/appendonlydir/*.base.aof"))):
        time.sleep(0.05)
    commands = []
    with files[0].open("rb") as file:
        while count := file.readline():
            words = [file.read(int(file.readline()[1:]) + 2)[:-2] for _ in range(int(count[1:]))]
            line = " ".join(map(quote_for_redis, words))
            # Redis 6.2 does not have these counters, and the driver does not use them.
            commands.append(re.sub(r"^(X.*) ENTRIES(ADDED|READ) .*", r"\1", line) + "\n")
    return "".join(commands)


def quote_for_redis(word: bytes) -> str:
    if re.fullmatch(rb"[\w{}:.~-]+", word):
        return word.decode()
    escaped = re.sub(rb'[^ -~]|["\\]', lambda byte: b"\\x%02x" % byte[0][0], word)
    return f'"{escaped.decode()}"'


def expected_output(release: Path) -> str:
    """Returns what drain.py must print for a store of the release."""
    text = (release / "expected.txt").read_text("utf-8")
    if release.name == "0.1.0-early":  # its dashboard also listed a single child job as a flow
        return text.replace("dashboard flows: 5", "dashboard flows: 4")
    return text


def frozen_files() -> dict[Path, str]:
    """Returns the files that must never change, with their checksums."""
    lines = (HERE / "SHA256SUMS").read_text().splitlines()
    return {(HERE / name).resolve(): checksum for checksum, name in map(str.split, lines)}


def installed_sql() -> dict[str, str]:
    """Returns the checksums of the SQL files that create a store's tables, views and routines."""
    library = ROOT / "libjobqueue"
    names = sorted(str(path.relative_to(library)) for path in library.glob("driver/**/*.sql"))
    return {name: checksum_of_sql(name) for name in names if "/queries/" not in name}


def checksum_of_sql(name: str) -> str:
    """Covers the SQL as it is compiled: with the values of constants, and without comments."""
    text = (Path(os.environ["JOBQUEUE_BUILD"]) / "embedded" / f"{name}.inc").read_text()
    words = re.sub(r'(?m)^"|(\\n)?"$', " ", text).split()
    return hashlib.sha256(" ".join(words).encode()).hexdigest()
