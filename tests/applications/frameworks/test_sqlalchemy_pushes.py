# SPDX-License-Identifier: MIT
"""Queue.using() with SQLAlchemy 2 (rule B8). python-ext/tests/databases/test_using.py has more."""
import asyncio
from contextlib import nullcontext

import pytest
from databases import empty_database
from jobqueue import Queue, Worker
from jobqueue.testing import JobTester
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session


def push(queue, url, end):
    engine = create_engine(url)
    with Session(engine) as session:
        queue.using(session).push_many([(end, 1), (end, 2)])
        queue.using(session).chain([end])
        getattr(session, end)()
    engine.dispose()


async def apush(queue, url, end):
    engine = create_async_engine(url)
    async with AsyncSession(engine) as session:
        await queue.using(session).apush_many([(end, 1), (end, 2)])
        await queue.using(session).achain([end])
        await getattr(session, end)()
    await engine.dispose()


@pytest.mark.parametrize(
    "kind, driver, is_async",
    [
        ("sqlite", "pysqlite", False),
        ("sqlite", "aiosqlite", True),
        ("postgres", "psycopg", False),
        ("postgres", "psycopg", True),
        ("postgres", "psycopg2", False),
    ],
)
@pytest.mark.parametrize("in_tester", [False, True])
def test_pushes_follow_the_session(kind, driver, is_async, in_tester, tmp_path):
    with (
        empty_database(kind, tmp_path) as dsn,
        Queue(dsn) as queue,
        JobTester(Worker(queue)) if in_tester else nullcontext(),
    ):
        url = dsn.replace("://", f"+{driver}://" + "/" * (kind == "sqlite"), 1)
        for end in "rollback", "commit":
            if is_async:
                asyncio.run(apush(queue, url, end))
            else:
                push(queue, url, end)
        assert [job.name for job in iter(queue.reserve, None)] == ["commit"] * 3
