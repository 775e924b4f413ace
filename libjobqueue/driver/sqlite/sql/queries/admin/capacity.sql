-- SPDX-License-Identifier: MIT
--
-- A queue's capacity, and the part of it that is certain to be free (`remaining`).

-- name: set_capacity
-- params: queue, capacity
UPDATE jobqueue_queue
SET capacity = :capacity,
    remaining = 0 -- makes the next push count the jobs
WHERE id = :queue;

-- name: get_capacity
-- params: queue
SELECT capacity, remaining FROM jobqueue_queue WHERE id = :queue AND capacity IS NOT NULL;

-- name: get_queue_size
-- params: queue
SELECT size FROM jobqueue_size WHERE queue = :queue;

-- name: set_remaining_capacity
-- params: queue, remaining
UPDATE jobqueue_queue SET remaining = :remaining WHERE id = :queue;
