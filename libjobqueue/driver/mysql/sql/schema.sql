-- SPDX-License-Identifier: MIT
--
-- The tables of the first schema version, for jobs, workers, operators' settings, retention,
-- capacity, metrics and the coordinator. Times are milliseconds since the Unix epoch, by the
-- server's clock.
--
-- DDL is not transactional, so every statement must be repeatable. No table needs an initial row or
-- a particular AUTO_INCREMENT value, so the store works after TRUNCATE or a schema-only restore.
-- CHECK constraints reject only values that would make queries overflow or miss a row.
--
-- The coordinator is the code that applies limits, fires schedules and advances batches and chains
-- (doc/internals/coordination.md). Workers take turns to run it. A job that has a group, such as a
-- tenant, is "blocked" until the coordinator "admits" it, that is, lets it run. Names in braces are
-- constants (queries/common.sql).

-- ---- jobs ---------------------------------------------------------------------------------------

-- One row per job, from its push to its deletion.
CREATE TABLE IF NOT EXISTS jobqueue_job (
    seq             BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    -- One of:
    --   0    ready
    --   1    rescued: ready again after its worker died
    --   2    delayed
    --   3    done
    --   4    dead: failed for good, or cancelled
    --   5    successor: waits for another job's unique key (see key_state)
    --   6    blocked
    --   16+  reserved by the worker that has this number in jobqueue_worker.worker
    state_or_worker BIGINT NOT NULL DEFAULT {STATE_READY},
    -- Lower ranks are delivered first. Each priority has two: 0 and 1 for priority 9, down to 18
    -- and 19 for priority 0. A job that the coordinator has admitted gets the lower of the two.
    `rank`          TINYINT NOT NULL DEFAULT 19,
    -- 1 if the job was rescued from a worker whose lease had expired.
    rescued         TINYINT NOT NULL DEFAULT 0,
    -- A unique_key prevents duplicates, and the job that owns it has key_state 1. While that job is
    -- reserved, one more job with the key can be pushed, to run after it. This "successor" has
    -- key_state 2, and the owner gets has_successor. The index jobqueue_job_unique allows one of
    -- each, and ignores the other jobs, which have NULL.
    key_state       TINYINT,
    has_successor   TINYINT NOT NULL DEFAULT 0,
    -- 1 if the job has rows in jobqueue_attachment.
    has_attachments TINYINT NOT NULL DEFAULT 0,
    -- A pending cancel request (JOBQ_CANCEL_*).
    cancel          TINYINT NOT NULL DEFAULT 0,
    -- Why the job is dead. JOBQ__REASON_LIST has the values.
    reason          TINYINT NOT NULL DEFAULT 0,
    -- Marks retrying and cancelled jobs (CATEGORY_*), so that an index can find them. The server
    -- has no partial indexes.
    category        TINYINT NOT NULL DEFAULT {CATEGORY_OTHER},
    -- How an admitted job counts against the limits (JOBQ_ADMISSION_* flags).
    admission       TINYINT NOT NULL DEFAULT 0 CHECK (admission BETWEEN 0 AND 31),
    -- 1 if the end of the job is reported in jobqueue_journal, for its batch, chain or parent.
    journaled       TINYINT NOT NULL DEFAULT 0,
    -- The push options `track` (keep the job's progress and result) and `idempotent_for` (how long
    -- its id prevents duplicates). NULL means 0, and takes no space.
    tracked         TINYINT,
    dedup_ms        BIGINT,
    -- With `name`, this selects the handler.
    version         INT NOT NULL DEFAULT 1,

    -- A random number that identifies the current reservation; 0 unless the job is reserved.
    nonce           BIGINT NOT NULL DEFAULT 0,
    -- Counts reservations like `deliveries`, but is never reset. Handlers use it as a fencing
    -- token.
    fence           BIGINT NOT NULL DEFAULT 0,
    deliveries      BIGINT NOT NULL DEFAULT 0,
    failures        BIGINT NOT NULL DEFAULT 0,
    crashes         BIGINT NOT NULL DEFAULT 0,
    releases        BIGINT NOT NULL DEFAULT 0,
    -- Runs that ended in order to wait for a time, a signal or child jobs.
    suspensions     BIGINT NOT NULL DEFAULT 0,
    -- Consecutive reservations whose lease expired before the worker reported the job as started.
    stalls          BIGINT NOT NULL DEFAULT 0,
    -- How often the job was postponed because a worker had no handler for it, when the current
    -- period of such postponements began, and how long the earlier periods lasted.
    snoozes         BIGINT NOT NULL DEFAULT 0,
    snoozed_since   BIGINT NOT NULL DEFAULT 0,
    snoozed_for     BIGINT NOT NULL DEFAULT 0,

    available_at    BIGINT NOT NULL,
    enqueued_at     BIGINT NOT NULL,
    -- The time that relative deadlines are measured from.
    deadline_base   BIGINT NOT NULL,
    -- When a delayed job becomes ready, a done job expires, or a dead job died. NULL in all other
    -- states.
    due             BIGINT CHECK (due >= 0),
    -- Which kind of time `due` is: STATE_DELAYED (also if it is NULL), STATE_DONE, STATE_DEAD, or
    -- DUE_CANCELLED for a cancelled job. The index on `due` has this column instead of
    -- state_or_worker, so that reserving a job does not change that index.
    due_state       TINYINT NOT NULL DEFAULT {STATE_DELAYED},
    -- 0 unless the job is dead.
    died_at         BIGINT NOT NULL DEFAULT 0 CHECK (died_at >= 0),
    -- When a dead job expires; NULL keeps it indefinitely.
    keep_until      BIGINT,

    id              VARBINARY(128) NOT NULL,
    -- Internal queues, which hold the jobs that run `failed` callbacks, have the prefix 0x01.
    queue           VARBINARY(129) NOT NULL,
    name            VARBINARY(255) NOT NULL,
    unique_key      VARBINARY(1024),
    -- LANE_MAX is the maximum length of a stored group name.
    group_name      VARBINARY({LANE_MAX}),
    -- Sorts blocked jobs by group within the index jobqueue_job_state, which saves a second index.
    -- It is empty for other jobs. A blocked job of the group acme has acme plus a zero byte. A job
    -- that must go to the front of that group has just acme, which sorts first.
    block_key       VARBINARY(255) NOT NULL DEFAULT '',
    -- If the job is delayed to wait for a value, such as a signal from the application: the name of
    -- that value in jobqueue_attachment. Writing the value ends the delay.
    awaited         VARBINARY(255),
    -- The encoded options that only workers read, such as `tries`. `body` is the payload.
    header          LONGBLOB,
    body            LONGBLOB,
    error           LONGBLOB,
    -- Up to ten entries about past attempts, each prefixed with its 32-bit big-endian length.
    history         LONGBLOB,
    -- The job's progress or return value.
    result          LONGBLOB,

    UNIQUE KEY jobqueue_job_id (id),
    UNIQUE KEY jobqueue_job_unique (queue, unique_key, key_state),
    KEY jobqueue_job_state (state_or_worker, queue, block_key, `rank`, available_at, seq),
    KEY jobqueue_job_due (due_state, due, seq, reason),
    KEY jobqueue_job_queue (queue, category, died_at, seq, reason),
    -- Workers look for ready and rescued jobs only under the empty block_key.
    CHECK (state_or_worker > {STATE_RESCUED} OR block_key = '')
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- Named values that are stored with a job, such as its saved progress and the signals sent to it. A
-- foreign key would prevent TRUNCATE, so the statements that delete a job also delete these rows.
--
-- When an application completes a job in its own transaction, deleting these rows also locks the
-- index gaps next to them until the commit. That would block inserts for the neighbouring job. Two
-- boundary rows therefore enclose each job's attachments. The first has the empty name and holds
-- the job's queue. The last has a name of 256 bytes 0xFF and holds the job's id.
CREATE TABLE IF NOT EXISTS jobqueue_attachment (
    -- jobqueue_job.seq.
    job   BIGINT NOT NULL,
    name  VARBINARY(256) NOT NULL,
    value LONGBLOB NOT NULL,
    PRIMARY KEY (job, name)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- ---- workers ------------------------------------------------------------------------------------

-- One row per worker. A worker keeps renewing its lease, which covers all of its reserved jobs. If
-- the lease expires, those jobs are rescued.
CREATE TABLE IF NOT EXISTS jobqueue_worker (
    -- The key that jobqueue_job.state_or_worker refers to (see worker_add in queries/lease.sql).
    worker           BIGINT NOT NULL PRIMARY KEY,
    id               VARBINARY(128) NOT NULL,
    lease_expires_at BIGINT NOT NULL,
    -- The duration of the lease. An overflow in one row would fail every worker's queries.
    lease            BIGINT NOT NULL CHECK (lease < 1 << 61),
    -- 1 if jobs were rescued from this worker since its last renewal.
    rescued          TINYINT NOT NULL DEFAULT 0,
    -- Identifies the jobs that have started, with 24 bytes each. They count as crashed if the lease
    -- expires.
    running          LONGBLOB,
    -- The worker's description of itself. Lists, such as `queues`, have one item per line.
    host             VARBINARY(255),
    pid              BIGINT NOT NULL DEFAULT 0,
    queues           LONGBLOB,
    handlers         LONGBLOB,
    label            LONGBLOB,
    status           LONGBLOB,
    schedules        LONGBLOB,
    processes        BIGINT NOT NULL DEFAULT 0,
    started_at       BIGINT NOT NULL,
    UNIQUE KEY jobqueue_worker_id (id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- ---- operators' settings ------------------------------------------------------------------------

-- At most one row, with id 1, which workers watch to learn of requests. The table's SQL COMMENT
-- also records the schema version (schema.c).
CREATE TABLE IF NOT EXISTS jobqueue_control (
    id              TINYINT NOT NULL PRIMARY KEY,
    -- Incremented by every pause, resume, restart and cancel request.
    control_version BIGINT NOT NULL DEFAULT 0 CHECK (control_version BETWEEN 0 AND 1 << 47),
    -- Incremented by every restart request.
    generation      BIGINT NOT NULL DEFAULT 0 CHECK (generation BETWEEN 0 AND 1 << 47)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

CREATE TABLE IF NOT EXISTS jobqueue_pause (
    -- The empty name pauses all queues.
    queue       VARBINARY(128) NOT NULL PRIMARY KEY,
    -- 0 means until resumed.
    expires_at  BIGINT NOT NULL,
    -- Who set it, when and why.
    attribution VARBINARY(1024)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- ---- retention ----------------------------------------------------------------------------------

-- The dead jobs that have a retention period, in the order in which they are to be deleted. Both
-- columns are copies from jobqueue_job.
CREATE TABLE IF NOT EXISTS jobqueue_expiry (
    keep_until BIGINT NOT NULL,
    seq        BIGINT NOT NULL,
    PRIMARY KEY (keep_until, seq)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- ---- capacity -----------------------------------------------------------------------------------

-- The maximum number of jobs in each queue.
--
-- Connections cache which queues have a capacity. So that they notice changes, one special row has
-- the empty queue name. Its `capacity` is a version number for the whole table.
CREATE TABLE IF NOT EXISTS jobqueue_capacity (
    queue     VARBINARY(129) NOT NULL PRIMARY KEY,
    -- 0 means that the limit was removed.
    capacity  BIGINT NOT NULL,
    -- The unused capacity when the queue was last counted.
    remaining BIGINT NOT NULL DEFAULT 0
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- One row for each push to a queue with a capacity, since that queue was last counted. If
-- `remaining` is 100 and these rows add up to 30, at least 70 more jobs fit. Most pushes thus need
-- neither count the jobs nor lock a shared counter (capacity.c).
CREATE TABLE IF NOT EXISTS jobqueue_size_delta (
    id    BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    queue VARBINARY(129) NOT NULL,
    added BIGINT NOT NULL CHECK (added BETWEEN 0 AND 1 << 47),
    KEY jobqueue_size_delta_queue (queue, added)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- ---- metrics ------------------------------------------------------------------------------------

-- The activity log: metrics, recent jobs and past backlogs. The meaning of the label and the
-- numbers depends on `kind`; see the C type jobq_activity.
CREATE TABLE IF NOT EXISTS jobqueue_activity (
    kind   SMALLINT NOT NULL,
    queue  VARBINARY(129) NOT NULL,
    at     BIGINT NOT NULL,
    label  VARBINARY(255) NOT NULL,
    weight BIGINT NOT NULL,
    sum1   BIGINT NOT NULL,
    sum2   BIGINT NOT NULL,
    sum3   BIGINT NOT NULL,
    sum4   BIGINT NOT NULL,
    peak   BIGINT NOT NULL,
    data   MEDIUMBLOB NOT NULL,
    PRIMARY KEY (kind, queue, at, label),
    KEY jobqueue_activity_at (kind, at)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- ---- the coordinator ----------------------------------------------------------------------------

-- The state of a queue's coordinator. Its first run creates the row.
CREATE TABLE IF NOT EXISTS jobqueue_coordinator (
    queue         VARBINARY(128) NOT NULL PRIMARY KEY,
    -- An expiring lock: the number chosen by the process that is running the coordinator, or 0.
    claim         BIGINT NOT NULL,
    claimed_until BIGINT NOT NULL,
    -- When the coordinator must next run; 0 means never.
    wake_at       BIGINT NOT NULL DEFAULT 0,
    -- JOBQ_QUEUE_* flags, which tell workers, for example, that the queue has a limit.
    flags         SMALLINT NOT NULL DEFAULT 0
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- The coordinator's data: limits and their counts, schedules, batches and chains.
CREATE TABLE IF NOT EXISTS jobqueue_kv (
    queue VARBINARY(128) NOT NULL,
    name  VARBINARY(512) NOT NULL,
    value LONGBLOB NOT NULL,
    PRIMARY KEY (queue, name)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- Events that the coordinator has not processed yet, such as the end of a job that counted against
-- a limit. Each kind uses only some of the columns; see the C type jobq_journal_entry.
CREATE TABLE IF NOT EXISTS jobqueue_journal (
    seq           BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    queue         VARBINARY(129) NOT NULL,
    -- A jobq_journal_kind.
    kind          TINYINT NOT NULL,
    -- An arrival, which says that job_count jobs have become blocked, has its group here instead of
    -- in group_name. The index therefore sorts arrivals by group, and all other entries by age.
    arrival_group VARBINARY({LANE_MAX}) NOT NULL DEFAULT '',
    group_name    VARBINARY({LANE_MAX}),
    -- For a change of one job: its `admission` before and after, what happened, and its `reason`.
    old_admission TINYINT NOT NULL DEFAULT 0,
    new_admission TINYINT NOT NULL DEFAULT 0,
    event         TINYINT NOT NULL DEFAULT 0,
    reason        TINYINT NOT NULL DEFAULT 0,
    job_count     BIGINT NOT NULL DEFAULT 0,
    -- A number that the driver only hands back to the coordinator.
    mark          BIGINT NOT NULL DEFAULT 0,
    job_id        VARBINARY(128),
    header        LONGBLOB,
    data          LONGBLOB,
    KEY jobqueue_journal_queue (queue, arrival_group, seq),
    -- A push or signal from an application's transaction may be stored here, to be applied after
    -- the commit. This index finds those of one job.
    KEY jobqueue_journal_job (kind, job_id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
