-- SPDX-License-Identifier: MIT
--
-- Tables for the data that only some jobs have.

-- A foreign key would prevent TRUNCATE, so the statements that delete a job also delete these rows.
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

-- The dead jobs that have a retention period, in the order in which they are to be deleted. Both
-- columns are copies from jobqueue_job.
CREATE TABLE IF NOT EXISTS jobqueue_expiry (
    keep_until BIGINT NOT NULL,
    seq        BIGINT NOT NULL,
    PRIMARY KEY (keep_until, seq)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
