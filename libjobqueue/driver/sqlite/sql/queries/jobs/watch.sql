-- SPDX-License-Identifier: MIT
--
-- Finds the queues that have a ready job or need a round, without visiting the idle ones.

-- fragment: distinct_queues(table, cte)
-- SELECT DISTINCT queue FROM table, as the body of the recursive CTE `cte`. It reads only one index
-- entry per queue: given rows of the queues 3, 3, 3 and 8, it finds 3, then 8, and ends with NULL.
SELECT min(queue) AS id FROM {table}
UNION ALL
SELECT (SELECT min(queue) FROM {table} WHERE queue > previous.id)
FROM {cte} previous
WHERE previous.id IS NOT NULL

-- fragment: claim_time_left(queue)
CASE WHEN {is_claimed({queue})} THEN {queue}.claimed_until - :now ELSE 0 END

-- fragment: coordinator_due_at(queue)
-- 0 is never, and 1 is long past. This must match the expression of the index jobqueue_queue_round.
CASE WHEN {queue}.flags & {QUEUE_HAS_RUNNABLE} THEN 1 ELSE {queue}.wake_at END

-- name: find_work
-- Returns a row for each reason why a queue has work within :ahead_ms.
-- params: now, ahead_ms
WITH RECURSIVE
    with_ready AS ({distinct_queues(jobqueue_ready, with_ready)}),
    with_rescued AS ({distinct_queues(jobqueue_rescued, with_rescued)}),
    with_events AS ({distinct_queues(jobqueue_journal, with_events)}),
    with_arrivals AS ({distinct_queues(jobqueue_arrival, with_arrivals)})
-- A claim does not hold up ready jobs.
SELECT q.name, 0 AS due_in_ms, 0 AS claimed_for_ms
FROM with_ready CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, 0 AS due_in_ms, 0 AS claimed_for_ms
FROM with_rescued CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, 0 AS due_in_ms, {claim_time_left(q)} AS claimed_for_ms
FROM with_events CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, 0 AS due_in_ms, {claim_time_left(q)} AS claimed_for_ms
FROM with_arrivals CROSS JOIN jobqueue_queue q USING (id)
UNION ALL
SELECT q.name, {coordinator_due_at(q)} - :now AS due_in_ms, {claim_time_left(q)} AS claimed_for_ms
FROM jobqueue_queue q
WHERE {coordinator_due_at(q)} BETWEEN 1 AND :now + :ahead_ms;
