-- SPDX-License-Identifier: MIT
--
-- Capacities and size deltas. For example, with a capacity of 1000:
--
-- 1. The queue is counted and has 900 jobs, so jobqueue_capacity.remaining is set to 100.
-- 2. Two pushes add 10 and 20 jobs. Each inserts that number, a "delta", into jobqueue_size_delta.
-- 3. The next push knows that at least 100 - 30 jobs fit. More may fit, if jobs have finished.
-- 4. Eventually, "compaction" counts the queue again and deletes the deltas.

-- ---- setting and reading capacities -------------------------------------------------------------

-- name: capacity_set
-- Resetting `remaining` makes the next push count the queue.
-- params: queue, capacity
INSERT INTO jobqueue_capacity (queue, capacity) VALUES (:queue, :capacity)
ON DUPLICATE KEY UPDATE capacity = :capacity, remaining = 0;

-- name: capacity_get
-- params: queue
SELECT capacity FROM jobqueue_capacity WHERE queue = :queue;

-- name: capacity_version_increment
-- The version is in the row with the empty name. It starts at the current time, so that it does not
-- repeat after TRUNCATE.
INSERT INTO jobqueue_capacity (queue, capacity) VALUES ('', {now})
ON DUPLICATE KEY UPDATE capacity = capacity + 1;

-- name: capacities_list
-- Returns the row with the version, and then the queues that have a capacity.
SELECT queue, capacity FROM jobqueue_capacity WHERE queue = '' OR capacity > 0 ORDER BY queue;

-- ---- pushing ------------------------------------------------------------------------------------

-- name: remaining_estimate
-- params: queue
SELECT capacity,
    remaining - (SELECT IFNULL(SUM(added), 0) FROM jobqueue_size_delta WHERE queue = :queue)
        AS remaining_at_least,
    (SELECT COUNT(*) FROM jobqueue_size_delta WHERE queue = :queue) AS delta_count
FROM jobqueue_capacity
WHERE queue = :queue;

-- name: size_delta_add
-- params: queue, added
INSERT INTO jobqueue_size_delta (queue, added) VALUES (:queue, :added);

-- fragment: count_waiting_or_dead
(SELECT COUNT(*)
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE queue = :queue
    AND state_or_worker IN ({STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED}, {STATE_DEAD},
        {STATE_SUCCESSOR}, {STATE_BLOCKED}))

-- fragment: count_reserved
(SELECT COUNT(*)
 FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
 WHERE queue = :queue
    AND state_or_worker >= {FIRST_WORKER})

-- fragment: queue_size
-- Cancelled jobs are stored as dead, but occupy no capacity.
{count_waiting_or_dead} + {count_reserved} - {count_cancelled(:queue)}

-- name: queue_size
-- params: queue
SELECT {queue_size};

-- ---- compaction ---------------------------------------------------------------------------------

-- constant: MAX_SIZE_DELTAS = 64

-- name: queues_to_compact
SELECT queue FROM jobqueue_size_delta GROUP BY queue HAVING COUNT(*) > {MAX_SIZE_DELTAS} LIMIT 32;

-- name: capacity_lock
-- params: queue
SELECT capacity FROM jobqueue_capacity WHERE queue = :queue FOR UPDATE SKIP LOCKED;

-- name: size_deltas_and_queue_size
-- Reads both from one snapshot, so that the caller deletes only deltas whose jobs it has counted.
-- The outer join yields a row even if there are no deltas.
-- params: queue
SELECT delta.id, {queue_size} AS queue_size
FROM (SELECT 1 AS one) single_row
LEFT JOIN jobqueue_size_delta delta ON delta.queue = :queue;

-- name: size_deltas_delete
-- params: ids
DELETE FROM jobqueue_size_delta WHERE id IN (:ids);

-- name: remaining_set
-- params: queue, remaining
UPDATE jobqueue_capacity SET remaining = :remaining WHERE queue = :queue;
