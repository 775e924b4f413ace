-- SPDX-License-Identifier: MIT
--
-- The tables with which a push finds out whether a queue is full.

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

-- One row for each push to a queue with a capacity, since that queue was last counted. Most pushes
-- thus need neither count the jobs nor lock a shared counter.
CREATE TABLE IF NOT EXISTS jobqueue_size_delta (
    id    BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY,
    queue VARBINARY(129) NOT NULL,
    added BIGINT NOT NULL CHECK (added BETWEEN 0 AND 1 << 47),
    KEY jobqueue_size_delta_queue (queue, added)
) ENGINE=InnoDB ROW_FORMAT=DYNAMIC DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_bin;
