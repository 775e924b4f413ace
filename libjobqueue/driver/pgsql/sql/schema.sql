-- SPDX-License-Identifier: MIT
--
-- Tables and indexes of the first schema version.
--
-- Conventions for all SQL files of this driver:
--   * Times are milliseconds since 1970 on the server's clock.
--   * Queries need the planner hints that queries/common.sql explains.
--   * Every logged table has a primary key, which logical replication requires.
--   * No table needs initial rows, so the store survives TRUNCATE and schema-only restores.
--   * CHECK constraints reject only values that would make queries overflow, or keep the driver
--     from finding a row again. The store layer sanitizes the others.

-- Always empty. The versions are the columns' defaults, so that a schema-only dump has them.
-- The index's name repeats compatible_version, because a push can look a name up much faster.
CREATE TABLE @.schema_version (
    version int DEFAULT 1 CONSTRAINT jobqueue_compatible_1 PRIMARY KEY,
    compatible_version int DEFAULT 1
);

-- ---- jobs ---------------------------------------------------------------------------------------

-- One row per job. The narrow tables from `ready` to `reserved` record where a live (unfinished)
-- job is, so that reserving a job does not rewrite this row.
CREATE TABLE @.job (
    seq bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    -- When the job is or was due.
    available_at bigint NOT NULL,
    enqueued_at bigint NOT NULL,
    version int NOT NULL,
    -- See JOBQ__RANKS in driver/sql/sql.h.
    rank smallint NOT NULL,
    -- LIVE (ready, delayed, blocked or reserved), DONE or DEAD.
    state smallint NOT NULL DEFAULT {LIVE},
    -- Why the job is dead; the view jobqueue_jobs shows the names.
    reason smallint NOT NULL DEFAULT 0,
    rescued boolean NOT NULL DEFAULT false,
    -- The job has a job_detail row or a successor, so deleting it takes extra steps.
    has_detail boolean NOT NULL DEFAULT false,
    -- The job may have rows in `attachment`.
    has_attachments boolean NOT NULL DEFAULT false,
    -- The job's result is kept after it is done (the push option `track`).
    tracked boolean NOT NULL DEFAULT false,
    -- JOBQ_ADMISSION_* flags.
    admission smallint NOT NULL DEFAULT 0,
    -- The job is a member of a flow, so its end is reported in `journal`.
    journaled boolean NOT NULL DEFAULT false,
    -- Relative deadlines count from the last manual retry or replacement. NULL means enqueued_at.
    deadline_base bigint,
    -- NULL counters mean 0. `deliveries` does not include the current reservation: a delivery is
    -- counted when it ends. jobq_counters describes the others.
    deliveries bigint,
    failures bigint,
    crashes bigint,
    releases bigint,
    stalls bigint,
    snoozes bigint,
    snoozed_since bigint,
    snoozed_for bigint,
    suspensions bigint,
    -- When the job became due, if an admission or postponement has since advanced available_at.
    due_since bigint,
    -- Counts like `deliveries`, but is never reset.
    fence bigint,
    -- Set if and only if the job is dead.
    died_at bigint CHECK (died_at >= 0),
    -- How long the id stays taken after the job ends (`idempotent_for`). NULL means 0.
    dedup_ms bigint,
    -- When a done or dead job is deleted. NULL: never.
    keep_until bigint,
    -- One of:
    --   NULL          the job owns its unique key, or has none
    --   KEY_RELEASED  the job has given up its key before finishing
    --   a seq         the job waits for that job to release the key
    predecessor bigint,
    -- The job that waits for this job's unique key. It may have been deleted.
    successor bigint,
    -- A pending cancel request (JOBQ_CANCEL_*).
    cancel smallint,
    queue text COLLATE "C" NOT NULL,
    id text COLLATE "C" NOT NULL,
    name text COLLATE "C" NOT NULL,
    unique_key bytea,
    group_name bytea,
    -- While the job waits, as for a signal: the key in `attachment` whose arrival wakes it.
    awaited bytea,
    header bytea,
    body bytea,
    -- Repeats the constraints of `blocked`. Jobs are copied there in batches, where one invalid
    -- value would fail the others too.
    CHECK (group_name IS NULL
        OR (length(group_name) BETWEEN 1 AND {LANE_MAX} AND rank BETWEEN 0 AND {RANKS} - 1))
) WITH (autovacuum_vacuum_scale_factor = 0.05, autovacuum_analyze_scale_factor = 0.2);
CREATE UNIQUE INDEX jobqueue_job_id ON @.job (id);
CREATE UNIQUE INDEX jobqueue_job_unique ON @.job (queue, unique_key)
    WHERE unique_key IS NOT NULL AND state = {LIVE} AND predecessor IS NULL;
