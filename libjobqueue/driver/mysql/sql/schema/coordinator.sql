-- SPDX-License-Identifier: MIT
--
-- The coordinator's claims, keys and journal (doc/internals/coordination.md).

-- The state of a queue's coordinator. Its first run creates the row.
CREATE TABLE IF NOT EXISTS jobqueue_coordinator (
    queue         VARBINARY(128) NOT NULL PRIMARY KEY,
    -- The token of the claim's holder, or 0.
    claim         BIGINT NOT NULL,
    claimed_until BIGINT NOT NULL,
    -- When the coordinator must next run; 0 means never.
    wake_at       BIGINT NOT NULL DEFAULT 0,
    -- JOBQ_QUEUE_* flags.
    flags         SMALLINT NOT NULL DEFAULT 0
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

CREATE TABLE IF NOT EXISTS jobqueue_kv (
    queue VARBINARY(128) NOT NULL,
    name  VARBINARY(512) NOT NULL,
    value LONGBLOB NOT NULL,
    PRIMARY KEY (queue, name)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;

-- A row is a jobq_journal_entry. Each kind uses only some of the columns.
CREATE TABLE IF NOT EXISTS jobqueue_journal (
    seq           BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    queue         VARBINARY(129) NOT NULL,
    -- A jobq_journal_kind.
    kind          TINYINT NOT NULL,
    -- An arrival has its group here instead of in group_name. The index therefore sorts arrivals by
    -- group, and all other entries by age.
    arrival_group VARBINARY({LANE_MAX}) NOT NULL DEFAULT '',
    group_name    VARBINARY({LANE_MAX}),
    old_admission TINYINT NOT NULL DEFAULT 0,
    new_admission TINYINT NOT NULL DEFAULT 0,
    event         TINYINT NOT NULL DEFAULT 0,
    reason        TINYINT NOT NULL DEFAULT 0,
    job_count     BIGINT NOT NULL DEFAULT 0,
    mark          BIGINT NOT NULL DEFAULT 0,
    job_id        VARBINARY(128),
    header        LONGBLOB,
    data          LONGBLOB,
    KEY jobqueue_journal_queue (queue, arrival_group, seq),
    -- A push or signal from an application's transaction may be stored here, to be applied after
    -- the commit. This index finds those of one job.
    KEY jobqueue_journal_job (kind, job_id)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
