-- SPDX-License-Identifier: MIT
--
-- The tables for monitoring and controlling workers.

CREATE TABLE jobqueue_worker(
    key INTEGER PRIMARY KEY,
    id TEXT NOT NULL UNIQUE,
    -- The kernel's boot id. Leases from an earlier boot have expired.
    boot TEXT NOT NULL,
    -- Milliseconds since boot, so that changing the wall clock does not affect leases.
    lease_expires_at INTEGER NOT NULL CHECK(typeof(lease_expires_at) = 'integer'),
    -- The lease's duration in milliseconds.
    lease INTEGER NOT NULL,
    -- Jobs were rescued from this worker since its last heartbeat.
    rescued INTEGER NOT NULL DEFAULT 0,
    -- The reserved jobs that have started, as tokens of 24 bytes each. If the lease expires, only
    -- these count as crashed.
    running BLOB,

    -- What the worker reports about itself. `label` is its name.
    host TEXT,
    pid INTEGER,
    queues TEXT,
    handlers TEXT,
    label TEXT,
    status TEXT,
    schedules TEXT,
    processes INTEGER,
    started_at INTEGER NOT NULL
);

-- Counters by which workers notice an operator's commands.
-- 'version' counts pauses, restarts and cancel requests; 'generation' counts restarts.
-- A missing row means 0.
CREATE TABLE jobqueue_control(
    name TEXT PRIMARY KEY,
    value INTEGER NOT NULL CHECK(value BETWEEN 0 AND 1 << 47)
) WITHOUT ROWID;

CREATE TABLE jobqueue_pause(
    -- The empty string means all queues.
    queue TEXT PRIMARY KEY,
    -- 0: until resumed.
    until INTEGER NOT NULL,
    -- Who set it, when and why.
    attribution BLOB
) WITHOUT ROWID;

-- The activity log. A row is a jobq_activity.
CREATE TABLE jobqueue_activity(
    kind INTEGER NOT NULL,
    queue TEXT NOT NULL,
    at INTEGER NOT NULL,
    label BLOB NOT NULL,
    weight INTEGER NOT NULL,
    sum1 INTEGER NOT NULL,
    sum2 INTEGER NOT NULL,
    sum3 INTEGER NOT NULL,
    sum4 INTEGER NOT NULL,
    peak INTEGER NOT NULL,
    data BLOB NOT NULL
);
CREATE UNIQUE INDEX jobqueue_activity_queue ON jobqueue_activity(kind, queue, at, label);
CREATE INDEX jobqueue_activity_at ON jobqueue_activity(kind, at);