CREATE INDEX jobqueue_job_expiry ON @.job (keep_until) WHERE keep_until IS NOT NULL;
CREATE INDEX jobqueue_job_done_by_queue ON @.job (queue, seq) WHERE state = {DONE};
-- Live jobs that have failed, crashed or been suspended, for the list of retrying jobs.
CREATE INDEX jobqueue_job_retrying ON @.job (queue, seq) WHERE {may_be_retrying};
CREATE INDEX jobqueue_job_queue_dead ON @.job (queue, reason, died_at, seq)
    WHERE died_at IS NOT NULL;
-- The conditions `state = DEAD` and `enqueued_at >= 0` exclude no rows. They keep the planner from
-- choosing these two indexes for other queries, because a partial index is used only if the query
-- repeats its condition.
CREATE INDEX jobqueue_job_dead ON @.job (reason, died_at, seq)
    WHERE died_at IS NOT NULL AND state = {DEAD};
CREATE INDEX jobqueue_job_queue ON @.job (queue, seq) WHERE enqueued_at >= 0;

-- The last error, the history, and the progress or result.
CREATE TABLE @.job_detail (seq bigint PRIMARY KEY, error bytea, history bytea[], result bytea);

CREATE TABLE @.attachment (
    seq bigint NOT NULL,
    queue text COLLATE "C" NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL,
    PRIMARY KEY (queue, seq, key)
) WITH (autovacuum_vacuum_scale_factor = 0.05);

-- ---- where each unfinished job is ---------------------------------------------------------------

