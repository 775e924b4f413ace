-- SPDX-License-Identifier: MIT
--
-- The table of jobs. Other tables refer to a job by its primary key, `seq`. In the simplest case, a
-- push adds a row here and one to jobqueue_ready (job_states.sql). A worker replaces the latter by
-- a row in jobqueue_reserved, runs the job, and deletes the reservation and the job.
--
-- SQLite accepts any value in any column. The CHECK constraints protect the values by which the
-- driver finds a row again after reading it. The library corrects other invalid values when it
-- reads them.
--
-- Times are milliseconds since 1970. Names in braces are replaced at build time
-- (../queries/common.sql).

-- `header` holds the job's options, `body` its payload, and `version` the payload's version.
--
-- Four counters say how earlier runs ended: with an error (failures), with the death of the process
-- (crashes), by the handler putting the job back (releases), or in order to wait for a time, a
-- message or child jobs (suspensions).
--
-- Most jobs leave the columns of these optional features at their defaults:
--
-- - Limits: they count jobs by group_name, such as a customer. A job with a group is "blocked"
--   until the library "admits" it, that is, lets it run, and notes that in `admission`. It then
--   goes ahead of other jobs of its priority: with priority 7, its `rank` changes from 5 to 4.
-- - Unique jobs: only one live job of a queue owns a unique_key. One more job, its "successor", can
--   wait for the started owner to release the key.
-- - Flows: `journaled` makes the job report its end, so that its chain or batch can advance.
-- - Results: `tracked` keeps the finished job, so that a client can read its result.
-- - Idempotent pushes: dedup_ms is how long the finished job's id still prevents a duplicate.
-- - Signals: a job that waits for the signal "approved" is delayed. `awaited` has the key under
--   which that signal will be stored in jobqueue_attachment.
-- - Missing handlers: snoozed_since and snoozed_for are a stopwatch for how long no worker has had
--   a handler. They hold its last start (0 while stopped) and the time measured before that start.
CREATE TABLE jobqueue_job(
    seq INTEGER PRIMARY KEY,
    queue INTEGER NOT NULL,
    -- LIVE (ready, delayed, blocked or reserved), DONE or DEAD.
    state INTEGER NOT NULL DEFAULT {LIVE},
    -- KEY_OWNED, KEY_RELEASED, or KEY_AWAITED for a successor, which waits for its unique key.
    key_state INTEGER NOT NULL DEFAULT {KEY_OWNED},
    -- 2 * (9 - priority), plus 1 unless the job is admitted. Ascending order is delivery order.
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    -- The job was recovered from a worker whose lease expired.
    rescued INTEGER NOT NULL DEFAULT 0,
    -- The job may have rows in jobqueue_error, jobqueue_history or jobqueue_result.
    has_detail INTEGER NOT NULL DEFAULT 0,
    -- The job may have rows in jobqueue_attachment.
    has_attachments INTEGER NOT NULL DEFAULT 0,
    -- A pending cancel request. 1: cooperative. 2: hard, which interrupts the handler.
    cancel INTEGER NOT NULL DEFAULT 0,
    version INTEGER NOT NULL,
    -- deliveries and fence do not include the current reservation. The fence counts deliveries too,
    -- but is never reset, so it can serve as a fencing token.
    deliveries INTEGER NOT NULL DEFAULT 0,
    fence INTEGER NOT NULL DEFAULT 0,
    failures INTEGER NOT NULL DEFAULT 0,
    crashes INTEGER NOT NULL DEFAULT 0,
    releases INTEGER NOT NULL DEFAULT 0,
    suspensions INTEGER NOT NULL DEFAULT 0,
    -- Consecutive deliveries whose lease expired before the job started.
    stalls INTEGER NOT NULL DEFAULT 0,
    -- How often the job was postponed because a worker had no handler for it. jobq_counters
    -- describes the two times.
    snoozes INTEGER NOT NULL DEFAULT 0,
    snoozed_since INTEGER NOT NULL DEFAULT 0,
    snoozed_for INTEGER NOT NULL DEFAULT 0,
    -- Why the job is dead; the view jobqueue_jobs shows the names.
    reason INTEGER NOT NULL DEFAULT 0,
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    enqueued_at INTEGER NOT NULL,
    -- Relative deadlines count from the last push, manual retry or replacement.
    deadline_base INTEGER NOT NULL,
    died_at INTEGER,
    -- When a done or dead job is deleted. NULL: never.
    keep_until INTEGER,
    -- The JOBQ_ADMISSION_* flags. A job that has a group is blocked until it is admitted.
    admission INTEGER NOT NULL DEFAULT 0,
    -- 1: the end of the job is reported in jobqueue_journal.
    journaled INTEGER NOT NULL DEFAULT 0,
    -- The push options `track` and `idempotent_for`.
    tracked INTEGER NOT NULL DEFAULT 0,
    dedup_ms INTEGER NOT NULL DEFAULT 0,
    -- The key of the attachment whose write ends the job's delay.
    awaited BLOB,
    group_name TEXT,
    id TEXT NOT NULL,
    name TEXT NOT NULL,
    unique_key TEXT,
    header BLOB,
    body BLOB
);
CREATE UNIQUE INDEX jobqueue_job_id ON jobqueue_job(id);
CREATE UNIQUE INDEX jobqueue_job_unique ON jobqueue_job(queue, key_state, unique_key)
    WHERE unique_key IS NOT NULL AND state = {LIVE} AND key_state <> {KEY_RELEASED};
CREATE INDEX jobqueue_job_queue ON jobqueue_job(queue);
CREATE INDEX jobqueue_job_queue_done ON jobqueue_job(queue) WHERE state = {DONE};
CREATE INDEX jobqueue_job_queue_dead ON jobqueue_job(queue, reason, died_at, seq, state)
    WHERE state = {DEAD};
CREATE INDEX jobqueue_job_dead ON jobqueue_job(reason, died_at, seq, state) WHERE state = {DEAD};
-- Covers the live jobs that have failed, crashed or been suspended, unless `awaited` is set.
CREATE INDEX jobqueue_job_retrying ON jobqueue_job(queue) WHERE {may_be_retrying};
CREATE INDEX jobqueue_job_expiry ON jobqueue_job(keep_until) WHERE keep_until IS NOT NULL;


-- When a job releases its unique key, its successor acquires the key and is scheduled.
CREATE TRIGGER jobqueue_key_released AFTER UPDATE OF state, key_state ON jobqueue_job
WHEN old.unique_key IS NOT NULL AND old.state = {LIVE} AND old.key_state = {KEY_OWNED}
    AND (new.state <> {LIVE} OR new.key_state = {KEY_RELEASED})
BEGIN
    -- The test for KEY_RELEASED is redundant, but SQLite needs it to use the partial index.
    INSERT INTO jobqueue_delayed(due, seq, queue, rank)
    SELECT available_at, seq, queue, rank FROM jobqueue_job
    WHERE queue = old.queue AND unique_key = old.unique_key
        AND state = {LIVE} AND key_state <> {KEY_RELEASED} AND key_state = {KEY_AWAITED};

    UPDATE jobqueue_job SET key_state = {KEY_OWNED}
    WHERE queue = old.queue AND unique_key = old.unique_key
        AND state = {LIVE} AND key_state <> {KEY_RELEASED} AND key_state = {KEY_AWAITED};
END;
