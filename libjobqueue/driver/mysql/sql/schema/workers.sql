-- SPDX-License-Identifier: MIT
--
-- The workers, and operators' requests to them, such as to pause or restart.

CREATE TABLE IF NOT EXISTS jobqueue_worker (
    -- The key that jobqueue_job.state_or_worker refers to.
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

-- At most one row, with id 1, which workers watch to learn of requests. The table's SQL COMMENT
-- also records the schema version (schema.c).
CREATE TABLE IF NOT EXISTS jobqueue_control (
    id              TINYINT NOT NULL PRIMARY KEY,
    control_version BIGINT NOT NULL DEFAULT 0 CHECK (control_version BETWEEN 0 AND 1 << 47),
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
