-- SPDX-License-Identifier: MIT
--
-- A queue's capacity is the largest number of jobs that it accepts (see capacity.c).
--
-- Counting the jobs for every push would be slow, so `remaining` says how many more are certain to
-- fit. With a capacity of 100 and 70 jobs, it is 30. Each push decrements it, and finished jobs
-- leave it alone. The jobs are counted again only when it has reached 0.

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
-- The view jobqueue_size counts the jobs.
-- params: queue
SELECT size FROM jobqueue_size WHERE queue = :queue;

-- name: set_remaining_capacity
-- params: queue, remaining
UPDATE jobqueue_queue SET remaining = :remaining WHERE id = :queue;
