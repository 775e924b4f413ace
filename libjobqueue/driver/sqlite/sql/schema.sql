-- SPDX-License-Identifier: MIT
--
-- Tables and indexes of the first schema version. Times are milliseconds since 1970 unless stated
-- otherwise. No table needs initial rows, so a schema-only restore is a valid empty store.
--
-- SQLite accepts any value in any column. The CHECK constraints protect the values by which the
-- driver finds a row again after reading it, and keep counters from overflowing. The library
-- corrects other invalid values when it reads them.
--
-- A job is a row of jobqueue_job, to which other tables refer by its primary key, `seq`. In the
-- simplest case, a push also adds a row to jobqueue_ready. A worker replaces that by a row in
-- jobqueue_reserved, runs the job, and deletes the reservation and the job.
--
-- The sections are: queues and jobs; where a job waits; data that belongs to a job; workers and
-- monitoring; the coordinator; pushing in SQL; unique jobs. Names in braces are replaced at build
-- time (queries/common.sql).

-- ---- queues and jobs ----------------------------------------------------------------------------

-- `capacity` limits the number of jobs in the queue.
--
-- The coordinator is the part of the library that applies a queue's concurrency and rate limits,
-- fires its schedules and advances its flows (chains and batches). Any worker can run it, so the
-- three `claim` columns form an expiring lock that lets one do so at a time.
CREATE TABLE jobqueue_queue(
    -- Never reused: readers resolve a name and use its id in separate statements.
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    name TEXT NOT NULL UNIQUE,
    -- NULL: never set. 0: unlimited.
    capacity INTEGER,
    -- A lower bound of the free capacity. The jobs are counted again when it reaches 0.
    remaining INTEGER NOT NULL DEFAULT 0,
    -- When maintenance next checks whether the queue is unused.
    check_at INTEGER NOT NULL DEFAULT 0,
    -- The coordinator's lock: its token (0: none), length and end (doc/internals/coordination.md).
    claim INTEGER NOT NULL DEFAULT 0,
    claim_ms INTEGER NOT NULL DEFAULT 0,
    claimed_until INTEGER NOT NULL DEFAULT 0,
    -- When the coordinator must next run (0: never), and its JOBQ_QUEUE_* flags.
    wake_at INTEGER NOT NULL DEFAULT 0,
    flags INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX jobqueue_queue_check ON jobqueue_queue(check_at);
-- Finds the queues whose coordinator is due for a run (a "round"). If the limits would let a
-- waiting job start (`flags & 1`, JOBQ_QUEUE_HAS_RUNNABLE), the time is 1, which is always in the
-- past.
CREATE INDEX jobqueue_queue_round ON jobqueue_queue(CASE WHEN flags & 1 THEN 1 ELSE wake_at END);

-- `header` holds the job's options, `body` its payload, and `version` the payload's version.
--
-- Four counters say how earlier runs ended: with an error (failures), with the death of the process
-- (crashes), by the handler putting the job back (releases), or in order to wait for a time, a
-- message or child jobs (suspensions).
--
-- Most jobs leave the columns of these optional features at their defaults:
--
-- - Limits: they count jobs by group_name, such as a customer. A job with a group is "blocked"
--   until the coordinator "admits" it, that is, lets it run, and notes that in `admission`. It then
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

-- ---- where a job waits --------------------------------------------------------------------------

-- A live job that is not a successor has a row in exactly one of the next five tables.
-- Reserving a job therefore never rewrites the row that contains its payload.

CREATE TABLE jobqueue_ready(
    queue INTEGER NOT NULL,
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    seq INTEGER NOT NULL,
    PRIMARY KEY(queue, rank, available_at, seq)
) WITHOUT ROWID;

-- Ready jobs that were rescued from an expired worker. Workers limit how many they reserve at once.
CREATE TABLE jobqueue_rescued(
    queue INTEGER NOT NULL,
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    seq INTEGER NOT NULL,
    PRIMARY KEY(queue, rank, available_at, seq)
) WITHOUT ROWID;

CREATE TABLE jobqueue_delayed(
    due INTEGER NOT NULL CHECK(typeof(due) = 'integer'),
    seq INTEGER NOT NULL,
    queue INTEGER NOT NULL,
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    PRIMARY KEY(due, seq)
) WITHOUT ROWID;
CREATE INDEX jobqueue_delayed_queue ON jobqueue_delayed(queue, due, seq, rank);

-- Jobs that wait for a concurrency limit, a rate limit or their group's turn. If a customer's
-- exports have a limit of their own, they get a suffix on group_name, so that they do not hold up
-- the customer's other jobs. LANE_MAX is the longest name with a suffix. RANKS is the number of
-- possible ranks, so subtracting it puts a job ahead of every priority.
CREATE TABLE jobqueue_blocked(
    queue INTEGER NOT NULL,
    group_name TEXT NOT NULL CHECK(length(CAST(group_name AS BLOB)) BETWEEN 1 AND {LANE_MAX}),
    -- The job's rank, minus RANKS if it goes ahead of the other jobs of its group.
    rank INTEGER NOT NULL CHECK(typeof(rank) = 'integer'),
    available_at INTEGER NOT NULL CHECK(typeof(available_at) = 'integer'),
    seq INTEGER NOT NULL,
    PRIMARY KEY(queue, group_name, rank, available_at, seq)
) WITHOUT ROWID;

CREATE TABLE jobqueue_reserved(
    seq INTEGER PRIMARY KEY,
    worker INTEGER NOT NULL,
    queue INTEGER NOT NULL,
    -- Random for each reservation. The worker must present it to acknowledge the job.
    nonce INTEGER NOT NULL
);
CREATE INDEX jobqueue_reserved_worker ON jobqueue_reserved(worker, queue);

-- ---- data that belongs to a job -----------------------------------------------------------------

-- The job's last error.
CREATE TABLE jobqueue_error(
    seq INTEGER PRIMARY KEY,
    error BLOB NOT NULL
);

-- The job's earlier attempts.
CREATE TABLE jobqueue_history(
    seq INTEGER NOT NULL,
    position INTEGER NOT NULL,
    entry BLOB NOT NULL,
    PRIMARY KEY(seq, position)
) WITHOUT ROWID;

-- The progress of a running job, or the result of a finished one.
CREATE TABLE jobqueue_result(
    seq INTEGER PRIMARY KEY,
    result BLOB NOT NULL
);

-- A job's attachments: its saved intermediate results and the signals (messages) sent to it. Values
-- can be large, so they are not stored in the index.
CREATE TABLE jobqueue_attachment(
    queue INTEGER NOT NULL,
    seq INTEGER NOT NULL CHECK(typeof(seq) = 'integer'),
    key BLOB NOT NULL,
    value BLOB NOT NULL
);
CREATE UNIQUE INDEX jobqueue_attachment_job ON jobqueue_attachment(queue, seq, key);

-- ---- workers and monitoring ---------------------------------------------------------------------

-- A worker renews its lease with each heartbeat. If the lease expires, its reserved jobs are
-- rescued (made ready again), and those listed in `running` count as crashed. The columns from
-- `host` on describe the worker; `label` is its name.
CREATE TABLE jobqueue_worker(
    key INTEGER PRIMARY KEY,
    id TEXT NOT NULL UNIQUE,
    -- The kernel's boot id. Leases from an earlier boot have expired.
    boot TEXT NOT NULL,
    -- Milliseconds since boot, so that changing the wall clock does not affect leases.
    lease_expires_at INTEGER NOT NULL CHECK(typeof(lease_expires_at) = 'integer'),
    lease INTEGER NOT NULL,
    -- Jobs were rescued from this worker since its last heartbeat.
    rescued INTEGER NOT NULL DEFAULT 0,
    -- The lease tokens of the running jobs, 24 bytes each.
    running BLOB,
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

-- The activity log: metrics, recent jobs and past backlogs. `kind` determines what the other
-- columns mean. For example, a row of metrics per job name has the name as its label, counts and
-- total run time as its sums, and the longest run time as its peak. `weight` is the row's relative
-- size, usually 1, by which reads are limited.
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

-- ---- the coordinator ----------------------------------------------------------------------------

-- The coordinator's data: schedules, limits and flows. Values can be large, so they are not stored
-- in the index.
CREATE TABLE jobqueue_kv(
    queue INTEGER NOT NULL,
    key BLOB NOT NULL,
    value BLOB NOT NULL
);
CREATE UNIQUE INDEX jobqueue_kv_queue ON jobqueue_kv(queue, key);

-- What has happened since the coordinator last ran. `kind` is one of:
--
-- - CHANGE: a job's `admission` changed, or the job had an `event`, such as dying for a `reason`.
-- - SHORTFALL: the coordinator tried to admit jobs of a group, and found job_count too few, for
--   example because they were deleted. `mark` is how many jobs had joined the group by then, from
--   which the coordinator corrects its count.
-- - MESSAGE: `data` is a request to the coordinator, such as a signal to deliver.
CREATE TABLE jobqueue_journal(
    seq INTEGER PRIMARY KEY,
    queue INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    old_admission INTEGER NOT NULL DEFAULT 0,
    new_admission INTEGER NOT NULL DEFAULT 0,
    event INTEGER NOT NULL DEFAULT 0,
    reason INTEGER NOT NULL DEFAULT 0,
    job_count INTEGER NOT NULL DEFAULT 0,
    mark INTEGER NOT NULL DEFAULT 0,
    group_name TEXT,
    job_id TEXT,
    header BLOB,
    data BLOB
);
CREATE INDEX jobqueue_journal_queue ON jobqueue_journal(queue);
-- Finds the signals that were sent to a job in an application's transaction and await delivery.
CREATE INDEX jobqueue_journal_job ON jobqueue_journal(job_id) WHERE kind = {JOURNAL_MESSAGE};

-- The rest of the journal: how many jobs of each group have become blocked. SQLite has one writer
-- at a time, so sharing a row delays nobody.
CREATE TABLE jobqueue_arrival(
    queue INTEGER NOT NULL,
    group_name TEXT NOT NULL CHECK(length(CAST(group_name AS BLOB)) BETWEEN 1 AND {LANE_MAX}),
    job_count INTEGER NOT NULL CHECK(typeof(job_count) = 'integer' AND job_count < 1 << 47),
    PRIMARY KEY(queue, group_name)
) WITHOUT ROWID;

CREATE TRIGGER jobqueue_job_blocked AFTER INSERT ON jobqueue_blocked
BEGIN
    INSERT INTO jobqueue_arrival(queue, group_name, job_count) VALUES(new.queue, new.group_name, 1)
    ON CONFLICT(queue, group_name) DO UPDATE SET job_count = job_count + 1;
END;

-- ---- pushing in SQL -----------------------------------------------------------------------------

-- An application can push in plain SQL by inserting into the view jobqueue_push. SQLite's triggers
-- have no variables or return values, so the view's trigger uses the one row of this table instead.
-- The application then reads job_id and result.
CREATE TABLE jobqueue_push_result(
    id INTEGER PRIMARY KEY,
    queue INTEGER,
    seq INTEGER,
    job_id TEXT,
    result TEXT,
    due INTEGER
);

-- ---- unique jobs --------------------------------------------------------------------------------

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