-- A live job has an entry in exactly one of ready, rescued, delayed, blocked and reserved.
-- `size` is the length of its body.
CREATE TABLE @.ready (
    available_at bigint NOT NULL,
    seq bigint NOT NULL,
    size int NOT NULL,
    rank smallint NOT NULL,
    queue text COLLATE "C" NOT NULL,
    PRIMARY KEY (queue, rank, available_at, seq)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

CREATE TABLE @.rescued (LIKE @.ready INCLUDING INDEXES)
    WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

-- `due` is job.available_at. A successor stays here even if it is due.
CREATE TABLE @.delayed (
    due bigint NOT NULL,
    seq bigint NOT NULL,
    size int NOT NULL,
    rank smallint NOT NULL,
    queue text COLLATE "C" NOT NULL,
    has_group boolean NOT NULL DEFAULT false,
    is_successor boolean NOT NULL DEFAULT false,
    PRIMARY KEY (is_successor, due, seq)
) WITH (autovacuum_vacuum_scale_factor = 0.05);
-- The condition is always true. It keeps the planner from choosing this index for queries that have
-- no condition on `queue`.
CREATE INDEX jobqueue_delayed_queue ON @.delayed (queue, due, seq) INCLUDE (is_successor)
    WHERE queue IS NOT NULL;

-- `place` is the job's rank, such as 19. A job that goes ahead of the rest of its group has its
-- rank minus RANKS: -1.
CREATE TABLE @.blocked (
    available_at bigint NOT NULL,
    seq bigint NOT NULL,
    place smallint NOT NULL CHECK (place BETWEEN -{RANKS} AND {RANKS} - 1),
    queue text COLLATE "C" NOT NULL,
    group_name bytea NOT NULL CHECK (length(group_name) BETWEEN 1 AND {LANE_MAX}),
    PRIMARY KEY (queue, group_name, place, available_at, seq)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

-- The end of a lane's gap in `blocked`. Scans skip the earlier rows of that place.
CREATE TABLE @.blocked_gap (
    available_at bigint NOT NULL,
    seq bigint NOT NULL,
    expires_at bigint NOT NULL,
    place smallint NOT NULL,
    queue text COLLATE "C" NOT NULL,
    group_name bytea NOT NULL,
    PRIMARY KEY (queue, group_name)
) WITH (fillfactor = 50);

-- `worker` is worker.key. The jobs of one fetch share their nonce.
CREATE TABLE @.reserved (
    seq bigint PRIMARY KEY,
    nonce bigint NOT NULL,
    worker int NOT NULL,
    queue text COLLATE "C" NOT NULL
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);
CREATE INDEX jobqueue_reserved_worker ON @.reserved (worker, queue);

-- ---- workers ------------------------------------------------------------------------------------

CREATE TABLE @.worker (
    key int GENERATED BY DEFAULT AS IDENTITY (SEQUENCE NAME @.worker_key CYCLE) PRIMARY KEY,
    id text COLLATE "C" NOT NULL UNIQUE,
    lease_expires_at bigint NOT NULL,
    -- The duration of the lease. It is bounded because an overflow in one row would fail every
    -- worker's queries.
    lease bigint NOT NULL CHECK (lease < 1::bigint << 61),
    started_at bigint NOT NULL,
    -- Jobs were rescued from this worker since its last renewal.
    rescued boolean NOT NULL DEFAULT false,
    -- The running list.
    running_seq bigint[],
    running_nonce bigint[],
    -- The worker's description of itself. Lists, such as `queues`, have one item per line.
    host text,
    pid bigint,
    queues text,
    handlers text,
    label text,
    status text,
    schedules text,
    processes bigint
) WITH (fillfactor = 50);

-- Connections that want a NOTIFY when a queue gets a job, or when a certain job ends.
CREATE UNLOGGED TABLE @.listener (
    -- Identifies the connection. A worker with many queues keeps its rows under a negative key, and
    -- switches them all on and off with one more row (jobs/watch.sql has an example).
    key bigint NOT NULL,
    expires_at bigint NOT NULL,
    -- The worker's last fetch returned jobs, or it has missed a wakeup. Others are woken first.
    busy boolean NOT NULL DEFAULT false,
    -- A queue's name, or chr(2) followed by a job's id.
    queue text COLLATE "C" NOT NULL,
    PRIMARY KEY (queue, key)
) WITH (fillfactor = 50);
CREATE INDEX jobqueue_listener_key ON @.listener (key);

-- A queue's epoch (scan_start.c) is the sum of the queue's rows here. A transaction that finds all
-- of them locked can thus insert another row instead of waiting.
CREATE TABLE @.scan_epoch (
    queue text COLLATE "C",
    txid bigint,
    epoch bigint NOT NULL,
    PRIMARY KEY (queue, txid)
) WITH (fillfactor = 50);

-- ---- operators' settings ------------------------------------------------------------------------

-- At most one row, with the control version and the generation.
CREATE TABLE @.control (
    id boolean PRIMARY KEY DEFAULT true CHECK (id),
    version bigint NOT NULL CHECK (version BETWEEN 0 AND 1::bigint << 47),
    generation bigint NOT NULL CHECK (generation BETWEEN 0 AND 1::bigint << 47)
) WITH (fillfactor = 10);

-- An empty name pauses all queues. `until` is 0 for a pause without a time limit.
-- `attribution` says who paused the queue and why.
CREATE TABLE @.pause (queue text COLLATE "C" PRIMARY KEY, until bigint NOT NULL, attribution bytea);

-- The maximum number of jobs in a queue. 0 means explicitly unlimited.
CREATE TABLE @.capacity (queue text COLLATE "C" PRIMARY KEY, value bigint NOT NULL);

-- The size of a queue that has a capacity is the sum of its rows here: a push of 3 jobs inserts +3,
-- for example. A single counter would make pushes wait for each other (admin/capacity.sql).
CREATE UNLOGGED TABLE @.size_delta (
    queue text COLLATE "C" NOT NULL,
    delta bigint NOT NULL CHECK (delta BETWEEN -1::bigint << 47 AND 1::bigint << 47),
    -- The jobs were really counted, and this row corrects the sum to the result. Counting a large
    -- queue is slow, so it is not repeated before valid_until.
    counted boolean NOT NULL DEFAULT false,
    valid_until bigint
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
CREATE INDEX jobqueue_size_delta_queue ON @.size_delta (queue);

-- ---- metrics ------------------------------------------------------------------------------------

-- The activity log; see jobq_activity.
CREATE TABLE @.activity (
    kind bigint NOT NULL,
    at bigint NOT NULL,
    weight bigint NOT NULL,
    sum1 bigint NOT NULL,
    sum2 bigint NOT NULL,
    sum3 bigint NOT NULL,
    sum4 bigint NOT NULL,
    peak bigint NOT NULL,
    queue text COLLATE "C" NOT NULL,
    label bytea NOT NULL,
    data bytea NOT NULL,
    PRIMARY KEY (kind, queue, at, label)
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
CREATE INDEX jobqueue_activity_at ON @.activity (kind, at);

-- ---- the coordinator ----------------------------------------------------------------------------

-- The coordinator's data: limits and their counts, schedules and flows.
CREATE TABLE @.kv (
    queue text COLLATE "C" NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL,
    PRIMARY KEY (queue, key)
) WITH (fillfactor = 70, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

-- Each kind uses only some columns (see jobq_journal_entry). A NULL number means 0.
CREATE TABLE @.journal (
    -- The transaction that wrote the entry.
    txid bigint NOT NULL DEFAULT txid_current(),
    seq bigint GENERATED ALWAYS AS IDENTITY,
    job_count bigint,
    -- A number that the driver only hands back to the coordinator.
    mark bigint,
    -- For an arrival, the earliest available_at of its jobs.
    first_available_at bigint,
    kind smallint NOT NULL CHECK (kind BETWEEN 0 AND 255),
    -- For a change of one job: job.admission before and after, what happened, and job.reason.
    old_admission smallint,
    new_admission smallint,
    event smallint,
    reason smallint,
    -- Repeats what `kind` says, so that a query can choose its index: it tests is_arrival to use
    -- the primary key, and `kind` to use one of the partial indexes.
    is_arrival boolean NOT NULL DEFAULT false,
    queue text COLLATE "C" NOT NULL,
    group_name bytea,
    id text COLLATE "C",
    header bytea,
    data bytea,
    PRIMARY KEY (queue, is_arrival, txid, seq),
    CHECK (is_arrival = (kind = {JOURNAL_ARRIVAL})),
    CHECK (NOT is_arrival OR coalesce(length(group_name), 0) BETWEEN 1 AND {LANE_MAX})
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);
CREATE INDEX jobqueue_journal_order ON @.journal (queue, seq, txid)
    WHERE kind <> {JOURNAL_ARRIVAL};
CREATE INDEX jobqueue_journal_arrival ON @.journal (queue, group_name, seq, txid)
    WHERE kind = {JOURNAL_ARRIVAL};
-- Finds deferred pushes and signals.
CREATE INDEX jobqueue_journal_job ON @.journal (id) WHERE kind = {JOURNAL_MESSAGE};

-- The coordinator's lock and status, at most one row per queue. Each change replaces the row by one
-- with the next `version`. Even while an old snapshot keeps the earlier rows from being vacuumed,
-- the current one is thus found at once, at the end of the queue's index entries.
CREATE TABLE @.coordinator (
    version bigint NOT NULL,
    -- The transaction that wrote this row.
    txid bigint NOT NULL,
    -- The claim's token, or 0.
    claim bigint NOT NULL,
    claimed_until bigint NOT NULL,
    wake_at bigint NOT NULL,
    -- Admitting skips jobs that another transaction has locked. So that these are not forgotten,
    -- their groups are listed in recount_groups, whose blocked jobs are counted again at this time.
    recount_at bigint,
    -- Lets scans of `journal` skip the deleted rows: each unprocessed row has at least this txid,
    -- or one of the older ones in pending_txids.
    floor_txid bigint NOT NULL,
    flags int NOT NULL,
    queue text COLLATE "C" NOT NULL,
    pending_txids bigint[],
    recount_groups bytea[],
    -- Lets scans of `kv` skip the deleted rows: there is no key from gap_starts[i] up to
    -- gap_ends[i].
    gap_starts bytea[],
    gap_ends bytea[],
    PRIMARY KEY (queue, version)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);

-- ---- replication --------------------------------------------------------------------------------

-- Always empty. await_standbys() inserts and deletes a row, so that an otherwise read-only
-- transaction waits for synchronous standbys when it commits.
CREATE TABLE @.commit_barrier (xid bigint PRIMARY KEY);
