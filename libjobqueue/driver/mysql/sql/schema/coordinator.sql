-- SPDX-License-Identifier: MIT
--
-- The tables of the "coordinator", the code that applies a queue's limits, fires its schedules and
-- advances its batches and chains (doc/internals/coordination.md). Workers take turns to run it. A
-- run locks the queue's row in jobqueue_coordinator, reads the new events in jobqueue_journal, and
-- updates the data in jobqueue_kv.
--
-- Times are milliseconds since the Unix epoch, by the server's clock.
-- {LANE_MAX} is the maximum length of a stored group name. Limits apply to groups, such as tenants.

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
    -- An arrival, which says that job_count jobs wait for a limit, has its group here instead of
    -- in group_name. The index therefore sorts arrivals by group, and all other entries by age.
    arrival_group VARBINARY({LANE_MAX}) NOT NULL DEFAULT '',
    group_name    VARBINARY({LANE_MAX}),
    -- For a change of one job: how it counted against the limits before and after
    -- (JOBQ_ADMISSION_* flags), what happened (a jobq_job_event), and why it died, if it did.
    old_admission TINYINT NOT NULL DEFAULT 0,
    new_admission TINYINT NOT NULL DEFAULT 0,
    event         TINYINT NOT NULL DEFAULT 0,
    reason        TINYINT NOT NULL DEFAULT 0,
    job_count     BIGINT NOT NULL DEFAULT 0,
    -- A number that the driver only hands back to the coordinator, such as the time of a message.
    mark          BIGINT NOT NULL DEFAULT 0,
    job_id        VARBINARY(128),
    header        LONGBLOB,
    data          LONGBLOB,
    KEY jobqueue_journal_queue (queue, arrival_group, seq),
    -- A push or signal from an application's transaction may be stored here, to be applied after
    -- the commit. This index finds those of one job.
    KEY jobqueue_journal_job (kind, job_id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
