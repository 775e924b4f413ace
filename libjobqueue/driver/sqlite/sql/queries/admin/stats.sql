-- SPDX-License-Identifier: MIT
--
-- Listing the queues, and counting their jobs.
-- include: admin/list.sql

-- name: list_queues
SELECT name FROM jobqueue_queue ORDER BY name;

-- name: deferred_queues
-- The queues with signals that were sent in an application's transaction and await delivery.
SELECT name
FROM jobqueue_queue
WHERE id IN (
    SELECT queue FROM jobqueue_journal WHERE kind = {JOURNAL_MESSAGE} AND job_id IS NOT NULL
);

-- fragment: ready_times
-- Selects since when jobs have been ready, including the oldest job of each of the four kinds that
-- count as ready.
WITH RECURSIVE ranks (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM ranks LIMIT {RANKS})
-- 1. Ordinary ready jobs. They are sorted by rank and time, so a lookup per rank avoids a scan.
SELECT (
    SELECT min(available_at) FROM jobqueue_ready WHERE queue = :queue AND rank = ranks.n
) AS available_at
FROM ranks
UNION ALL
-- 2. Rescued jobs.
SELECT available_at FROM jobqueue_rescued WHERE queue = :queue
UNION ALL
-- 3. Delayed jobs that are due, but have not been moved yet.
SELECT min(due) FROM jobqueue_delayed WHERE queue = :queue AND due <= :now
UNION ALL
-- 4. Jobs of a dead worker that have not been rescued yet.
SELECT j.available_at
FROM jobqueue_worker w
CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue
CROSS JOIN jobqueue_job j ON j.seq = r.seq
WHERE NOT {is_alive(w)}

-- name: count_jobs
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

    (SELECT count(*) FROM jobqueue_delayed WHERE queue = :queue AND due > :now)
    + (SELECT count(*) FROM jobqueue_job j WHERE queue = :queue AND {is_successor(j)}) AS delayed,

    (SELECT count(*) FROM jobqueue_worker w
     CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue
     WHERE {is_alive(w)}) AS reserved,

    (SELECT count(*) FROM jobqueue_job WHERE queue = :queue AND state = {DEAD}) AS dead,
    (SELECT min(available_at) FROM ({ready_times})) AS oldest_ready_at,
    (SELECT capacity FROM jobqueue_queue WHERE id = :queue) AS capacity,

    (SELECT count(*) FROM jobqueue_blocked WHERE queue = :queue) AS blocked,

    -- Cancelled and retrying jobs are also included in the counts above.
    (SELECT count(*) FROM jobqueue_job
     WHERE queue = :queue AND state = {DEAD} AND reason = {REASON_CANCELLED}) AS cancelled,
    (SELECT count(*) FROM ({select_retrying_jobs})) AS retrying;

-- ---- the backlog --------------------------------------------------------------------------------

-- Counts a queue's unfinished jobs in pages, so that no call takes long even with millions of jobs.
--
-- Every query returns the number of jobs on its page and the sort key of the last one: group_name,
-- rank, time and seq. Parts of the key that a table lacks are '' or 0. The caller passes the key
-- back as :after_... to count the next page.
--
-- An empty page returns no row.

-- name: count_ready_page
-- params: queue, limit, after_time, after_seq, after_rank
WITH page AS (
    SELECT '' AS group_name, rank, available_at AS time, seq
    FROM jobqueue_ready
    WHERE queue = :queue
        AND (rank, available_at, seq) > (:after_rank, :after_time, :after_seq)
    ORDER BY rank, available_at, seq
    LIMIT :limit
)
SELECT (SELECT count(*) FROM page) AS job_count, group_name, rank, time, seq
FROM page
ORDER BY group_name DESC, rank DESC, time DESC, seq DESC
LIMIT 1;

-- name: count_delayed_page
-- params: queue, limit, after_time, after_seq
WITH page AS (
    SELECT '' AS group_name, 0 AS rank, due AS time, seq
    FROM jobqueue_delayed
    WHERE queue = :queue
        AND (due, seq) > (:after_time, :after_seq)
    ORDER BY due, seq
    LIMIT :limit
)
SELECT (SELECT count(*) FROM page) AS job_count, group_name, rank, time, seq
FROM page
ORDER BY group_name DESC, rank DESC, time DESC, seq DESC
LIMIT 1;

-- name: count_blocked_page
-- params: queue, limit, after_time, after_seq, after_rank, after_group
WITH page AS (
    SELECT group_name, rank, available_at AS time, seq
    FROM jobqueue_blocked
    WHERE queue = :queue
        AND (group_name, rank, available_at, seq)
            > (:after_group, :after_rank, :after_time, :after_seq)
    ORDER BY group_name, rank, available_at, seq
    LIMIT :limit
)
SELECT (SELECT count(*) FROM page) AS job_count, group_name, rank, time, seq
FROM page
ORDER BY group_name DESC, rank DESC, time DESC, seq DESC
LIMIT 1;

-- name: count_other_page
-- The remaining jobs are few, so they form a single page.
-- params: queue
SELECT
    (SELECT count(*) FROM jobqueue_rescued WHERE queue = :queue)
    -- Reservations are indexed by worker.
    + (SELECT count(*) FROM jobqueue_worker w
       CROSS JOIN jobqueue_reserved r ON r.worker = w.key AND r.queue = :queue)
    + (SELECT count(*) FROM jobqueue_job j WHERE queue = :queue AND {is_successor(j)}) AS job_count,
    '' AS group_name,
    0 AS rank,
    0 AS time,
    0 AS seq;
