-- SPDX-License-Identifier: MIT
--
-- Queue capacities (the maximum number of jobs) and the estimates that enforce them (capacity.c).
--
-- `remaining` is the free capacity when the queue was last counted. Each push since then has added
-- a size delta, a row with its number of jobs. Compaction deletes the deltas and recounts the
-- queue.
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- A queue's size deltas are compacted when there are more than this many.
-- constant: MAX_SIZE_DELTAS = 64

-- name: capacities_list
-- The first row has an empty name and holds the capacity version, which changes whenever any
-- capacity changes.
SELECT queue, capacity FROM jobqueue_capacity WHERE queue = '' OR capacity > 0 ORDER BY queue;

-- name: capacity_get
-- params: queue
SELECT capacity FROM jobqueue_capacity WHERE queue = :queue;

-- name: capacity_lock
-- params: queue
SELECT capacity FROM jobqueue_capacity WHERE queue = :queue FOR UPDATE SKIP LOCKED;

-- name: capacity_set
-- Resetting `remaining` makes the next push count the queue.
-- params: queue, capacity
INSERT INTO jobqueue_capacity (queue, capacity) VALUES (:queue, :capacity)
ON DUPLICATE KEY UPDATE capacity = :capacity, remaining = 0;

-- name: capacity_version_increment
-- The version starts at the current time, so that it does not repeat after TRUNCATE.
INSERT INTO jobqueue_capacity (queue, capacity) VALUES ('', {now})
ON DUPLICATE KEY UPDATE capacity = capacity + 1;

-- name: remaining_estimate
-- Returns the capacity, a lower bound on the number of jobs that still fit, and the number of
-- deltas.
-- params: queue
SELECT capacity,
    remaining - (SELECT IFNULL(SUM(added), 0) FROM jobqueue_size_delta WHERE queue = :queue),
    (SELECT COUNT(*) FROM jobqueue_size_delta WHERE queue = :queue)
FROM jobqueue_capacity WHERE queue = :queue;

-- name: remaining_set
-- params: queue, remaining
UPDATE jobqueue_capacity SET remaining = :remaining WHERE queue = :queue;

-- fragment: queue_size
-- The number of jobs that occupy capacity: all except those that are done or cancelled. The three
-- terms are the waiting and dead jobs, the reserved jobs, and those dead jobs that were cancelled.
(SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE queue = :queue AND state_or_worker IN ({STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED},
    {STATE_DEAD}, {STATE_SUCCESSOR}, {STATE_BLOCKED}))
+ (SELECT COUNT(*) FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
   WHERE queue = :queue AND state_or_worker >= {FIRST_WORKER})
- {count_cancelled(:queue)}

-- name: queue_size
-- params: queue
SELECT {queue_size};

-- name: size_deltas_and_queue_size
-- Reads both from one snapshot. The outer join yields a row even if there are no deltas.
-- params: queue
SELECT d.id, {queue_size}
FROM (SELECT 1 AS one) single_row LEFT JOIN jobqueue_size_delta d ON d.queue = :queue;

-- name: size_delta_add
-- params: queue, added
INSERT INTO jobqueue_size_delta (queue, added) VALUES (:queue, :added);

-- name: size_deltas_delete
-- params: ids
DELETE FROM jobqueue_size_delta WHERE id IN (:ids);

-- name: queues_to_compact
SELECT queue FROM jobqueue_size_delta GROUP BY queue HAVING COUNT(*) > {MAX_SIZE_DELTAS} LIMIT 32;
