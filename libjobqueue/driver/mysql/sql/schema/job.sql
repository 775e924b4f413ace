-- SPDX-License-Identifier: MIT
--
-- The table of jobs. In all tables, times are milliseconds since 1970 on the server's clock.

-- One row per job, from its push to its deletion.
CREATE TABLE IF NOT EXISTS jobqueue_job (
    seq             BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    -- A STATE_* constant of queries/common.sql. From FIRST_WORKER up, the job is reserved, and this
    -- is the key of its worker.
    state_or_worker BIGINT NOT NULL DEFAULT {STATE_READY},
    -- Lower ranks are delivered first. Each priority has two: 0 and 1 for priority 9, down to 18
    -- and 19 for priority 0. A job that has been admitted gets the lower of the two.
    `rank`          TINYINT NOT NULL DEFAULT 19,
    -- 1 if the job was rescued from a worker whose lease had expired.
    rescued         TINYINT NOT NULL DEFAULT 0,
    -- KEY_OWNER or KEY_SUCCESSOR. The index jobqueue_job_unique allows one of each, and ignores the
    -- other jobs, which have NULL.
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

    -- 0 unless the job is reserved.
    nonce           BIGINT NOT NULL DEFAULT 0,
    -- Counts reservations like `deliveries`, but is never reset.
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
    -- When the job became due, if an admission or postponement has since advanced available_at.
    due_since       BIGINT NOT NULL DEFAULT 0,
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
    -- Includes the prefix byte of an internal queue.
    queue           VARBINARY(129) NOT NULL,
    name            VARBINARY(255) NOT NULL,
    unique_key      VARBINARY(1024),
    -- The job's lane, or NULL.
    group_name      VARBINARY({LANE_MAX}),
    -- Sorts blocked jobs by group within the index jobqueue_job_state, which saves a second index.
    -- It is empty for other jobs. A blocked job of the group acme has acme plus a zero byte. A job
    -- that must go to the front of that group has just acme, which sorts first.
    block_key       VARBINARY(255) NOT NULL DEFAULT '',
    -- The name of the attachment whose write ends the job's delay.
    awaited         VARBINARY(255),
    header          LONGBLOB,
    body            LONGBLOB,
    error           LONGBLOB,
    -- Up to ten entries about past attempts, each prefixed with its 32-bit big-endian length.
    history         LONGBLOB,
    -- The job's progress or return value.
    result          LONGBLOB,

    UNIQUE KEY jobqueue_job_id (id),
    UNIQUE KEY jobqueue_job_unique (queue, unique_key, key_state),
    -- Finds a queue's ready jobs in delivery order, and the jobs of a worker.
    KEY jobqueue_job_state (state_or_worker, queue, block_key, `rank`, available_at, seq),
    -- Finds the jobs that maintenance must make ready or delete, in all queues.
    KEY jobqueue_job_due (due_state, due, seq, reason),
    -- Lists the queues, and a queue's retrying, dead and cancelled jobs.
    KEY jobqueue_job_queue (queue, category, died_at, seq, reason),
    -- Workers look for ready and rescued jobs only under the empty block_key.
    CHECK (state_or_worker > {STATE_RESCUED} OR block_key = '')
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
