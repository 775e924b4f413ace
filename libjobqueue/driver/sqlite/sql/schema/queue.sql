-- SPDX-License-Identifier: MIT
--
-- The table of queues. A row is created when a queue is first used.

CREATE TABLE jobqueue_queue(
    -- Never reused: readers resolve a name and use its id in separate statements.
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE,
    -- The largest number of jobs that the queue accepts. NULL: never set. 0: unlimited.
    capacity INTEGER,
    -- How many more jobs are certain to fit. Each push decrements it, and the jobs are counted
    -- again only when it reaches 0.
    remaining INTEGER NOT NULL DEFAULT 0,
    -- When maintenance next checks whether the queue is unused.
    check_at INTEGER NOT NULL DEFAULT 0,

    -- The coordinator's claim: the holder's token (0: none), its duration, and its end.
    claim INTEGER NOT NULL DEFAULT 0,
    claim_ms INTEGER NOT NULL DEFAULT 0,
    claimed_until INTEGER NOT NULL DEFAULT 0,
    -- When the coordinator must next run (0: never), and its JOBQ_QUEUE_* flags.
    wake_at INTEGER NOT NULL DEFAULT 0,
    flags INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX jobqueue_queue_check ON jobqueue_queue(check_at);
-- Finds the queues that need a round. With JOBQ_QUEUE_HAS_RUNNABLE (`flags & 1`), the time is 1,
-- which is always in the past.
CREATE INDEX jobqueue_queue_round ON jobqueue_queue(CASE WHEN flags & 1 THEN 1 ELSE wake_at END);
