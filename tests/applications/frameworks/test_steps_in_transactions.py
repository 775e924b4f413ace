# SPDX-License-Identifier: MIT
"""Durable steps refuse an open transaction on a named connection, and only there."""
import asyncio
import os

import psycopg
import pytest
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from jobqueue import UncommittedTransaction
from jobqueue.testing import JobTester

DSN = os.environ["JOBQUEUE_TEST_POSTGRES"]
SELECT = text("SELECT 1")
URL = "postgresql+psycopg:" + DSN.partition(":")[2]


def steps_until_refused(handler):
    with JobTester() as tester:
        tester.worker.handle("a", lambda job, payload: handler(job, tester.worker))
        id = tester.queue.push("a")
        with pytest.raises(UncommittedTransaction, match='step "refused": a transaction is open'):
            tester.run_pending()
        return sorted(step.name for step in tester.queue.steps(id) if step.state == "done")


@pytest.mark.parametrize("client", ["session", "psycopg"])
def test_a_transaction_belongs_inside_a_step(client):
    engine = create_engine(URL)
    connect = {
        "session": lambda: Session(engine),
        "psycopg": lambda: psycopg.connect(DSN),
    }[client]
    query = str(SELECT) if client == "psycopg" else SELECT

    def handler(job, worker):
        with connect() as db:
            worker.add_connection(db)
            job.step("committed", lambda: db.execute(query) and db.commit())
            job.step("idle", lambda: None)
            db.execute(query)
            job.sleep("refused", 1)

    assert steps_until_refused(handler) == ["committed", "idle"]
    engine.dispose()


def test_a_concurrent_step_may_have_its_own_transaction_but_not_share_one():
    async def handler(job, worker):
        engine, began, stored = create_async_engine(URL), asyncio.Event(), asyncio.Event()

        async def slow():
            async with AsyncSession(engine) as session, session.begin():
                await session.execute(SELECT)
                began.set()
                await stored.wait()

        async def other():
            await began.wait()
            await job.astep("other", lambda: None)
            stored.set()

        try:
            await asyncio.gather(job.astep("slow", slow), other())
            async with AsyncSession(engine) as session, session.begin():
                worker.add_connection(session)
                await session.execute(SELECT)
                await asyncio.gather(job.astep("refused", lambda: session.scalar(SELECT)))
        finally:
            await engine.dispose()

    assert steps_until_refused(handler) == ["other", "slow"]
