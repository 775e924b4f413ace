-- SPDX-License-Identifier: MIT
--
-- Lists the queues and counts their jobs by state, for monitoring (see stats.c). Names in braces
-- are constants, or fragments from this file, common.sql or retrying.sql.
-- include: retrying.sql

-- name: list_queues
SELECT name FROM jobqueue_queue ORDER BY name;

-- name: deferred_queues
-- The queues with undelivered messages to a job. A message that is sent in an application's
-- transaction waits in jobqueue_journal until a worker delivers it.
SELECT name
FROM jobqueue_queue
WHERE id IN (
    SELECT queue FROM jobqueue_journal WHERE kind = {JOURNAL_MESSAGE} AND job_id IS NOT NULL
);

-- fragment: ready_times
-- Selects since when jobs have been ready, including the oldest job of each of the four kinds that
-- count as ready. `rank` is the priority as a sort key, from 0 to RANKS - 1.
WITH RECURSIVE ranks (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM ranks LIMIT {RANKS})
-- 1. Ordinary ready jobs. They are sorted by rank and time, so a lookup per rank avoids a scan.
SELECT (
    SELECT min(available_at) FROM jobqueue_ready WHERE queue = :queue AND rank = ranks.n
) AS available_at
FROM ranks
UNION ALL
-- 2. Jobs that were recovered from a dead worker.
SELECT available_at FROM jobqueue_rescued WHERE queue = :queue
UNION ALL
-- 3. Delayed jobs that are due, but have not been moved yet.
SELECT min(due) FROM jobqueue_delayed WHERE queue = :queue AND due <= :now
UNION ALL
-- 4. Jobs of a dead worker that have not been recovered yet. CROSS JOIN fixes the join order.
SELECT j.available_at
FROM jobqueue_worker w
CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue
CROSS JOIN jobqueue_job j ON j.seq = r.seq
WHERE NOT {is_alive(w)}

-- name: count_jobs
-- is_alive compares a worker's lease with :boot and :uptime, the machine's boot id and uptime.
-- params: boot, uptime, now, queue
SELECT
    :now AS now,

    -- The same four kinds as in ready_times.
    (SELECT count(*) FROM jobqueue_ready WHERE queue = :queue)
    + (SELECT count(*) FROM jobqueue_rescued WHERE queue = :queue)
    + (SELECT count(*) FROM jobqueue_delayed WHERE queue = :queue AND due <= :now)
    + (SELECT count(*) FROM jobqueue_worker w
       CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue
       WHERE NOT {is_alive(w)}) AS ready,

    -- A successor is a job that waits for another job to release its unique key.
    (SELECT count(*) FROM jobqueue_delayed WHERE queue = :queue AND due > :now)
    + (SELECT count(*) FROM jobqueue_job j WHERE queue = :queue AND {is_successor(j)}) AS delayed,

    (SELECT count(*) FROM jobqueue_worker w
     CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue
     WHERE {is_alive(w)}) AS reserved,

    (SELECT count(*) FROM jobqueue_job WHERE queue = :queue AND state = {DEAD}) AS dead,
    (SELECT min(available_at) FROM ({ready_times})) AS oldest_ready_at,
    (SELECT capacity FROM jobqueue_queue WHERE id = :queue) AS capacity,

    -- Jobs that wait for a concurrency or rate limit.
    (SELECT count(*) FROM jobqueue_blocked WHERE queue = :queue) AS blocked,

    -- Cancelled and retrying jobs are also included in the counts above.
    (SELECT count(*) FROM jobqueue_job
     WHERE queue = :queue AND state = {DEAD} AND reason = {REASON_CANCELLED}) AS cancelled,
    (SELECT count(*) FROM ({select_retrying_jobs})) AS retrying;
