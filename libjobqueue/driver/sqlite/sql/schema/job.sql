-- SPDX-License-Identifier: MIT
--
-- The table of jobs.
--
-- SQLite accepts any value in any column. The CHECK constraints protect the values by which the
-- driver finds a row again after reading it. The library corrects other invalid values when it
-- reads them.

-- An ordinary job leaves most columns at their defaults.
CREATE TABLE jobqueue_job(
    seq INTEGER PRIMARY KEY,
    queue INTEGER NOT NULL,
    -- LIVE (unfinished), DONE or DEAD.
    state INTEGER NOT NULL DEFAULT {LIVE},
    -- KEY_OWNED, KEY_RELEASED, or KEY_AWAITED for a successor.
    key_state INTEGER NOT NULL DEFAULT {KEY_OWNED},
    -- The priority as a sort key, lowest first: 2 * (9 - priority) + 1. A job that has waited for a
    -- limit loses the + 1 when it may run, and so goes ahead of other jobs of its priority.
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    -- The job was rescued, and has not run since.
    rescued INTEGER NOT NULL DEFAULT 0,
    -- The job may have rows in jobqueue_error, jobqueue_history or jobqueue_result.
    has_detail INTEGER NOT NULL DEFAULT 0,
    -- The job may have rows in jobqueue_attachment.
    has_attachments INTEGER NOT NULL DEFAULT 0,
    -- A pending cancel request. 1: cooperative. 2: hard, which interrupts the handler.
    cancel INTEGER NOT NULL DEFAULT 0,
    -- The version of the payload's format.
    version INTEGER NOT NULL,

    -- Both count how often workers have reserved the job, without the current reservation. A manual
    -- retry resets `deliveries`. `fence` only grows.
    deliveries INTEGER NOT NULL DEFAULT 0,
    fence INTEGER NOT NULL DEFAULT 0,
    -- Runs that ended with an error.
    failures INTEGER NOT NULL DEFAULT 0,
    -- Runs during which the process died.
    crashes INTEGER NOT NULL DEFAULT 0,
    -- Runs in which the handler put the job back.
    releases INTEGER NOT NULL DEFAULT 0,
    -- Runs that ended in order to wait for a time, a message or child jobs.
    suspensions INTEGER NOT NULL DEFAULT 0,
    -- Consecutive deliveries whose lease expired before the job started.
    stalls INTEGER NOT NULL DEFAULT 0,
    -- How often the job was postponed because a worker had no handler for it.
    snoozes INTEGER NOT NULL DEFAULT 0,
    -- A stopwatch for how long no worker has had a handler: its last start (0 while it is stopped),
    -- and the time measured before that start.
    snoozed_since INTEGER NOT NULL DEFAULT 0,
    snoozed_for INTEGER NOT NULL DEFAULT 0,

    -- Why the job is dead; the view jobqueue_jobs shows the names.
    reason INTEGER NOT NULL DEFAULT 0,
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    -- When the job became due, if an admission or postponement has since advanced available_at.
    due_since INTEGER NOT NULL DEFAULT 0,
    enqueued_at INTEGER NOT NULL,
    -- Relative deadlines count from the last push, manual retry or replacement.
    deadline_base INTEGER NOT NULL,
    died_at INTEGER,
    -- When a done or dead job is deleted. NULL: never.
    keep_until INTEGER,

    -- How the job counts against the limits of its group (JOBQ_ADMISSION_* flags). 0: not at all.
    admission INTEGER NOT NULL DEFAULT 0,
    -- The job reports its end in jobqueue_journal, so that its batch or chain can advance.
    journaled INTEGER NOT NULL DEFAULT 0,
    -- The finished job is kept, so that a client can read its result.
    tracked INTEGER NOT NULL DEFAULT 0,
    -- How long the finished job's id still prevents a duplicate push.
    dedup_ms INTEGER NOT NULL DEFAULT 0,
    -- The attachment key whose write ends the job's delay.
    awaited BLOB,
    -- The job's lane.
    group_name TEXT,

    id TEXT NOT NULL,
    name TEXT NOT NULL,
    unique_key TEXT,
    header BLOB,
    body BLOB
);

CREATE UNIQUE INDEX jobqueue_job_id ON jobqueue_job(id);
-- Allows one owner and one successor for each unique key.
CREATE UNIQUE INDEX jobqueue_job_unique ON jobqueue_job(queue, key_state, unique_key)
    WHERE unique_key IS NOT NULL
        AND state = {LIVE}
        AND key_state <> {KEY_RELEASED};
-- For listing and counting jobs.
CREATE INDEX jobqueue_job_queue ON jobqueue_job(queue);
CREATE INDEX jobqueue_job_queue_done ON jobqueue_job(queue) WHERE state = {DONE};
CREATE INDEX jobqueue_job_queue_dead ON jobqueue_job(queue, reason, died_at, seq, state)
    WHERE state = {DEAD};
CREATE INDEX jobqueue_job_dead ON jobqueue_job(reason, died_at, seq, state) WHERE state = {DEAD};
CREATE INDEX jobqueue_job_retrying ON jobqueue_job(queue) WHERE {may_be_retrying};
CREATE INDEX jobqueue_job_expiry ON jobqueue_job(keep_until) WHERE keep_until IS NOT NULL;

-- When a job releases its unique key, its successor acquires the key and is scheduled.
CREATE TRIGGER jobqueue_key_released AFTER UPDATE OF state, key_state ON jobqueue_job
WHEN old.unique_key IS NOT NULL
    AND old.state = {LIVE}
    AND old.key_state = {KEY_OWNED}
    AND (new.state <> {LIVE} OR new.key_state = {KEY_RELEASED})
BEGIN
    -- The test for KEY_RELEASED is redundant, but SQLite needs it to use the partial index.
    INSERT INTO jobqueue_delayed(due, seq, queue, rank)
    SELECT available_at, seq, queue, rank FROM jobqueue_job
    WHERE queue = old.queue
        AND unique_key = old.unique_key
        AND state = {LIVE}
        AND key_state <> {KEY_RELEASED}
        AND key_state = {KEY_AWAITED};

    UPDATE jobqueue_job SET key_state = {KEY_OWNED}
    WHERE queue = old.queue
        AND unique_key = old.unique_key
        AND state = {LIVE}
        AND key_state <> {KEY_RELEASED}
        AND key_state = {KEY_AWAITED};
END;
